//! openraft as this crate runs it: its types, its stores and network, its configuration and the tasks beside it.
//!
//! | file | owns |
//! |---|---|
//! | `types` | node ids, changes and entries |
//! | `log_store`, `flusher` | openraft's log and vote on top of `disk`; the thread that fsyncs the log |
//! | `state_machine` | the applied image, and its snapshots |
//! | `network` | openraft's calls on top of `peers` |
//! | `timing`, `timers` | the durations of heartbeats and elections; when they are on |
//! | `leader_watch`, `hand_over` | a new leader without an election timeout, when the old one dies or leaves |
//! | `status` | the state that openraft reports |

mod flusher;
pub(super) mod hand_over;
pub(super) mod leader_watch;
pub(super) mod log_store;
pub(super) mod network;
pub(super) mod state_machine;
pub(super) mod status;
mod timers;
pub(super) mod timing;
pub(super) mod types;

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Config, Raft, SnapshotPolicy};
use tokio::sync::Notify;

use self::log_store::LogStore;
use self::network::Network;
use self::state_machine::StateMachine;
use self::status::ended;
use self::timing::QuorumTiming;
use self::types::{RaftNodeId, RaftTypes};
use super::peers::client::PeerIdentity;
use super::publisher::Publication;
use super::start::error::StartError;

/// Entries that stay readable behind a snapshot, so that a member that lags a little needs no snapshot.
const ENTRIES_KEPT_BEHIND_SNAPSHOT: u64 = 1_000;

/// Length of openraft's queue of calls. The loop keeps only one proposal in flight.
const RAFT_API_QUEUE: u64 = 1_024;

pub(crate) type RaftNode = Raft<RaftTypes, StateMachine>;

/// Starts openraft.
pub(super) async fn start(
    id: RaftNodeId,
    timing: QuorumTiming,
    network: Network,
    store: LogStore,
    machine: StateMachine,
) -> Result<RaftNode, StartError> {
    let quorum = |reason: String| StartError::Quorum { reason };
    let config = config(timing).validate().map_err(|error| quorum(error.to_string()))?;
    Raft::new(id, Arc::new(config), network, store, machine).await.map_err(|error| quorum(error.to_string()))
}

/// Configures openraft without heartbeats and elections. `timers` turns them on.
fn config(timing: QuorumTiming) -> Config {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    Config {
        cluster_name: "weir".into(),
        heartbeat_interval: millis(timing.heartbeat_interval),
        election_timeout_min: millis(timing.election_timeout_min),
        election_timeout_max: millis(timing.election_timeout_max),
        enable_heartbeat: false,
        enable_elect: false,
        enable_pre_vote: Some(true),
        // The state machine counts bytes and entries, and decides when a snapshot is due.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: ENTRIES_KEPT_BEHIND_SNAPSHOT,
        api_channel_size: Some(RAFT_API_QUEUE),
        // A member that comes back from a backup is sent the entries that it lacks. Otherwise it would wait for them until
        // the next election.
        allow_log_reversion: Some(true),
        // A restart begins a new term, so that entries of this process cannot be mistaken for those of the last one.
        enable_leader_restore: Some(false),
        ..Config::default()
    }
}

/// Makes a snapshot whenever the state machine reports that one is due.
pub(super) async fn make_due_snapshots(raft: RaftNode, due: Arc<Notify>) {
    loop {
        due.notified().await;
        if raft.trigger().snapshot().await.is_err() {
            return;
        }
    }
}

/// Runs the timers of a node with an `identity` among peers. Records the reason if openraft ends by itself.
pub(super) async fn watch(raft: RaftNode, publication: Arc<Publication>, identity: Option<Arc<PeerIdentity>>) {
    match identity {
        Some(identity) => timers::run(&raft, &identity).await,
        None => {
            let mut changes = raft.server_metrics();
            while changes.changed().await.is_ok() {}
        }
    }
    ended(&raft, &publication);
}
