//! Starts a controller from a directory, and runs the controller's thread.
//!
//! Owns the order of a start: vote, snapshot, log, openraft, then lead alone or be admitted by peers, ready. An unsafe
//! start is refused with one sentence. Tasks run beside the loop: one makes snapshots when they are due, one notices
//! that openraft has stopped. With peers, one joins the quorum, one changes its membership, and one watches for the
//! leader's death.

use std::fs::{self, File};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Config, Raft, ServerState, SnapshotPolicy};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc};

use super::active::{ActiveController, DecisionContext, LoopCounters, RaftNode, Submission, ended};
use super::addresses::Addresses;
use super::admission::Admission;
use super::broker_watch::BrokerWatch;
use super::clocks::Clocks;
use super::controller::{ControllerConfig, PeerConfig};
use super::feature_survey::FeatureSurvey;
use super::finalizing::Finalizing;
use super::forming;
use super::internal_topics::InternalTopics;
use super::leader_watch::LeaderWatch;
use super::leaderless::LeaderlessElections;
use super::log_reports::LogReports;
use super::log_store::LogStore;
use super::member::{self, Member};
use super::membership::{self, MembershipChanges, acknowledged_ago};
use super::membership_queue::MembershipQueue;
use super::metadata_log::{CLUSTER_METADATA_FOLDER, MetadataLog};
use super::mutation_quotas::MutationQuotas;
use super::network::Network;
use super::peer_client::{PeerClient, PeerIdentity};
use super::peer_service::{self, PeerService};
use super::publisher::Publication;
use super::quorum_state::QuorumStateFile;
use super::rebalance::LeaderRebalance;
use super::snapshot_file::SnapshotFile;
use super::snapshot_receiver::SnapshotReceiver;
use super::start_error::StartError;
use super::state_machine::StateMachine;
use super::term::LeadingTerm;
use super::timing::QuorumTiming;
use super::types::RaftNodeId;
use crate::decide::FullLogDirs;

/// Entries that stay readable behind a snapshot, so that a member that lags a little needs no snapshot.
const ENTRIES_KEPT_BEHIND_SNAPSHOT: u64 = 1_000;

/// Length of openraft's queue of calls. The loop keeps only one proposal in flight.
const RAFT_API_QUEUE: u64 = 1_024;

/// Time that a leader waits for its successor to take over.
const HAND_OVER_TIMEOUT: Duration = Duration::from_millis(500);

/// Time within which a voter must have been heard to be chosen as successor.
const SUCCESSOR_HEARD_WITHIN: Duration = Duration::from_secs(1);

/// The opened contents of a controller's directory.
pub(super) struct Opened {
    pub(super) member: Member,
    directory: std::path::PathBuf,
    blank: bool,
    pub(super) machine: StateMachine,
    pub(super) log: Arc<MetadataLog>,
    pub(super) vote: Arc<Mutex<QuorumStateFile>>,
}

/// A controller that can be called, though it may not be ready yet.
pub(super) struct Launched {
    pub(super) raft: RaftNode,
    pub(super) runtime: Handle,
    /// `None` without peers.
    pub(super) peers: Option<PeerAccess>,
}

/// Parts that answer the calls of peers, and that make calls to them.
#[derive(Clone)]
pub(super) struct PeerAccess {
    pub(super) service: PeerService,
    pub(super) changes: MembershipQueue,
    pub(super) survey: FeatureSurvey,
    /// Knows when a leader was last heard.
    pub(super) identity: Arc<PeerIdentity>,
    /// Silence after which a majority or a leader counts as lost.
    pub(super) quorum_loss: Duration,
}

/// Channels on which the thread reports the progress of its start.
pub(super) struct Progress {
    pub(super) launched: SyncSender<Result<Launched, StartError>>,
    /// The id of the cluster, once the image is complete.
    pub(super) ready: SyncSender<Result<Arc<str>, StartError>>,
}

/// Parts that the handle and the thread share from the beginning.
pub(super) struct Intake {
    pub(super) submissions: mpsc::Receiver<Submission>,
    pub(super) counters: Arc<LoopCounters>,
    pub(super) stop: Arc<Notify>,
    pub(super) watch: Option<Arc<BrokerWatch>>,
}

/// Opens a directory, and creates it if needed. Everything that is found is durable on return, whatever state the last
/// process left.
pub(super) fn open(config: &ControllerConfig) -> Result<Opened, StartError> {
    let directory = config.directory.join(CLUSTER_METADATA_FOLDER);
    let made = fs::create_dir_all(&directory).and_then(|()| File::open(&config.directory)?.sync_all());
    let unusable = |source| StartError::Directory { path: directory.clone(), source };
    made.map_err(unusable)?;
    let vote = QuorumStateFile::open(&directory);
    if QuorumStateFile::is_in(&directory)
        && let Some(record) = member::record_of(config)
    {
        // The member is recorded before anything is refused, because the operator may then remove the folder. An
        // earlier build recorded nothing.
        record.note().map_err(unusable)?;
    }
    let mut vote = vote?;
    let supported = &config.defaults.supported_features;
    // The snapshot and the log are both checked before any metadata is written.
    let machine = StateMachine::open(&directory, supported.clone())?;
    let log = MetadataLog::open(&directory, machine.snapshot_id(), supported)?;
    SnapshotFile::remove_unfinished(&directory).map_err(unusable)?;
    let last = log.last().map_err(unusable)?;
    let member = member::determine_member(config, &directory, &mut vote, last)?;
    let blank = last.is_none();
    Ok(Opened { member, directory, blank, machine, log: Arc::new(log), vote: Arc::new(Mutex::new(vote)) })
}

/// Runs the controller's thread: starts, reports its progress, and serves until it is stopped.
pub(super) fn run(config: ControllerConfig, opened: Opened, intake: Intake, progress: Progress) {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time();
    if config.peers.is_some() {
        // The transport to peers may open sockets on this runtime.
        builder.enable_io();
    }
    let runtime = match builder.build() {
        Ok(runtime) => runtime,
        // The caller waits for this message, which is the only way to report the error.
        Err(error) => return drop(progress.launched.send(Err(StartError::Thread(error)))),
    };
    let log = Arc::clone(&opened.log);
    runtime.block_on(serve(config, opened, intake, progress));
    drop(runtime);
    if let Err(error) = log.close() {
        tracing::error!(%error, "the metadata log could not be flushed at shutdown");
    }
}

async fn serve(config: ControllerConfig, opened: Opened, intake: Intake, progress: Progress) {
    let publication = opened.machine.publication();
    let snapshot_due = opened.machine.snapshot_due();
    let identity = Arc::new(PeerIdentity::new(&opened.member, config.cluster_id.clone(), Arc::clone(&publication)));
    let client = config
        .peers
        .as_ref()
        .map(|peers| PeerClient { identity: Arc::clone(&identity), transport: Arc::clone(&peers.transport) });
    let (blank, directory, disk_space) = (opened.blank, opened.directory.clone(), Arc::clone(opened.log.disk_space()));
    let timing = config.peers.as_ref().map(|peers| peers.timing);
    let addresses = Arc::<Addresses>::default();
    let raft = match build_raft(opened, client.clone(), &addresses, timing).await {
        Ok(raft) => raft,
        Err(error) => return drop(progress.launched.send(Err(error))),
    };
    addresses.follow(&raft);
    let snapshots = tokio::spawn(make_due_snapshots(raft.clone(), snapshot_due));
    let clocks = timing.map(|timing| Clocks { identity: Arc::clone(&identity), timing });
    let raft_watch = tokio::spawn(watch_raft(raft.clone(), Arc::clone(&publication), clocks));
    let Intake { submissions, counters, stop, watch } = intake;
    let active = ActiveController {
        raft: raft.clone(),
        publication: Arc::clone(&publication),
        context: DecisionContext { catalog: Arc::clone(&config.catalog), defaults: config.defaults.clone() },
        submissions,
        counters,
        proposing: Arc::default(),
        quorum_loss: timing.map(|timing| timing.quorum_loss()),
        disk_space,
        term: LeadingTerm::default(),
        watch,
        log_reports: LogReports::default(),
        mutation_quotas: MutationQuotas::new(config.defaults.mutation_window),
        full_log_dirs: FullLogDirs::default(),
        rebalance: LeaderRebalance::new(config.peers.as_ref().and_then(|peers| peers.leader_rebalance_interval)),
        leaderless: LeaderlessElections::default(),
        internal_topics: InternalTopics::default(),
        finalizing: Finalizing::default(),
    };
    match (client, &config.peers) {
        (Some(client), Some(peers)) => {
            let receiver = SnapshotReceiver::new(directory);
            serve_with_peers(&config, peers, Calls { client, addresses, receiver }, active, &stop, progress).await;
        }
        _ => serve_alone(&config, blank, directory, identity.id, active, &stop, progress).await,
    }
    snapshots.abort();
    // A failure here does not matter, because everything that was answered is durable.
    let _ = raft.shutdown().await;
    let _ = raft_watch.await;
}

async fn serve_alone(
    config: &ControllerConfig,
    blank: bool,
    directory: std::path::PathBuf,
    node_id: RaftNodeId,
    mut active: ActiveController,
    stop: &Notify,
    progress: Progress,
) {
    if progress
        .launched
        .send(Ok(Launched { raft: active.raft.clone(), runtime: Handle::current(), peers: None }))
        .is_err()
    {
        return;
    }
    let ready = async {
        forming::lead_alone(config, &active.raft, blank, node_id, directory, &active.publication).await?;
        forming::form_cluster(&mut active, config.cluster_id.clone()).await
    };
    let ready = ready.await;
    let serve = ready.is_ok();
    if progress.ready.send(ready).is_ok() && serve {
        active.run(stop, None).await;
    }
}

/// Parts for calls to peers, and for the snapshots that peers send.
struct Calls {
    client: PeerClient,
    addresses: Arc<Addresses>,
    receiver: SnapshotReceiver,
}

async fn serve_with_peers(
    config: &ControllerConfig,
    peers: &PeerConfig,
    Calls { client, addresses, receiver }: Calls,
    mut active: ActiveController,
    stop: &Notify,
    progress: Progress,
) {
    let raft = active.raft.clone();
    let proposing = Arc::clone(&active.proposing);
    let (changes, queue) = MembershipChanges::new(membership::MembershipContext {
        raft: raft.clone(),
        publication: Arc::clone(&active.publication),
        endpoints: config.endpoints.clone(),
        voters: peers.voters.clone(),
        auto_join: peers.auto_join,
        timing: peers.timing,
        proposing,
    });
    let service = PeerService::new(peer_service::Inner {
        runtime: Handle::current(),
        identity: Arc::clone(&client.identity),
        raft: raft.clone(),
        receiver,
        membership: queue.clone(),
        watch: active.watch.clone(),
        disk_space: Arc::clone(&active.disk_space),
        configured: peers.voters.text(),
        may_vote: peers.may_vote,
        supported: config.defaults.supported_features.clone(),
        in_progress: AtomicUsize::new(0),
    });
    let survey = FeatureSurvey { raft: raft.clone(), client: client.clone() };
    active.finalizing = Finalizing::with_peers(survey.clone());
    let identity = Arc::clone(&client.identity);
    let access = PeerAccess { service, changes: queue, survey, identity, quorum_loss: peers.timing.quorum_loss() };
    let launched = Launched { raft: raft.clone(), runtime: Handle::current(), peers: Some(access) };
    if progress.launched.send(Ok(launched)).is_err() {
        return;
    }
    let changes = tokio::spawn(changes.run());
    let leader_watch = LeaderWatch {
        raft: raft.clone(),
        identity: Arc::clone(&client.identity),
        transport: Arc::clone(&peers.transport),
        addresses: Arc::clone(&addresses),
    };
    let leader_watch = tokio::spawn(leader_watch.run());
    let admission = Admission {
        raft: raft.clone(),
        publication: Arc::clone(&active.publication),
        client,
        addresses,
        peers: peers.clone(),
        endpoints: config.endpoints.clone(),
        accepted: AtomicBool::new(false),
    };
    let ready = progress.ready;
    let admission = tokio::spawn(async move {
        // The caller that started the controller may have given up waiting.
        admission.run(|outcome| drop(ready.send(outcome))).await;
    });
    active.run(stop, config.cluster_id.clone()).await;
    admission.abort();
    leader_watch.abort();
    hand_over(&raft).await;
    changes.abort();
}

/// Starts openraft on the opened files.
async fn build_raft(
    opened: Opened,
    client: Option<PeerClient>,
    addresses: &Arc<Addresses>,
    timing: Option<QuorumTiming>,
) -> Result<RaftNode, StartError> {
    let quorum = |reason: String| StartError::Quorum { reason };
    let disk_space = Arc::clone(opened.log.disk_space());
    let network = client.map_or_else(Network::none, |client| Network::new(client, Arc::clone(addresses), disk_space));
    let store = LogStore::new(opened.log, opened.vote).map_err(StartError::Thread)?;
    let config = raft_config(timing.unwrap_or_default()).validate().map_err(|error| quorum(error.to_string()))?;
    let raft = Raft::new(opened.member.id, Arc::new(config), network, store, opened.machine).await;
    raft.map_err(|error| quorum(error.to_string()))
}

/// Configures openraft with all clocks off. `clocks` turns them on when the membership needs them, so a single voter
/// without work never wakes up.
fn raft_config(timing: QuorumTiming) -> Config {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    Config {
        cluster_name: "weir".into(),
        heartbeat_interval: millis(timing.heartbeat_interval),
        election_timeout_min: millis(timing.election_timeout_min),
        election_timeout_max: millis(timing.election_timeout_max),
        enable_tick: false,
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
async fn make_due_snapshots(raft: RaftNode, due: Arc<Notify>) {
    loop {
        due.notified().await;
        if raft.trigger().snapshot().await.is_err() {
            return;
        }
    }
}

/// Runs the clocks if there may be peers. Records the reason if openraft ends by itself.
async fn watch_raft(raft: RaftNode, publication: Arc<Publication>, clocks: Option<Clocks>) {
    match clocks {
        Some(clocks) => clocks.run(&raft).await,
        None => {
            let mut changes = raft.server_metrics();
            while changes.changed().await.is_ok() {}
        }
    }
    ended(&raft, &publication);
}

/// Hands the leadership to the most up-to-date voter, so that the others need not detect first that this node is gone.
pub(super) async fn hand_over(raft: &RaftNode) {
    let successor = {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.state != ServerState::Leader {
            return;
        }
        let voters = metrics.membership_config.membership().voter_ids().filter(|voter| *voter != metrics.id);
        let heard = voters
            .filter(|voter| acknowledged_ago(&metrics, voter).is_some_and(|ago| ago < SUCCESSOR_HEARD_WITHIN))
            .collect::<Vec<_>>();
        let matched = |voter: &RaftNodeId| *metrics.replication.as_ref()?.get(voter)?;
        heard.into_iter().max_by_key(matched)
    };
    let Some(successor) = successor else { return };
    if raft.trigger().transfer_leader(successor).await.is_err() {
        return;
    }
    let mut server = raft.server_metrics();
    let handed_over =
        async { while server.borrow_watched().state == ServerState::Leader && server.changed().await.is_ok() {} };
    match tokio::time::timeout(HAND_OVER_TIMEOUT, handed_over).await {
        Ok(()) => tracing::info!(%successor, "handed the active controller over"),
        Err(_) => tracing::warn!(%successor, "no other voter took over as active controller in time"),
    }
}
