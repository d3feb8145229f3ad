//! Runs requests on the shard of their transactional id.
//!
//! EndTxn is answered before the markers are written, so the producer's next request often finds its last transaction
//! still ending. Kafka answers CONCURRENT_TRANSACTIONS, and the request is repeated 20 ms later or more. Here it waits for
//! the markers, and goes on at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, timeout_at};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, PartitionIndex, ProducerId};

use super::shard::{Decision, Effects, End, Init, Now, Refusal, TransactionConfig, TransactionShard};
use super::{Partitions, Peers, Transaction, TransactionVersion};
use crate::broker::Broker;
use crate::clock::SystemClock;
use crate::coordinator::{CoordinatorLog, CoordinatorRuntime, Producer};

/// Time that an answer waits for its records to be replicated.
pub(super) const REPLICATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Time that a request waits for the markers of the last transaction, before it is told CONCURRENT_TRANSACTIONS.
pub(super) const MARKER_WAIT: Duration = Duration::from_secs(1);
/// Number of queues for the requests that wait for markers. Shards share them.
const WAIT_QUEUES: usize = 64;
/// The longest transactional id that a record's key can hold.
const MAX_ID_BYTES: usize = i16::MAX as usize;

/// A decision, and the leader epoch of the shard that has it.
pub(crate) type Decided = (Decision, LeaderEpoch);

/// The transaction coordinator of a broker.
pub(crate) struct TransactionCoordinator {
    runtime: Arc<CoordinatorRuntime<TransactionShard>>,
    /// Notified when a transaction is complete.
    completed: [Notify; WAIT_QUEUES],
    pub(super) peers: Peers,
}

impl TransactionCoordinator {
    /// The coordinator, and its decisions for [`finish_transactions`](super::finish_transactions). A shard has at most
    /// one for each transactional id.
    pub(crate) fn new(
        config: TransactionConfig,
        log: Arc<dyn CoordinatorLog>,
        peers: Peers,
    ) -> (Self, mpsc::UnboundedReceiver<Decided>) {
        let (decided, decisions) = mpsc::unbounded_channel();
        let shards = AtomicU64::new(0);
        let new_shard = move || TransactionShard::new(config, shards.fetch_add(1, Ordering::Relaxed));
        let runtime = CoordinatorRuntime::new(new_shard, log, SystemClock::start(), REPLICATION_TIMEOUT);
        let runtime = runtime.with_observer(move |shard, leader_epoch| {
            for decision in shard.take_decided() {
                // Nothing receives once the broker stops. The next coordinator finds the decision in the log.
                let _ = decided.send((decision, leader_epoch));
            }
        });
        (Self { runtime: Arc::new(runtime), completed: std::array::from_fn(|_| Notify::new()), peers }, decisions)
    }

    pub(crate) fn runtime(&self) -> &Arc<CoordinatorRuntime<TransactionShard>> {
        &self.runtime
    }

    /// See [`TransactionShard::init`].
    pub(crate) async fn init(&self, broker: &Broker, request: Init<'_>) -> Result<Producer, ErrorCode> {
        self.operate(broker, request.id, |shard, now, unused_id, effects| shard.init(now, request, unused_id, effects))
            .await
    }

    /// See [`TransactionShard::add`].
    pub(crate) async fn add(
        &self,
        broker: &Broker,
        holder: (&str, Producer),
        partitions: &Partitions,
        version: TransactionVersion,
    ) -> Result<(), ErrorCode> {
        self.operate(broker, holder.0, |shard, now, _, effects| shard.add(now, holder, partitions, version, effects))
            .await
    }

    /// See [`TransactionShard::verify`].
    pub(crate) async fn verify(
        &self,
        broker: &Broker,
        holder: (&str, Producer),
        partitions: &Partitions,
    ) -> Result<Partitions, ErrorCode> {
        self.operate(broker, holder.0, |shard, _, _, _| shard.verify(holder, partitions)).await
    }

    /// See [`TransactionShard::end`].
    pub(crate) async fn end(&self, broker: &Broker, request: End<'_>) -> Result<Producer, ErrorCode> {
        let ended = self
            .operate(broker, request.id, |shard, now, unused_id, effects| shard.end(now, request, unused_id, effects));
        // Some releases of franz-go take UNKNOWN_SERVER_ERROR for a commit.
        ended.await.map_err(|code| match code {
            ErrorCode::UnknownServerError => ErrorCode::CoordinatorNotAvailable,
            other => other,
        })
    }

    /// Runs an operation until it needs neither markers nor a producer id. Returns once all that it saw is replicated.
    async fn operate<R: Send + 'static>(
        &self,
        broker: &Broker,
        id: &str,
        operation: impl Fn(&mut TransactionShard, Now, Option<ProducerId>, &mut Effects) -> Result<R, Refusal>,
    ) -> Result<R, ErrorCode> {
        check_id(id)?;
        let partition = self.runtime.partition_of(id);
        let (mut unused_id, mut deadline) = (None, None);
        loop {
            let completed = self.wait_queue(partition).notified();
            let done = self.runtime.run(partition, |shard, now, effects| operation(shard, now, unused_id, effects))?;
            let answer = match done.value {
                Ok(value) => Ok(value),
                Err(Refusal::Code(code)) => Err(code),
                Err(Refusal::NeedsProducerId) => {
                    unused_id = Some(broker.fresh_producer_id().await?);
                    continue;
                }
                Err(Refusal::Ending) => {
                    let deadline = *deadline.get_or_insert_with(|| Instant::now() + MARKER_WAIT);
                    match timeout_at(deadline, completed).await {
                        Ok(()) if Instant::now() < deadline => continue,
                        _ => return Err(ErrorCode::ConcurrentTransactions),
                    }
                }
            };
            return self.runtime.release(done.barrier, answer, |_, code| Err(code)).await;
        }
    }

    /// Whether this broker has still to finish `decision`.
    pub(super) fn awaits(&self, decision: &Decision) -> bool {
        self.runtime.read(self.runtime.partition_of(&decision.id), |shard| shard.awaits(decision)) == Ok(true)
    }

    /// Waits until `decision` is replicated.
    pub(super) async fn confirm(&self, decision: &Decision) -> Result<(), ErrorCode> {
        let done = self.runtime.run(self.runtime.partition_of(&decision.id), |shard, _, _| shard.awaits(decision))?;
        let answer = if done.value { Ok(()) } else { Err(ErrorCode::NotCoordinator) };
        self.runtime.release(done.barrier, answer, |_, code| Err(code)).await
    }

    /// See [`TransactionShard::complete`]. Does not wait for replicas: the id's next request does.
    pub(super) async fn complete(&self, broker: &Broker, decision: &Decision) -> Result<(), ErrorCode> {
        let partition = self.runtime.partition_of(&decision.id);
        let run = |id| self.runtime.run(partition, |shard, now, effects| shard.complete(now, decision, id, effects));
        if run(None)?.value == Err(Refusal::NeedsProducerId) {
            run(Some(broker.fresh_producer_id().await?))?;
        }
        self.wait_queue(partition).notify_waiters();
        Ok(())
    }

    fn wait_queue(&self, partition: PartitionIndex) -> &Notify {
        &self.completed[partition.get().unsigned_abs() as usize % WAIT_QUEUES]
    }

    /// The state of a transactional id.
    pub(crate) fn describe(&self, id: &str) -> Result<Transaction, ErrorCode> {
        check_id(id)?;
        let found = self.runtime.read(self.runtime.partition_of(id), |shard| shard.get(id).cloned())?;
        found.ok_or(ErrorCode::TransactionalIdNotFound)
    }

    /// The number of unfinished transactions, and the time when the oldest began. Leaves out shards that are busy until
    /// `deadline`.
    pub(crate) fn unfinished(&self, deadline: std::time::Instant) -> (usize, Option<i64>) {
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
    pub(crate) fn for_each(&self, mut visit: impl FnMut(&str, &Transaction)) -> Result<(), ErrorCode> {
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
