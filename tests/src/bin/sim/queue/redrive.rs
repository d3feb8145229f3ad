//! The dead-letter topic, its bookmark, and the commands that redrive. They overlap, and their requests are late or repeated.

use rand::RngExt;
use rand::rngs::SmallRng;
use weir_private::settlement::{Revival, RevivedLetter, key_hash};
use weir_protocol::ids::Offset;

use super::log::Log;

#[derive(Default)]
pub(super) struct Letters {
    all: Vec<RevivedLetter>,
    /// The letters before this one are settled.
    bookmark: usize,
}

impl Letters {
    /// Returns the offset of the letter.
    pub(super) fn write(&mut self, record: Offset, log: &Log, written_ms: i64) -> i64 {
        let key = log.keys.get(&record).map(|key| key_hash(&[*key]));
        self.all.push_mut(RevivedLetter { offset: self.all.len() as i64, written_ms, record: record.get(), key }).offset
    }

    /// The request of a new command: for the next letters, or for a single one. Letters whose records are gone are left out.
    pub(super) fn revival(&self, log: &Log, rng: &mut SmallRng) -> Option<Revival> {
        let dead =
            Vec::from_iter(self.all[self.bookmark..].iter().filter(|it| Offset(it.record) >= log.start).copied());
        let index = (!dead.is_empty()).then(|| rng.random_range(0..dead.len()))?;
        let is_sweep = rng.random_bool(0.7);
        Some(Revival { log: 1, is_sweep, letters: dead[if is_sweep { 0 } else { index }..=index].to_vec() })
    }

    /// A command has got its answer, and lives to move the bookmark.
    pub(super) fn settle(&mut self, revival: &Revival) {
        let last = revival.letters.last().filter(|_| revival.is_sweep);
        self.bookmark = self.bookmark.max(last.map_or(0, |letter| letter.offset as usize + 1));
    }
}
