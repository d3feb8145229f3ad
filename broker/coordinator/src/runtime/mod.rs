//! The shell around the shards of one internal topic (Kafka's `CoordinatorRuntime`): it runs operations on a shard,
//! appends the records, and releases the answers once those are replicated. It decides nothing.
//!
//! Each shard is behind its own mutex, which the calling thread locks for a short time; no lock is held across an await
//! or while answers are given. If the log refuses records, their operation is refused and the shard returns to the
//! state in the log: memory never runs ahead of the log. A refusal that means the end of the leadership ends the whole
//! shard.
//!
//! | call | for | answered |
//! |---|---|---|
//! | `run`, then `release` | a result that must not be undone | once the log is replicated up to here |
//! | `run`, then `release_confirmed` | a result that must not be out of date either | once followers have also confirmed this leader |
//! | `run` alone | a result that concerns only this moment | at once |
//! | `park` | a request that may wait for others | once the shard has answered, and that is replicated |
//! | `read` | the current state | at once |
//!
//! A coordinator that is cut off ([`CoordinatorLog::is_cut_off`]) refuses all of them: another broker may run the
//! shard.

mod batches;
mod cut_off;
mod load;
mod loading;
mod release;
mod replayer;
mod slot;
mod slots;
mod timers;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, PartitionIndex};

pub use load::{LoadError, LoadSummary};

use super::log::{client_error, ends_leadership};
use super::partitioner::partition_for;
use super::transactional::Transactional;
use super::{CoordinatorLog, CoordinatorShard, Effects, Marker, Reply, Ticket};
use crate::clock::{Clock, Now};
use loading::Loading;
use release::Barrier;
use slot::{Outcome, Slot};
use slots::Slots;

/// Value for no deadline in any shard.
const NO_DEADLINE: i64 = i64::MAX;

/// Most calls of [`CoordinatorShard::on_timeout`] while a shard stays locked. The timer task makes the others.
const MAX_TIMEOUT_ROUNDS: usize = 64;

/// Runs the shard of every partition of one internal topic that this broker leads.
pub struct CoordinatorRuntime<S: CoordinatorShard> {
    /// Returns an empty shard, which a load fills.
    new_shard: Box<dyn Fn() -> S + Send + Sync>,
    observer: Option<Observer<S>>,
    log: Arc<dyn CoordinatorLog>,
    clock: Box<dyn Clock>,
    /// Time that an answer waits for its records to be replicated.
    replication_timeout: Duration,
    slots: Slots<S>,
    next_ticket: AtomicU64,
    /// Counter that numbers the loads of all partitions.
    next_load: AtomicU64,
    /// Time of the timer task's next wake-up, monotonic.
    wakes_at_ms: AtomicI64,
    wake: Notify,
    /// Records that loads could not read.
    unreadable_records: AtomicU64,
}

/// See [`CoordinatorRuntime::with_observer`].
type Observer<S> = Box<dyn Fn(&mut S, PartitionIndex, LeaderEpoch) + Send + Sync>;

/// The result of one operation, and the condition that its answer waits for.
pub(crate) struct Completed<R> {
    pub(crate) value: R,
    pub(crate) barrier: Option<Barrier>,
    leader_epoch: LeaderEpoch,
}

/// A request that waits for an answer of its shard.
type Parked<S> = (Ticket, oneshot::Sender<<S as CoordinatorShard>::Answer>);

impl<S: CoordinatorShard> CoordinatorRuntime<S> {
    /// A runtime without shards; [`CoordinatorRuntime::load`] adds them. Run [`CoordinatorRuntime::run_timers`] beside
    /// it.
    pub fn new(
        new_shard: impl Fn() -> S + Send + Sync + 'static,
        log: Arc<dyn CoordinatorLog>,
        clock: impl Clock,
        replication_timeout: Duration,
    ) -> Self {
        CoordinatorRuntime {
            new_shard: Box::new(new_shard),
            observer: None,
            log,
            clock: Box::new(clock),
            replication_timeout,
            slots: Slots::new(),
            next_ticket: AtomicU64::new(0),
            next_load: AtomicU64::new(0),
            wakes_at_ms: AtomicI64::new(NO_DEADLINE),
            wake: Notify::new(),
            unreadable_records: AtomicU64::new(0),
        }
    }

    /// Shows each shard to `observer` after its load, its operations and its timers, for work that they leave to the shell.
    /// The shard is locked meanwhile.
    pub(crate) fn with_observer(
        self,
        observer: impl Fn(&mut S, PartitionIndex, LeaderEpoch) + Send + Sync + 'static,
    ) -> Self {
        CoordinatorRuntime { observer: Some(Box::new(observer)), ..self }
    }

    /// The partition that holds a key, such as a group's id.
    pub fn partition_of(&self, key: &str) -> PartitionIndex {
        partition_for(key, self.log.partition_count() as i32)
    }

    /// All partitions of the topic; none while it does not exist.
    pub fn partitions(&self) -> impl Iterator<Item = PartitionIndex> + use<S> {
        (0..self.log.partition_count() as i32).map(PartitionIndex)
    }

    /// Number of records that loads of this process could not read.
    pub fn unreadable_records(&self) -> &AtomicU64 {
        &self.unreadable_records
    }

    fn slot(&self, partition: PartitionIndex) -> Option<&Mutex<Slot<S>>> {
        let index = usize::try_from(partition.0).ok()?;
        self.slots.get(index, || index < self.log.partition_count())
    }

    /// Runs one operation on a partition's shard. Fails with the error for the client if there is no shard, or if the
    /// log refuses the operation's records.
    pub(crate) fn run<R>(
        &self,
        partition: PartitionIndex,
        operation: impl FnOnce(&mut S, Now, &mut Effects<S>) -> R,
    ) -> Result<Completed<R>, ErrorCode> {
        self.run_parked(partition, None, operation)
    }

    /// Appends a transaction's marker, and applies it to the partition's shard. The reply comes when it is replicated.
    pub fn end_transaction(&self, partition: PartitionIndex, marker: Marker) -> Reply<ErrorCode> {
        match self.run(partition, |_, _, effects| effects.transactional = Some(Transactional::End(marker))) {
            Ok(completed) => self.release(completed.barrier, ErrorCode::None, |_, code| code),
            Err(code) => Reply::Ready(code),
        }
    }

    /// Runs an operation that answers under its ticket, now or in a later operation. `convert` makes the client's
    /// answer from that, or from the error if there is none.
    pub(crate) fn park<T>(
        &self,
        partition: PartitionIndex,
        operation: impl FnOnce(&mut S, Now, Ticket, &mut Effects<S>),
        convert: impl FnOnce(Result<S::Answer, ErrorCode>) -> T + Send + 'static,
    ) -> Reply<T> {
        let (sender, mut receiver) = oneshot::channel();
        let ticket = Ticket(self.next_ticket.fetch_add(1, Ordering::Relaxed));
        let operation = |shard: &mut S, now: Now, effects: &mut Effects<S>| operation(shard, now, ticket, effects);
        if let Err(code) = self.run_parked(partition, Some((ticket, sender)), operation) {
            return Reply::Ready(convert(Err(code)));
        }
        match receiver.try_recv() {
            Ok(answer) => Reply::Ready(convert(Ok(answer))),
            Err(_) => Reply::Later(Box::pin(async move {
                // A sender that is dropped without an answer was lost with its shard.
                convert(receiver.await.map_err(|_| ErrorCode::NotCoordinator))
            })),
        }
    }

    fn run_parked<R>(
        &self,
        partition: PartitionIndex,
        parked: Option<Parked<S>>,
        operation: impl FnOnce(&mut S, Now, &mut Effects<S>) -> R,
    ) -> Result<Completed<R>, ErrorCode> {
        let slot = self.slot(partition).ok_or(ErrorCode::NotCoordinator)?;
        let now = self.clock.now();
        let locked = self.unless_cut_off(slot.lock(), now, partition)?;
        self.run_locked(locked, now, partition, parked, operation)
    }

    /// Runs one operation on a slot that the caller has locked, and then everything that is due there.
    fn run_locked<R>(
        &self,
        mut locked: MutexGuard<'_, Slot<S>>,
        now: Now,
        partition: PartitionIndex,
        parked: Option<Parked<S>>,
        operation: impl FnOnce(&mut S, Now, &mut Effects<S>) -> R,
    ) -> Result<Completed<R>, ErrorCode> {
        let shard = locked.active()?;
        let max_batch_bytes = match self.log.max_batch_bytes(partition) {
            Ok(max_batch_bytes) => max_batch_bytes,
            Err(code) => {
                self.give_up(locked, now, partition, code);
                return Err(client_error(code));
            }
        };
        if let Some((ticket, request)) = parked {
            shard.waiting.insert(ticket, request);
        }
        let mut outcome = Outcome::default();
        let mut effects = Effects::for_log(max_batch_bytes);
        let value = operation(&mut shard.core, now, &mut effects);
        let asked =
            if effects.is_empty() { Ok(()) } else { shard.perform(&*self.log, partition, now, effects, &mut outcome) };
        let mut due = Ok(());
        // Runs separately, so that no request is refused for another's failed write.
        for _ in 0..MAX_TIMEOUT_ROUNDS {
            if due.is_err() || shard.core.next_deadline_ms().is_none_or(|due_ms| due_ms > now.monotonic_ms) {
                break;
            }
            let mut effects = Effects::for_log(max_batch_bytes);
            shard.core.on_timeout(now, &mut effects);
            due = shard.perform(&*self.log, partition, now, effects, &mut outcome);
        }
        if let Some(observer) = &self.observer {
            observer(&mut shard.core, partition, shard.leader_epoch);
        }
        let leader_epoch = shard.leader_epoch;
        let barrier = Barrier { partition, leader_epoch, end: shard.log_end };
        let refusal = asked.and(due).err();
        if let Some(code) = refusal.filter(|code| ends_leadership(*code)) {
            self.give_up(locked, now, partition, code);
        } else {
            self.wake_timers_by(shard.core.next_deadline_ms());
            drop(locked);
        }
        outcome.at_once.into_iter().for_each(release::Delivery::send);
        let barrier = (!self.log.is_replicated(partition, leader_epoch, barrier.end)).then_some(barrier);
        release::send_when_replicated(&*self.log, barrier, outcome.when_replicated);
        if let Some(code) = refusal {
            let (topic, partition) = (S::TOPIC.name, partition.0);
            tracing::warn!(topic, partition, error = ?code, "coordinator records could not be written");
        }
        asked.map(|()| Completed { value, barrier, leader_epoch }).map_err(client_error)
    }

    /// Gives up a shard whose leadership has ended. The broker then checks whether it leads the partition in another
    /// epoch.
    fn give_up(&self, locked: MutexGuard<'_, Slot<S>>, now: Now, partition: PartitionIndex, code: ErrorCode) {
        if let Some(leader_epoch) = locked.leader_epoch() {
            let topic = S::TOPIC.name;
            tracing::info!(topic, partition = partition.0, error = ?code, "the leadership of a shard has ended");
            self.load_again(locked, now, partition, leader_epoch);
        }
    }

    /// Replaces the content of the slot by a new load from the log.
    fn load_again(
        &self,
        locked: MutexGuard<'_, Slot<S>>,
        now: Now,
        partition: PartitionIndex,
        leader_epoch: LeaderEpoch,
    ) {
        Slot::replace(locked, Slot::Loading(Loading::new(leader_epoch)), now);
        self.log.request_load(partition, leader_epoch);
    }

    /// Whether a partition's shard runs in this leader epoch.
    pub fn is_loaded(&self, partition: PartitionIndex, leader_epoch: LeaderEpoch) -> bool {
        self.slot(partition)
            .is_some_and(|slot| matches!(&*slot.lock(), Slot::Active(it) if it.leader_epoch == leader_epoch))
    }

    /// Reads a partition's shard. Fails with the error that clients get if the partition is not led here, or not loaded
    /// yet.
    pub fn read<R>(&self, partition: PartitionIndex, read: impl FnOnce(&S) -> R) -> Result<R, ErrorCode> {
        let slot = self.slot(partition).ok_or(ErrorCode::NotCoordinator)?;
        let mut locked = self.unless_cut_off(slot.lock(), self.clock.now(), partition)?;
        Ok(read(&locked.active()?.core))
    }

    /// Reads a partition's shard for a report on all of them, which must hold up no request: those that wait meanwhile go
    /// before the caller's next read. Returns `None` if there is no shard, or if it is busy until `deadline`, as it is while
    /// its disk does not answer. Does not check whether this broker is cut off, because that may wait too.
    pub(crate) fn read_until<R>(
        &self,
        partition: PartitionIndex,
        deadline: Instant,
        read: impl FnOnce(&S) -> R,
    ) -> Option<R> {
        self.try_read_until(partition, deadline, read).ok()
    }

    /// The same with the reason for a missing outcome.
    pub(crate) fn try_read_until<R>(
        &self,
        partition: PartitionIndex,
        deadline: Instant,
        read: impl FnOnce(&S) -> R,
    ) -> Result<R, ErrorCode> {
        let slot = self.slot(partition).ok_or(ErrorCode::NotCoordinator)?;
        let mut locked = slot.try_lock_until(deadline).ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let outcome = read(&locked.active()?.core);
        MutexGuard::unlock_fair(locked);
        Ok(outcome)
    }

    /// Returns `response` once everything below the `barrier` of its operation is replicated, or the result of `refuse`
    /// if that fails or takes too long.
    pub(crate) fn release<T: Send + 'static>(
        &self,
        barrier: Option<Barrier>,
        response: T,
        refuse: impl FnOnce(T, ErrorCode) -> T + Send + 'static,
    ) -> Reply<T> {
        release::reply_when_replicated(&self.log, barrier, self.replication_timeout, response, refuse)
    }

    /// Returns the result of an operation that wrote nothing, once it is replicated and this broker is known to have had
    /// no successor when it ran.
    pub(crate) fn release_confirmed<T: Send + 'static>(
        &self,
        partition: PartitionIndex,
        completed: Completed<T>,
    ) -> Reply<Result<T, ErrorCode>> {
        let confirmed = self.log.confirm_leadership(partition, completed.leader_epoch, self.replication_timeout);
        let released = self.release(completed.barrier, Ok(completed.value), |_, code| Err(code));
        match confirmed {
            Reply::Ready(Ok(())) => released,
            confirmed => Reply::Later(Box::pin(async move {
                confirmed.await.map_err(client_error)?;
                released.await
            })),
        }
    }
}

impl<S: CoordinatorShard> fmt::Debug for CoordinatorRuntime<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (topic, partitions) = (S::TOPIC.name, self.log.partition_count());
        f.debug_struct("CoordinatorRuntime")
            .field("topic", &topic)
            .field("partitions", &partitions)
            .finish_non_exhaustive()
    }
}
