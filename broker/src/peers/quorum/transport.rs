//! Calls between members of the quorum over TCP: implements the quorum's network interface on [`PeerLinks`].
//!
//! The body of a call is the number of its kind, followed by the quorum's own bytes. The body of the answer is only the
//! quorum's bytes.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use weir_controller::liveness::DialOutcome;
use weir_private::numbers::PrivateApi;
use weir_quorum::{PeerAddress, PeerError, PeerFuture, PeerRpcKind, PeerTransport};

use super::dialer::dial;
use super::links::{Lane, PeerLinks};
use super::session::Sessions;
use super::session_calls::SessionCalls;

/// Carries calls to peers: over this node's links, or, for a peer that cannot be dialled, over the sessions that it
/// opened.
pub struct TcpPeerTransport {
    links: Arc<PeerLinks>,
    sessions: Arc<SessionCalls>,
    /// The sessions that this node opens itself, if it has no controller listener.
    own_sessions: OnceLock<Weak<Sessions>>,
}

impl TcpPeerTransport {
    pub fn new(links: Arc<PeerLinks>, sessions: Arc<SessionCalls>) -> Self {
        Self { links, sessions, own_sessions: OnceLock::new() }
    }

    /// Sets the sessions over which this node is called.
    pub fn set_own_sessions(&self, sessions: &Arc<Sessions>) {
        // Called once, by the start.
        let _ = self.own_sessions.set(Arc::downgrade(sessions));
    }
}

impl PeerTransport for TcpPeerTransport {
    fn call(
        &self,
        peer: PeerAddress,
        kind: PeerRpcKind,
        body: Bytes,
        timeout: Duration,
    ) -> PeerFuture<Result<Bytes, PeerError>> {
        let (links, sessions) = (Arc::clone(&self.links), Arc::clone(&self.sessions));
        let own_sessions = self.own_sessions.get().filter(|_| kind == PeerRpcKind::Join).and_then(Weak::upgrade);
        Box::pin(async move {
            let Some(endpoint) = peer.endpoints.first() else {
                let id = peer.id.ok_or_else(|| PeerError::Unreachable("it has no address".to_owned()))?;
                return sessions.call(id, kind, body, timeout).await;
            };
            if let Some(own_sessions) = own_sessions {
                own_sessions.open(endpoint);
            }
            let mut call = BytesMut::with_capacity(size_of::<i16>() + body.len());
            call.put_i16(kind as i16);
            call.put_slice(&body);
            links.call(endpoint, lane(kind), PrivateApi::PeerCall, &call, timeout).await
        })
    }

    fn until_broken(&self, peer: PeerAddress) -> PeerFuture<()> {
        let links = Arc::clone(&self.links);
        Box::pin(async move {
            match peer.endpoints.first() {
                Some(endpoint) => links.until_broken(endpoint, Lane::Raft).await,
                None => std::future::pending().await,
            }
        })
    }

    fn dial(&self, peer: PeerAddress) -> PeerFuture<DialOutcome> {
        Box::pin(async move {
            match peer.endpoints.first() {
                Some(endpoint) => dial(&endpoint.host, endpoint.port).await,
                None => DialOutcome::Unknown("it has no address".to_owned()),
            }
        })
    }
}

fn lane(kind: PeerRpcKind) -> Lane {
    match kind {
        PeerRpcKind::AppendEntries | PeerRpcKind::Vote | PeerRpcKind::PreVote | PeerRpcKind::TransferLeader => {
            Lane::Raft
        }
        PeerRpcKind::SnapshotChunk | PeerRpcKind::Probe | PeerRpcKind::Join | PeerRpcKind::Features => Lane::Bulk,
        PeerRpcKind::HandOver => Lane::HandOver,
    }
}
