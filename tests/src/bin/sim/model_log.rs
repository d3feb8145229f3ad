//! A partition's log as a list: one record for each offset, with the epoch of the leader that wrote it.

use weir_broker::partition::decide::{EpochEnd, LocalLog};
use weir_protocol::ids::{LeaderEpoch, Offset};

/// A record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) epoch: LeaderEpoch,
    pub(crate) value: u64,
    /// Whether it lies in one batch with the record before it: a log has both or neither.
    pub(crate) continues_batch: bool,
}

/// The log of one replica.
#[derive(Clone, Debug, Default)]
pub(crate) struct ModelLog {
    entries: Vec<Entry>,
    high_watermark: i64,
    /// The high watermark on disk, with which a restarted process begins.
    checkpointed: i64,
    /// Number of records that a power cut cannot take.
    flushed: usize,
    /// Whether its disk has no room for records.
    pub(crate) is_full: bool,
}

impl ModelLog {
    pub(crate) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Where the records of each leader epoch begin.
    pub(crate) fn epochs(&self) -> Vec<(LeaderEpoch, usize)> {
        let mut epochs: Vec<(LeaderEpoch, usize)> = Vec::new();
        for (at, entry) in self.entries.iter().enumerate() {
            if epochs.last().is_none_or(|(epoch, _)| *epoch != entry.epoch) {
                epochs.push((entry.epoch, at));
            }
        }
        epochs
    }

    pub(crate) fn from(&self, offset: Offset, most: usize) -> Vec<Entry> {
        let start = usize::try_from(offset.get()).unwrap_or(0).min(self.entries.len());
        let end = self.entries.len().min(start + most);
        let rest_of_batch = self.entries[end..].iter().take_while(|entry| entry.continues_batch).count();
        self.entries[start..end + rest_of_batch].to_vec()
    }

    pub(crate) fn append(&mut self, entries: &[Entry]) {
        self.entries.extend_from_slice(entries);
    }

    pub(crate) fn truncate(&mut self, to: Offset) {
        self.entries.truncate(usize::try_from(to.get()).unwrap_or(0));
        self.high_watermark = self.high_watermark.min(self.entries.len() as i64);
        self.flushed = self.flushed.min(self.entries.len());
    }

    /// Moves the high watermark forward, as far as the log goes.
    pub(crate) fn raise_high_watermark(&mut self, to: Offset) {
        self.high_watermark = self.high_watermark.max(to.get().min(self.entries.len() as i64));
    }

    pub(crate) fn checkpoint(&mut self) {
        self.checkpointed = self.high_watermark;
    }

    pub(crate) fn flush(&mut self) {
        self.flushed = self.entries.len();
    }

    /// The machine loses power, and the end of the unflushed records is gone. `kept` is the part of them that stays, in
    /// thousandths.
    pub(crate) fn cut_power(&mut self, kept: usize) {
        let at_risk = self.entries.len() - self.flushed;
        let mut end = self.flushed + at_risk * kept / 1_000;
        while self.entries.get(end).is_some_and(|entry| entry.continues_batch) {
            end -= 1;
        }
        self.entries.truncate(end);
        // The records that are left are on the disk.
        self.flush();
        self.crash();
    }

    /// The process ends: its records are in the page cache and stay, its high watermark is again that of the
    /// checkpoint.
    pub(crate) fn crash(&mut self) {
        self.high_watermark = self.checkpointed.min(self.entries.len() as i64);
    }
}

impl LocalLog for ModelLog {
    fn log_start_offset(&self) -> Offset {
        Offset(0)
    }

    fn log_end_offset(&self) -> Offset {
        Offset(self.entries.len() as i64)
    }

    fn high_watermark(&self) -> Offset {
        Offset(self.high_watermark)
    }

    fn latest_epoch(&self) -> LeaderEpoch {
        self.entries.last().map_or(LeaderEpoch::NONE, |entry| entry.epoch)
    }

    fn epoch_end(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        let Some(last) = self.entries.iter().rposition(|entry| entry.epoch <= epoch) else {
            // An epoch older than all known ends where the first known begins, as in the real log.
            return Some(EpochEnd { epoch, end_offset: Offset(0) });
        };
        Some(EpochEnd { epoch: self.entries[last].epoch, end_offset: Offset(last as i64 + 1) })
    }

    fn takes_records(&self) -> bool {
        !self.is_full
    }
}
