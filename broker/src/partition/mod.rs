//! Partitions as this broker serves them: roles, high watermark, appends, reads.
//!
//! A [`Partition`] joins the controller's decisions (leader, epochs, in-sync replicas) with the log on disk, and
//! carries out the effects that the cores of [`crate::partition::decide`] return. It checks that this broker leads at the
//! epoch the client names, appends, and moves the high watermark; it never decides who leads. It corresponds to Kafka's
//! `Partition`, and [`PartitionTable`] to `ReplicaManager`.
//!
//! # Produce
//!
//! 1. The connection's task (`net/connection.rs`) receives the request into a buffer of its own. `api/dispatch.rs`
//!    finds its row in the table of APIs, and has it checked and decoded without copying.
//! 2. `api/records/produce.rs` authorises, and passes each batch to its partition. `append.rs` checks that this broker
//!    leads and, for acks=all, that enough replicas are in sync.
//! 3. The log checks the CRC, every record and the producer's sequence. It writes base offset and leader epoch into the
//!    batch in place, and makes one write to the page cache. It compresses again only if the topic asks for another
//!    codec.
//! 4. `append.rs` moves the high watermark as far as the ISR allows, and wakes the fetches that wait in `purgatory.rs`.
//! 5. For acks=all, the answer waits until the high watermark has passed the records. On the only in-sync replica it
//!    waits for a flush too (`acknowledge.rs`), and so does every answer if the topic asks for one. `net/answers.rs` sends
//!    answers in the order of their requests.
//!
//! # Fetch
//!
//! 1. `api/records/fetch.rs` updates the fetch session, and reads each partition once. A read gives slices of segment
//!    files. If it needs an index or a batch header that is not in memory, it waits while another thread reads that.
//! 2. If the slices have too few bytes, the request waits in the purgatory, and reads again when one of its partitions
//!    grows.
//! 3. `net/transport` sends the slices: with `sendfile` in plaintext, read and encrypted with TLS. Another thread first
//!    reads data that is not in memory (`net/cold_read.rs`), so that a cold reader delays no other connection.
//!
//! # Invariants
//!
//! - A role lasts as long as its leader epoch and the broker's registration. Nothing is written after its end, and
//!   only what was committed by then is acknowledged.
//! - A planned change of leader begins with a hand-over (`hand_over.rs`), in which no client's write is appended.
//! - Registrations of a partition can arrive out of order. The one with the larger partition epoch wins.
//! - Code that acts on a log under a role calls `Partition::hold`. Meanwhile the role does not change, and no move
//!   between directories replaces the log. Such a move begins, is cancelled and takes its last step under the
//!   partition's `files` lock.
//! - A leader never changes its ISR alone. Until the controller has answered its proposal, it uses the larger of the
//!   committed and the proposed ISR.
//! - A leader commits nothing while its partition has eligible leader replicas (KIP-966), whatever value of
//!   `min.insync.replicas` it knows.
//! - With `flush.messages`, the high watermark follows the flush. No record is acknowledged or served that a power cut
//!   can still lose.

mod acknowledge;
mod append;
mod copy;
pub mod decide;
mod errors;
pub mod fetch_session;
mod follow;
mod hand_over;
mod hidden;
mod isr;
mod leader_work;
mod local;
pub mod log_dir_moves;
mod log_ref;
mod moved;
mod preferred;
pub(crate) mod presence;
pub mod purgatory;
mod read;
mod recent_markers;
mod refusals;
mod replica;
mod replicate;
mod role;
mod roll_call;
mod surveyed;
mod table;
mod tenure;
mod throttles;
mod tier;
mod traffic;

use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock, mpsc};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use uuid::Uuid;
use weir_config::TopicConfig;
use weir_controller::decide::ReplicaDirectory;
use weir_controller::image::{DIRECTORY_LOST, PartitionRegistration};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use weir_storage::log::Log;
use weir_storage::manager::{DeleteError, LogManager};

use crate::metering::limits::{MeteredPartition, PartitionRates};
use crate::partition::decide::{Role, RoleHolder};

pub(crate) use acknowledge::until_flushed;
pub use append::{Append, Appended, ProduceOrigin};
pub use errors::{PartitionError, append_error, read_error};
pub use follow::{Fetched, FollowError, FollowerAppend, FollowerLog};
pub(crate) use hand_over::Counted;
pub(crate) use leader_work::LeaderWork;
pub use leader_work::LeaderWorkers;
pub use local::LocalBroker;
pub use log_ref::LogRef;
pub use read::{Isolation, Read, ReadFailure, Reader};
pub use table::{PartitionTable, Placement, TableChange};
pub use throttles::{ReplicaSide, Throttles};
pub(crate) use tier::Start;
pub use traffic::{Traffic, Volume};

use follow::Following;
use refusals::{Continuations, Refusals, Unconfirmed};
use replica::Replica;
use tenure::Tenure;
use tier::Tier;

/// Longest time that opening a log waits for the flush of its last records.
const FLUSH_AFTER_KILL_PATIENCE: Duration = Duration::from_secs(2);

/// State that all partitions of a topic share.
#[derive(Debug)]
pub struct TopicState {
    /// The topic's id.
    pub id: TopicId,
    /// Its name.
    pub name: Arc<str>,
    /// Its settings, replaced as a whole when they change.
    pub config: ArcSwap<TopicConfig>,
}

/// Key of a partition in the purgatories.
pub type PartitionKey = (TopicId, PartitionIndex);

/// A partition with a replica on this broker.
#[derive(Debug)]
pub struct Partition {
    topic: Arc<TopicState>,
    index: PartitionIndex,
    local: Arc<LocalBroker>,
    replica: Replica,
    /// Held while a leader's answer is applied. Two fetchers may have one while the partition changes its lane.
    following: Mutex<Following>,
    /// The end of the log when this replica first had all committed records, if a move added it; else 0.
    copied_to: OnceLock<Offset>,
    /// Held while the log is opened, so that other callers wait for it instead of being refused, while it is deleted
    /// or replaced, and while a move begins or is cancelled.
    files: Mutex<Files>,
    /// Set once the replica is no longer here: code that still holds this partition must not create a log for it.
    gone: AtomicBool,
    refusals: Refusals,
    /// The number of times that a setting has sent its producers to other brokers, within their leader epoch.
    reroutes: AtomicU32,
    /// The leader epoch that ends because a link has truncated the log in it.
    cut_epoch: AtomicI32,
    unconfirmed: Unconfirmed,
    continuations: Continuations,
    /// The end of a sole replica's log after a kill. Consumers may have seen that much.
    end_at_kill: AtomicI64,
    /// The requests that this broker has accepted, and whose batches are still on their way to the leader's log.
    /// A hand-over waits for them.
    in_transit: AtomicU32,
    traffic: Traffic,
    rates: PartitionRates,
    tier: Tier,
    hiding: hidden::Hiding,
    /// Set if the replica has gone with its topic, whose deletion can be undone.
    keeps_files: AtomicBool,
}

/// State that opening and deleting the log depend on.
#[derive(Debug, Default)]
struct Files {
    deleted: bool,
    /// The earlier replica of this partition, until it is deleted: a reassignment may return before that is done.
    before: Option<Arc<Partition>>,
}

impl Partition {
    fn new(
        topic: Arc<TopicState>,
        index: PartitionIndex,
        local: Arc<LocalBroker>,
        registration: Arc<PartitionRegistration>,
        holder: RoleHolder,
        before: Option<Arc<Partition>>,
    ) -> Self {
        Self {
            topic,
            index,
            replica: Replica::new(Tenure::new(registration, holder)),
            following: Mutex::default(),
            copied_to: OnceLock::new(),
            files: Mutex::new(Files { deleted: false, before }),
            gone: AtomicBool::new(false),
            refusals: Refusals::default(),
            reroutes: AtomicU32::new(0),
            cut_epoch: AtomicI32::new(LeaderEpoch::NONE.get()),
            unconfirmed: Unconfirmed::default(),
            continuations: Continuations::default(),
            end_at_kill: AtomicI64::new(0),
            in_transit: AtomicU32::new(0),
            traffic: Traffic::default(),
            rates: PartitionRates::default(),
            tier: Tier::default(),
            hiding: Default::default(),
            keeps_files: AtomicBool::new(false),
            local,
        }
    }

    /// The topic it belongs to.
    pub fn topic(&self) -> &Arc<TopicState> {
        &self.topic
    }

    /// Its index.
    pub fn index(&self) -> PartitionIndex {
        self.index
    }

    /// Its name.
    pub fn topic_partition(&self) -> TopicPartition {
        TopicPartition { topic: self.topic.name.clone(), partition: self.index }
    }

    /// The partition's key in the purgatories.
    pub fn key(&self) -> PartitionKey {
        (self.topic.id, self.index)
    }

    /// The broker whose replica it is.
    pub fn local(&self) -> &Arc<LocalBroker> {
        &self.local
    }

    /// The records that clients have written to it and read from it here.
    pub fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    /// The use of its limits here, in serverless mode.
    pub fn metered(&self) -> MeteredPartition<'_> {
        MeteredPartition { topic_id: self.topic().id, topic: &self.topic().name, rates: &self.rates }
    }

    /// The controller's latest registration of the partition.
    pub fn registration(&self) -> Arc<PartitionRegistration> {
        self.replica.with_tenure(|tenure| tenure.registration().clone())
    }

    /// The partition's log, opened or created on first use. Refused while its directory has failed or does not answer:
    /// the leadership goes to another replica.
    pub fn log(&self) -> Result<LogRef, PartitionError> {
        if let Some(log) = self.opened_log() {
            return self.available(log);
        }
        let mut files = self.files.lock();
        if let Some(log) = self.opened_log() {
            return self.available(log);
        }
        if self.is_gone() {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        if let Some(before) = &files.before {
            before.delete().map_err(|error| PartitionError::new(ErrorCode::KafkaStorageError, error))?;
            files.before = None;
        }
        let log = self.open_log()?;
        self.hide_in(&log);
        self.report_directory(&log);
        self.following.lock().may_be_stale =
            self.local.logs.is_in_doubt() && log.log_end_offset() > log.log_start_offset();
        // Under the tenure, so that an election finds the log either open or still to be compared.
        self.replica.with_tenure(|tenure| {
            self.compare_with_bucket(tenure.role(), &log);
            self.replica.open(Arc::clone(&log));
        });
        self.hide_in(&log);
        self.pass_config_on();
        self.local.transaction_news().notify_one();
        self.opened_log().ok_or_else(|| ErrorCode::NotLeaderOrFollower.into()).and_then(|log| self.available(log))
    }

    /// Gives a log that has just been opened the present settings of its topic. The table passes changes only to open logs,
    /// and this one may have been loaded before the last of them.
    fn pass_config_on(&self) {
        let mut config = self.topic.config.load_full();
        while self.opened_log().is_some_and(|log| *log.config() != config.log) {
            self.local.logs.set_config(&self.topic_partition(), Arc::new(config.log.clone()));
            // The table may have passed on a newer one, which this has replaced.
            let passed = std::mem::replace(&mut config, self.topic.config.load_full());
            if Arc::ptr_eq(&passed, &config) {
                return;
            }
        }
    }

    fn available(&self, log: LogRef) -> Result<LogRef, PartitionError> {
        if self.tier.awaits_start() {
            return Err(PartitionError::awaiting_bucket());
        }
        available(log)
    }

    /// Reports the log's directory to the controller, unless the metadata already names it. A new, empty log that
    /// replaces a lost one is not reported while the partition has no leader: the controller could elect the replica.
    fn report_directory(&self, log: &Log) {
        let registration = self.registration();
        let registered = registration.directory_of(self.local.id());
        let lies = self.local.logs.directory_id(log);
        let (Some(registered), Some(directory)) = (registered, lies) else { return };
        let is_empty = log.log_end_offset() == log.log_start_offset();
        let is_lost = registered == DIRECTORY_LOST && is_empty && !registration.has_leader();
        if registered != directory && !is_lost {
            let (topic_id, partition) = self.key();
            self.local.report_directory(ReplicaDirectory { topic_id, partition, directory });
        }
    }

    /// Reports a replica whose folder is gone as lost, so that it leaves the ISR and another replica leads. The last replica
    /// in sync stays: its open files may be the only way to read the records.
    pub fn leave_if_folder_is_gone(&self) {
        let registration = self.registration();
        let has_successor = registration.isr.iter().any(|id| *id != self.local.id());
        let is_reported = registration.directory_of(self.local.id()) == Some(DIRECTORY_LOST);
        if has_successor && !is_reported && self.opened_log().is_some_and(|log| log.is_folder_gone()) {
            let (topic_id, partition) = self.key();
            self.local.report_directory(ReplicaDirectory { topic_id, partition, directory: DIRECTORY_LOST });
        }
    }

    fn open_log(&self) -> Result<Arc<Log>, PartitionError> {
        let topic_partition = self.topic_partition();
        let config = Arc::new(self.topic.config.load().log.clone());
        let wanted = self.local.take_preferred(&topic_partition);
        // A replica outside the ISR may have much to copy. The partitions of a new topic are empty, and spread evenly.
        let by_room =
            || self.local.logs.directory_with_room().filter(|_| !self.registration().isr.contains(&self.local.id()));
        let directory = self.directory().or(wanted).or_else(by_room);
        let log = self.local.logs.create(&topic_partition, self.topic.id, config, directory)?;
        if self.is_sole_replica() {
            log.set_high_watermark(self.sole_high_watermark(&log));
            if log.high_watermark() < log.log_end_offset() {
                self.flush_after_kill(&log)?;
            }
        }
        Ok(log)
    }

    /// Flushes the records that a killed process left unflushed; they count as committed after that. The start has
    /// asked for that too, but its flush may not have ended. Waits a little, so that readers see what they saw before the kill;
    /// on a slow or full disk they see it later.
    fn flush_after_kill(&self, log: &Arc<Log>) -> Result<(), PartitionError> {
        let (found, end, generation) = (Arc::clone(log), log.log_end_offset(), log.generation());
        let (committed, key) = (Arc::clone(self.local.committed()), self.key());
        let (done, flushed) = mpsc::channel();
        self.local.logs.commit_flush(log, end, move |outcome| {
            // After a truncation, other records may lie at these offsets.
            if outcome.is_ok() && found.generation() == generation {
                found.set_high_watermark(end);
                committed.notify(&key);
            }
            // The opening thread may have stopped waiting.
            let _ = done.send(outcome);
        });
        let patience = if log.context().is_out_of_room() { Duration::ZERO } else { FLUSH_AFTER_KILL_PATIENCE };
        if !patience.is_zero() {
            self.end_at_kill.store(end.get(), Ordering::Relaxed);
        }
        match flushed.recv_timeout(patience) {
            Ok(Err(error)) => Err(PartitionError::new(ErrorCode::KafkaStorageError, error)),
            Ok(Ok(())) | Err(_) => Ok(()),
        }
    }

    /// The directory that the controller chose, unless it left that to this broker (KIP-858).
    fn directory(&self) -> Option<Uuid> {
        // The first hundred ids are reserved: unassigned, lost and the like.
        const RESERVED_IDS: u128 = 100;
        let directory = self.replica.with_tenure(|tenure| tenure.registration().directory_of(self.local.id()))?;
        (directory.as_u128() >= RESERVED_IDS).then_some(directory)
    }

    /// The directory of the log, or the one it will be created in; `None` while this broker has not chosen one.
    pub(crate) fn log_directory(&self) -> Option<Uuid> {
        self.opened_log().and_then(|log| self.local.logs.directory_id(&log)).or_else(|| self.directory())
    }

    /// Whether the log is open in a directory that has failed or does not answer.
    pub(crate) fn is_unavailable(&self) -> bool {
        self.opened_log().is_some_and(|log| !log.context().is_available())
    }

    /// Wakes every request that waits on this partition.
    pub(crate) fn wake_all(&self) {
        self.local.committed().notify(&self.key());
        self.local.appended().notify(&self.key());
    }

    /// The directory that the controller chose, if it is not online on this node: the disk is lost, and the replica is
    /// placed again once this broker is registered without that directory.
    pub(crate) fn awaited_directory(&self) -> Option<Uuid> {
        self.directory().filter(|directory| !self.local.logs.online_directories().contains(directory))
    }

    /// The log, if it has been opened.
    pub fn opened_log(&self) -> Option<LogRef> {
        self.replica.opened_log()
    }

    /// Marks the replica as no longer here.
    pub(crate) fn retire(&self) {
        self.gone.store(true, Ordering::Release);
    }

    pub(crate) fn is_gone(&self) -> bool {
        self.gone.load(Ordering::Acquire)
    }

    /// Whether the broker stops, and has closed its logs.
    pub(crate) fn are_logs_closed(&self) -> bool {
        self.local.logs.is_closed()
    }

    /// Deletes the log of a replica that is no longer here; a second time does nothing.
    pub(crate) fn delete(&self) -> Result<(), DeleteError> {
        debug_assert!(self.is_gone(), "only the log of a replica that has left is deleted");
        let mut files = self.files.lock();
        if files.deleted {
            return Ok(());
        }
        if let Some(before) = files.before.take() {
            before.delete()?;
        }
        let delete = if self.keeps_files.load(Ordering::Acquire) { LogManager::hide } else { LogManager::delete };
        match delete(&self.local.logs, &self.topic_partition(), self.topic.id) {
            Ok(()) | Err(DeleteError::Absent(_)) => {
                files.deleted = true;
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    fn is_sole_replica(&self) -> bool {
        self.replica.with_tenure(|tenure| tenure.role() == Role::Sole)
    }

    /// Checks that this broker leads, and at the client's leader epoch if it names one (KIP-320).
    pub fn check_leadership(&self, believed: LeaderEpoch) -> Result<LeaderEpoch, PartitionError> {
        self.replica.with_tenure(|tenure| tenure.check_leadership(believed))
    }

    /// Whether this broker has led without a break since it appended in `leader_epoch`.
    pub(crate) fn leads_since(&self, leader_epoch: LeaderEpoch) -> bool {
        self.replica.with_tenure(|tenure| tenure.leads_since(leader_epoch))
    }

    /// Whether everything below `required`, which was appended in `leader_epoch`, is committed. Fails if this broker's
    /// leadership has ended before that: other records may lie at those offsets by then.
    pub fn is_committed(&self, required: Offset, leader_epoch: LeaderEpoch) -> Result<bool, PartitionError> {
        // The high watermark is read first: only this leadership moves it while it lasts.
        let log = self.log();
        let high_watermark = log.as_ref().map_or(Offset::NONE, |log| log.high_watermark());
        self.replica.with_tenure(|tenure| {
            if !tenure.leads_since(leader_epoch) {
                let had_committed = tenure.had_committed(required, leader_epoch);
                return if had_committed { Ok(true) } else { Err(ErrorCode::NotLeaderOrFollower.into()) };
            }
            let log = log?;
            if high_watermark < required {
                return Ok(false);
            }
            match tenure.known_leader_state() {
                Some(state) if state.lock().is_under_min_isr() => Err(ErrorCode::NotEnoughReplicasAfterAppend.into()),
                _ => Ok(!self.lacks_flush(tenure, &log, required)),
            }
        })
    }

    /// The end of what `reader` may read. Fails for a consumer until a new leader knows the high watermark that its
    /// predecessor has shown to consumers (KIP-207), and until a sole replica has flushed what it found after a kill.
    pub fn readable_end(&self, reader: Reader) -> Result<Offset, PartitionError> {
        let Reader::Consumer { isolation, .. } = reader else { return Ok(self.log()?.log_end_offset()) };
        let held = self.hold()?;
        let is_unknown = match held.leader_state() {
            Some(state) => state.lock().visible_high_watermark().is_none(),
            None => {
                let seen = Offset(self.end_at_kill.load(Ordering::Relaxed)).min(held.log().log_end_offset());
                held.log().high_watermark() < seen
            }
        };
        if is_unknown {
            return Err(ErrorCode::OffsetNotAvailable.into());
        }
        Ok(readable_end_of(held.log(), isolation))
    }

    /// The end of what `reader` may read, by this replica's own high watermark. An earlier leader may have shown
    /// consumers more.
    pub fn known_end(&self, reader: Reader) -> Result<Offset, PartitionError> {
        let log = &self.log()?;
        Ok(match reader {
            Reader::Follower => log.log_end_offset(),
            Reader::Consumer { isolation, .. } => readable_end_of(log, isolation),
        })
    }
}

fn readable_end_of(log: &Log, isolation: Isolation) -> Offset {
    match isolation {
        Isolation::ReadCommitted => log.last_stable_offset().max(log.hidden_end().min(log.high_watermark())),
        Isolation::ReadUncommitted => log.high_watermark(),
    }
}

fn available(log: LogRef) -> Result<LogRef, PartitionError> {
    let context = log.context();
    if context.is_available() {
        return Ok(log);
    }
    let (dir, reason) = (context.path().display(), context.unavailable_reason().unwrap_or("it did not answer"));
    Err(PartitionError::new(ErrorCode::KafkaStorageError, format!("log directory {dir} is offline: {reason}")))
}

#[cfg(test)]
pub(crate) mod tests;
