//! State that all partitions of a broker share: the broker's identity, its logs, and the requests that wait on
//! partitions.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicI64, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use uuid::Uuid;
use weir_controller::decide::{IsrMember, ReplicaDirectory};
use weir_controller::image::MetadataImage;
use weir_protocol::ids::{BrokerEpoch, BrokerId, TopicPartition};
use weir_storage::log::Log;
use weir_storage::manager::LogManager;

use super::recent_markers::RecentMarkers;
use super::{Partition, PartitionKey, Throttles};
use crate::partition::decide::{RoleHolder, RollCall};
use crate::partition::presence::Presence;
use crate::partition::purgatory::Purgatory;

/// Limit of preferred directories remembered for replicas that are not here yet. Replicas beyond it go where there is
/// room.
const MAX_PREFERRED: usize = 10_000;

/// The broker, as its partitions see it.
#[derive(Debug)]
pub struct LocalBroker {
    id: BrokerId,
    /// The broker epoch, -1 before the first registration.
    epoch: AtomicI64,
    pub(super) logs: Arc<LogManager>,
    /// `replica.lag.time.max.ms`.
    pub(super) max_lag_ms: i64,
    /// `log.flush.unreplicated.enable`.
    pub(super) flushes_unreplicated: bool,
    throttles: Throttles,
    /// Start of the monotonic clock that replication uses.
    started: Instant,
    committed: Arc<Purgatory<PartitionKey>>,
    appended: Arc<Purgatory<PartitionKey>>,
    transaction_news: Notify,
    pub(crate) recent_markers: RecentMarkers,
    roll_calls: AtomicU64,
    /// The requests that hand-overs hold. They may outlive their replicas.
    pub(super) held_writes: AtomicU32,
    /// The time until which a hand-over counts as recent.
    hand_over_until_ms: AtomicI64,
    isr_requests: mpsc::UnboundedSender<Arc<Partition>>,
    isr_request_queue: Mutex<Option<mpsc::UnboundedReceiver<Arc<Partition>>>>,
    directory_reports: mpsc::UnboundedSender<ReplicaDirectory>,
    directory_report_queue: Mutex<Option<mpsc::UnboundedReceiver<ReplicaDirectory>>>,
    /// Directories that an operator chose for replicas that are not here yet.
    preferred: Mutex<HashMap<TopicPartition, Uuid>>,
    /// Replicas that wait for their start from the bucket.
    bucket_starts: Mutex<BTreeSet<PartitionKey>>,
    bucket_start_news: Notify,
    /// Whether the controller hears this broker, once it is registered.
    presence: OnceLock<Arc<Presence>>,
}

impl LocalBroker {
    /// The broker `id`, not registered yet.
    pub fn new(id: BrokerId, logs: Arc<LogManager>, max_lag_ms: i64, throttles: Throttles) -> Self {
        // Holds one entry for each partition that wants another ISR: a leader asks once and waits for its answer.
        let (isr_requests, isr_request_queue) = mpsc::unbounded_channel();
        // Holds one entry for each replica that was created or moved to a directory other than the metadata names.
        let (directory_reports, directory_report_queue) = mpsc::unbounded_channel();
        Self {
            id,
            epoch: AtomicI64::new(BrokerEpoch::NONE.get()),
            logs,
            max_lag_ms,
            flushes_unreplicated: false,
            throttles,
            started: Instant::now(),
            committed: Arc::default(),
            appended: Arc::default(),
            transaction_news: Notify::new(),
            recent_markers: RecentMarkers::default(),
            roll_calls: AtomicU64::new(RollCall::NONE.0),
            held_writes: AtomicU32::new(0),
            hand_over_until_ms: AtomicI64::new(0),
            isr_requests,
            isr_request_queue: Mutex::new(Some(isr_request_queue)),
            directory_reports,
            directory_report_queue: Mutex::new(Some(directory_report_queue)),
            preferred: Mutex::default(),
            bucket_starts: Mutex::default(),
            bucket_start_news: Notify::new(),
            presence: OnceLock::new(),
        }
    }

    /// Sets whether the only in-sync replica of a partition flushes its records.
    pub fn flushing_unreplicated(self, flushes_unreplicated: bool) -> Self {
        Self { flushes_unreplicated, ..self }
    }

    /// Whether appends to some log directory must wait for a flush: see [`LogManager::is_at_unflushed_limit`].
    #[inline]
    pub(crate) fn is_at_unflushed_limit(&self) -> bool {
        self.logs.is_at_unflushed_limit()
    }

    /// `node.id`.
    pub fn id(&self) -> BrokerId {
        self.id
    }

    /// The broker epoch, or `NONE` before the first registration.
    pub fn epoch(&self) -> BrokerEpoch {
        BrokerEpoch(self.epoch.load(Ordering::Acquire))
    }

    pub(super) fn set_epoch(&self, epoch: BrokerEpoch) {
        self.epoch.store(epoch.get(), Ordering::Release);
    }

    /// This broker, as the metadata in `image` lets it have a role. `is_gone` tells whether its replica was taken away.
    pub(super) fn role_holder(&self, image: &MetadataImage, is_gone: bool) -> RoleHolder {
        RoleHolder::new(self.member(), image, is_gone)
    }

    /// Whether the metadata in `image` contain the present registration of this broker.
    pub fn is_registered(&self, image: &MetadataImage) -> bool {
        self.role_holder(image, false).is_registered
    }

    /// This broker, with its current epoch.
    pub(super) fn member(&self) -> IsrMember {
        IsrMember { broker: self.id, broker_epoch: self.epoch() }
    }

    /// Requests that wait for records to be committed: consumers' fetches, and produce requests with acks=all.
    pub fn committed(&self) -> &Arc<Purgatory<PartitionKey>> {
        &self.committed
    }

    /// Followers' fetches, which wait for records to be appended.
    pub fn appended(&self) -> &Arc<Purgatory<PartitionKey>> {
        &self.appended
    }

    /// The last roll call of any partition.
    pub(crate) fn last_roll_call(&self) -> RollCall {
        RollCall(self.roll_calls.load(Ordering::Acquire))
    }

    pub(super) fn next_roll_call(&self) -> RollCall {
        RollCall(self.roll_calls.fetch_add(1, Ordering::AcqRel) + 1)
    }

    /// Whether a request still waits for a hand-over, or has not been answered since.
    pub(crate) fn holds_writes(&self) -> bool {
        self.held_writes.load(Ordering::Acquire) > 0
    }

    /// Notes a step of a hand-over, whose errors may be on their way to producers for so long.
    pub(crate) fn note_hand_over(&self, lasting: Duration) {
        self.hand_over_until_ms.store(self.now_ms() + lasting.as_millis() as i64, Ordering::Relaxed);
    }

    /// Whether a hand-over of any partition is under way, or has just ended.
    pub(crate) fn has_recent_hand_over(&self) -> bool {
        self.now_ms() < self.hand_over_until_ms.load(Ordering::Relaxed)
    }

    /// The rate limits of throttled replicas.
    pub fn throttles(&self) -> &Throttles {
        &self.throttles
    }

    /// Notified when a transaction may have become open in a partition that this broker leads: a transactional batch was
    /// appended, a log was opened, or a role has changed.
    pub(crate) fn transaction_news(&self) -> &Notify {
        &self.transaction_news
    }

    /// Ends every wait.
    pub fn close(&self) {
        self.committed.close();
        self.appended.close();
    }

    /// Asks the flusher to write the checkpoints of the log's directory.
    pub(crate) fn checkpoint_soon(&self, log: &Log) {
        self.logs.checkpoint_soon(log);
    }

    /// Whether the disk of one of the broker's log directories does not answer.
    pub(crate) fn has_stalled_disk(&self) -> bool {
        self.logs.has_stalled()
    }

    /// The clock of replication, in milliseconds since this process started.
    pub fn now_ms(&self) -> i64 {
        self.started.elapsed().as_millis() as i64
    }

    pub(crate) fn set_presence(&self, presence: Arc<Presence>) {
        // It is set only once.
        let _ = self.presence.set(presence);
    }

    /// While the controller may not hear this broker: the time since when a follower must have fetched, for a leader
    /// here to go on.
    pub(crate) fn unheard_since_ms(&self) -> Option<i64> {
        let presence = self.presence.get().filter(|presence| !presence.is_heard())?;
        Some(self.now_ms().saturating_sub(presence.followers_patience_ms()))
    }

    /// Queues a partition whose leader wants another ISR.
    pub(super) fn request_isr_change(&self, partition: Arc<Partition>) {
        // The receiver lives as long as the broker.
        let _ = self.isr_requests.send(partition);
    }

    /// The queue of partitions whose leaders want another ISR, for the task that asks the controller; `None` the second
    /// time.
    pub(crate) fn take_isr_requests(&self) -> Option<mpsc::UnboundedReceiver<Arc<Partition>>> {
        self.isr_request_queue.lock().take()
    }

    /// Queues a replica that waits for its start from the bucket.
    pub(crate) fn request_start_from_bucket(&self, partition: PartitionKey) {
        self.bucket_starts.lock().insert(partition);
        self.bucket_start_news.notify_one();
    }

    /// Waits for such a replica.
    pub(crate) async fn next_start_from_bucket(&self) -> PartitionKey {
        loop {
            if let Some(partition) = self.bucket_starts.lock().pop_first() {
                return partition;
            }
            self.bucket_start_news.notified().await;
        }
    }

    /// Remembers the directory for a replica that may be created here.
    pub fn prefer(&self, partition: TopicPartition, directory: Uuid) {
        let mut preferred = self.preferred.lock();
        if preferred.len() < MAX_PREFERRED || preferred.contains_key(&partition) {
            preferred.insert(partition, directory);
        }
    }

    /// The directory that an operator chose for a replica that is being created; `None` the second time.
    pub(super) fn take_preferred(&self, partition: &TopicPartition) -> Option<Uuid> {
        self.preferred.lock().remove(partition)
    }

    /// Queues a report of a replica that lies in another directory than the metadata says.
    pub(super) fn report_directory(&self, replica: ReplicaDirectory) {
        // The receiver lives as long as the broker.
        let _ = self.directory_reports.send(replica);
    }

    /// The reports of [`Self::report_directory`], for the task that sends them to the controller; `None` the second
    /// time.
    pub(crate) fn take_directory_reports(&self) -> Option<mpsc::UnboundedReceiver<ReplicaDirectory>> {
        self.directory_report_queue.lock().take()
    }
}
