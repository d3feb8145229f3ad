//! Answers the calls that peers make to this node.
//!
//! Owns the order of a call: read, admit (cluster, target, one live process of the sender), do, answer. Calls arrive on
//! the threads that read the sockets and are answered on the controller's thread, so a loaded data path cannot hold
//! them up. The service answers as soon as the log is open, long before the node leads or follows. While the log waits
//! for room on its disk, every call is refused, because none could be carried out. A refusal is encoded as an answer
//! too.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::raft::AppendEntriesRequest;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use weir_controller::decide::SupportedFeatures;
use weir_controller::hand_over::{Notice, Step};

use super::client::PeerIdentity;
use super::rpc::{
    self, AppendAnswer, AppendEntries, Features, HandOver, Join, PeerRefusal, PreVote, Probe, ProbeAnswer,
    RequestHeader, RequestVote, Rpc, SnapshotChunk, SnapshotChunkAnswer, TransferLeader,
};
use super::transport::{PeerFuture, PeerRpcKind};
use crate::active::broker_watch::BrokerWatch;
use crate::disk::snapshot_receiver::{Received, SnapshotReceiver};
use crate::disk::space::DiskSpace;
use crate::failure::ControllerFailure;
use crate::membership::queue::MembershipQueue;
use crate::publisher::Publication;
use crate::raft::RaftNode;
use crate::raft::status::known_leader;
use crate::raft::types::{LogId, RaftTypes};

/// Most calls that are answered at the same time. Further ones are refused as unavailable.
const MAX_CALLS_IN_PROGRESS: usize = 4_096;

/// The replicas of this node's broker, as hand-overs need them.
pub trait LocalReplicas: Send + Sync {
    /// Takes a step of a hand-over. Returns whether all replicas have finished it within its limit. Runs on the controller's
    /// thread, and must not block.
    fn hand_over(&self, step: Step, notices: Vec<Notice>) -> PeerFuture<bool>;
}

/// Answers peers. Clones share everything.
#[derive(Clone)]
pub struct PeerService {
    inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) runtime: Handle,
    pub(crate) identity: Arc<PeerIdentity>,
    pub(crate) raft: RaftNode,
    pub(crate) publication: Arc<Publication>,
    pub(crate) receiver: SnapshotReceiver,
    pub(crate) membership: MembershipQueue,
    /// Liveness of the brokers; `None` where this node may not lead.
    pub(crate) watch: Option<Arc<BrokerWatch>>,
    /// Free space on the disk of the metadata log.
    pub(crate) disk_space: Arc<DiskSpace>,
    /// The voters that the configuration names, and whether this node may vote.
    pub(crate) configured: String,
    pub(crate) may_vote: bool,
    /// Feature levels that this build supports.
    pub(crate) supported: SupportedFeatures,
    pub(crate) in_progress: AtomicUsize,
    /// Set once the broker is assembled; never on a node that is only a controller.
    pub(crate) replicas: OnceLock<Box<dyn LocalReplicas>>,
}

impl PeerService {
    pub(crate) fn new(inner: Inner) -> Self {
        Self { inner: Arc::new(inner) }
    }

    pub(crate) fn set_replicas(&self, replicas: Box<dyn LocalReplicas>) {
        // Called once, by the start.
        let _ = self.inner.replicas.set(replicas);
    }

    /// See [`LocalReplicas::hand_over`].
    pub(crate) async fn hand_over(&self, step: Step, notices: Vec<Notice>) -> bool {
        self.inner.hand_over(step, notices).await
    }

    /// Answers one call. The future owns all it needs and may be awaited on any runtime.
    pub fn answer(&self, kind: PeerRpcKind, body: Bytes) -> BoxFuture<'static, Bytes> {
        let inner = Arc::clone(&self.inner);
        Box::pin(async move {
            let (answer, answered) = oneshot::channel();
            let serving = Arc::clone(&inner);
            let serve = async move {
                // The caller may have gone.
                let _ = answer.send(serving.serve(kind, body).await);
            };
            inner.runtime.spawn(serve.boxed());
            let stopped = || inner.refuse(&PeerRefusal::Unavailable("the controller has stopped".into()));
            answered.await.unwrap_or_else(|_| stopped())
        })
    }
}

/// Counts a call while it is being answered.
struct InProgress<'a>(&'a AtomicUsize);

impl Drop for InProgress<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Inner {
    fn refuse(&self, refusal: &PeerRefusal) -> Bytes {
        rpc::encode_refusal(&self.identity.responder(), refusal)
    }

    async fn serve(&self, kind: PeerRpcKind, body: Bytes) -> Bytes {
        let before = self.in_progress.fetch_add(1, Ordering::Relaxed);
        let _in_progress = InProgress(&self.in_progress);
        if before >= MAX_CALLS_IN_PROGRESS {
            return self.refuse(&PeerRefusal::Unavailable(format!("it answers {before} calls already")));
        }
        if let Some(full) = self.disk_space.shortage_message() {
            return self.refuse(&PeerRefusal::Unavailable(full));
        }
        let answer = match kind {
            PeerRpcKind::AppendEntries => {
                let append = async |AppendEntries(request), header: RequestHeader| {
                    let arrived = Instant::now();
                    self.check_history(&request)?;
                    let last = request.last_log_id();
                    let answer = AppendAnswer::new(unless_fatal(self.raft.append_entries(request).await)?, last);
                    if !matches!(answer, AppendAnswer::HigherVote(_)) {
                        self.identity.hear_leader(arrived);
                        if let Some(watch) = &self.watch {
                            watch.on_controller_heard(header.sender.node_id);
                        }
                    }
                    Ok(answer)
                };
                self.handle(body, append).await
            }
            PeerRpcKind::Vote => {
                let own = self.raft.metrics().borrow_watched().vote;
                self.handle(body, async |ask: RequestVote, _| unless_fatal(self.raft.vote(ask.for_voter(own)).await))
                    .await
            }
            PeerRpcKind::PreVote => {
                self.handle(body, async |ask: PreVote, _| unless_fatal(self.raft.pre_vote(ask.request).await)).await
            }
            PeerRpcKind::TransferLeader => {
                let transfer =
                    async |TransferLeader(request), _| unless_fatal(self.raft.handle_transfer_leader(request).await);
                self.handle(body, transfer).await
            }
            PeerRpcKind::SnapshotChunk => self.handle(body, async |chunk, _| self.take_chunk(chunk).await).await,
            PeerRpcKind::Probe => self.handle(body, async |Probe, _| self.describe().await).await,
            PeerRpcKind::Features => self.handle(body, async |Features, _| Ok(self.supported.clone())).await,
            PeerRpcKind::HandOver => {
                self.handle(body, async |HandOver { step, notices }, _| Ok(self.hand_over(step, notices).await)).await
            }
            PeerRpcKind::Join => {
                let join =
                    async |request: Join, header: RequestHeader| Ok(self.membership.join(header.sender, request).await);
                self.handle(body, join).await
            }
        };
        answer.unwrap_or_else(|refusal| self.refuse(&refusal))
    }

    async fn hand_over(&self, step: Step, notices: Vec<Notice>) -> bool {
        match self.replicas.get() {
            Some(replicas) => replicas.hand_over(step, notices).await,
            // A broker that is not assembled has accepted no write.
            None => true,
        }
    }

    /// Fails, for good, if the log of the present leader contradicts what this node has applied. Raft rules that out, so
    /// openraft would go on with both histories.
    fn check_history(&self, request: &AppendEntriesRequest<RaftTypes>) -> Result<(), PeerRefusal> {
        let (applied, term) = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            (metrics.last_applied, metrics.current_term)
        };
        let Some(applied) = applied.filter(|_| request.vote.leader_id.term >= term) else { return Ok(()) };
        let mut theirs = request.prev_log_id.iter().chain(request.entries.iter().map(|entry| &entry.log_id));
        if theirs.any(|id| contradicts(id, &applied)) {
            self.publication.fail(ControllerFailure::Ahead { offset: applied.index() });
        }
        match self.publication.failure().filter(|failure| matches!(***failure, ControllerFailure::Ahead { .. })) {
            Some(failure) => Err(PeerRefusal::Unavailable(failure.to_string())),
            None => Ok(()),
        }
    }

    async fn handle<R: Rpc>(
        &self,
        mut body: Bytes,
        act: impl AsyncFnOnce(R, RequestHeader) -> Result<R::Answer, PeerRefusal>,
    ) -> Result<Bytes, PeerRefusal> {
        let unreadable = |error: rpc::RpcDecodeError| PeerRefusal::Unreadable(error.to_string());
        let header = RequestHeader::decode(&mut body).map_err(unreadable)?;
        self.identity.admit(R::KIND, &header)?;
        let request = rpc::decode_body::<R>(body).map_err(unreadable)?;
        let answer = act(request, header).await?;
        Ok(rpc::encode_answer::<R>(&self.identity.responder(), &answer))
    }

    async fn take_chunk(&self, chunk: SnapshotChunk) -> Result<SnapshotChunkAnswer, PeerRefusal> {
        let (vote, size) = (chunk.vote, chunk.size);
        let own = self.raft.server_metrics().borrow_watched().vote;
        if own > vote {
            return Ok(SnapshotChunkAnswer { vote: own, next_position: chunk.position });
        }
        let received = self.receiver.receive(chunk).await;
        match received.map_err(|error| PeerRefusal::Unavailable(error.to_string()))? {
            Received::Wanted(next_position) => Ok(SnapshotChunkAnswer { vote: own, next_position }),
            Received::Whole(snapshot) => {
                let file = snapshot.snapshot.clone();
                let installed = unless_stopped(self.raft.install_full_snapshot(vote, snapshot).await)?;
                // The received file still exists if the snapshot came twice or too late.
                file.discard_received();
                Ok(SnapshotChunkAnswer { vote: installed.vote, next_position: size })
            }
        }
    }

    async fn describe(&self) -> Result<ProbeAnswer, PeerRefusal> {
        let initialised = unless_stopped(self.raft.is_initialized().await)?;
        Ok(ProbeAnswer {
            cluster_id: self.identity.cluster_id(),
            blank: !initialised,
            may_vote: self.may_vote && !self.identity.lost_log,
            configured: self.configured.clone(),
            leader: known_leader(&self.raft),
        })
    }
}

/// Whether no log can have both entries. Terms never fall along a log.
fn contradicts(one: &LogId, other: &LogId) -> bool {
    let by_term = one.committed_leader_id().term.cmp(&other.committed_leader_id().term);
    by_term.is_ne() && by_term != one.index().cmp(&other.index())
}

fn unless_stopped<T>(result: Result<T, Fatal<RaftTypes>>) -> Result<T, PeerRefusal> {
    result.map_err(|fatal| PeerRefusal::Unavailable(fatal.to_string()))
}

fn unless_fatal<T, E: std::fmt::Display>(result: Result<T, E>) -> Result<T, PeerRefusal> {
    result.map_err(|error| PeerRefusal::Unavailable(error.to_string()))
}
