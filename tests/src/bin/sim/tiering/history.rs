//! The batches of one topic that must exist, and the rules for the bucket, the leader and the replicas in sync.
//!
//! A committed batch is owed until it may expire, or an operator deletes it. An unclean election ends that for the batches
//! that were not uploaded, and the end of tiering for those that were.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use weir_protocol::ids::{LeaderEpoch, Offset, ProducerId};
use weir_protocol::records::{BatchHeader, EndTransactionMarker, RecordIter};
use weir_storage::log::{AppendInfo, Log};

use super::covered::Covered;
use super::replica::Replica;
use super::settings::Settings;
use crate::stored::stored;

struct Batch {
    header: BatchHeader,
    bytes: Bytes,
}

#[derive(Default)]
pub(super) struct History {
    /// By the offset after each.
    owed: BTreeMap<Offset, Batch>,
    /// Batches that may have been deleted. They are not owed again, even if an unclean leader still has them.
    released: BTreeSet<Bytes>,
    /// The end of the committed batches.
    end: Offset,
    /// The start that an answer to DeleteRecords has promised.
    promised_start: Offset,
    pub(super) covered: Covered,
    /// The leader epoch of the last unclean election. What earlier leaders still commit does not count.
    first_epoch: i32,
    /// Whether no replica has led since that election.
    awaits_leader: bool,
    /// The size of all batches that any leader has written, and that size after each one, by its epoch and its offset.
    written_bytes: u64,
    written_up_to: BTreeMap<(i32, i64), u64>,
}

impl History {
    pub(super) fn on_append(&mut self, leader_epoch: LeaderEpoch, info: &AppendInfo) {
        self.written_bytes += info.bytes;
        self.written_up_to.insert((leader_epoch.get(), info.first_offset.get()), self.written_bytes);
    }

    /// The next leader, of this epoch or a later one, may lack committed batches.
    pub(super) fn on_unclean_election(&mut self, leader_epoch: LeaderEpoch) {
        self.end = self.covered.end();
        self.owed.retain(|end, _| *end <= self.end);
        (self.first_epoch, self.awaits_leader) = (leader_epoch.get(), true);
    }

    /// Tiering is switched off, which deletes what was uploaded.
    pub(super) fn on_untiered(&mut self) {
        self.release_before(self.covered.end());
        self.released.extend(self.covered.batches.values().map(|uploaded| uploaded.bytes.clone()));
        (self.covered, self.promised_start) = (Covered::default(), Offset(0));
        if self.awaits_leader {
            self.end = Offset(0);
        }
    }

    /// The batches below `start` are no longer owed.
    pub(super) fn release_before(&mut self, start: Offset) {
        self.released.extend(self.owed.extract_if(..=start, |_, _| true).map(|(_, batch)| batch.bytes));
    }

    pub(super) fn promise_start(&mut self, start: Offset) {
        self.promised_start = self.promised_start.max(start);
    }

    /// Takes in what a replica has committed, if it leads.
    pub(super) fn note_committed(&mut self, replica: &Replica) {
        if replica.leads_in().is_none_or(|epoch| epoch.get() < self.first_epoch) {
            return;
        }
        let local_start = replica.log.log_start_offset();
        // An unclean leader whose records have expired beyond the bucket's end takes the bucket's for older ones.
        if std::mem::take(&mut self.awaits_leader) && local_start > self.covered.end() {
            self.release_before(local_start);
        }
        for (header, bytes) in stored(&replica.log, self.end.max(local_start)..replica.log.high_watermark()) {
            self.end = Offset(header.next_offset());
            if !self.released.contains(&bytes) {
                self.owed.insert(self.end, Batch { header, bytes });
            }
        }
    }

    /// Releases the first batches as far as they may have expired. A log's size includes batches that are lost later.
    pub(super) fn expire(&mut self, settings: &Settings, now_ms: i64) {
        while let Some(first) = self.owed.first_entry() {
            let header = &first.get().header;
            let later_bytes =
                self.written_bytes - self.written_up_to[&(header.partition_leader_epoch, header.base_offset)];
            let is_old = settings.retention_ms >= 0 && header.max_timestamp < now_ms - settings.retention_ms;
            if !is_old && !u64::try_from(settings.retention_bytes).is_ok_and(|limit| later_bytes >= limit) {
                return;
            }
            first.remove();
        }
    }

    /// Checks what a pointer covers now: only committed batches, and the right outcome of each transaction.
    pub(super) fn on_pointer(&mut self, covered: Covered) -> Result<(), String> {
        covered.check_after(&self.covered)?;
        for (end, uploaded) in covered.batches.range(self.covered.end() + 1..) {
            let owed = self.owed.get(end);
            if *end > self.end || owed.is_some_and(|owed| owed.bytes != uploaded.bytes) {
                return Err(format!("the uploaded batch that ends at {end} was not committed"));
            }
            let is_committed = owed.and_then(|owed| self.outcome_of(&owed.header));
            if is_committed == Some(uploaded.is_aborted) {
                return Err(format!("the bucket has the wrong outcome for the transaction's batch that ends at {end}"));
            }
        }
        self.covered = covered;
        Ok(())
    }

    /// Whether the transaction of a batch was committed; `None` if it has none, or no committed marker.
    fn outcome_of(&self, batch: &BatchHeader) -> Option<bool> {
        (batch.is_transactional() && !batch.is_control()).then_some(())?;
        let mut later = self.owed.range(Offset(batch.next_offset())..).map(|(_, later)| later);
        let marker = later.find(|it| it.header.is_control() && it.header.producer_id == batch.producer_id)?;
        let mut records = RecordIter::new(marker.bytes.clone(), marker.bytes.len()).expect("a sound batch");
        let record = records.next()?.expect("a sound record");
        Some(EndTransactionMarker::decode(record.key.as_deref(), record.value.as_deref()).expect("a marker").committed)
    }

    /// Checks that the leader has every owed batch, on its disk or in the bucket, and knows its producer.
    pub(super) fn check_leader(&self, leader: &Replica) -> Result<(), String> {
        let (log, log_start) = (&leader.log, leader.log_start());
        if log.log_end_offset() < self.end {
            return Err(format!("the log ends at {}, though {} was committed", log.log_end_offset(), self.end));
        }
        if log_start < self.promised_start {
            return Err(format!("the log starts at {log_start} after a deletion up to {}", self.promised_start));
        }
        for (end, owed) in &self.owed {
            let is_uploaded = || self.covered.batches.get(end).is_some_and(|it| it.bytes == owed.bytes);
            if *end <= log_start || (*end <= log.log_start_offset() && !is_uploaded()) {
                return Err(format!("the batch that ends at {end} is lost; the log starts at {log_start}"));
            }
            if !log.knows_producer(ProducerId(owed.header.producer_id)) {
                return Err(format!("the producer of the batch that ends at {end} is forgotten"));
            }
        }
        Ok(())
    }

    /// Checks that a replica in sync has the owed batches from the start of its disk on.
    pub(super) fn check_in_sync(&self, log: &Log) -> Result<(), String> {
        if self.awaits_leader {
            return Ok(());
        }
        let on_disk = stored(log, log.log_start_offset()..log.log_end_offset());
        let on_disk: BTreeMap<_, _> =
            on_disk.into_iter().map(|(it, bytes)| (Offset(it.next_offset()), bytes)).collect();
        let mut owed = self.owed.range(log.log_start_offset() + 1..);
        match owed.find(|(end, owed)| on_disk.get(*end) != Some(&owed.bytes)) {
            Some((end, _)) => Err(format!("it is in sync, and lacks the committed batch that ends at {end}")),
            None => Ok(()),
        }
    }
}
