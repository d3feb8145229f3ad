//! Start offsets of a partition's leader epochs.
//!
//! Owns the list of (epoch, start offset), its look-ups, and its file `leader-epoch-checkpoint` (Kafka's
//! `LeaderEpochFileCache`; KIP-101, KIP-279). Never reads the log. Invariants: epochs and start offsets ascend
//! strictly; the file lacks at most epochs that the log repeats beyond its recovery point, because the log writes the
//! file before it moves that point. So a new epoch costs neither an fsync nor a file on the append path. Kafka writes
//! the file with the first record: in a new partition that is one more file beside two, and makes the creation with the
//! first record a third more expensive. A file that is ahead of the log (truncated just before a crash) is cut when the
//! log opens. A missing file says nothing: the epochs are then in the [`crate::stop_checkpoint`], or in the batches.

use std::fmt::Write as _;
use std::io;
use std::path::Path;

use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::BatchHeader;

use crate::checkpoint::{self, CheckpointEntry, CheckpointError, Durability};

/// The file's name in a partition's folder.
pub const LEADER_EPOCH_FILE: &str = "leader-epoch-checkpoint";

/// A leader epoch and its start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEntry {
    /// The epoch, never negative.
    pub epoch: LeaderEpoch,
    /// The offset of its first record.
    pub start_offset: Offset,
}

impl CheckpointEntry for EpochEntry {
    fn format(&self, line: &mut String) {
        write!(line, "{} {}", self.epoch, self.start_offset).expect("a write to a string never fails");
    }

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split_whitespace();
        let (epoch, start_offset) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
        (words.next().is_none() && epoch >= 0 && start_offset >= 0)
            .then_some(Self { epoch: LeaderEpoch(epoch), start_offset: Offset(start_offset) })
    }
}

/// The leader epochs of one partition. Costs 16 bytes per epoch, and no allocation without any.
#[derive(Clone, Debug, Default)]
pub struct LeaderEpochCache {
    entries: Vec<EpochEntry>,
    /// The lowest start offset at which the file may differ from `entries`.
    dirty_from: Option<Offset>,
    has_file: bool,
}

impl LeaderEpochCache {
    /// Reads the file of the partition folder `dir`. An empty file is an error: a power cut has torn it, so it does not
    /// mean that there are no epochs.
    pub fn load(dir: &Path) -> Result<Self, CheckpointError> {
        let entries = checkpoint::read_unless_empty(&dir.join(LEADER_EPOCH_FILE))?;
        Ok(Self { dirty_from: None, ..Self::unwritten(&entries, true) })
    }

    /// Epochs that are yet to be written to a folder, which may have an unreadable file.
    pub(crate) fn unwritten(entries: &[EpochEntry], has_file: bool) -> Self {
        let mut cache = Self { has_file, ..Self::default() };
        for entry in entries {
            cache.assign(entry.epoch, entry.start_offset);
        }
        cache.entries.shrink_to_fit();
        cache
    }

    /// Whether the folder has a file, up to date or not.
    pub(crate) fn has_file(&self) -> bool {
        self.has_file
    }

    /// Whether the file is out of date for a record below `offset`.
    pub(crate) fn is_dirty_below(&self, offset: Offset) -> bool {
        self.dirty_from.is_some_and(|from| from < offset)
    }

    /// Leaves the changes so far unwritten. Only for a closed log.
    pub(crate) fn skip_write(&mut self) {
        self.dirty_from = None;
    }

    fn ascends(&self) -> bool {
        self.entries.is_sorted_by(|one, next| one.epoch < next.epoch && one.start_offset < next.start_offset)
    }

    fn note_change(&mut self, offset: Offset) {
        self.dirty_from = Some(self.dirty_from.map_or(offset, |from| from.min(offset)));
    }

    /// Writes the file of the partition folder `dir` if it is out of date; returns whether it did. The file's directory
    /// entry is durable once the caller has synced the folder.
    pub fn write_if_dirty(&mut self, dir: &Path, durability: Durability) -> io::Result<bool> {
        if self.dirty_from.is_none() {
            return Ok(false);
        }
        debug_assert!(self.ascends(), "leader epochs would be stored out of order");
        checkpoint::replace(&dir.join(LEADER_EPOCH_FILE), checkpoint::encode(&self.entries).as_bytes(), durability)?;
        self.dirty_from = None;
        self.has_file = true;
        Ok(true)
    }

    /// The entries, ascending.
    pub fn entries(&self) -> &[EpochEntry] {
        &self.entries
    }

    /// The newest epoch.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.entries.last().map(|entry| entry.epoch)
    }

    /// Records that `epoch` starts at `start_offset`. Does nothing if `epoch` is already the latest and starts no
    /// later. Drops entries that contradict the new one (with the same or a later epoch or start), because the new one
    /// is what the log says now. Ignores negative epochs, which stand for batches of old followers without an epoch.
    /// Returns whether anything changed.
    pub fn assign(&mut self, epoch: LeaderEpoch, start_offset: Offset) -> bool {
        if epoch.0 < 0 || start_offset.0 < 0 {
            return false;
        }
        let is_latest = |entry: &EpochEntry| entry.epoch == epoch && entry.start_offset <= start_offset;
        if self.entries.last().is_some_and(is_latest) {
            return false;
        }
        // An epoch without records may lie between two batches of a link's source, which have one epoch.
        if let [.., before, empty] = self.entries[..]
            && is_latest(&before)
            && empty.start_offset == start_offset
        {
            self.truncate_from_end(start_offset);
            return true;
        }
        while let Some(last) = self.entries.pop_if(|last| last.epoch >= epoch || last.start_offset >= start_offset) {
            self.note_change(last.start_offset);
        }
        if self.entries.is_empty() {
            self.entries.reserve_exact(1);
        }
        self.entries.push(EpochEntry { epoch, start_offset });
        self.note_change(start_offset);
        true
    }

    /// The largest known epoch that is not above `requested`, and its end: the start of the next epoch, or `log_end`
    /// for the latest. An epoch older than all known ones is returned with the start of the first known one; an epoch
    /// newer than all gives -1 and -1.
    pub fn end_offset_for(&self, requested: LeaderEpoch, log_end: Offset) -> (LeaderEpoch, Offset) {
        if requested == LeaderEpoch::NONE {
            return (LeaderEpoch::NONE, Offset::NONE);
        }
        if self.latest_epoch() == Some(requested) {
            return (requested, log_end);
        }
        let higher = self.entries.partition_point(|entry| entry.epoch <= requested);
        match (self.entries.get(higher), higher.checked_sub(1).map(|floor| self.entries[floor])) {
            (None, _) => (LeaderEpoch::NONE, Offset::NONE),
            (Some(next), None) => (requested, next.start_offset),
            (Some(next), Some(floor)) => (floor.epoch, next.start_offset),
        }
    }

    /// The epoch that the record at `offset` belongs to.
    pub fn epoch_for_offset(&self, offset: Offset) -> Option<LeaderEpoch> {
        let after = self.entries.partition_point(|entry| entry.start_offset <= offset);
        after.checked_sub(1).map(|index| self.entries[index].epoch)
    }

    /// Whether a batch has another epoch than its offset belongs to. No CRC covers that field.
    pub(crate) fn contradicts(&self, batch: &BatchHeader) -> bool {
        let epoch = LeaderEpoch(batch.partition_leader_epoch);
        epoch != LeaderEpoch::NONE && self.epoch_for_offset(Offset(batch.base_offset)).is_some_and(|own| own != epoch)
    }

    /// Drops the epochs that start at or after `end_offset`, the new end of the log.
    pub fn truncate_from_end(&mut self, end_offset: Offset) {
        let keep = self.entries.partition_point(|entry| entry.start_offset < end_offset);
        if keep < self.entries.len() {
            self.entries.truncate(keep);
            self.note_change(end_offset);
        }
    }

    /// Drops the epochs that end at or before `start_offset`, the new start of the log. The epoch that contains it now
    /// starts there.
    pub fn truncate_from_start(&mut self, start_offset: Offset) {
        let after = self.entries.partition_point(|entry| entry.start_offset <= start_offset);
        let Some(holder) = after.checked_sub(1) else { return };
        if holder == 0 && self.entries[0].start_offset == start_offset {
            return;
        }
        self.entries.drain(..holder);
        self.entries[0].start_offset = start_offset;
        debug_assert!(self.ascends(), "the first epoch starts within a later one");
        self.note_change(Offset(0));
    }

    /// Forgets every epoch.
    pub fn clear(&mut self) {
        self.truncate_from_end(Offset(0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache(entries: &[(i32, i64)]) -> LeaderEpochCache {
        let mut cache = LeaderEpochCache::default();
        for &(epoch, start) in entries {
            cache.assign(LeaderEpoch(epoch), Offset(start));
        }
        cache
    }

    fn entries(cache: &LeaderEpochCache) -> Vec<(i32, i64)> {
        cache.entries().iter().map(|entry| (entry.epoch.0, entry.start_offset.0)).collect()
    }

    fn end_of(cache: &LeaderEpochCache, epoch: i32) -> (i32, i64) {
        let (epoch, offset) = cache.end_offset_for(LeaderEpoch(epoch), Offset(100));
        (epoch.0, offset.0)
    }

    #[test]
    fn an_epoch_without_records_does_not_split_the_epoch_around_it() {
        assert_eq!(entries(&cache(&[(2, 0), (9, 40), (2, 40)])), [(2, 0)]);
    }

    #[test]
    fn file_has_kafkas_bytes_and_reads_back() {
        let dir = tempfile::tempdir().unwrap();
        let mut cache = cache(&[(0, 0), (3, 40)]);
        assert!(cache.write_if_dirty(dir.path(), Durability::OwnFsync).unwrap());
        assert!(!cache.write_if_dirty(dir.path(), Durability::OwnFsync).unwrap(), "nothing new to write");
        assert_eq!(std::fs::read_to_string(dir.path().join(LEADER_EPOCH_FILE)).unwrap(), "0\n2\n0 0\n3 40\n");
        let mut loaded = LeaderEpochCache::load(dir.path()).unwrap();
        assert_eq!(entries(&loaded), [(0, 0), (3, 40)]);
        assert!(!loaded.write_if_dirty(dir.path(), Durability::OwnFsync).unwrap(), "the file has them all");
        cache.clear();
        assert!(
            cache.write_if_dirty(dir.path(), Durability::OwnFsync).unwrap(),
            "the file must not list them any more"
        );
    }

    #[test]
    fn a_torn_file_is_not_taken_for_one_with_fewer_epochs() {
        let dir = tempfile::tempdir().unwrap();
        for text in ["", "0\n1\n3", "0\n1\n3 40 7", "0\n1\n-3 40", "0\n1\n3 -40"] {
            std::fs::write(dir.path().join(LEADER_EPOCH_FILE), text).unwrap();
            assert!(LeaderEpochCache::load(dir.path()).is_err(), "{text:?}");
        }
    }

    #[test]
    fn same_epoch_keeps_its_first_start() {
        assert_eq!(entries(&cache(&[(2, 10), (2, 20)])), [(2, 10)]);
        assert_eq!(entries(&cache(&[(2, 10), (2, 5)])), [(2, 5)]);
    }

    #[test]
    fn contradicted_entries_give_way_to_the_new_one() {
        assert_eq!(entries(&cache(&[(1, 10), (2, 20), (3, 20)])), [(1, 10), (3, 20)], "an epoch without records");
        assert_eq!(entries(&cache(&[(1, 10), (2, 20), (3, 15)])), [(1, 10), (3, 15)]);
        assert_eq!(entries(&cache(&[(1, 10), (4, 20), (3, 30)])), [(1, 10), (3, 30)]);
    }

    #[test]
    fn negative_epochs_are_passed_over() {
        assert_eq!(entries(&cache(&[(-1, 0), (0, 4)])), [(0, 4)]);
    }

    #[test]
    fn end_offset_is_where_the_next_epoch_starts() {
        let cache = cache(&[(2, 5), (4, 20), (7, 30)]);
        assert_eq!(end_of(&cache, 7), (7, 100), "the latest ends at the log's end");
        assert_eq!(end_of(&cache, 2), (2, 20));
        assert_eq!(end_of(&cache, 3), (2, 20), "an unknown one between gives the one below");
        assert_eq!(end_of(&cache, 6), (4, 30));
        assert_eq!(end_of(&cache, 1), (1, 5), "older than all: it ends where the first known starts");
        assert_eq!(end_of(&cache, 8), (-1, -1), "newer than all: undefined");
        assert_eq!(end_of(&cache, -1), (-1, -1));
        assert_eq!(end_of(&LeaderEpochCache::default(), 0), (-1, -1));
    }

    #[test]
    fn epoch_for_offset_is_the_one_that_holds_it() {
        let cache = cache(&[(2, 5), (4, 20)]);
        let epochs = [4, 5, 19, 20, 99].map(|offset| cache.epoch_for_offset(Offset(offset)).map(LeaderEpoch::get));
        assert_eq!(epochs, [None, Some(2), Some(2), Some(4), Some(4)]);
    }

    #[test]
    fn truncation_from_the_end_drops_epochs_that_start_there_or_after() {
        let mut cache = cache(&[(2, 5), (4, 20), (7, 30)]);
        cache.truncate_from_end(Offset(20));
        assert_eq!(entries(&cache), [(2, 5)]);
        cache.truncate_from_end(Offset(5));
        assert_eq!(entries(&cache), []);
    }

    #[test]
    fn truncation_from_the_start_keeps_the_epoch_that_holds_it() {
        let mut cache = cache(&[(2, 5), (4, 20), (7, 30)]);
        cache.truncate_from_start(Offset(4));
        assert_eq!(entries(&cache), [(2, 5), (4, 20), (7, 30)]);
        cache.truncate_from_start(Offset(25));
        assert_eq!(entries(&cache), [(4, 25), (7, 30)]);
        cache.truncate_from_start(Offset(30));
        assert_eq!(entries(&cache), [(7, 30)]);
        cache.truncate_from_start(Offset(90));
        assert_eq!(entries(&cache), [(7, 90)]);
    }
}
