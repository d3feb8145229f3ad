//! The connection by which a stand-in forwards the requests of one client connection to one leader, as that client's user.
//!
//! Requests leave in the order of their arrival, each at most once. The first failure ends the channel, and with it all
//! later requests. The client's limit of requests in flight bounds the queues.

use std::cell::Cell;
use std::io;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout, timeout_at};
use weir_client::{Reader, Socket, Writer};
use weir_private::framing;
use weir_private::numbers::PrivateApi;
use weir_protocol::ids::BrokerId;

use super::decide::Direct;
use super::pieces::{self, Piece};
use super::{Deposit, Hop, Relay, RelayParts};
use crate::net::{InProcessClient, User};
use crate::peers::Purpose;

/// The version of [`PrivateApi::Forwarded`], whose body is the pieces of a request's frame.
pub(crate) const FORWARDED_VERSION: i16 = 0;
/// The size of all queued requests from which each client connection adds only one at a time.
const MAX_QUEUED_BYTES: u64 = 256 << 20;
/// The least time in which a request may still be sent, however short its timeout is.
const MIN_TIMEOUT: Duration = Duration::from_secs(2);
/// The time that a leader's answer may take beyond the request's timeout.
const ANSWER_GRACE: Duration = Duration::from_secs(6);

static NEXT_ID: AtomicU64 = AtomicU64::new(0);

/// A request to forward.
pub(crate) struct Outgoing {
    /// Header and body, without the length.
    pub(crate) frame: Bytes,
    /// Its batches as ascending ranges of the frame, each with its way.
    pub(crate) batches: Vec<(Range<usize>, Result<Deposit, Direct>)>,
    pub(crate) timeout: Duration,
    /// Whether it is sent even if its client has disconnected, as with acks=0. Any other client sends it again elsewhere.
    pub(crate) outlives_client: bool,
}

/// The sending end. When it is dropped, the task ends after the queued requests.
#[derive(Debug)]
pub(crate) struct Channel {
    pub(crate) id: u64,
    jobs: mpsc::UnboundedSender<Job>,
    /// The end of the login's session.
    usable_until: Rc<Cell<Option<Instant>>>,
}

struct Job {
    request: Outgoing,
    arrived: Instant,
    answer: oneshot::Sender<Bytes>,
    _queued: Queued,
}

/// Counts a request's bytes while it exists.
struct Queued(Arc<Relay>, u64);

impl Drop for Queued {
    fn drop(&mut self) {
        self.0.report.queued_bytes.fetch_sub(self.1, Ordering::Relaxed);
    }
}

/// A request that was sent.
struct Awaited {
    answer: oneshot::Sender<Bytes>,
    deadline: Instant,
}

impl Relay {
    /// Whether clients must wait for their answers before they send more.
    pub(crate) fn is_congested(&self) -> bool {
        self.report.queued_bytes.load(Ordering::Relaxed) > MAX_QUEUED_BYTES
    }
}

impl Channel {
    /// Starts the task on the present network thread.
    pub(crate) fn open(relay: Arc<Relay>, leader: BrokerId, user: User) -> Self {
        let (jobs, queue) = mpsc::unbounded_channel();
        let channel = Self { id: NEXT_ID.fetch_add(1, Ordering::Relaxed), jobs, usable_until: Rc::default() };
        let usable_until = channel.usable_until.clone();
        tokio::task::spawn_local(async move {
            let socket = match dial(&relay, leader, user).await {
                Ok(socket) => socket,
                Err(error) => {
                    tracing::warn!(%leader, %error, "cannot forward a client's requests to the leader");
                    return;
                }
            };
            usable_until.set(socket.usable_until);
            let (sent, awaited) = mpsc::unbounded_channel();
            let Socket { reader, mut writer, .. } = socket;
            if let Err(error) =
                tokio::try_join!(send_all(&relay, leader, &mut writer, queue, sent), receive_all(reader, awaited))
            {
                tracing::debug!(%leader, %error, "a channel to a leader has ended");
            }
        });
        channel
    }

    pub(crate) fn is_usable(&self) -> bool {
        !self.jobs.is_closed() && self.usable_until.get().is_none_or(|until| Instant::now() < until)
    }

    /// Queues a request. The receiver gets the answer's frame. After an error, the leader may have handled the request.
    pub(crate) fn send(&self, relay: &Arc<Relay>, request: Outgoing) -> oneshot::Receiver<Bytes> {
        let (answer, answered) = oneshot::channel();
        let bytes = request.frame.len() as u64;
        relay.report.queued_bytes.fetch_add(bytes, Ordering::Relaxed);
        // A channel that has ended drops the job, which fails the receiver.
        let _ = self.jobs.send(Job { request, arrived: Instant::now(), answer, _queued: Queued(relay.clone(), bytes) });
        answered
    }
}

async fn dial(relay: &Relay, leader: BrokerId, user: User) -> io::Result<Socket> {
    let RelayParts { node, peers, .. } = &relay.parts;
    let address = peers.address(leader).map_err(io::Error::other)?;
    let client = InProcessClient::User(user);
    let open = peers.open(node.controller.clone(), &address, Purpose::Relay, Some(&client));
    timeout(Purpose::Relay.connect_timeout(), open).await?.map_err(io::Error::other)
}

async fn send_all(
    relay: &Relay,
    leader: BrokerId,
    writer: &mut Writer,
    mut queue: mpsc::UnboundedReceiver<Job>,
    sent: mpsc::UnboundedSender<Awaited>,
) -> io::Result<()> {
    while let Some(Job { request, arrived, answer, _queued }) = queue.recv().await {
        let limit = request.timeout.max(MIN_TIMEOUT);
        let patience = (Duration::from_millis(relay.patience_ms() as u64) + relay.timeout).min(limit / 2);
        let message = pieces::encode(&describe(relay, leader, &request, arrived + patience).await);
        if arrived.elapsed() > limit || (answer.is_closed() && !request.outlives_client) {
            return Err(io::Error::other("the client has given a request up"));
        }
        let frame = framing::encode(PrivateApi::Forwarded, FORWARDED_VERSION, 0, &message);
        let frame = frame.ok_or_else(|| io::Error::other("a request is too large"))?;
        // The receiver ends only with this function.
        let _ = sent.send(Awaited { answer, deadline: Instant::now() + limit + ANSWER_GRACE });
        writer.write_all(&frame).await?;
        writer.flush().await?;
    }
    Ok(())
}

/// The request's frame, with an extent for each batch that the leader has downloaded by the deadline.
async fn describe(relay: &Relay, leader: BrokerId, request: &Outgoing, deadline: Instant) -> Vec<Piece> {
    let mut pieces = Vec::new();
    let mut described = 0;
    for (range, way) in &request.batches {
        let extent = match way {
            Ok(deposit) => timeout_at(deadline, deposit.loaded_by(leader)).await.unwrap_or(Err(Direct::Late)),
            Err(reason) => Err(*reason),
        };
        relay.count(Hop::Producer, extent.err(), range.len());
        if let Ok(extent) = extent {
            pieces.push(Piece { literal: request.frame.slice(described..range.start), extent: Some(extent) });
            described = range.end;
        }
    }
    pieces.push(Piece { literal: request.frame.slice(described..), extent: None });
    pieces
}

async fn receive_all(mut reader: Reader, mut awaited: mpsc::UnboundedReceiver<Awaited>) -> io::Result<()> {
    loop {
        let next = tokio::select! {
            biased;
            next = awaited.recv() => next,
            _ = reader.read_u8() => return Err(io::Error::other("the leader has closed the idle connection")),
        };
        let Some(Awaited { answer, deadline }) = next else { return Ok(()) };
        // The client may have disconnected.
        let _ = answer.send(timeout_at(deadline, read_frame(&mut reader)).await??);
    }
}

async fn read_frame(reader: &mut Reader) -> io::Result<Bytes> {
    let length = u64::from(reader.read_u32().await?);
    let mut frame = Vec::new();
    if reader.take(length).read_to_end(&mut frame).await? as u64 != length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(frame.into())
}
