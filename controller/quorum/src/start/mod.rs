//! Starts a controller from a directory, and runs the controller's thread.
//!
//! Owns the order of a start: vote, snapshot, log, openraft, then lead alone or be admitted by peers, ready. An unsafe
//! start is refused with one sentence. Tasks run beside the loop: one makes snapshots when they are due, one notices
//! that openraft has stopped. With peers, one joins the quorum, one changes its membership, and one watches for the
//! leader's death. They are boxed, so that the runtime's code for a task is compiled once for all of them.
//!
//! | file | owns |
//! |---|---|
//! | `alone` | the start of a quorum of one |
//! | `admission`, `formation` | the rounds in which a node asks its peers; the decision to form a cluster, join one or wait |
//! | `sole_voter` | recovery of a quorum that has lost its majority for good |
//! | `error` | the reasons for a refusal |

mod admission;
mod alone;
pub(super) mod error;
pub(super) mod formation;
pub(super) mod sole_voter;

use std::fs::{self, File};
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::mpsc::SyncSender;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::Notify;

use self::admission::Admission;
use self::alone::lead_alone;
use self::error::StartError;
use super::active::feature_survey::FeatureSurvey;
use super::active::first_records::form_cluster;
use super::active::hand_overs::Callers;
use super::active::{ActiveController, Intake};
use super::config::{ControllerConfig, PeerConfig};
use super::disk::identity::{Member, determine_member, record_of};
use super::disk::metadata_log::{CLUSTER_METADATA_FOLDER, MetadataLog};
use super::disk::quorum_state::QuorumStateFile;
use super::disk::snapshot_file::SnapshotFile;
use super::disk::snapshot_receiver::SnapshotReceiver;
use super::disk::space::is_shortage;
use super::membership::queue::MembershipQueue;
use super::membership::{self, MembershipChanges};
use super::peers::addresses::Addresses;
use super::peers::client::{PeerClient, PeerIdentity};
use super::peers::service::{self, PeerService};
use super::raft::hand_over::hand_over;
use super::raft::leader_watch::LeaderWatch;
use super::raft::log_store::LogStore;
use super::raft::network::Network;
use super::raft::state_machine::StateMachine;
use super::raft::timing::QuorumTiming;
use super::raft::types::RaftNodeId;
use super::raft::{self, RaftNode};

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

/// Opens a directory, and creates it if needed. Everything that is found is durable on return, whatever state the last
/// process left.
pub(super) fn open(config: &ControllerConfig) -> Result<Opened, StartError> {
    let directory = config.directory.join(CLUSTER_METADATA_FOLDER);
    let made = fs::create_dir_all(&directory).and_then(|()| File::open(&config.directory)?.sync_all());
    let unusable = |source| StartError::Directory { path: directory.clone(), source };
    made.map_err(unusable)?;
    let vote = QuorumStateFile::open(&directory);
    if QuorumStateFile::is_in(&directory)
        && let Some(record) = record_of(config)
    {
        // The member is recorded before anything is refused, because the operator may then remove the folder. An
        // earlier build recorded nothing.
        record.note().map_err(unusable)?;
    }
    let mut vote = vote?;
    assert!(vote.vote().is_none() || vote.fsyncs() > 0, "the vote that a start finds is durable");
    let supported = &config.defaults.supported_features;
    // The snapshot and the log are both checked before any metadata is written.
    let machine = StateMachine::open(&directory, config.keyring.clone(), supported.clone())?;
    let log = MetadataLog::open(&directory, config.keyring.clone(), machine.snapshot_id(), supported)?;
    SnapshotFile::remove_unfinished(&directory).map_err(unusable)?;
    if config.keyring.is_some() {
        // The metadata are small, and the node has just read them all.
        match machine.encrypt_plain_snapshots().and_then(|()| log.encrypt_plain_segments()) {
            Err(error) if is_shortage(&error) => {
                tracing::warn!(%error, "a part of the metadata stays in the clear until the next start");
            }
            encrypted => encrypted.map_err(unusable)?,
        }
    }
    let last = log.last().map_err(unusable)?;
    let member = determine_member(config, &directory, &mut vote, last)?;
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
    runtime.block_on(serve(config, opened, intake, progress).boxed_local());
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
    let snapshots = tokio::spawn(raft::make_due_snapshots(raft.clone(), snapshot_due).boxed());
    let among_peers = timing.map(|_| Arc::clone(&identity));
    let raft_watch = tokio::spawn(raft::watch(raft.clone(), Arc::clone(&publication), among_peers).boxed());
    let stop = Arc::clone(&intake.stop);
    let active = ActiveController::new(&config, raft.clone(), publication, disk_space, intake);
    match (client, &config.peers) {
        (Some(client), Some(peers)) => {
            let receiver = SnapshotReceiver::new(directory, config.keyring.clone());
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
        lead_alone(config, &active.raft, blank, node_id, directory, &active.publication).await?;
        form_cluster(&mut active, config.cluster_id.clone()).await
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
    let service = PeerService::new(service::Inner {
        runtime: Handle::current(),
        identity: Arc::clone(&client.identity),
        raft: raft.clone(),
        publication: Arc::clone(&active.publication),
        receiver,
        membership: queue.clone(),
        watch: active.watch.clone(),
        disk_space: Arc::clone(&active.disk_space),
        configured: peers.voters.text(),
        may_vote: peers.may_vote,
        supported: config.defaults.supported_features.clone(),
        in_progress: AtomicUsize::new(0),
        replicas: OnceLock::new(),
    });
    let survey = FeatureSurvey { raft: raft.clone(), client: client.clone() };
    active.use_peers(survey.clone(), Callers { raft: raft.clone(), client: client.clone(), service: service.clone() });
    let identity = Arc::clone(&client.identity);
    let access = PeerAccess { service, changes: queue, survey, identity, quorum_loss: peers.timing.quorum_loss() };
    let launched = Launched { raft: raft.clone(), runtime: Handle::current(), peers: Some(access) };
    if progress.launched.send(Ok(launched)).is_err() {
        return;
    }
    let changes = tokio::spawn(changes.run().boxed());
    let leader_watch = LeaderWatch {
        raft: raft.clone(),
        identity: Arc::clone(&client.identity),
        transport: Arc::clone(&peers.transport),
        addresses: Arc::clone(&addresses),
    };
    let leader_watch = tokio::spawn(leader_watch.run().boxed());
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
    // The caller that started the controller may have given up waiting.
    let admission = tokio::spawn(admission.run(move |outcome| drop(ready.send(outcome))).boxed());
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
    let disk_space = Arc::clone(opened.log.disk_space());
    let network = client.map_or_else(Network::none, |client| Network::new(client, Arc::clone(addresses), disk_space));
    let store = LogStore::new(opened.log, opened.vote).map_err(StartError::Thread)?;
    raft::start(opened.member.id, timing.unwrap_or_default(), network, store, opened.machine).await
}
