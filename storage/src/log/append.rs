//! The write path.
//!
//! A leader's append is validated outside the mutex (`validate`). With the mutex held, it gets its offsets and leader
//! epoch in place (neither is under the CRC), is checked against the producers' state, rolls the segment if that is
//! due, and is written with one pwrite of the whole buffer. The state changes only after the write has succeeded. A
//! failed write is undone by truncating the file. The caller is told of a shortage of disk space, file handles or
//! memory; any other failure takes the directory offline.

use std::io;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use parking_lot::MutexGuard;
use weir_protocol::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use weir_protocol::records::batch::{BatchHeader, batches};
use weir_protocol::records::{EndTransactionMarker, NO_TIMESTAMP, RecordIter, Screen, TimestampType, batch, patch};

use super::state::State;
use super::validate::{Summary, check_append_size, validate};
use super::{Admission, AppendError, AppendInfo, AppendOrigin, Log, recompress};
use crate::config::{CompressionType, LogConfig};
use crate::data_file::DataFile;
use crate::producer_state::{
    BatchMetadata, EndTransaction, LAST_COORDINATOR_EPOCH, PendingProducers, ProducerBatch, ProducerStateError,
    Validation,
};
use crate::segment::cut_data_file;

/// Interval at which appends make sure that their file has not been removed. It costs one `fstat`.
const FILE_CHECK_INTERVAL_MS: u64 = 1_000;

/// Largest decompressed size of the one record of a control batch. No known coordinator compresses it.
const MAX_CONTROL_RECORD_BYTES: usize = 64 << 10;

/// Offsets and totals of an append, once its offsets are known.
#[derive(Clone, Copy, Debug)]
struct Extent {
    first_offset: Offset,
    last_offset: Offset,
    summary: Summary,
}

/// Where an append comes from, and on which grounds.
#[derive(Clone, Copy)]
struct Provenance<'a> {
    origin: AppendOrigin,
    admission: &'a Admission,
}

impl Log {
    /// Appends as the leader of the partition: checks the batches, assigns offsets and `leader_epoch` in place in
    /// `records`, and writes once. With [`AppendOrigin::RaftLeader`] the batches carry both, and must continue the log.
    ///
    /// A batch that an idempotent producer repeats is not written again. The outcome then has the offsets of the first
    /// time.
    pub fn append_as_leader(
        &self,
        records: &mut [u8],
        leader_epoch: LeaderEpoch,
        origin: AppendOrigin,
        now_ms: i64,
    ) -> Result<AppendInfo, AppendError> {
        self.append_admitted(records, leader_epoch, origin, &Admission::Unchecked, now_ms)
    }

    /// [`Self::append_as_leader`] for the batches and the markers of transactions.
    pub fn append_admitted(
        &self,
        records: &mut [u8],
        leader_epoch: LeaderEpoch,
        origin: AppendOrigin,
        admission: &Admission,
        now_ms: i64,
    ) -> Result<AppendInfo, AppendError> {
        self.append_screened(records, leader_epoch, origin, admission, None, now_ms)
    }

    /// [`Self::append_admitted`] for one batch of a client, whose records must pass `screen`. A repeated batch need not:
    /// it is in the log already.
    pub fn append_screened(
        &self,
        records: &mut [u8],
        leader_epoch: LeaderEpoch,
        origin: AppendOrigin,
        admission: &Admission,
        screen: Option<&mut Screen<'_>>,
        now_ms: i64,
    ) -> Result<AppendInfo, AppendError> {
        let config = self.config();
        let source = Provenance { origin, admission };
        let summary = match validate(records, &self.topic_partition, &config, origin, screen, now_ms) {
            Err(AppendError::HeldBack) => return self.earlier_append(records, &config)?.ok_or(AppendError::HeldBack),
            validated => validated?,
        };
        match config.compression {
            CompressionType::Codec(codec) if summary.other_codec => {
                let mut rewritten = recompress::recompress(records, codec, &config)?;
                check_append_size(&rewritten, &config, origin)?;
                self.append_judged(&mut rewritten, summary, leader_epoch, source, &config, now_ms)
            }
            _ => self.append_judged(records, summary, leader_epoch, source, &config, now_ms),
        }
    }

    /// The outcome for `batch`, if its producer repeats it.
    fn earlier_append(&self, batch: &[u8], config: &LogConfig) -> Result<Option<AppendInfo>, AppendError> {
        let header = BatchHeader::parse(batch)?;
        if !header.has_producer_id() {
            return Ok(None);
        }
        let mut state = self.lock_answering()?;
        self.check_writable(&state, AppendOrigin::Client, config)?;
        self.recall_batches(&mut state);
        let earlier = state.producers.find_duplicate(&producer_batch(&header, NO_TIMESTAMP));
        Ok(earlier.map(|earlier| self.duplicate_info(&state, &earlier, config)))
    }

    fn append_judged(
        &self,
        records: &mut [u8],
        mut summary: Summary,
        leader_epoch: LeaderEpoch,
        source: Provenance<'_>,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<AppendInfo, AppendError> {
        let origin = source.origin;
        let log_append_time = config.timestamp_type == TimestampType::LogAppendTime && origin == AppendOrigin::Client;
        if log_append_time {
            for_each_batch(records, |_, bytes| patch::set_log_append_time(bytes, now_ms))?;
            summary.max_timestamp = now_ms;
        }
        let mut state = self.lock_answering()?;
        self.check_writable(&state, origin, config)?;
        if let Admission::LogEndsAt(expected) = *source.admission
            && expected != state.log_end
        {
            return Err(AppendError::EndsElsewhere { expected, log_end: state.log_end });
        }
        let extent = if origin == AppendOrigin::RaftLeader {
            let extent = continuing_extent(records, &state, summary)?;
            if extent.first_offset != state.log_end {
                return Err(out_of_order(&extent, extent.last_offset, &state));
            }
            extent
        } else {
            let first_offset = state.log_end;
            let mut next = first_offset.0;
            for_each_batch(records, |header, bytes| {
                patch::set_base_offset(bytes, next);
                patch::set_partition_leader_epoch(bytes, leader_epoch.0);
                next += i64::from(header.last_offset_delta) + 1;
            })?;
            Extent { first_offset, last_offset: Offset(next - 1), summary }
        };
        let mut info = match self.write_numbered(&mut state, records, &extent, source, config, now_ms)? {
            Written::Appended => self.info(&state, &extent, records.len(), config),
            Written::Duplicate(earlier) => self.duplicate_info(&state, &earlier, config),
        };
        if log_append_time && !info.duplicate {
            info.log_append_time_ms = now_ms;
        }
        Ok(info)
    }

    /// Appends batches that a leader sent, and keeps their offsets and epochs. Leaves out an incomplete last batch (a
    /// fetch may end within one), and everything from the first batch with an epoch above `max_leader_epoch` on
    /// (KAFKA-18723). If nothing is left, the outcome has no records and no bytes.
    pub fn append_as_follower(
        &self,
        records: &[u8],
        max_leader_epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<AppendInfo, AppendError> {
        let config = self.config();
        let (records, summary) = whole_batches(records, max_leader_epoch)?;
        let mut state = self.lock_answering()?;
        self.check_writable(&state, AppendOrigin::Replication, &config)?;
        if records.is_empty() {
            let none = Extent { first_offset: state.log_end, last_offset: state.log_end + -1, summary };
            return Ok(self.info(&state, &none, 0, &config));
        }
        let extent = continuing_extent(records, &state, summary)?;
        if extent.last_offset + 1 != state.log_end + summary.offset_count {
            state.gaps_end = extent.last_offset + 1;
        }
        let source = Provenance { origin: AppendOrigin::Replication, admission: &Admission::Unchecked };
        self.write_numbered(&mut state, records, &extent, source, &config, now_ms)?;
        Ok(self.info(&state, &extent, records.len(), &config))
    }

    /// Whether the disk has room for records that the leader sends. A follower without room still fetches, and takes
    /// nothing but the leader's high watermark and log start: the latter may be what frees space.
    pub fn has_room_for_replication(&self) -> bool {
        self.takes_replication(&self.config())
    }

    /// Internal topics have the rest of the reserve: without them no consumer could commit its offsets.
    fn takes_replication(&self, config: &LogConfig) -> bool {
        !self.context.is_out_of_room() && (config.internal || !self.context.refuses_replicas())
    }

    fn check_writable(&self, state: &State, origin: AppendOrigin, config: &LogConfig) -> Result<(), AppendError> {
        self.check_online()?;
        if state.closed {
            return Err(AppendError::Closed);
        }
        if state.folder_gone {
            return Err(AppendError::FolderGone);
        }
        let has_room = match origin {
            AppendOrigin::Client => !self.context.is_full(),
            AppendOrigin::Replication => self.takes_replication(config),
            AppendOrigin::Coordinator | AppendOrigin::RaftLeader => true,
        };
        if has_room { Ok(()) } else { Err(AppendError::DiskFull { dir: self.context.path().display().to_string() }) }
    }

    /// Checks the producers, rolls the segment if that is due, writes the batches and updates the state.
    fn write_numbered(
        &self,
        state: &mut MutexGuard<'_, State>,
        records: &[u8],
        extent: &Extent,
        source: Provenance<'_>,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<Written, AppendError> {
        debug_assert!(extent.first_offset >= state.log_end, "an offset would get a second record");
        let mut pending = PendingProducers::default();
        let mut judged = judge_producers(&mut pending, state, records, source, config.first_own_epoch, now_ms);
        if let Err(AppendError::Producer(ProducerStateError::OutOfOrderSequence { .. })) = judged
            && self.recall_batches(state)
        {
            pending = PendingProducers::default();
            judged = judge_producers(&mut pending, state, records, source, config.first_own_epoch, now_ms);
        }
        if let Some(earlier) = judged? {
            return Ok(Written::Duplicate(earlier));
        }
        let _change = self.context.changing();
        if now_ms.abs_diff(state.file_checked_ms) >= FILE_CHECK_INTERVAL_MS {
            check_file(state, now_ms)?;
        }
        self.roll_if_due(state, records.len() as u32, extent, config, now_ms)?;
        if let Some(keyring) = self.context.keyring()
            && !state.active.has_fresh_key
        {
            self.take_fresh_key(state, keyring, now_ms)?;
        }
        if state.active.size == 0 {
            state.active.begun_ms = now_ms;
            if config.preallocate {
                let reserved = state.active.preallocate(&state.dir, &self.context, config.segment_bytes);
                reserved.map_err(|error| self.fail("preallocation", error))?;
            }
        }
        self.write(state, records)?;
        let log_end_before = state.log_end;
        for found in batches(records) {
            let (header, _) = found?;
            state.active.take_in(&header, config.index_interval_bytes);
            if header.records_count == 0 {
                self.emptied_to.fetch_max(header.next_offset(), Ordering::AcqRel);
            }
            match LeaderEpoch(header.partition_leader_epoch) {
                // A link has copied it. It is no record of an epoch in which this replica has led and written nothing.
                LeaderEpoch::NONE => state.epochs.truncate_from_end(log_end_before),
                epoch => drop(state.epochs.assign(epoch, Offset(header.base_offset))),
            }
        }
        debug_assert_eq!(
            state.active.last_batch.map(|last| last.end_offset),
            Some(extent.last_offset + 1),
            "the log would not end with its last batch"
        );
        state.log_end = extent.last_offset + 1;
        state.progress.appended_bytes += records.len() as u64;
        state.bytes_since_snapshot += records.len() as u64;
        let indexed = self.commit_producers(state, pending);
        let log_end = state.log_end;
        state.producers.set_end_offset(log_end);
        self.publish(state);
        self.context.on_append(records.len() as u64);
        indexed?;
        let State { active, dir, .. } = &mut **state;
        if let Err(error) = active.maybe_spill(dir) {
            // The records are stored, and index entries can wait in memory.
            self.fail_unless_short("index write", error)?;
        }
        Ok(Written::Appended)
    }

    fn roll_if_due(
        &self,
        state: &mut MutexGuard<'_, State>,
        bytes: u32,
        extent: &Extent,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<(), AppendError> {
        let jitter_ms = self.jitter_ms(state.active.base_offset(), config);
        let max_timestamp = extent.summary.max_timestamp;
        let outgrows_disk =
            config.cleanup.compact && state.active.size > self.context.compacted_segment_bytes().saturating_sub(bytes);
        if outgrows_disk
            || state.active.should_roll(bytes, extent.last_offset, max_timestamp, now_ms, jitter_ms, config)
        {
            self.roll_to(state, extent.first_offset, now_ms)?;
        }
        Ok(())
    }

    /// Writes at the end of the active segment. If that fails, restores the length of the file.
    fn write(&self, state: &mut State, records: &[u8]) -> Result<(), AppendError> {
        let active = &mut state.active;
        debug_assert_eq!(active.has_fresh_key, self.context.keyring().is_some(), "a key would cover a position twice");
        debug_assert_eq!(active.segment.is_encrypted(), active.has_fresh_key, "records would be stored unencrypted");
        let at = u64::from(active.size);
        let file = active.segment.data(&state.dir, &self.context, true).map_err(|error| self.fail("open", error))?;
        let written = self.write_at(&file, records, at);
        if let Err(error) = written {
            // A part of the records may be in the file.
            active.has_fresh_key = false;
            if let Err(rollback) = cut_data_file(&file, active.size, &self.context) {
                self.context.take_offline(&format!("rolling back an append of {}", self.topic_partition), &rollback);
            }
            return Err(self.fail("append", error).into());
        }
        Ok(())
    }

    #[cfg(not(test))]
    #[inline(always)]
    fn write_at(&self, file: &DataFile, records: &[u8], at: u64) -> io::Result<()> {
        file.write_all_at(records, at)
    }

    #[cfg(test)]
    fn write_at(&self, file: &DataFile, records: &[u8], at: u64) -> io::Result<()> {
        crate::faults::meet(crate::faults::Operation::Write)?;
        match self.context.faults.take_write() {
            Some((bytes, error)) => {
                file.write_all_at(&records[..bytes.min(records.len())], at)?;
                Err(error)
            }
            None => file.write_all_at(records, at),
        }
    }

    /// Applies the producers' new state. An aborted transaction is added to the transaction index before it counts as
    /// decided.
    fn commit_producers(
        &self,
        state: &mut MutexGuard<'_, State>,
        pending: PendingProducers,
    ) -> Result<(), AppendError> {
        if pending.is_empty() {
            return Ok(());
        }
        pending.markers().iter().for_each(|marker| state.verifications.overtake(marker));
        let completed = pending.completed().to_vec();
        state.producers.commit(pending);
        for transaction in completed {
            let last_stable_offset = state.producers.last_stable_offset(&transaction);
            self.index_transaction(state, &transaction, last_stable_offset)?;
            state.producers.complete(&transaction);
        }
        Ok(())
    }

    fn info(&self, state: &State, extent: &Extent, bytes: usize, config: &LogConfig) -> AppendInfo {
        AppendInfo {
            first_offset: extent.first_offset,
            last_offset: extent.last_offset,
            log_append_time_ms: NO_TIMESTAMP,
            log_start_offset: state.log_start,
            bytes: bytes as u64,
            duplicate: false,
            needs_fsync: state.log_end - state.flushed_offset >= config.flush_messages,
            record_count: extent.summary.record_count,
            max_timestamp: extent.summary.max_timestamp,
            log_end_offset: state.log_end,
        }
    }

    fn duplicate_info(&self, state: &State, earlier: &BatchMetadata, config: &LogConfig) -> AppendInfo {
        let log_append_time = config.timestamp_type == TimestampType::LogAppendTime;
        AppendInfo {
            first_offset: earlier.first_offset(),
            last_offset: earlier.last_offset,
            log_append_time_ms: if log_append_time { earlier.timestamp } else { NO_TIMESTAMP },
            log_start_offset: state.log_start,
            bytes: 0,
            duplicate: true,
            // The first attempt may not have been acknowledged, so its records may not be durable yet.
            needs_fsync: config.flush_messages == 1 && earlier.last_offset >= state.flushed_offset,
            record_count: 0,
            max_timestamp: earlier.timestamp,
            log_end_offset: state.log_end,
        }
    }
}

enum Written {
    Appended,
    Duplicate(BatchMetadata),
}

/// Calls `change` with each batch's header and bytes.
fn for_each_batch(mut records: &mut [u8], mut change: impl FnMut(&BatchHeader, &mut [u8])) -> Result<(), AppendError> {
    while !records.is_empty() {
        let header = BatchHeader::parse(records)?;
        let (bytes, rest) = records.split_at_mut(header.size_bytes());
        change(&header, bytes);
        records = rest;
    }
    Ok(())
}

/// Returns the whole batches at the beginning of `records`, up to the first with an epoch above `max_leader_epoch`, and
/// checks their CRCs.
fn whole_batches(records: &[u8], max_leader_epoch: LeaderEpoch) -> Result<(&[u8], Summary), AppendError> {
    let mut summary = Summary { max_timestamp: NO_TIMESTAMP, ..Summary::default() };
    let mut rest = records;
    while rest.len() >= BatchHeader::LEN {
        let header = BatchHeader::parse(rest)?;
        if header.size_bytes() > rest.len() || header.partition_leader_epoch > max_leader_epoch.0 {
            break;
        }
        let (bytes, after) = rest.split_at(header.size_bytes());
        batch::verify_crc(bytes)?;
        summary.record_count += header.records_count as u64;
        summary.offset_count += i64::from(header.last_offset_delta) + 1;
        summary.max_timestamp = summary.max_timestamp.max(header.max_timestamp);
        rest = after;
    }
    Ok((&records[..records.len() - rest.len()], summary))
}

/// Refuses an append that no segment can hold, whatever the configuration: positions in a segment have 31 bits.
fn check_file_size(records: &[u8]) -> Result<(), AppendError> {
    let segment_bytes = i32::MAX as u32;
    if records.len() > segment_bytes as usize {
        return Err(AppendError::LargerThanSegment { size_bytes: records.len(), segment_bytes });
    }
    Ok(())
}

/// The extent of batches that carry their own offsets. The offsets must ascend, and none may be below the log end.
fn continuing_extent(records: &[u8], state: &State, summary: Summary) -> Result<Extent, AppendError> {
    let mut extent: Option<Extent> = None;
    let mut first_batch_last = Offset::NONE;
    for found in batches(records) {
        let (header, _) = found?;
        let (first, last_offset) = (Offset(header.base_offset), Offset(header.last_offset()));
        match &mut extent {
            None => {
                extent = Some(Extent { first_offset: first, last_offset, summary });
                first_batch_last = last_offset;
            }
            Some(extent) if first > extent.last_offset => extent.last_offset = last_offset,
            Some(extent) => return Err(out_of_order(extent, first_batch_last, state)),
        }
    }
    check_file_size(records)?;
    let extent = extent.ok_or_else(|| AppendError::InvalidRecord("The append holds no record batch".to_owned()))?;
    if extent.first_offset < state.log_end {
        return Err(out_of_order(&extent, first_batch_last, state));
    }
    Ok(extent)
}

fn out_of_order(extent: &Extent, last: Offset, state: &State) -> AppendError {
    AppendError::OffsetsOutOfOrder { first: extent.first_offset, last, log_end: state.log_end }
}

/// Checks every batch of a producer with an id, and collects the producers' new state in `pending`. Returns the earlier
/// batch if a client repeats one.
fn judge_producers(
    pending: &mut PendingProducers,
    state: &State,
    records: &[u8],
    Provenance { origin, admission }: Provenance<'_>,
    first_own_epoch: LeaderEpoch,
    now_ms: i64,
) -> Result<Option<BatchMetadata>, AppendError> {
    let validation = match origin {
        AppendOrigin::Client => Validation::Client,
        AppendOrigin::Coordinator => Validation::Coordinator,
        AppendOrigin::RaftLeader | AppendOrigin::Replication => Validation::Replication,
    };
    for found in batches(records) {
        let (header, bytes) = found?;
        if !counts_for_producers(&header, first_own_epoch) {
            continue;
        }
        if header.is_control() {
            let Some(marker) = end_transaction(&header, bytes, first_own_epoch)? else { continue };
            let marker =
                admission.check_marker(&state.producers, marker, LeaderEpoch(header.partition_leader_epoch))?;
            pending.end_transaction(&state.producers, &marker, validation)?;
            continue;
        }
        // A follower that catches up appends old batches. The leader has checked their timestamps, which show when the
        // producer wrote.
        let told = origin == AppendOrigin::Replication && header.max_timestamp != NO_TIMESTAMP;
        let batch = producer_batch(&header, if told { NO_TIMESTAMP } else { now_ms });
        if origin == AppendOrigin::Client
            && let Some(earlier) = state.producers.find_duplicate(&batch)
        {
            return Ok(Some(earlier));
        }
        pending.append(&state.producers, &batch, validation)?;
        admission.check(state, &batch)?;
    }
    Ok(None)
}

/// Whether a batch changes the state of a producer: see [`LogConfig::first_own_epoch`].
pub(super) fn counts_for_producers(header: &BatchHeader, first_own_epoch: LeaderEpoch) -> bool {
    header.has_producer_id() && (!is_copied(header, first_own_epoch) || header.is_transactional())
}

pub(super) fn is_copied(header: &BatchHeader, first_own_epoch: LeaderEpoch) -> bool {
    header.partition_leader_epoch.max(LeaderEpoch::NONE.0) < first_own_epoch.0
}

/// Extracts the fields of a data batch that the state of its producer needs. `appended_ms` is the time of the append. If
/// it is -1, the producer expires by the batch's timestamp alone.
pub(super) fn producer_batch(header: &BatchHeader, appended_ms: i64) -> ProducerBatch {
    ProducerBatch {
        producer_id: ProducerId(header.producer_id),
        producer_epoch: ProducerEpoch(header.producer_epoch),
        first_sequence: header.base_sequence,
        last_sequence: header.last_sequence(),
        first_offset: Offset(header.base_offset),
        last_offset: Offset(header.last_offset()),
        max_timestamp: header.max_timestamp,
        appended_ms,
        transactional: header.is_transactional(),
    }
}

/// The marker in a control batch; `None` for control records of another kind.
pub(super) fn end_transaction(
    header: &BatchHeader,
    bytes: &[u8],
    first_own_epoch: LeaderEpoch,
) -> Result<Option<EndTransaction>, AppendError> {
    let undecodable =
        |error: &dyn std::fmt::Display| AppendError::InvalidRecord(format!("Control batch does not decode: {error}"));
    let mut records = RecordIter::new(Bytes::copy_from_slice(bytes), MAX_CONTROL_RECORD_BYTES)
        .map_err(|error| undecodable(&error))?;
    let Some(record) = records.next() else { return Ok(None) };
    let record = record.map_err(|error| undecodable(&error))?;
    let Ok(marker) = EndTransactionMarker::decode(record.key.as_deref(), record.value.as_deref()) else {
        return Ok(None);
    };
    Ok(Some(EndTransaction {
        producer_id: ProducerId(header.producer_id),
        producer_epoch: ProducerEpoch(header.producer_epoch),
        coordinator_epoch: marker.coordinator_epoch,
        aborted: !marker.committed,
        offset: Offset(header.base_offset),
        timestamp: record.timestamp,
        raises_epoch: false,
        attempt: None,
        is_foreign: is_copied(header, first_own_epoch) || marker.coordinator_epoch == LAST_COORDINATOR_EPOCH,
    }))
}

/// Fails if another program has removed the open file of the active segment.
#[cold]
fn check_file(state: &mut State, now_ms: i64) -> Result<(), AppendError> {
    state.file_checked_ms = now_ms;
    state.folder_gone = state.active.segment.is_removed();
    if state.folder_gone { Err(AppendError::FolderGone) } else { Ok(()) }
}
