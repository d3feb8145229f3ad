//! Keys and values in a compacted topic of one partition. Every node follows it, and any node writes.
//!
//! | file | owns |
//! |---|---|
//! | `entries` | the copy in memory, and the format of a value |
//! | `transaction` | the reads and writes of one update |
//! | `log` | the calls to the topic |
//! | `keeper` | the task that replays the log and appends to it; the only code that changes the copy |
//!
//! A batch is appended only if the log still ends where its writer has read it. A node does not use a value of a later
//! version, and `weir health` asks for its upgrade.
//!
//! | key | value |
//! |---|---|
//! | `delivery/NAME` | the definition; `revision` rises with each command, and `round` with each new start |
//! | `pattern/NAME` | a pattern of topics: its definition, the ids of its children, and why a topic has none |
//! | `job/ID/progress` | the round, each partition's offset and leader epoch, and the totals |
//! | `job/ID/counts`, `job/ID/own-subjects` | the counts with names; whether the delivery uses only its topic's schemas |
//! | `job/ID/misfits` | the counts of values that have fitted no column |
//! | `job/ID/keys`, `keys/TABLE_UUID` | the forms in which a target has got its keys |
//! | `job/ID/erasure` | the latest erasure: its outcome, and salted digests of its keys while it runs |
//! | `job/ID/copy` | the mark of a copy from a link's source, until it is resumed |
//! | other keys below `job/ID/` | the files and the transactions that are being written; the partitions of a target topic |
//! | `table/…` | a table, and the last delivery that has fed it |
//! | `pointer/NAME` | the current metadata file of a table in Weir's catalog |
//! | `writer/NODE` | a random receipt of the node's last batch, which tells the outcome after a lost response |

mod entries;
mod keeper;
mod log;
mod transaction;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use serde::de::DeserializeOwned;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout_at};
use weir_client::host::DeliveryHost;

#[cfg(test)]
pub(crate) use keeper::tests::follow_in_memory;
pub(crate) use transaction::Transaction;

use self::entries::Entries;
use self::keeper::{ProposalOutcome, Request};
use self::transaction::Proposal;
use crate::halt::Halt;

/// Time for one call. It outlasts the election of a leader.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The most calls in the keeper's queue. Further ones wait.
const MAX_QUEUED: usize = 1024;

/// One node's access to the state.
pub(crate) struct State {
    replica: Arc<Replica>,
    requests: mpsc::Sender<Request>,
}

/// The keeper's results.
#[derive(Default)]
struct Replica {
    entries: RwLock<Entries>,
    /// The failure of the keeper's last round.
    obstacle: Mutex<Option<Halt>>,
    changes: watch::Sender<()>,
}

impl State {
    /// Begins to follow the topic, on the current runtime.
    pub(crate) fn follow(host: Arc<dyn DeliveryHost>) -> Self {
        let (replica, (requests, queue)) = (Arc::<Replica>::default(), mpsc::channel(MAX_QUEUED));
        tokio::spawn(keeper::run(host, replica.clone(), queue));
        Self { replica, requests }
    }

    /// The value of `key`, as far as this node has read the log.
    pub(crate) fn get<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, Halt> {
        self.replica.entries.read().get(key)
    }

    /// The whole keys that begin with `prefix` and their values, in order, as far as this node has read the log.
    pub(crate) fn scan<T: DeserializeOwned>(&self, prefix: &str) -> Result<Vec<(String, T)>, Halt> {
        self.replica.entries.read().scan(prefix)
    }

    /// Reads several keys at one point of the log, as far as this node has read it.
    pub(crate) fn read<R>(&self, read: impl FnOnce(&Transaction<'_>) -> R) -> R {
        read(&Transaction::new(&self.replica.entries.read()))
    }

    /// A value that changes with every write below `prefix`.
    pub(crate) fn stamp(&self, prefix: &str) -> entries::Stamp {
        self.replica.entries.read().stamp(prefix)
    }

    /// Signals each change of this node's copy.
    pub(crate) fn changes(&self) -> watch::Receiver<()> {
        self.replica.changes.subscribe()
    }

    /// The reason why this node cannot read or write the log now.
    pub(crate) fn obstacle(&self) -> Option<Halt> {
        self.replica.obstacle.lock().clone()
    }

    /// Applies all that any node has acknowledged before the call, and settles this node's earlier updates.
    pub(crate) async fn catch_up(&self) -> Result<(), Halt> {
        self.submit(Proposal::default(), Instant::now() + TIMEOUT).await.map(drop)
    }

    /// Makes all writes of `decide` or none, provided that its reads are current. Otherwise `decide` runs again. It runs under
    /// a lock, and must read only through its transaction. This node's copy has the writes at the return.
    ///
    /// After an error that is not from `decide`, or if the future is dropped, the writes may still be made.
    pub(crate) async fn update<R>(
        &self,
        mut decide: impl FnMut(&mut Transaction<'_>) -> Result<R, Halt>,
    ) -> Result<R, Halt> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let (outcome, proposal) = {
                let entries = self.replica.entries.read();
                let mut transaction = Transaction::new(&entries);
                let outcome = decide(&mut transaction);
                let proposal = transaction.finish(outcome.is_ok())?;
                (outcome, proposal)
            };
            if self.submit(proposal, deadline).await? == ProposalOutcome::Done {
                return outcome;
            }
        }
    }

    async fn submit(&self, proposal: Proposal, deadline: Instant) -> Result<ProposalOutcome, Halt> {
        let (reply, verdict) = oneshot::channel();
        let exchange = async {
            self.requests.send(Request { proposal, reply }).await.ok()?;
            verdict.await.ok()
        };
        let answer = timeout_at(deadline, exchange).await.ok().flatten();
        answer.ok_or_else(|| self.obstacle().unwrap_or_else(overdue))
    }
}

/// Nothing has failed, so the replicas may all be there.
fn overdue() -> Halt {
    let next = "see `weir health`, and check whether the nodes are overloaded".to_owned();
    Halt { next, ..log::away(format_args!("no result within {} s", TIMEOUT.as_secs())) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_failure_asks_for_the_replicas() {
        let (requests, _unread) = mpsc::channel(MAX_QUEUED);
        let state = State { replica: Arc::default(), requests };
        let next_step = async || state.submit(Proposal::default(), Instant::now()).await.err().unwrap().next;
        assert!(next_step().await.contains("overloaded"));

        *state.replica.obstacle.lock() = Some(log::away("LEADER_NOT_AVAILABLE"));
        assert_eq!(next_step().await, "bring its replicas back");
    }
}
