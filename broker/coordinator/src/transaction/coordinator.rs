//! Runs requests on the shard of their transactional id.
//!
//! EndTxn is answered before the markers are written, so the producer's next request often finds its last transaction
//! still ending. Kafka answers CONCURRENT_TRANSACTIONS, and the request is repeated 20 ms later or more. Here it waits for
//! the markers, and goes on at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, LeaderEpoch, PartitionIndex, ProducerId};
use weir_protocol::marker_attempt::AttemptNumber;

use super::connections::Connections;
use super::shard::{
    Claims, Decision, Effects, End, Init, Now, Question, Refusal, Search, TransactionConfig, TransactionShard,
};
use super::{Partitions, Transaction, TransactionVersion};
use crate::clock::Clock;
use crate::{CoordinatorLog, CoordinatorRuntime, Producer};

/// Time that an answer waits for its records to be replicated.
pub const REPLICATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Time that a request waits for the markers of the last transaction, before it is told CONCURRENT_TRANSACTIONS.
pub const MARKER_WAIT: Duration = Duration::from_secs(1);
/// Number of queues for the requests that wait for markers. Shards share them.
const WAIT_QUEUES: usize = 64;
/// The longest transactional id that a record's key can hold.
const MAX_ID_BYTES: usize = i16::MAX as usize;

/// A decision, and the leader epoch of the shard that has it.
pub type Decided = (Decision, LeaderEpoch);

/// A supply of producer ids.
pub trait ProducerIdSource: Sync {
    /// An id that no producer of the cluster has had.
    fn unused_id(&self) -> impl Future<Output = Result<ProducerId, ErrorCode>> + Send;
}

impl<S: ProducerIdSource + Send> ProducerIdSource for Arc<S> {
    fn unused_id(&self) -> impl Future<Output = Result<ProducerId, ErrorCode>> + Send {
        S::unused_id(self)
    }
}

/// The transaction coordinator of a broker.
pub struct TransactionCoordinator {
    runtime: Arc<CoordinatorRuntime<TransactionShard>>,
    /// Notified when a transaction is complete.
    completed: [Notify; WAIT_QUEUES],
    /// See [`Self::next_attempt`].
    attempts: AtomicU64,
    /// Locked only under the lock of a shard, so that no request comes between the check of another and its effect.
    connections: Mutex<Connections>,
}

impl TransactionCoordinator {
    /// The coordinator, and its decisions, each of which the caller must finish. A shard has at most one for each
    /// transactional id.
    pub fn new(
        config: TransactionConfig,
        log: Arc<dyn CoordinatorLog>,
        clock: impl Clock,
    ) -> (Self, mpsc::UnboundedReceiver<Decided>) {
        let (decided, decisions) = mpsc::unbounded_channel();
        let (shards, attempts) = (AtomicU64::new(0), AtomicU64::new(0));
        let new_shard = move || TransactionShard::new(config, shards.fetch_add(1, Ordering::Relaxed));
        let runtime = CoordinatorRuntime::new(new_shard, log, clock, REPLICATION_TIMEOUT);
        let runtime = runtime.with_observer(move |shard, partition, leader_epoch| {
            for mut decision in shard.take_decided() {
                decision.home = partition;
                // Nothing receives once the broker stops. The next coordinator finds the decision in the log.
                let _ = decided.send((decision, leader_epoch));
            }
        });
        let completed = std::array::from_fn(|_| Notify::new());
        (Self { runtime: Arc::new(runtime), completed, attempts, connections: Mutex::default() }, decisions)
    }

    /// The shell around its shards.
    pub fn runtime(&self) -> &Arc<CoordinatorRuntime<TransactionShard>> {
        &self.runtime
    }

    /// See [`TransactionShard::init`].
    pub async fn init(&self, ids: &impl ProducerIdSource, request: Init<'_>) -> Result<Producer, ErrorCode> {
        self.operate(ids, request.id, |shard, now, unused_id, effects| shard.init(now, request, unused_id, effects))
            .await
    }

    /// See [`TransactionShard::add`], and [`Self::end`] for `connection`.
    pub async fn add(
        &self,
        ids: &impl ProducerIdSource,
        holder: (&str, Producer),
        partitions: &Partitions,
        version: TransactionVersion,
        connection: Option<u64>,
    ) -> Result<(), ErrorCode> {
        let added = self.operate(ids, holder.0, |shard, now, _, effects| {
            self.check_connection(shard, now, holder, version, connection)?;
            shard.add(now, holder, partitions, version, effects)
        });
        added.await
    }

    /// See [`TransactionShard::verify`].
    pub async fn verify(
        &self,
        ids: &impl ProducerIdSource,
        holder: (&str, Producer),
        partitions: &Partitions,
    ) -> Result<Partitions, ErrorCode> {
        self.operate(ids, holder.0, |shard, _, _, _| shard.verify(holder, partitions)).await
    }

    /// See [`TransactionShard::end`]. With the id of the request's `connection`, it may fail with
    /// [`LATE_REQUEST`](super::LATE_REQUEST).
    pub async fn end(
        &self,
        ids: &impl ProducerIdSource,
        request: End<'_>,
        connection: Option<u64>,
    ) -> Result<Producer, ErrorCode> {
        let ended = self.operate(ids, request.id, |shard, now, unused_id, effects| {
            self.check_connection(shard, now, (request.id, request.producer), request.version, connection)?;
            shard.end(now, request, unused_id, effects)
        });
        // Some releases of franz-go take UNKNOWN_SERVER_ERROR for a commit.
        ended.await.map_err(|code| match code {
            ErrorCode::UnknownServerError => ErrorCode::CoordinatorNotAvailable,
            other => other,
        })
    }

    /// Rejects a late request of protocol 1. In protocol 2 the epoch does that.
    fn check_connection(
        &self,
        shard: &TransactionShard,
        now: Now,
        (id, producer): (&str, Producer),
        version: TransactionVersion,
        connection: Option<u64>,
    ) -> Result<(), ErrorCode> {
        let Some(connection) = connection.filter(|_| version == TransactionVersion::One) else { return Ok(()) };
        let Some(transaction) = shard.get(id) else { return Ok(()) };
        self.connections.lock().on_request(now.monotonic_ms, transaction, producer, connection)
    }

    /// Runs an operation until it needs neither markers nor a producer id. Returns once all that it saw is replicated.
    async fn operate<R: Send + 'static>(
        &self,
        ids: &impl ProducerIdSource,
        id: &str,
        operation: impl Fn(&mut TransactionShard, Now, Option<ProducerId>, &mut Effects) -> Result<R, Refusal>,
    ) -> Result<R, ErrorCode> {
        check_id(id)?;
        let partition = self.runtime.partition_of(id);
        let (mut unused_id, mut limit) = (None, None);
        loop {
            let completed = self.wait_queue(partition).notified();
            let done = self.runtime.run(partition, |shard, now, effects| operation(shard, now, unused_id, effects))?;
            let answer = match done.value {
                Ok(value) => Ok(value),
                Err(Refusal::Code(code)) => Err(code),
                Err(Refusal::NeedsProducerId) => {
                    // Rare and large: in a box, it does not enlarge the future of every request.
                    unused_id = Some(Box::pin(ids.unused_id()).await?);
                    continue;
                }
                Err(Refusal::Ending) => {
                    let limit = limit.get_or_insert_with(|| Box::pin(tokio::time::sleep(MARKER_WAIT)));
                    tokio::select! {
                        biased;
                        () = limit => return Err(ErrorCode::ConcurrentTransactions),
                        () = completed => continue,
                    }
                }
            };
            return self.runtime.release(done.barrier, answer, |_, code| Err(code)).await;
        }
    }

    /// Whether this broker has still to finish `decision`.
    pub fn awaits(&self, decision: &Decision) -> bool {
        self.runtime.read(decision.home, |shard| shard.awaits(decision)) == Ok(true)
    }

    /// A number for the next attempt to send markers, higher than all before. Take it before asking whether the decision
    /// is still awaited: then it is lower than any of the producer's next transaction.
    pub fn next_attempt(&self, broker_epoch: BrokerEpoch) -> AttemptNumber {
        AttemptNumber { broker_epoch, count: self.attempts.fetch_add(1, Ordering::Relaxed) + 1 }
    }

    /// Waits until `decision` is replicated.
    pub async fn confirm(&self, decision: &Decision) -> Result<(), ErrorCode> {
        let done = self.runtime.run(decision.home, |shard, _, _| shard.awaits(decision))?;
        let answer = if done.value { Ok(()) } else { Err(ErrorCode::NotCoordinator) };
        self.runtime.release(done.barrier, answer, |_, code| Err(code)).await
    }

    /// See [`TransactionShard::complete`]. Does not wait for replicas: the id's next request does.
    pub async fn complete(&self, ids: &impl ProducerIdSource, decision: &Decision) -> Result<(), ErrorCode> {
        let partition = decision.home;
        let run = |id| self.runtime.run(partition, |shard, now, effects| shard.complete(now, decision, id, effects));
        if run(None)?.value == Err(Refusal::NeedsProducerId) {
            run(Some(ids.unused_id().await?))?;
        }
        self.wait_queue(partition).notify_waiters();
        Ok(())
    }

    /// See [`TransactionShard::claims`]. Leaves out the shards that cannot answer.
    pub async fn claims(&self, question: &Question) -> Claims {
        let search = Search::new(question);
        let ask = |partition: PartitionIndex| {
            let done = self.runtime.run(partition, |shard, _, effects| shard.claims(&search, effects)).ok()?;
            Some((partition, self.runtime.release(done.barrier, Some(done.value), |_, _| None)))
        };
        let mut claims = Claims::default();
        for (partition, reply) in self.runtime.partitions().filter_map(ask).collect::<Vec<_>>() {
            let Some(claimed) = reply.await else { break };
            claims.shards.insert(partition.get());
            claims.claimed.extend(claimed);
        }
        claims
    }

    fn wait_queue(&self, partition: PartitionIndex) -> &Notify {
        &self.completed[partition.get().unsigned_abs() as usize % WAIT_QUEUES]
    }

    /// The state of a transactional id.
    pub fn describe(&self, id: &str) -> Result<Transaction, ErrorCode> {
        check_id(id)?;
        let found = self.runtime.read(self.runtime.partition_of(id), |shard| shard.get(id).cloned())?;
        found.ok_or(ErrorCode::TransactionalIdNotFound)
    }

    /// The number of unfinished transactions, and the time when the oldest began. Leaves out shards that are busy until
    /// `deadline`.
    pub fn unfinished(&self, deadline: std::time::Instant) -> (usize, Option<i64>) {
        let mut starts = Vec::new();
        for partition in self.runtime.partitions() {
            self.runtime.read_until(partition, deadline, |shard| {
                let unfinished = shard.transactions().filter(|(_, transaction)| transaction.state.is_unfinished());
                starts.extend(unfinished.map(|(_, transaction)| transaction.started_ms));
            });
        }
        (starts.len(), starts.into_iter().min())
    }

    /// Calls `visit` for each transactional id of this broker. Fails while a shard is being loaded.
    pub fn for_each(&self, mut visit: impl FnMut(&str, &Transaction)) -> Result<(), ErrorCode> {
        self.runtime.partitions().try_for_each(|partition| {
            match self.runtime.read(partition, |shard| shard.transactions().for_each(|(id, it)| visit(id, it))) {
                Err(ErrorCode::NotCoordinator) => Ok(()),
                read => read,
            }
        })
    }
}

fn check_id(id: &str) -> Result<(), ErrorCode> {
    if (1..=MAX_ID_BYTES).contains(&id.len()) { Ok(()) } else { Err(ErrorCode::InvalidRequest) }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;
    use crate::clock::SystemClock;
    use crate::tests::memory_log::MemoryLog;
    use crate::transaction::{LATE_REQUEST, TransactionState};

    const FIRST: PartitionIndex = PartitionIndex(0);

    struct Seven;

    impl ProducerIdSource for Seven {
        async fn unused_id(&self) -> Result<ProducerId, ErrorCode> {
            Ok(ProducerId(7))
        }
    }

    /// A coordinator that has loaded the first partition.
    fn start(log: &Arc<MemoryLog>) -> (TransactionCoordinator, mpsc::UnboundedReceiver<Decided>) {
        let config =
            TransactionConfig { max_timeout_ms: 900_000, id_expiration_ms: 900_000, expiration_interval_ms: 900_000 };
        let (coordinator, decisions) = TransactionCoordinator::new(config, log.clone(), SystemClock::start());
        coordinator.runtime.load(FIRST, LeaderEpoch(1), log.batches().into_iter().map(Ok::<_, Infallible>)).unwrap();
        (coordinator, decisions)
    }

    #[tokio::test]
    async fn a_late_request_of_protocol_1_changes_nothing_even_after_a_new_leader_epoch() {
        let log = Arc::new(MemoryLog::default());
        let (coordinator, mut decisions) = start(&log);
        let (id, version) = ("a", TransactionVersion::One);
        let producer = coordinator.init(&Seven, Init { id, timeout_ms: 900_000, current: None, client: "" }).await;
        let (producer, partitions) = (producer.unwrap(), Partitions::from_iter([("t", FIRST)]));
        let add = |connection| coordinator.add(&Seven, (id, producer), &partitions, version, Some(connection));
        let commit =
            |connection| coordinator.end(&Seven, End { id, producer, committed: true, version }, Some(connection));
        let state = || coordinator.describe(id).unwrap().state;

        assert_eq!((add(1).await, commit(2).await), (Ok(()), Ok(producer)));
        coordinator.complete(&Seven, &decisions.try_recv().unwrap().0).await.unwrap();
        assert_eq!((add(1).await, state()), (Err(LATE_REQUEST), TransactionState::CompleteCommit));
        add(2).await.unwrap();
        coordinator.runtime.load(FIRST, LeaderEpoch(2), log.batches().into_iter().map(Ok::<_, Infallible>)).unwrap();
        assert_eq!((commit(1).await, state()), (Err(LATE_REQUEST), TransactionState::Ongoing));
    }

    #[tokio::test]
    async fn a_transaction_ends_although_its_topic_has_grown_and_its_id_belongs_elsewhere() {
        for is_committed in [false, true] {
            let log = Arc::new(MemoryLog::default());
            let (before, _) = start(&log);
            let (id, version) = ("b", TransactionVersion::One);
            let producer = before.init(&Seven, Init { id, timeout_ms: 900_000, current: None, client: "" }).await;
            let (producer, partitions) = (producer.unwrap(), Partitions::from_iter([("t", FIRST)]));
            before.add(&Seven, (id, producer), &partitions, version, None).await.unwrap();
            if is_committed {
                before.end(&Seven, End { id, producer, committed: true, version }, None).await.unwrap();
            }
            log.add_partitions(2);

            let (after, mut decisions) = start(&log);
            assert_ne!(after.runtime.partition_of(id), FIRST);
            let (decision, _) = decisions.try_recv().expect("it does not wait for its timeout");
            assert_eq!((decision.committed, &decision.partitions), (is_committed, &partitions));
            assert_eq!((after.awaits(&decision), after.confirm(&decision).await), (true, Ok(())));
            after.complete(&Seven, &decision).await.unwrap();
            assert_eq!(after.unfinished(std::time::Instant::now()).0, 0);
        }
    }
}
