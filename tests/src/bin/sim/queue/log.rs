//! The partition's log: batches of plain records, batches with keys and times, and stretches without records.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::rngs::SmallRng;
use weir_coordinator::share::{Batch, Content, Facts, KeyHash};
use weir_protocol::ids::Offset;

const KEYS: u8 = 12;

#[derive(Default)]
pub(super) struct Log {
    batches: Vec<Batch>,
    pub(super) records: BTreeMap<Offset, Facts>,
    pub(super) keys: BTreeMap<Offset, u8>,
    /// Retention has deleted the records before it.
    pub(super) start: Offset,
}

impl Log {
    pub(super) fn end(&self) -> Offset {
        self.batches.last().map_or(Offset(0), |batch| batch.offsets.end)
    }

    pub(super) fn produce(&mut self, wall_ms: i64, rng: &mut SmallRng) {
        let (start, kind) = (self.end(), rng.random_range(0..4));
        // The long stretches spread a few records over many pages.
        let offsets = start..start + rng.random_range(1..if kind == 0 { 1_500 } else { 8 });
        let all = (start.get()..offsets.end.get()).map(|it| Facts { offset: Offset(it), key: None, not_before_ms: 0 });
        let mut with_key_and_time = |facts: Facts| {
            let key = rng.random_bool(0.6).then(|| rng.random_range(0..KEYS));
            self.keys.extend(key.map(|key| (facts.offset, key)));
            let key = key.map(|key| KeyHash::of(&[key]));
            let not_before_ms = if rng.random_bool(0.2) { wall_ms + rng.random_range(-100..1_000) } else { 0 };
            rng.random_bool(0.9).then_some(Facts { key, not_before_ms, ..facts })
        };
        let records: Vec<_> = match kind {
            0 => Vec::new(),
            1 => all.collect(),
            _ => all.filter_map(&mut with_key_and_time).collect(),
        };
        self.records.extend(records.iter().map(|facts| (facts.offset, *facts)));
        self.batches
            .push(Batch { offsets, content: if kind == 1 { Content::Plain } else { Content::Listed(records) } });
    }

    /// At most `most` batches, from the one with `offset` on.
    pub(super) fn read(&self, offset: Offset, most: usize) -> Vec<Batch> {
        let first = self.batches.partition_point(|batch| batch.offsets.end <= offset);
        self.batches[first..].iter().take(most).cloned().collect()
    }
}
