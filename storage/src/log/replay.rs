//! Rebuilds producers, transactions and leader epochs from the batches after a restart or a truncation.
//!
//! Producers start from their newest snapshot. Without a snapshot they start empty at the active segment's base,
//! because a segment that begins with known producers has a snapshot at its base. Mostly headers are read. The CRC is
//! checked for markers, and for batches that do not continue their producer's sequence.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use weir_protocol::ids::{LeaderEpoch, Offset, ProducerId};
use weir_protocol::records::NO_TIMESTAMP;
use weir_protocol::records::batch::BatchHeader;

use super::append::{counts_for_producers, end_transaction, is_copied, producer_batch};
use super::state::State;
use super::{Log, SegmentLoadError};
use crate::config::LogConfig;
use crate::context::StorageContext;
use crate::data_file::DataFile;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::{EndTransaction, PendingProducers, ProducerState, Validation};
use crate::segment::load::{check_crc, data_size, visit_batches};
use crate::segment::scan::Scanned;
use crate::segment::{SealedSegment, Segment, SegmentFile};
use crate::transaction_index::{AbortedTransaction, TransactionIndex};

/// The size of a batch with a transaction marker.
const MARKER_BYTES: u32 = 78;

/// Replaces the sequence of a corrupt transactional batch, so that the producer's next batch is refused and it aborts. After -1,
/// a retry of its first batch would be appended again.
const UNKNOWN_SEQUENCE: i32 = i32::MAX / 2;

/// Takes in batches in offset order.
pub(super) struct Replay<'a> {
    pub(super) producers: &'a mut ProducerState,
    pub(super) epochs: &'a mut LeaderEpochCache,
    /// Transactions that the batches abort. The transaction indexes may lack some of them.
    pub(super) aborted: Vec<AbortedTransaction>,
    /// The transaction indexes have every abort below this offset, so the outcome of a corrupt marker there is not needed.
    pub(super) indexed_to: Offset,
    /// The offset at which the next batch begins, unless there is a gap. Gaps below it are not noted.
    pub(super) next_offset: Offset,
    /// The end of the last batch that follows a gap.
    pub(super) gaps_end: Offset,
    first_own_epoch: LeaderEpoch,
}

impl<'a> Replay<'a> {
    pub(super) fn new(producers: &'a mut ProducerState, epochs: &'a mut LeaderEpochCache, config: &LogConfig) -> Self {
        Self {
            producers,
            epochs,
            aborted: Vec::new(),
            indexed_to: Offset(0),
            next_offset: Offset(0),
            gaps_end: Offset(0),
            first_own_epoch: config.first_own_epoch,
        }
    }

    /// Begins the segment at `base_offset`, after all batches before it. Takes a producer snapshot there if none
    /// exists: a later start that replays only from here must find the producers that are known now, and a power cut
    /// may have destroyed the earlier snapshot.
    pub(super) fn begin_segment(&mut self, dir: &std::path::Path, base_offset: Offset) -> std::io::Result<()> {
        if self.producers.end_offset() > base_offset {
            return Ok(());
        }
        self.producers.set_end_offset(base_offset);
        self.producers.take_snapshot(dir).map(|_| ())
    }

    /// Takes in one batch, unless the state reflects it already.
    pub(super) fn take_in(&mut self, file: &DataFile, scanned: &Scanned) -> Result<(), SegmentLoadError> {
        let header = &scanned.header;
        let (epoch, base_offset) = (LeaderEpoch(header.partition_leader_epoch), Offset(header.base_offset));
        if base_offset > self.next_offset {
            self.gaps_end = Offset(header.next_offset());
        }
        self.next_offset = self.next_offset.max(Offset(header.next_offset()));
        // An epoch that began before the replay does not begin again here.
        if self.epochs.epoch_for_offset(base_offset) != Some(epoch) {
            self.epochs.assign(epoch, base_offset);
        }
        if header.last_offset() < self.producers.end_offset().0 {
            return Ok(());
        }
        if counts_for_producers(header, self.first_own_epoch) {
            self.take_in_producer(file, scanned)?;
        }
        self.producers.set_end_offset(Offset(header.next_offset()));
        Ok(())
    }

    fn take_in_producer(&mut self, file: &DataFile, scanned: &Scanned) -> Result<(), SegmentLoadError> {
        let header = &scanned.header;
        if !header.is_control() && !self.is_in_sequence(header) && check_crc(file, scanned, &mut Vec::new())?.is_some()
        {
            // A corrupt sequence could make a new batch pass for a duplicate. The batch may still begin a transaction.
            if header.is_transactional() {
                let unsequenced = BatchHeader { base_sequence: UNKNOWN_SEQUENCE, ..*header };
                replay_producer(self.producers, &unsequenced, &[], self.first_own_epoch);
            }
            return Ok(());
        }
        let mut marker = Vec::new();
        if header.is_control()
            && check_crc(file, scanned, &mut marker)?.is_some()
            && scanned.size() == MARKER_BYTES
            && header.base_offset < self.indexed_to.0
        {
            self.end_by_corrupt_marker(header);
            return Ok(());
        }
        self.aborted.extend(replay_producer(self.producers, header, &marker, self.first_own_epoch));
        Ok(())
    }

    /// Whether the batch follows its producer's last one, or is the first of a producer or an epoch. Such a header is trusted,
    /// as in Kafka, so that a retry is recognised even if the records are corrupt.
    fn is_in_sequence(&self, header: &BatchHeader) -> bool {
        let producer = self.producers.entry(ProducerId(header.producer_id));
        let expected = match producer.filter(|it| it.producer_epoch().0 >= header.producer_epoch) {
            None => Some(0),
            Some(it) if it.producer_epoch().0 == header.producer_epoch => it.last_sequence().checked_add(1),
            Some(_) => None,
        };
        expected == Some(header.base_sequence) && header.last_offset_delta.checked_add(1) == Some(header.records_count)
    }

    /// Ends the producer's transaction, which would otherwise take the outcome of its next one. Adds no abort.
    fn end_by_corrupt_marker(&mut self, header: &BatchHeader) {
        let Some(producer) = self.producers.entry(ProducerId(header.producer_id)) else { return };
        let marker = EndTransaction {
            producer_id: producer.producer_id(),
            producer_epoch: producer.producer_epoch(),
            coordinator_epoch: producer.coordinator_epoch().max(0),
            aborted: false,
            offset: Offset(header.base_offset),
            timestamp: producer.last_timestamp(),
            raises_epoch: false,
            attempt: None,
            is_foreign: is_copied(header, self.first_own_epoch),
        };
        let mut pending = PendingProducers::default();
        let _ = pending.end_transaction(self.producers, &marker, Validation::Replication);
        apply(self.producers, pending);
    }
}

/// Applies a batch with a producer id. Only a control batch needs its `bytes`. Returns the transaction that it aborts.
pub(super) fn replay_producer(
    producers: &mut ProducerState,
    header: &BatchHeader,
    bytes: &[u8],
    first_own_epoch: LeaderEpoch,
) -> Option<AbortedTransaction> {
    if !counts_for_producers(header, first_own_epoch) {
        return None;
    }
    let mut pending = PendingProducers::default();
    if header.is_control() {
        // Other control records end no transaction, and neither does a marker that does not decode.
        let marker = end_transaction(header, bytes, first_own_epoch).ok()??;
        let _ = pending.end_transaction(producers, &marker, Validation::Replication);
    } else {
        let _ = pending.append(producers, &producer_batch(header, NO_TIMESTAMP), Validation::Replication);
    }
    apply(producers, pending)
}

/// Returns the transaction that the batch of `pending` aborts.
fn apply(producers: &mut ProducerState, pending: PendingProducers) -> Option<AbortedTransaction> {
    let completed = pending.completed().first().copied();
    producers.commit(pending);
    let transaction = completed?;
    let aborted = transaction.aborted.then(|| AbortedTransaction {
        producer_id: transaction.producer_id,
        first_offset: transaction.first_offset,
        last_offset: transaction.last_offset,
        last_stable_offset: producers.last_stable_offset(&transaction),
    });
    producers.complete(&transaction);
    aborted
}

/// Replays the batches of sealed segments from `from` on, up to the segment at `next_base`.
pub(super) fn replay_sealed(
    replay: &mut Replay<'_>,
    sealed: &[SealedSegment],
    dir: &std::path::Path,
    context: &StorageContext,
    from: Offset,
    next_base: Offset,
) -> Result<(), SegmentLoadError> {
    let first = sealed.partition_point(|segment| segment.base_offset() <= from).saturating_sub(1);
    for segment in &sealed[first..] {
        replay.begin_segment(dir, segment.base_offset())?;
        let file = segment.segment.data(dir, context, false)?;
        visit_batches(&file, segment.size, from, &mut |file, scanned| replay.take_in(file, scanned))?;
    }
    Ok(replay.begin_segment(dir, next_base)?)
}

/// Rebuilds the transaction indexes after a start. Keeps the files' entries below `from`, and replaces the later ones
/// with `aborted`, which was replayed from the batches. A flushed entry that the replay has missed stays: its batches are corrupt.
pub(super) fn rebuild_transaction_indexes(
    state: &mut State,
    from: Offset,
    aborted: &[AbortedTransaction],
) -> std::io::Result<()> {
    let dir = Arc::clone(&state.dir);
    for at in state.segment_index(from)..=state.sealed.len() {
        let (base_offset, end_offset) = (state.base_offset_at(at), state.end_offset_at(at));
        let path = SegmentFile::TransactionIndex.path(&dir, base_offset);
        let told = aborted.iter().filter(|entry| entry.last_offset >= base_offset && entry.last_offset < end_offset);
        let mut entries: Vec<_> = told.copied().collect();
        let kept_to = end_offset.min(from.max(base_offset));
        let flushed_to = end_offset.min(state.recovery_point);
        if kept_to < flushed_to {
            let ends: HashSet<_> = entries.iter().flat_map(|it| [it.first_offset, it.last_offset]).collect();
            let is_missed = |it: &AbortedTransaction| {
                it.last_offset >= kept_to && !ends.contains(&it.first_offset) && !ends.contains(&it.last_offset)
            };
            let flushed = TransactionIndex::open(path.clone(), base_offset, flushed_to)?.written_entries()?;
            entries.extend(flushed.into_iter().filter(is_missed));
            entries.sort_unstable_by_key(|entry| entry.last_offset);
        }
        let mut index = TransactionIndex::open(path, base_offset, kept_to)?;
        entries.into_iter().try_for_each(|entry| index.push(entry))?;
        let changed = index.is_dirty();
        index.write_out()?;
        match state.sealed.get_mut(at) {
            Some(sealed) => {
                sealed.has_transaction_index = !index.is_empty();
                sealed.synced &= !changed;
            }
            None if index.is_empty() => state.active.transaction_index = None,
            None => {
                state.active.transaction_index = Some(Box::new(index));
                state.active.index_writes += 1;
            }
        }
    }
    Ok(())
}

/// The offset from which the producers must be replayed. A log that needed no snapshot had no producer before its
/// active segment. One that has lost its last snapshot is replayed from its start, as in Kafka.
pub(super) fn replay_start(producers: &ProducerState, active_base: Offset) -> Offset {
    if producers.needed_no_snapshot() { producers.end_offset().max(active_base) } else { producers.end_offset() }
}

impl State {
    /// The lowest offset from which producers are replayed. DeleteRecords leaves the batches before the log start in its segment.
    pub(super) fn replayable_from(&self) -> Offset {
        self.base_offset_at(self.segment_index(self.log_start)).min(self.log_start)
    }

    /// Brings the producers up to the log start, so that the retry of a deleted batch is not appended again. They are forgotten
    /// if those batches are corrupt or unreadable: an operator may have deleted them for that reason.
    pub(super) fn replay_deleted(
        &mut self,
        active: &Segment,
        context: &StorageContext,
        config: &LogConfig,
    ) -> Result<(), SegmentLoadError> {
        let (from, log_start) = (self.producers.end_offset(), self.log_start);
        if from >= log_start {
            return Ok(());
        }
        let holder = self.sealed.get(self.segment_index(log_start)).map_or(active, |sealed| &sealed.segment);
        let file = holder.data(&self.dir, context, false)?;
        let mut epochs = LeaderEpochCache::default();
        let mut replay = Replay::new(&mut self.producers, &mut epochs, config);
        let mut walked_to = from;
        let mut is_corrupt = false;
        let mut bytes = Vec::new();
        let walked = visit_batches(&file, data_size(&file, holder.base_offset)?, from, &mut |file, scanned| {
            let end_offset = Offset(scanned.header.next_offset());
            if walked_to < log_start && end_offset <= log_start {
                is_corrupt |= scanned.header.has_producer_id() && check_crc(file, scanned, &mut bytes)?.is_some();
                replay.take_in(file, scanned)?;
            }
            walked_to = walked_to.max(end_offset);
            Ok(())
        });
        if walked.is_err() || is_corrupt || walked_to < log_start {
            // A reload does nothing if the producers are at its end already.
            self.producers.set_end_offset(from);
            self.producers.truncate_and_reload(&self.dir, log_start, log_start)?;
        }
        self.producers.set_end_offset(log_start);
        self.producers.on_log_start_offset_incremented(log_start);
        Ok(())
    }

    /// Forgets the producers that have been silent for `expiration_ms`. Runs after a load.
    pub(super) fn forget_silent_producers(&mut self, now_ms: i64, expiration_ms: i64) {
        let Self { producers, sealed, active, dir, .. } = self;
        let mut asked: Option<(Offset, i64)> = None;
        producers.remove_expired_after_load(now_ms, expiration_ms, |offset| {
            let segment = match sealed.partition_point(|sealed| sealed.base_offset() <= offset) {
                _ if offset >= active.base_offset() => &active.segment,
                // Retention has deleted the segment.
                0 => return NO_TIMESTAMP,
                after => &sealed[after - 1].segment,
            };
            match asked {
                Some((base_offset, last_write_ms)) if base_offset == segment.base_offset => last_write_ms,
                _ => {
                    // A producer stays known if the time of the file cannot be read.
                    let last_write_ms = segment.last_write_ms(dir).unwrap_or(now_ms);
                    asked.insert((segment.base_offset, last_write_ms)).1
                }
            }
        });
    }
}

impl Log {
    /// Brings the producers' state to the log end after a truncation.
    pub(super) fn reload_producers(&self, state: &mut State, now_ms: i64) -> Result<(), SegmentLoadError> {
        let dir = Arc::clone(&state.dir);
        let expiration_ms = self.producer_id_expiration_ms.load(Ordering::Relaxed);
        state.producers.truncate_and_reload(&dir, state.replayable_from(), state.log_end)?;
        if state.producers.end_offset() == state.log_end {
            return Ok(());
        }
        state.producers.set_end_offset(replay_start(&state.producers, state.active.base_offset()));
        state.replay_deleted(&state.active.segment.clone(), &self.context, &self.config())?;
        let State { producers, epochs, active, sealed, log_end, .. } = state;
        let from = producers.end_offset();
        let mut replay = Replay::new(producers, epochs, &self.config());
        replay.indexed_to = *log_end;
        if from < active.base_offset() {
            replay_sealed(&mut replay, sealed, &dir, &self.context, from, active.base_offset())?;
        }
        if active.size > 0 {
            let file = active.segment.data(&dir, &self.context, false)?;
            let size = data_size(&file, active.base_offset())?;
            visit_batches(&file, size, from, &mut |file, scanned| replay.take_in(file, scanned))?;
        }
        producers.set_end_offset(*log_end);
        state.forget_silent_producers(now_ms, expiration_ms);
        Ok(())
    }
}
