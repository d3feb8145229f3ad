//! Calls to peers: the identity that they carry, and the checks of the answer.
//!
//! Owns the identity that every call and answer of this process carries, and the record of the peers that were heard.
//! An answer counts only if it comes from the intended node, and from the one live process of that node. Also owns
//! whether this process may stand for election: a copy of a live member, which its peers refuse, must not.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::watch;
use uuid::Uuid;

use super::incarnations::{Incarnations, SecondIncarnation};
use super::rpc::{self, PeerRefusal, RequestHeader, Responder, Rpc, RpcDecodeError};
use super::transport::{PeerAddress, PeerError, PeerRpcKind, PeerTransport};
use crate::disk::entry_batch::EntryError;
use crate::disk::identity::Member;
use crate::publisher::Publication;
use crate::raft::types::RaftNodeId;

/// This process, as its peers know it.
pub(crate) struct PeerIdentity {
    pub(crate) id: RaftNodeId,
    /// This node was another member, whose log is lost. That member's cluster exists somewhere, so this node forms
    /// none.
    pub(crate) lost_log: bool,
    pub(crate) incarnation: Uuid,
    configured_cluster_id: Option<Arc<str>>,
    publication: Arc<Publication>,
    incarnations: Mutex<Incarnations>,
    /// Last time that a leader was heard since this process started. A leader that is only remembered on the disk does
    /// not count.
    leader_heard: Mutex<Option<Instant>>,
    /// Time from which this process may stand for election; `None` until its peers have been asked whether it is the
    /// only process of its id.
    may_stand_from: watch::Sender<Option<Instant>>,
}

impl PeerIdentity {
    /// `configured_cluster_id` is the cluster id of `meta.properties`, or `cluster.id` for a node without data.
    pub(crate) fn new(member: &Member, configured_cluster_id: Option<Arc<str>>, publication: Arc<Publication>) -> Self {
        Self {
            id: member.id,
            lost_log: member.lost_log,
            incarnation: Uuid::new_v4(),
            configured_cluster_id,
            publication,
            incarnations: Mutex::default(),
            leader_heard: Mutex::default(),
            may_stand_from: watch::Sender::default(),
        }
    }

    /// Id of the cluster that this node belongs to, if it is known.
    pub(crate) fn cluster_id(&self) -> Option<Arc<str>> {
        self.publication.image().cluster_id().cloned().or_else(|| self.configured_cluster_id.clone())
    }

    /// Records that a leader was heard at `at`. Overlapping calls may report in any order.
    pub(crate) fn hear_leader(&self, at: Instant) {
        let mut heard = self.leader_heard.lock();
        *heard = (*heard).max(Some(at));
        drop(heard);
        // A leader calls only the process that is accepted as the one of this id.
        self.may_stand_from.send_if_modified(|may_stand_from| {
            let is_news = may_stand_from.is_none_or(|from| from > at);
            if is_news {
                *may_stand_from = Some(at);
            }
            is_news
        });
    }

    /// Records that the peers were asked. If they refused this process in favour of another one of its id,
    /// `refused_for` is the time that it must wait before it may stand for election.
    pub(crate) fn on_peers_asked(&self, now: Instant, refused_for: Option<Duration>) {
        self.may_stand_from.send_if_modified(|may_stand_from| {
            let from = match refused_for {
                Some(refused_for) => Some(now + refused_for),
                None => may_stand_from.or(Some(now)),
            };
            let is_news = *may_stand_from != from;
            *may_stand_from = from;
            is_news
        });
    }

    /// Time from which this process may stand for election.
    pub(crate) fn may_stand_from(&self) -> watch::Receiver<Option<Instant>> {
        self.may_stand_from.subscribe()
    }

    pub(crate) fn may_stand(&self) -> bool {
        self.may_stand_from.borrow().is_some_and(|from| from <= Instant::now())
    }

    pub(crate) fn leader_heard_at(&self) -> Option<Instant> {
        *self.leader_heard.lock()
    }

    pub(crate) fn heard_leader(&self) -> bool {
        self.leader_heard_at().is_some()
    }

    pub(crate) fn responder(&self) -> Responder {
        Responder { id: self.id, incarnation: self.incarnation }
    }

    /// Records a peer by its call or answer. Fails if it is not the one live process of its id.
    pub(crate) fn hear(&self, kind: PeerRpcKind, id: RaftNodeId, incarnation: Uuid) -> Result<(), PeerRefusal> {
        let heard = if id == self.id {
            let own = incarnation == self.incarnation;
            // This process is the live one.
            own.then_some(()).ok_or(SecondIncarnation { heard_ago: Duration::ZERO, refused_for: Duration::MAX })
        } else if kind.is_of_members() {
            self.incarnations.lock().hear(Instant::now(), id, incarnation)
        } else {
            self.incarnations.lock().check(Instant::now(), id, incarnation)
        };
        heard.map_err(|second| {
            let heard_ago = second.heard_ago.as_millis();
            if second.both_live() {
                tracing::error!(
                    node = %id, %incarnation, heard_ago_ms = heard_ago,
                    "rejected a second process that has the node.id and directory.id of a live one; is its data directory a copy?"
                );
            } else {
                tracing::debug!(node = %id, heard_ago_ms = heard_ago, "a restarted node waits until its former process has timed out");
            }
            PeerRefusal::SecondIncarnation(format!("it was last seen {heard_ago} ms ago"))
        })
    }

    /// Checks that a request comes from this cluster, is meant for this node, and was sent by the one live process of
    /// its sender.
    pub(crate) fn admit(&self, kind: PeerRpcKind, header: &RequestHeader) -> Result<(), PeerRefusal> {
        if let (Some(own), Some(theirs)) = (self.cluster_id(), &header.cluster_id)
            && own != *theirs
        {
            tracing::warn!(peer = %header.sender, cluster = %theirs, "rejected a call from another cluster");
            return Err(PeerRefusal::ForeignCluster(own.to_string()));
        }
        if header.target.is_some_and(|target| target != self.id) {
            return Err(PeerRefusal::NotThisNode(self.id.to_string()));
        }
        self.hear(kind, header.sender, header.incarnation)
    }
}

/// Reason why a call has no valid answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    #[error(transparent)]
    Transport(#[from] PeerError),
    #[error(transparent)]
    Refused(#[from] PeerRefusal),
    #[error("its answer is invalid: {0}")]
    Unreadable(#[from] RpcDecodeError),
    #[error(transparent)]
    Unwritable(#[from] EntryError),
}

/// Makes calls to peers.
#[derive(Clone)]
pub(crate) struct PeerClient {
    pub(crate) identity: Arc<PeerIdentity>,
    pub(crate) transport: Arc<dyn PeerTransport>,
}

impl PeerClient {
    /// Asks `peer`; returns the answer and the node that gave it.
    pub(crate) async fn call<R: Rpc>(
        &self,
        peer: PeerAddress,
        request: &R,
        timeout: Duration,
    ) -> Result<(Responder, R::Answer), CallError> {
        let meant = peer.id;
        let header = RequestHeader {
            cluster_id: self.identity.cluster_id(),
            sender: self.identity.id,
            incarnation: self.identity.incarnation,
            target: meant,
        };
        let body: Bytes = rpc::encode_request(&header, request)?;
        let answer = self.transport.call(peer, R::KIND, body, timeout);
        // The transport enforces the timeout too, but the quorum does not depend on that.
        let answer = tokio::time::timeout(timeout, answer).await.map_err(|_| PeerError::TimedOut)??;
        let (responder, answer) = rpc::decode_answer::<R>(answer)?;
        let answer = answer?;
        if meant.is_some_and(|meant| meant != responder.id) {
            return Err(PeerRefusal::NotThisNode(responder.id.to_string()).into());
        }
        // A node that dials its own address hears itself.
        if responder != self.identity.responder() {
            self.identity.hear(R::KIND, responder.id, responder.incarnation)?;
        }
        Ok((responder, answer))
    }
}
