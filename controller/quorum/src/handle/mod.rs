//! The controller as the rest of the process sees it: start, submit, subscribe, shut down.
//!
//! Owns one OS thread with its own runtime, so that a loaded data path cannot delay the quorum. A node with a blank
//! directory becomes a cluster of one voter if it has no peers; with peers it forms a cluster with them or joins
//! theirs. A node whose directory holds metadata continues with that. A quorum of one has no timers: it elects itself at
//! once and uses no CPU while idle. This module never touches `meta.properties`; the ids in it are arguments and
//! results.
//!
//! The futures are boxed. An `impl Future` would be compiled again, with all of openraft that it calls, in each crate
//! that awaits it.
//!
//! | file | owns |
//! |---|---|
//! | `requests`, `describe`, `voter_changes` | requests about the quorum; the progress of each member; votes that an operator gives and removes |
//! | `broker_clocks` | brokers whose clocks differ |

mod broker_clocks;
pub(super) mod describe;
pub(super) mod requests;
mod voter_changes;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Instant, ServerState};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc, oneshot};
use uuid::Uuid;
use weir_controller::decide::{ControllerRequest, ControllerResponse};
use weir_controller::image::MetadataImage;
use weir_protocol::ids::{BrokerEpoch, BrokerId, Offset};

use self::broker_clocks::{BrokerClocks, ClockChange};
use self::describe::QuorumDescription;
use super::active::broker_watch::BrokerWatch;
use super::active::{Intake, LoopCounters, MAX_WAITING_SUBMISSIONS, Submission};
use super::config::ControllerConfig;
use super::disk::metadata_log::MetadataLog;
use super::disk::quorum_state::QuorumStateFile;
use super::failure::{ControllerFailure, SubmitError};
use super::peers::service::{LocalReplicas, PeerService};
use super::peers::transport::PeerAddress;
use super::publisher::{MetadataPublisher, Publication};
use super::raft::RaftNode;
use super::raft::status::{ended, known_leader, stopped};
use super::raft::types::RaftNodeId;
use super::start::error::StartError;
use super::start::{self, Launched, PeerAccess, Progress};

/// Counters since the controller started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ControllerStats {
    /// Requests taken from the queue.
    pub submissions: u64,
    /// Proposals made of them.
    pub proposals: u64,
    /// Fsyncs of the metadata log.
    pub log_fsyncs: u64,
    /// Fsyncs of the vote and its directory.
    pub vote_fsyncs: u64,
}

/// State shared by the controller's handle and its thread.
struct Shared {
    publication: Arc<Publication>,
    log: Arc<MetadataLog>,
    vote: Arc<Mutex<QuorumStateFile>>,
    counters: Arc<LoopCounters>,
    stop: Arc<Notify>,
    watch: Option<Arc<BrokerWatch>>,
    clocks: Mutex<BrokerClocks>,
}

/// A running controller. Dropping it also stops the controller, without waiting for its end.
pub struct Controller {
    node_id: RaftNodeId,
    cluster_id: Arc<str>,
    submissions: mpsc::Sender<Submission>,
    raft: RaftNode,
    runtime: Handle,
    peers: Option<PeerAccess>,
    shared: Shared,
    thread: Mutex<Option<JoinHandle<()>>>,
}

/// A controller that already answers peers but is not ready yet. Dropping it stops it.
pub struct StartingController {
    node_id: RaftNodeId,
    submissions: mpsc::Sender<Submission>,
    launched: Launched,
    shared: Shared,
    thread: Mutex<Option<JoinHandle<()>>>,
    is_ready: Receiver<Result<Arc<str>, StartError>>,
}

/// Stops a start that waits for its peers.
#[derive(Clone)]
pub struct StartAbort(Arc<Notify>, Arc<MetadataLog>);

impl StartAbort {
    /// Makes [`StartingController::ready`] return [`StartError::Stopped`].
    pub fn abort(&self) {
        self.1.disk_space().close();
        self.0.notify_one();
    }
}

impl StartingController {
    /// Id of this node as a member of the quorum.
    pub fn node_id(&self) -> RaftNodeId {
        self.node_id
    }

    /// The service that answers calls of peers; `None` without peers.
    pub fn peer_service(&self) -> Option<PeerService> {
        self.launched.peers.as_ref().map(|peers| peers.service.clone())
    }

    /// The controller's own runtime, for tasks that must not wait behind the data path. With peers it also drives
    /// sockets.
    pub fn runtime(&self) -> &Handle {
        &self.launched.runtime
    }

    /// A handle by which another thread can stop the start.
    pub fn abort_handle(&self) -> StartAbort {
        StartAbort(Arc::clone(&self.shared.stop), Arc::clone(&self.shared.log))
    }

    /// Waits until the controller leads or follows a leader, and its image has caught up to the offset that was
    /// committed at that time.
    pub fn ready(self) -> Result<Controller, StartError> {
        match self.is_ready.recv().unwrap_or(Err(StartError::Stopped)) {
            Ok(cluster_id) => Ok(Controller {
                node_id: self.node_id,
                cluster_id,
                submissions: self.submissions,
                raft: self.launched.raft,
                runtime: self.launched.runtime,
                peers: self.launched.peers,
                shared: self.shared,
                thread: self.thread,
            }),
            Err(error) => {
                self.shared.stop();
                if let Some(thread) = self.thread.lock().take() {
                    // A panic in it has been printed.
                    let _ = thread.join();
                }
                Err(error)
            }
        }
    }
}

impl Controller {
    /// Starts the controller and returns once it leads, or follows a leader, and its image is complete: see
    /// [`Controller::active_controller`].
    ///
    /// Blocks for a few fsyncs and for reading the directory; with peers, also until a majority of them answers.
    pub fn start(config: ControllerConfig) -> Result<Self, StartError> {
        Self::launch(config)?.ready()
    }

    /// Starts the controller and returns as soon as it can answer peers. It becomes ready only if the caller passes
    /// their calls to it.
    pub fn launch(config: ControllerConfig) -> Result<StartingController, StartError> {
        let opened = start::open(&config)?;
        let node_id = opened.member.id;
        let shared = Shared {
            publication: opened.machine.publication(),
            log: Arc::clone(&opened.log),
            vote: Arc::clone(&opened.vote),
            counters: Arc::default(),
            stop: Arc::default(),
            watch: config.peers.as_ref().and_then(|peers| peers.liveness.clone()).map(BrokerWatch::new).map(Arc::new),
            clocks: Mutex::default(),
        };
        let (submissions, queue) = mpsc::channel(MAX_WAITING_SUBMISSIONS);
        let (launched, is_launched) = sync_channel(1);
        let (ready, is_ready) = sync_channel(1);
        let intake = Intake {
            submissions: queue,
            counters: Arc::clone(&shared.counters),
            stop: Arc::clone(&shared.stop),
            watch: shared.watch.clone(),
        };
        let thread = std::thread::Builder::new()
            .name("controller".into())
            .spawn(move || start::run(config, opened, intake, Progress { launched, ready }))
            .map_err(StartError::Thread)?;
        match is_launched.recv().unwrap_or(Err(StartError::Stopped)) {
            Ok(launched) => {
                let thread = Mutex::new(Some(thread));
                Ok(StartingController { node_id, submissions, launched, shared, thread, is_ready })
            }
            Err(error) => {
                // The thread has reported the reason and ends by itself. A panic in it has been printed.
                let _ = thread.join();
                Err(error)
            }
        }
    }

    #[cfg(test)]
    pub(super) fn metadata_log(&self) -> &MetadataLog {
        &self.shared.log
    }

    /// The id of the cluster, chosen when the cluster was formed.
    pub fn cluster_id(&self) -> &Arc<str> {
        &self.cluster_id
    }

    /// The service that answers calls of peers; `None` without peers.
    pub fn peer_service(&self) -> Option<PeerService> {
        self.peers.as_ref().map(|peers| peers.service.clone())
    }

    /// The members of the quorum and the log end offset of each (Kafka: DescribeQuorum). Names no leader while
    /// [`Controller::without_quorum_for`] has a value.
    pub fn describe_quorum(&self) -> QuorumDescription {
        let described = QuorumDescription::of(&self.raft.metrics().borrow_watched());
        QuorumDescription { leader: described.leader.filter(|_| self.without_quorum_for().is_none()), ..described }
    }

    /// Id of this node as a member of the quorum.
    pub fn node_id(&self) -> RaftNodeId {
        self.node_id
    }

    /// Message for the operator while the metadata log cannot be written because the disk is full, or memory or file
    /// handles have run out. Writing resumes by itself once the shortage is over.
    pub fn disk_full(&self) -> Option<String> {
        self.shared.log.disk_space().shortage_message()
    }

    /// Whether this node takes no part in the quorum, because it has failed or its log waits for disk space. It does
    /// not know the leader then.
    fn is_out_of_quorum(&self) -> bool {
        self.failure().is_some() || self.shared.log.disk_space().is_short()
    }

    /// The active controller, as far as this node knows.
    pub fn active_controller(&self) -> Option<RaftNodeId> {
        if self.is_out_of_quorum() {
            return None;
        }
        self.raft.server_metrics().borrow_watched().current_leader
    }

    /// The active controller and where it is reached, as far as this node knows.
    pub fn active_controller_address(&self) -> Option<PeerAddress> {
        if self.is_out_of_quorum() {
            return None;
        }
        known_leader(&self.raft)
    }

    /// Time for which this node has had no quorum, as far as it knows: it has heard no active controller or, as the
    /// active controller, had no answer from a majority. Meanwhile the metadata cannot be changed through this node,
    /// and what it shows of the cluster is that old. `None` while all is well.
    pub fn without_quorum_for(&self) -> Option<Duration> {
        let peers = self.peers.as_ref()?;
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let answered = match metrics.state {
            // The only voter needs no answer.
            ServerState::Leader if metrics.membership_config.membership().voter_ids().count() <= 1 => return None,
            ServerState::Leader => metrics.last_quorum_acked.map(|acked| acked.elapsed()),
            _ => peers.identity.leader_heard_at().map(|heard| heard.elapsed()),
        };
        answered.filter(|silent| *silent > peers.quorum_loss)
    }

    /// Resolves once the active controller that this node knows is not `seen` any more; `None` means that it knows
    /// none.
    pub fn active_controller_other_than(&self, seen: Option<RaftNodeId>) -> BoxFuture<'static, ()> {
        let mut server = self.raft.server_metrics();
        // A controller that stands still reports no active controller, while openraft still names the last one. That
        // one counts as seen.
        let seen = seen.or_else(|| server.borrow_watched().current_leader.filter(|_| self.is_out_of_quorum()));
        Box::pin(async move {
            while server.borrow_watched().current_leader == seen {
                if server.changed().await.is_err() {
                    // Nothing changes any more in a controller that has ended.
                    return std::future::pending().await;
                }
            }
        })
    }

    /// Resolves once the metadata up to `offset` is applied here and published; fails if the controller ends before
    /// that.
    pub fn until_applied(&self, offset: Offset) -> BoxFuture<'static, Result<(), SubmitError>> {
        let (raft, publication) = (self.raft.clone(), Arc::clone(&self.shared.publication));
        Box::pin(async move {
            let mut progress = raft.data_metrics();
            while !publication.has_published(offset) {
                progress.changed().await.map_err(|_| ended(&raft, &publication))?;
            }
            Ok(())
        })
    }

    /// The controller's own runtime, for tasks that must not wait behind the data path. With peers it also drives
    /// sockets.
    pub fn runtime(&self) -> &Handle {
        &self.runtime
    }

    /// Asks this node, as the active controller, for a change. The answer comes after the change is durable, applied
    /// and published.
    ///
    /// The future owns all it needs. Dropping it does not withdraw the request.
    pub fn submit(
        &self,
        mut request: ControllerRequest,
    ) -> BoxFuture<'static, Result<ControllerResponse, SubmitError>> {
        let submissions = self.submissions.clone();
        let publication = Arc::clone(&self.shared.publication);
        let survey = self.peers.as_ref().map(|peers| peers.survey.clone());
        let runtime = self.runtime.clone();
        let unregistered = match (&request, &self.peers) {
            (ControllerRequest::UnregisterBroker(request), Some(peers)) => {
                Some((peers.changes.clone(), request.broker))
            }
            _ => None,
        };
        Box::pin(async move {
            if let (ControllerRequest::UpdateFeatures(request), Some(survey)) = (&mut request, survey) {
                // The survey runs here so that the loop does not wait for other nodes. It yields nothing if the
                // controller is stopping; the submission below fails then.
                request.controllers = runtime.spawn(survey.run().boxed()).await.unwrap_or_default();
            }
            let (answer, answered) = oneshot::channel();
            if submissions.send(Submission { request, answer }).await.is_err() {
                return Err(stopped(&publication));
            }
            let answer = answered.await.unwrap_or_else(|_| Err(stopped(&publication)));
            if let (Ok(ControllerResponse::UnregisterBroker(Ok(()))), Some((changes, broker))) = (&answer, unregistered)
            {
                changes.unregistered(broker);
            }
            answer
        })
    }

    /// Lets the active controller take this node's replicas through hand-overs. Called once, before the broker serves.
    pub fn set_replicas(&self, replicas: Box<dyn LocalReplicas>) {
        if let Some(peers) = &self.peers {
            peers.service.set_replicas(replicas);
        }
    }

    /// The current metadata.
    pub fn image(&self) -> Arc<MetadataImage> {
        self.shared.publication.image()
    }

    /// Passes the current metadata to `publisher` on the caller's thread, and from then on each change on the
    /// controller's thread.
    pub fn subscribe(&self, publisher: Box<dyn MetadataPublisher>) {
        self.shared.publication.subscribe(publisher);
    }

    /// Notes that a broker's process opened a connection for its registration and heartbeats. The caller reports it
    /// whether or not this node is the active controller.
    pub fn broker_session_opened(&self, broker: BrokerId, incarnation: Uuid) {
        if let Some(watch) = &self.shared.watch {
            watch.session_opened(broker, incarnation);
        }
    }

    /// Notes that such a connection closed. A broker is dead once its last one has closed and its listener refuses
    /// connections.
    pub fn broker_session_closed(&self, broker: BrokerId, incarnation: Uuid) {
        if let Some(watch) = &self.shared.watch {
            watch.session_closed(broker, incarnation);
        }
    }

    /// Compares a broker's clock with this node's: a heartbeat was sent at `clock_ms` by the broker's wall clock and
    /// received at `own_ms` by this node's. Logs a lasting difference, and its end.
    pub fn broker_clock_heard(&self, broker: BrokerId, epoch: BrokerEpoch, clock_ms: i64, own_ms: i64) {
        let is_registered = self.image().broker(broker).is_some_and(|registered| registered.epoch == epoch);
        let is_active = self.active_controller() == Some(self.node_id);
        if !is_registered || !is_active {
            return;
        }
        let news = self.shared.clocks.lock().on_heartbeat(std::time::Instant::now(), broker, clock_ms, own_ms);
        match news {
            Some(ClockChange::Differs(ahead_ms)) => tracing::warn!(
                %broker, ahead_ms,
                "a broker's clock differs from that of the active controller: timestamps will be wrong, and records deleted by them too early or too late; set the clocks by a time service"
            ),
            Some(ClockChange::Agrees) => {
                tracing::info!(%broker, "a broker's clock agrees with the active controller's again")
            }
            None => {}
        }
    }

    /// Milliseconds by which the clock of each broker is ahead of the active controller's, from the last heartbeats.
    /// Empty on every other node.
    pub fn broker_clock_differences(&self) -> Vec<(BrokerId, i64)> {
        if self.active_controller() != Some(self.node_id) {
            return Vec::new();
        }
        self.shared.clocks.lock().differences(std::time::Instant::now())
    }

    /// The failure that stopped the controller, if there was one.
    pub fn failure(&self) -> Option<Arc<ControllerFailure>> {
        self.shared.publication.failure().cloned()
    }

    /// Counters since the controller started.
    pub fn stats(&self) -> ControllerStats {
        ControllerStats {
            submissions: self.shared.counters.submissions.load(Ordering::Relaxed),
            proposals: self.shared.counters.proposals.load(Ordering::Relaxed),
            log_fsyncs: self.shared.log.fsyncs(),
            vote_fsyncs: self.shared.vote.lock().fsyncs(),
        }
    }

    /// Writes a snapshot of everything applied so far without waiting until one is due. The part of the log that it
    /// replaces is deleted.
    pub fn snapshot(&self) -> BoxFuture<'static, Result<(), SubmitError>> {
        let raft = self.raft.clone();
        let publication = Arc::clone(&self.shared.publication);
        Box::pin(async move {
            let wanted = publication.image().applied().and_then(|applied| u64::try_from(applied.offset.get()).ok());
            let mut progress = raft.data_metrics();
            loop {
                let written = progress.borrow_watched().snapshot;
                if written.map(|written| written.index()) >= wanted {
                    return Ok(());
                }
                // openraft ignores this while it writes another snapshot. The loop then waits for that one and asks
                // again.
                raft.trigger().snapshot().await.map_err(|_| ended(&raft, &publication))?;
                while progress.borrow_watched().snapshot == written {
                    progress.changed().await.map_err(|_| ended(&raft, &publication))?;
                }
            }
        })
    }

    /// Finishes the proposal in flight, refuses the waiting submissions, flushes and ends the thread. A second call
    /// does nothing.
    pub fn shutdown(&self) {
        self.shared.stop();
        if let Some(thread) = self.thread.lock().take() {
            // A panic in it has been printed, and there is nothing left to do about it.
            let _ = thread.join();
        }
    }
}

/// Dropping a controller, ready or not, stops it.
impl Drop for Shared {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Shared {
    /// Asks the thread to end, whatever it waits for.
    fn stop(&self) {
        self.log.disk_space().close();
        self.stop.notify_one();
    }
}
