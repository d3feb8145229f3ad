//! Appending to a partition that this broker leads.
//!
//! A replica is in sync once it has stored the records as the topic asks. Where the topic asks for a flush
//! (`flush.messages`), or the only in-sync replica gets a write with `acks=all`, the high watermark follows the flush, so
//! that consumers do not see a record that a power cut can still take.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use weir_coordinator::Producer;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, ProducerId};
use weir_protocol::records::Screen;
use weir_protocol::records::batch::BatchHeader;
use weir_storage::log::{Admission, AppendInfo, AppendOrigin, Log};

use super::refusals::Refusals;
use super::replica::Held;
use super::{Partition, PartitionError};
use crate::partition::decide::hand_over::Stage;
use crate::partition::decide::{LeaderState, Role};

/// The producer of the appended records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProduceOrigin {
    /// A client.
    Client,
    /// This broker itself: one of its coordinators, or the writer of audit events or of usage.
    Coordinator,
}

/// Records to append, and the conditions of their append.
pub struct Append<'a, 's> {
    /// One or more batches. The log writes their offsets into them.
    pub records: &'a mut [u8],
    /// Their producer.
    pub origin: ProduceOrigin,
    /// The grounds on which a batch or a marker of a transaction, or a conditional batch, is appended.
    pub admission: &'a Admission,
    /// A test that each record must pass: see [`Log::append_screened`].
    pub screen: Option<&'a mut Screen<'s>>,
    /// Whether the append is refused while too few replicas are in sync.
    pub acks_all: bool,
    /// The wall clock's time.
    pub now_ms: i64,
}

impl<'a> Append<'a, '_> {
    /// An append with `acks_all`, and without a check of admission or a screen.
    pub fn new(records: &'a mut [u8], origin: ProduceOrigin, now_ms: i64) -> Self {
        Self { records, origin, admission: &Admission::Unchecked, screen: None, acks_all: true, now_ms }
    }
}

/// The result of an append.
#[derive(Clone, Debug)]
pub struct Appended {
    /// Offsets, size and flags that the log reports.
    pub info: AppendInfo,
    /// The high watermark that acknowledges the append to all in-sync replicas.
    pub required_offset: Offset,
    /// The leader epoch in which it was appended, and in which alone it can be acknowledged.
    pub leader_epoch: LeaderEpoch,
}

impl Partition {
    /// Appends the records, and wakes the requests that wait for them. If the outcome says `needs_fsync`, the caller
    /// calls [`Self::flush_then`]: until then no consumer sees the records.
    pub fn append(&self, append: Append<'_, '_>) -> Result<Appended, PartitionError> {
        if append.origin == ProduceOrigin::Client && self.may_overtake(append.records) {
            return Err(Refusals::send_again());
        }
        if matches!(append.admission, Admission::Verified(_) | Admission::Added(_))
            && append.origin == ProduceOrigin::Client
            && BatchHeader::parse(append.records)
                .is_ok_and(|it| self.unconfirmed.comes_too_early(&it, self.local.now_ms()))
        {
            return Err(Refusals::send_again());
        }
        self.try_append(append).map_err(|error| self.refuse(error))
    }

    /// See [`Log::admission`].
    pub(crate) fn admission(&self, producer: Producer, raises_epoch: bool) -> Result<Admission, PartitionError> {
        let admission = self.hold().and_then(|held| {
            held.tenure().check_leadership(LeaderEpoch::NONE)?;
            self.refuse_if_copy()?;
            Ok(held.log().admission(producer.id, producer.epoch, raises_epoch)?)
        });
        admission.map_err(|error| self.refuse(error))
    }

    /// Notes that the producer will send `batch` again, because its coordinator has not confirmed it.
    pub(crate) fn note_unconfirmed(&self, batch: &BatchHeader) {
        self.unconfirmed.note(batch, self.local.now_ms());
    }

    /// Notes that a batch is not appended, and returns the error for its producer.
    pub(crate) fn refuse(&self, error: PartitionError) -> PartitionError {
        self.refusals.note(error, self.local.now_ms())
    }

    /// Notes that another broker may have failed a batch whose successor comes here. That has the same remedy as a batch that
    /// was rejected here: see `refusals`.
    pub(crate) fn expect_retries(&self) {
        self.refuse(ErrorCode::NotLeaderOrFollower.into());
        self.continuations.on_new_route(self.local.now_ms());
    }

    /// Notes that its producers move to other brokers without an election.
    pub(super) fn reroute(&self) {
        self.reroutes.fetch_add(1, Ordering::Relaxed);
        self.expect_retries();
    }

    /// The number of such moves that this replica has seen.
    pub(crate) fn reroutes(&self) -> u32 {
        self.reroutes.load(Ordering::Relaxed)
    }

    /// Fails if `batch` was appended before its producer's last five, whose offsets the log retains. After
    /// OUT_OF_ORDER_SEQUENCE_NUMBER the producer would write it again in a new epoch. DUPLICATE_SEQUENCE_NUMBER is an
    /// acknowledgement without an offset.
    #[cold]
    pub(crate) fn check_older_retry(&self, batch: &[u8]) -> Result<(), PartitionError> {
        let Some(header) = BatchHeader::parse(batch).ok().filter(BatchHeader::has_producer_id) else { return Ok(()) };
        let leader_epoch = self.check_leadership(LeaderEpoch::NONE)?;
        let Some(end) = self.log()?.end_of_older_batch(&header)? else { return Ok(()) };
        Err(if self.is_committed(end, leader_epoch)? {
            ErrorCode::DuplicateSequenceNumber.into()
        } else {
            PartitionError::new(ErrorCode::NotEnoughReplicasAfterAppend, "the first attempt is not replicated yet")
        })
    }

    /// Whether `batch` continues the sequence of an unknown producer, whose earlier batches may still arrive.
    fn may_overtake(&self, batch: &[u8]) -> bool {
        let follows_refusal = self.refusals.is_recent(|| self.local.now_ms());
        if !follows_refusal && !self.continuations.is_watching(|| self.local.now_ms()) {
            return false;
        }
        let Ok(header) = BatchHeader::parse(batch) else { return false };
        if !header.has_producer_id()
            || header.base_sequence <= 0
            || !self.log().is_ok_and(|log| !log.knows_producer(ProducerId(header.producer_id)))
        {
            return false;
        }
        // A transaction whose batch is overtaken cannot commit.
        follows_refusal || !header.is_transactional() && !self.continuations.admit(&header)
    }

    fn try_append(&self, append: Append<'_, '_>) -> Result<Appended, PartitionError> {
        let Append { records, origin, admission, screen, acks_all, now_ms } = append;
        let held = self.hold()?;
        if origin == ProduceOrigin::Client {
            self.refuse_if_cut_off_in(held.tenure())?;
            if self.holds_until_ms(held.tenure(), Stage::Append).is_some() {
                return Err(PartitionError::in_hand_over());
            }
        }
        let leader_epoch = held.tenure().check_leadership(LeaderEpoch::NONE)?;
        self.refuse_if_copy()?;
        let origin = match origin {
            ProduceOrigin::Client => AppendOrigin::Client,
            ProduceOrigin::Coordinator => AppendOrigin::Coordinator,
        };
        let appended = self.append_as_leader(&held, acks_all, |log| {
            Ok(log.append_screened(records, leader_epoch, origin, admission, screen, now_ms)?)
        });
        let mut info = match appended {
            Err(error) if error.code == ErrorCode::KafkaStorageError => {
                drop(held);
                self.leave_if_folder_is_gone();
                return Err(error);
            }
            appended => appended?,
        };
        if BatchHeader::parse(records).is_ok_and(|header| header.is_transactional()) {
            self.local.transaction_news().notify_one();
        }
        info.log_start_offset = self.log_start(info.log_start_offset).max(held.log().hidden_end());
        self.traffic.produced.add(info.record_count, info.bytes);
        Ok(Appended { info, required_offset: info.last_offset + 1, leader_epoch })
    }

    /// Has `append` write to the log, and moves the high watermark as far as the replicas allow.
    pub(super) fn append_as_leader(
        &self,
        held: &Held<'_>,
        acks_all: bool,
        append: impl FnOnce(&Log) -> Result<AppendInfo, PartitionError>,
    ) -> Result<AppendInfo, PartitionError> {
        let log = held.log();
        debug_assert!(
            held.tenure().check_leadership(LeaderEpoch::NONE).is_ok(),
            "nothing is written after a leadership"
        );
        debug_assert!(self.opened_log().is_some_and(|it| Arc::ptr_eq(&it, log)), "no move replaces a log that is held");
        if let Some(state) = held.leader_state() {
            return self.append_with_followers(log, state, acks_all, append);
        }
        debug_assert_eq!(held.tenure().role(), Role::Sole, "a leader with followers commits nothing alone");
        let mut info = append(log)?;
        self.flush_unreplicated(log, &mut info, acks_all);
        // A repeated batch adds nothing, and records appended after its first attempt may not be flushed yet.
        if !info.needs_fsync && !info.duplicate {
            log.set_high_watermark(log.log_end_offset());
            self.local.committed().notify(&self.key());
        }
        Ok(info)
    }

    /// Appends to a partition with followers: wakes them, and moves the high watermark as far as the in-sync replicas
    /// allow.
    fn append_with_followers(
        &self,
        log: &Arc<Log>,
        state: &Mutex<LeaderState>,
        acks_all: bool,
        append: impl FnOnce(&Log) -> Result<AppendInfo, PartitionError>,
    ) -> Result<AppendInfo, PartitionError> {
        if acks_all {
            let state = state.lock();
            if state.is_under_min_isr() {
                let (in_sync, required) = (state.in_sync().certain_count(), self.leader_settings().min_insync);
                let message = format!("{in_sync} replicas are in sync, {required} are required");
                return Err(PartitionError::new(ErrorCode::NotEnoughReplicas, message));
            }
        }
        let mut info = append(log)?;
        let high_watermark = {
            let mut state = state.lock();
            // Asked after the append: an ISR that shrinks later finds these records in the log, and flushes them.
            if state.is_alone() {
                self.flush_unreplicated(log, &mut info, acks_all);
            }
            if info.duplicate {
                return Ok(info);
            }
            let stored_end = if info.needs_fsync { log.flushed_offset() } else { log.log_end_offset() };
            self.report_log_end(&mut state, log, stored_end, self.local.now_ms());
            state.high_watermark()
        };
        self.advance_high_watermark(log, Some(high_watermark));
        self.local.appended().notify(&self.key());
        Ok(info)
    }

    /// Makes everything below `up_to` durable, moves the high watermark if the other replicas have the records too, and
    /// calls `then`, on the flusher's thread.
    pub fn flush_then(self: &Arc<Self>, up_to: Offset, then: impl FnOnce(io::Result<()>) + Send + 'static) {
        let log = &match self.log() {
            Ok(log) => log,
            Err(error) => return then(Err(io::Error::other(error.code.to_string()))),
        };
        let partition = Arc::clone(self);
        self.local.logs.commit_flush(log, up_to, move |flushed| {
            if flushed.is_ok() {
                partition.on_flushed();
            }
            then(flushed);
        });
    }

    /// Moves the high watermark after a flush: records that need a flush count for this replica once they are durable.
    fn on_flushed(&self) {
        let Some(held) = self.hold_opened() else { return };
        let log = held.log();
        let high_watermark = match held.tenure().role() {
            Role::Sole => Some(log.flushed_offset()),
            Role::Leader => held.tenure().known_leader_state().map(|state| {
                let mut state = state.lock();
                self.report_log_end(&mut state, log, log.flushed_offset(), self.local.now_ms());
                state.high_watermark()
            }),
            Role::Idle | Role::Follower => None,
        };
        self.advance_high_watermark(log, high_watermark);
        // A write with acks=1 may have moved the high watermark past a write that waits for this flush.
        self.local.committed().notify(&self.key());
    }

    /// Tells the leader state where the log ends now, and up to `stored_end` how much of it counts as stored.
    pub(super) fn report_log_end(&self, state: &mut LeaderState, log: &Log, stored_end: Offset, now_ms: i64) {
        // Read while the state is locked, so that the end it is given never goes back.
        let log_end = log.log_end_offset();
        if log_end < state.log_end() {
            let (was, partition) = (state.log_end(), self.topic_partition());
            tracing::error!(%partition, %log_end, %was, "the log of a leader is shorter than it was: this is a bug");
        }
        state.on_log(log_end, stored_end, now_ms);
    }

    /// Moves the log's high watermark forward, if it is behind, and wakes the requests that wait for it. A leader
    /// passes its high watermark even if it has not just moved: a log that missed an update, because its disk did not
    /// answer, gets it the next time.
    pub(super) fn advance_high_watermark(&self, log: &Log, high_watermark: Option<Offset>) {
        let Some(high_watermark) = high_watermark.filter(|it| *it > log.high_watermark()) else { return };
        log.set_high_watermark(high_watermark);
        self.local.committed().notify(&self.key());
    }

    /// The least high watermark of a partition with one replica. Appends that wait for no flush move it further.
    pub(super) fn sole_high_watermark(&self, log: &Log) -> Offset {
        let follows_flush = self.local.flushes_unreplicated || log.config().flush_messages == 1;
        if follows_flush { log.flushed_offset() } else { log.log_end_offset() }
    }
}

#[cfg(test)]
mod tests {
    use arc_swap::ArcSwap;
    use tempfile::TempDir;
    use uuid::Uuid;
    use weir_config::TopicConfig;
    use weir_controller::image::{MetadataImage, PartitionRegistration};
    use weir_controller::record::{MetadataRecord, PartitionRecord, TopicRecord};
    use weir_protocol::compression::Codec;
    use weir_protocol::ids::{BrokerId, PartitionIndex};
    use weir_protocol::records::BatchBuilder;
    use weir_storage::config::LogConfig;
    use weir_storage::manager::{Assignment, LogManager, LogManagerConfig};

    use super::*;
    use crate::partition::decide::RoleHolder;
    use crate::partition::{LocalBroker, Throttles, TopicState};

    const TOPIC: Uuid = Uuid::from_u128(7_000);
    const LOCAL: BrokerId = BrokerId(1);

    /// The only replica of a partition that flushes every record before consumers see it. The test flushes by hand.
    struct Flushed {
        _dir: TempDir,
        logs: Arc<LogManager>,
        partition: Arc<Partition>,
    }

    impl Flushed {
        fn new() -> Self {
            let dir = TempDir::new().unwrap();
            let mut config = LogManagerConfig::new(vec![dir.path().join("data")], LOCAL);
            config.background = false;
            let logs = Arc::new(LogManager::open(config).unwrap());
            logs.load(&|_, _| Assignment::Stray, &|_| {});
            let log = LogConfig { flush_messages: 1, ..LogConfig::default() };
            let config = ArcSwap::from_pointee(TopicConfig::of_log(log, 1));
            let topic = Arc::new(TopicState { id: TOPIC, name: "flushed".into(), config });
            let local = Arc::new(LocalBroker::new(LOCAL, logs.clone(), 3_000, Throttles::new(1_000)));
            let holder = RoleHolder { member: local.member(), is_registered: true, is_gone: false };
            let partition = Partition::new(topic, PartitionIndex(0), local, registration(), holder, None);
            Self { _dir: dir, logs, partition: Arc::new(partition) }
        }

        /// Appends one record of a producer, in a batch of its own.
        fn append(&self, sequence: i32) -> Appended {
            let mut batch = BatchBuilder::new(Codec::None).producer(9, 0, sequence);
            batch.append(1, None, Some(b"value"), &[]).unwrap();
            let mut batch = batch.build().unwrap();
            self.partition.append(Append::new(&mut batch, ProduceOrigin::Client, 1)).unwrap()
        }

        fn flush(&self, appended: &Appended) {
            self.partition.flush_then(appended.required_offset, |outcome| outcome.unwrap());
            self.logs.flush_waiting();
        }

        fn high_watermark(&self) -> i64 {
            self.partition.log().unwrap().high_watermark().get()
        }
    }

    fn registration() -> Arc<PartitionRegistration> {
        let partition = PartitionRecord::new(TOPIC, PartitionIndex(0), vec![LOCAL]);
        let mut image = MetadataImage::default();
        let topic = TopicRecord { name: "flushed".into(), topic_id: TOPIC };
        for record in [MetadataRecord::from(topic), partition.into()] {
            image.apply(&record).unwrap();
        }
        image.partition(TOPIC, PartitionIndex(0)).unwrap().clone()
    }

    #[test]
    fn a_record_is_seen_once_it_is_flushed() {
        let flushed = Flushed::new();
        let appended = flushed.append(0);
        assert_eq!((appended.info.needs_fsync, flushed.high_watermark()), (true, 0));
        flushed.flush(&appended);
        assert_eq!(flushed.high_watermark(), 1);
    }

    #[test]
    fn a_repeated_batch_shows_nothing_that_came_after_it_and_is_not_flushed() {
        let flushed = Flushed::new();
        let first = flushed.append(0);
        flushed.flush(&first);
        let second = flushed.append(1);
        let again = flushed.append(0);
        assert_eq!((again.info.duplicate, again.info.needs_fsync), (true, false));
        assert_eq!(flushed.high_watermark(), 1);
        flushed.flush(&second);
        assert_eq!(flushed.high_watermark(), 2);
    }
}
