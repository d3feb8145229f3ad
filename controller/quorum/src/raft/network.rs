//! openraft's network interface: turns its calls into calls to peers.
//!
//! Owns the translation of calls and of their failures, and the transfer of a snapshot. The file is sent in parts of a
//! bounded size. Each answer holds the position from which the receiver wants to go on, so an interrupted transfer
//! continues where it was.
//!
//! Without peers ([`Network::none`]) every call fails with an error that names the target. Each call goes to the
//! current address of its member (see `addresses`). A node whose log waits for room on its disk makes no calls: a
//! leader that can write nothing must not look alive to voters that could elect another.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::errors::{ErrorSource, NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{Backoff, RPCOption, RPCTypes};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory, RaftNetworkV2, StorageError};
use weir_storage::data_file::DataFile;

use super::types::{ControllerNode, RaftNodeId, RaftTypes, Snapshot, Vote};
use crate::disk::snapshot_file::SnapshotFile;
use crate::disk::space::DiskSpace;
use crate::peers::addresses::Addresses;
use crate::peers::client::{CallError, PeerClient};
use crate::peers::rpc::{AppendEntries, PreVote, RequestVote, Rpc, SnapshotChunk, TransferLeader};
use crate::peers::transport::{PeerAddress, PeerError};

/// Time that a follower has to write entries to its disk. A heartbeat has less: openraft gives it one interval.
const APPEND_TIMEOUT: Duration = Duration::from_secs(1);

/// Time limit of one part of a snapshot.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(5);

/// Time limit of the last part, which is answered once the snapshot is checked, synced and applied.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(120);

/// Size of one part of a snapshot.
const SNAPSHOT_CHUNK_BYTES: u64 = 512 * 1024;

/// Attempts to send a part again before the transfer starts over.
const CHUNK_ATTEMPTS: u32 = 5;

/// Delay before an unreachable member is called again.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The network of this node.
#[derive(Clone)]
pub(crate) struct Network {
    /// `None` for a quorum of one.
    context: Option<CallContext>,
}

/// Parts that a call to any member needs.
#[derive(Clone)]
struct CallContext {
    client: PeerClient,
    addresses: Arc<Addresses>,
    /// Free space on the disk of the metadata log.
    disk_space: Arc<DiskSpace>,
}

impl Network {
    pub(crate) fn new(client: PeerClient, addresses: Arc<Addresses>, disk_space: Arc<DiskSpace>) -> Self {
        Self { context: Some(CallContext { client, addresses, disk_space }) }
    }

    /// The network of a quorum of one.
    pub(crate) fn none() -> Self {
        Self { context: None }
    }
}

impl RaftNetworkFactory<RaftTypes> for Network {
    type Network = Peer;

    async fn new_client(&mut self, target: RaftNodeId, node: &ControllerNode) -> Peer {
        Peer { target, known: node.clone(), context: self.context.clone() }
    }
}

/// One other member.
pub(crate) struct Peer {
    target: RaftNodeId,
    /// Its endpoints when openraft made this client.
    known: ControllerNode,
    context: Option<CallContext>,
}

impl Peer {
    async fn call<R: Rpc>(&self, request: &R, timeout: Duration) -> Result<R::Answer, CallError> {
        let Some(CallContext { client, disk_space, .. }) = &self.context else {
            let reason = format!("no way to node {}: the quorum has a single voter", self.target);
            return Err(PeerError::Unreachable(reason).into());
        };
        if disk_space.is_short() {
            return Err(PeerError::Unreachable("the disk of this node's metadata log is full".into()).into());
        }
        Ok(client.call(self.address(), request, timeout).await?.1)
    }

    async fn ask<R: Rpc>(
        &self,
        request: &R,
        action: RPCTypes,
        timeout: Duration,
    ) -> Result<R::Answer, RPCError<RaftTypes>> {
        self.call(request, timeout).await.map_err(|error| match error {
            CallError::Transport(PeerError::TimedOut) => {
                RPCError::Timeout(Timeout { action, id: self.own_id(), target: self.target, timeout })
            }
            other => RPCError::Unreachable(self.unreachable(&other)),
        })
    }

    /// Current address of the member.
    fn address(&self) -> PeerAddress {
        let own = || self.known.address(self.target);
        self.context.as_ref().map_or_else(own, |context| context.addresses.of(self.target, &self.known))
    }

    fn own_id(&self) -> RaftNodeId {
        self.context.as_ref().map_or(self.target, |context| context.client.identity.id)
    }

    fn unreachable(&self, error: &CallError) -> Unreachable<RaftTypes> {
        Unreachable::from_string(format!("{}: {error}", self.address()))
    }

    /// Sends the file, each time from the position that the receiver asks for, until the receiver has all of it.
    async fn send_snapshot(&self, vote: Vote, snapshot: SnapshotFile) -> Result<Vote, StreamingError<RaftTypes>> {
        let unreadable = |error: io::Error| {
            StreamingError::StorageError(StorageError::read_snapshot(None, ErrorSource::from_error(&error)))
        };
        // The file is opened once, because it may be superseded and removed meanwhile.
        let file = snapshot.open().map_err(|error| unreadable(named(&snapshot, error)))?;
        let size = file.size().map_err(|error| unreadable(named(&snapshot, error)))?;
        let mut position = 0;
        let mut attempts = 0;
        loop {
            let bytes = read_chunk(&file, position, size).map_err(|error| unreadable(named(&snapshot, error)))?;
            let last = position + bytes.len() as u64 == size;
            let chunk = SnapshotChunk { vote, id: snapshot.id, size, position, bytes };
            let timeout = if last { INSTALL_TIMEOUT } else { CHUNK_TIMEOUT };
            match self.call(&chunk, timeout).await {
                Ok(answer) if answer.vote > vote || answer.next_position >= size => return Ok(answer.vote),
                // A receiver may ask for an earlier position when it starts over, but not for ever.
                Ok(answer) if answer.next_position <= position && attempts >= CHUNK_ATTEMPTS => {
                    let reason = format!("{} requests the same part of the snapshot again and again", self.address());
                    return Err(NetworkError::from_string(reason).into());
                }
                Ok(answer) => {
                    attempts = if answer.next_position > position { 0 } else { attempts + 1 };
                    position = answer.next_position;
                }
                Err(CallError::Transport(PeerError::TimedOut)) if attempts < CHUNK_ATTEMPTS => attempts += 1,
                Err(error) => return Err(self.unreachable(&error).into()),
            }
        }
    }
}

fn named(snapshot: &SnapshotFile, error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", snapshot.path.display()))
}

fn read_chunk(file: &DataFile, position: u64, size: u64) -> io::Result<Bytes> {
    let length = size.saturating_sub(position).min(SNAPSHOT_CHUNK_BYTES);
    let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, position)?;
    Ok(bytes.into())
}

impl RaftNetworkV2<RaftTypes> for Peer {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<RaftTypes>,
        option: RPCOption,
    ) -> Result<AppendResult<RaftTypes>, RPCError<RaftTypes>> {
        let timeout = option.soft_ttl().max(APPEND_TIMEOUT);
        let request = AppendEntries(rpc);
        let answer = self.ask(&request, RPCTypes::AppendEntries, timeout).await?;
        request.result(answer).map_err(|error| self.unreachable(&error.into()).into())
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<RaftTypes>,
        option: RPCOption,
    ) -> Result<VoteResponse<RaftTypes>, RPCError<RaftTypes>> {
        self.ask(&RequestVote::with(rpc), RPCTypes::Vote, option.soft_ttl()).await
    }

    /// Overrides openraft's default, which grants the vote without a call; an unreachable peer must grant nothing.
    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<RaftTypes>,
        option: RPCOption,
    ) -> Result<VoteResponse<RaftTypes>, RPCError<RaftTypes>> {
        self.ask(&PreVote::with(rpc), RPCTypes::Vote, option.soft_ttl()).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<RaftTypes>, StreamingError<RaftTypes>> {
        tokio::select! {
            sent = self.send_snapshot(vote, snapshot.snapshot) => sent.map(SnapshotResponse::new),
            closed = cancel => Err(closed.into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<RaftTypes>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<RaftTypes>, RPCError<RaftTypes>> {
        self.ask(&TransferLeader(req), RPCTypes::TransferLeader, option.soft_ttl()).await
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(RETRY_INTERVAL)))
    }
}

/// openraft requires `Debug` of the network.
impl std::fmt::Debug for Network {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Network").field("peers", &self.context.is_some()).finish()
    }
}
