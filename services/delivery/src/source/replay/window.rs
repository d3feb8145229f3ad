//! The next letters of a redrive that fit the memory, one for each record, by partition and offset.
//!
//! Each window costs one pass over the redrive's letters. For a target that keeps state by key it also costs one pass over
//! the topic, from its oldest record on.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_admin::queues::later::{LaterRecords, Standing};
use weir_client::{Client, Isolation, OffsetSpec};
use weir_protocol::records::Record;
use weir_table::entry::content_bytes;

use crate::halt::Halt;
use crate::job::{Definition, Fate, Node, Offsets, Redrive, Selection};
use crate::letters::{Restored, Signer, detached};
use crate::settings::Settings;
use crate::source::scan::Log;

/// The memory of a letter beside its content: its slot, and its key's entry in the check.
const SLOT_BYTES: usize = 256;

pub(super) enum Slot {
    Record(Record),
    /// The record was too large for a copy.
    Pointer {
        timestamp: i64,
    },
    Skipped(Fate),
}

impl Slot {
    pub(super) fn size_bytes(&self) -> usize {
        SLOT_BYTES + if let Self::Record(record) = self { content_bytes(record) } else { 0 }
    }
}

#[derive(Default)]
pub(super) struct Window {
    slots: BTreeMap<(i32, i64), Slot>,
    size_bytes: usize,
    /// Its start in each partition.
    from: Offsets,
    /// The first letter that did not fit.
    until: Option<(i32, i64)>,
}

impl Window {
    pub(super) fn covers(&self, partition: i32, offset: i64) -> bool {
        self.from.get(&partition).is_some_and(|from| offset >= *from)
            && self.until.is_none_or(|until| (partition, offset) < until)
    }

    /// The offset at which it ends in a partition that it covers, if that has later letters.
    pub(super) fn end_in(&self, partition: i32) -> Option<i64> {
        self.until.filter(|until| until.0 == partition).map(|until| until.1)
    }

    pub(super) fn slots_from(&self, partition: i32, offset: i64) -> impl Iterator<Item = (i64, &Slot)> {
        self.slots.range((partition, offset)..=(partition, i64::MAX)).map(|(&(_, offset), slot)| (offset, slot))
    }

    /// The number of letters with this fate, if the window has all letters.
    pub(super) fn count(&self, fate: Fate) -> Option<u64> {
        let has_fate = |slot: &&Slot| matches!(slot, Slot::Skipped(found) if *found == fate);
        self.until.is_none().then(|| self.slots.values().filter(has_fate).count() as u64)
    }

    /// Keeps the first letters that fit, and at least one. A pointer's record may take all the memory.
    fn add(&mut self, Restored { partition, record, has_copy }: Restored, max_bytes: usize) {
        if !self.covers(partition, record.offset) || self.slots.contains_key(&(partition, record.offset)) {
            return;
        }
        let charge = |slot: &Slot| if let Slot::Pointer { .. } = slot { max_bytes } else { slot.size_bytes() };
        let slot =
            if has_copy { Slot::Record(detached(&record)) } else { Slot::Pointer { timestamp: record.timestamp } };
        self.size_bytes += charge(&slot);
        self.slots.insert((partition, record.offset), slot);
        while self.size_bytes > max_bytes && self.slots.len() > 1 {
            let (place, slot) = self.slots.pop_last().expect("it has several");
            self.size_bytes -= charge(&slot);
            self.until = Some(place);
        }
    }

    fn records(&self) -> impl Iterator<Item = (i32, &Record)> {
        self.slots.iter().filter_map(|(&(partition, _), slot)| match slot {
            Slot::Record(record) => Some((partition, record)),
            _ => None,
        })
    }
}

/// Fills the windows of one redrive.
pub(super) struct Selector<'a> {
    pub(super) node: &'a Arc<Node>,
    pub(super) definition: &'a Definition,
    pub(super) settings: &'a Settings,
    /// Reads the delivery's topic.
    pub(super) client: &'a Client,
    pub(super) redrive: &'a Redrive,
}

impl Selector<'_> {
    pub(super) async fn load(&self, from: Offsets, max_bytes: usize) -> Result<Window, Halt> {
        let Self { node, definition, redrive, .. } = *self;
        let mut window = Window { from, ..Window::default() };
        let Some(log) = Log::of_letters(node, &redrive.topic, Some(redrive.topic_id)).await? else { return Ok(window) };
        let signer = Signer::load(&node.state, definition)?;
        let mut scan = log.scan(redrive.ranges.clone());
        while let Some(chunk) = scan.next().await? {
            for (stamp, letter) in chunk.entries.iter().filter_map(|entry| signer.open(&entry.record)) {
                if redrive.select(stamp, letter.partition, letter.record.offset) == Selection::Taken {
                    window.add(letter, max_bytes);
                }
            }
        }
        self.follow_pointers(&mut window).await?;
        if self.settings.target.keeps_state_by_key() {
            self.skip_superseded(&mut window).await?;
        }
        Ok(window)
    }

    /// A record that is still too large keeps its pointer.
    async fn follow_pointers(&self, window: &mut Window) -> Result<(), Halt> {
        for (&(partition, offset), slot) in &mut window.slots {
            let Slot::Pointer { timestamp } = *slot else { continue };
            let log = self.open_topic().await?;
            let chunk = log.scan([(partition, offset..offset + 1)]).next().await?;
            if chunk.as_ref().is_none_or(|chunk| chunk.letters.is_empty()) {
                let found = chunk.and_then(|mut chunk| chunk.entries.pop()).map(|entry| entry.record);
                let found = found.filter(|record| record.timestamp == timestamp);
                *slot = found.map_or(Slot::Skipped(Fate::Unavailable), Slot::Record);
            }
        }
        Ok(())
    }

    async fn skip_superseded(&self, window: &mut Window) -> Result<(), Halt> {
        let keyed = || window.records().filter(|(_, record)| record.key.is_some());
        let Some(oldest_ms) = keyed().map(|(_, record)| record.timestamp).min() else { return Ok(()) };
        let log = self.open_topic().await?;
        // A key moves when the topic gains partitions, which may have happened before a new start.
        let may_have_moved = log.ends.len() > self.definition.start.range(0..).count() || self.definition.round > 0;
        let mut later = LaterRecords::new(may_have_moved);
        keyed().for_each(|(partition, record)| later.watch(partition, record.offset, record));
        let mut from = later.starts().clone();
        if may_have_moved {
            for (partition, offset) in log.offsets(OffsetSpec::Timestamp(oldest_ms.max(0))).await? {
                from.entry(partition).and_modify(|known| *known = offset.min(*known)).or_insert(offset);
            }
        }
        let mut scan = log.scan(from.into_iter().map(|(partition, from)| (partition, from..i64::MAX)));
        while let Some(chunk) = scan.next().await? {
            chunk.entries.iter().for_each(|entry| later.see(chunk.partition, &entry.record));
        }
        // Retention may have overtaken the scan, so the starts are read after it.
        let log_starts = log.offsets(OffsetSpec::Earliest).await?;
        for (&(partition, offset), slot) in &mut window.slots {
            let Slot::Record(record) = &*slot else { continue };
            match later.judge(partition, offset, record, log_starts.get(&partition).copied().unwrap_or(i64::MAX)) {
                Standing::Current => {}
                Standing::Superseded => *slot = Slot::Skipped(Fate::Superseded),
                Standing::Unknown => *slot = Slot::Skipped(Fate::Unverifiable),
            }
        }
        Ok(())
    }

    async fn open_topic(&self) -> Result<Log, Halt> {
        let Definition { name, topic, topic_id, .. } = self.definition;
        let log =
            Log::open(self.node, self.client.dedicated(), topic, Some(*topic_id), Isolation::ReadCommitted).await?;
        let next = format!("deliver a new topic of that name with `weir delivery alter {name} --from beginning`");
        log.ok_or_else(|| Halt::wait(format!("topic {topic} was deleted"), next))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn letter(partition: i32, offset: i64, has_copy: bool) -> Restored {
        let record = Record { offset, timestamp: 0, key: None, value: None, headers: Vec::new() };
        Restored { partition, record, has_copy }
    }

    #[test]
    fn windows_give_each_record_once_and_in_order_within_their_memory() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut letters: Vec<_> = (0..300).map(|_| (random.i32(0..3), random.i64(0..60))).collect();
        let mut from: Offsets = (0..3).map(|partition| (partition, 0)).collect();
        let mut given = Vec::new();
        while !from.is_empty() {
            let mut window = Window { from: from.clone(), ..Window::default() };
            for &(partition, offset) in &letters {
                window.add(letter(partition, offset, offset % 20 != 0), 7 * SLOT_BYTES);
            }
            assert!((1..=7).contains(&window.slots.len()));
            from.retain(|&partition, offset| {
                if !window.covers(partition, *offset) {
                    return true;
                }
                given.extend(window.slots_from(partition, *offset).map(|(offset, _)| (partition, offset)));
                window.end_in(partition).inspect(|end| *offset = *end).is_some()
            });
        }
        letters.sort_unstable();
        letters.dedup();
        assert_eq!(given, letters);
    }
}
