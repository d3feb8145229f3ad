//! The connection by which a stand-in forwards the requests of one client connection to one leader, as that client's user.
//!
//! Requests leave in the order of their arrival, each at most once. The first failure ends the channel, and with it all
//! later requests. The client's limit of requests in flight bounds the queues. The end of a login's session is no failure:
//! the channel awaits its answers, and goes on over a new connection. A leader that is fenced or unreachable fails the
//! channel, because the client's answers from all other leaders wait behind it.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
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

/// The version of [`PrivateApi::Forwarded`], whose body is the pieces of a request's frame, and then its age
/// in milliseconds as a u32.
pub(crate) const FORWARDED_VERSION: i16 = 0;
/// The size of all queued requests from which each client connection adds only one at a time.
const MAX_QUEUED_BYTES: u64 = 256 << 20;
/// The least time in which a request may still be sent, however short its timeout is.
const MIN_TIMEOUT: Duration = Duration::from_secs(2);
/// The time that a leader's answer may take beyond the request's timeout.
const ANSWER_GRACE: Duration = Duration::from_secs(6);
/// The longest time for which a broker that stops awaits the leaders' answers.
const MAX_STOP_DELAY: Duration = Duration::from_secs(3);
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(10);

static NEXT_ID: AtomicU64 = AtomicU64::new(0);

/// A request to forward.
pub(crate) struct Outgoing {
    /// Header and body, without the length.
    pub(crate) frame: Bytes,
    /// Its batches as ascending ranges of the frame, each with its way.
    pub(crate) batches: Vec<(Range<usize>, Result<Deposit, Direct>)>,
    pub(crate) timeout: Duration,
    /// The time that it has already spent in this broker.
    pub(crate) age: Duration,
    /// Whether it is sent even if its client has disconnected, as with acks=0. Any other client sends it again elsewhere.
    pub(crate) outlives_client: bool,
}

/// The sending end. When it is dropped, the task ends after the queued requests.
#[derive(Debug)]
pub(crate) struct Channel {
    pub(crate) id: u64,
    jobs: mpsc::UnboundedSender<Job>,
}

struct Job {
    request: Outgoing,
    arrived: Instant,
    answer: oneshot::Sender<Bytes>,
    in_flight: Arc<InFlight>,
    _queued: Queued,
}

/// Shared by the relay and by each request until it is answered or has failed.
#[derive(Default)]
pub(super) struct InFlight;

/// A job whose uploads have ended, with its encoded pieces.
struct Described(Job, Bytes);

/// Counts a request's bytes while it exists.
pub(crate) struct Queued(Arc<Relay>, u64);

impl Drop for Queued {
    fn drop(&mut self) {
        let before = self.0.report.queued_bytes.fetch_sub(self.1, Ordering::Relaxed);
        debug_assert!(before >= self.1, "queued bytes are released once");
    }
}

/// A request that was sent.
struct Awaited {
    answer: oneshot::Sender<Bytes>,
    deadline: Instant,
    _in_flight: Arc<InFlight>,
}

impl Relay {
    /// Counts a request that waits for an upload.
    pub(crate) fn queue(self: &Arc<Self>, bytes: usize) -> Queued {
        self.report.queued_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        Queued(self.clone(), bytes as u64)
    }

    /// Whether clients must wait for their answers before they send more.
    pub(crate) fn is_congested(&self) -> bool {
        self.report.queued_bytes.load(Ordering::Relaxed) > MAX_QUEUED_BYTES
    }

    /// Has requests forwarded directly from now on. A broker that stops calls it before it leaves service, so that its
    /// queues are empty by the time its clients move.
    pub fn begin_stop(&self) {
        // A second call changes nothing.
        let _ = self.stopping.set(());
    }

    /// Blocks until the forwarded requests are answered. Their clients would send them again, or never with acks=0.
    pub fn finish_forwarding(&self) {
        let deadline = Instant::now() + MAX_STOP_DELAY;
        while Arc::strong_count(&self.in_flight) > 1 && Instant::now() < deadline {
            std::thread::sleep(STOP_POLL_INTERVAL);
        }
    }
}

impl Channel {
    /// Starts the task on the present network thread.
    pub(crate) fn open(relay: Arc<Relay>, leader: BrokerId, user: User) -> Self {
        let (jobs, queue) = mpsc::unbounded_channel();
        tokio::task::spawn_local(async move {
            if let Err(error) = run(&relay, leader, user, queue).await {
                tracing::debug!(%leader, %error, "a channel to a leader has ended");
            }
        });
        Self { id: NEXT_ID.fetch_add(1, Ordering::Relaxed), jobs }
    }

    pub(crate) fn is_usable(&self) -> bool {
        !self.jobs.is_closed()
    }

    /// Queues a request. The receiver gets the answer's frame. After an error, the leader may have handled the request.
    pub(crate) fn send(&self, relay: &Arc<Relay>, request: Outgoing) -> oneshot::Receiver<Bytes> {
        let (answer, answered) = oneshot::channel();
        let queued = relay.queue(request.frame.len());
        let in_flight = relay.in_flight.clone();
        // A channel that has ended drops the job, which fails the receiver.
        let _ = self.jobs.send(Job { request, arrived: Instant::now(), answer, in_flight, _queued: queued });
        answered
    }
}

async fn run(relay: &Relay, leader: BrokerId, user: User, mut queue: mpsc::UnboundedReceiver<Job>) -> io::Result<()> {
    let client = InProcessClient::User(user);
    let mut unsent: Option<Described> = None;
    loop {
        let Socket { reader, mut writer, usable_until } =
            dial(relay, leader, &client).await.inspect_err(|error| relay.note_unreachable(leader, error))?;
        let (sent, awaited) = mpsc::unbounded_channel();
        let send_all = async {
            if let Some(first) = unsent.take() {
                send(first, &mut writer, &sent).await?;
            }
            while let Some(job) = queue.recv().await {
                let next = job.described(relay, leader).await;
                if usable_until.is_some_and(|until| until <= Instant::now()) {
                    unsent = Some(next);
                    break;
                }
                send(next, &mut writer, &sent).await?;
            }
            drop(sent);
            io::Result::Ok(())
        };
        tokio::try_join!(send_all, receive_all(relay, leader, reader, awaited))?;
        if unsent.is_none() {
            return Ok(());
        }
    }
}

async fn dial(relay: &Relay, leader: BrokerId, client: &InProcessClient) -> io::Result<Socket> {
    let RelayParts { node, peers, .. } = &relay.parts;
    let address = peers.address(leader).map_err(io::Error::other)?;
    let open = peers.open(node.controller.clone(), &address, Purpose::Relay, Some(client));
    timeout(Purpose::Relay.connect_timeout(), open).await?.map_err(io::Error::other)
}

impl Job {
    /// The time from its arrival in which it may be sent.
    fn limit(&self) -> Duration {
        self.request.timeout.max(MIN_TIMEOUT)
    }

    async fn described(self, relay: &Relay, leader: BrokerId) -> Described {
        let patience = relay.longest_trip().min(self.limit() / 2);
        let message = pieces::encode(&describe(relay, leader, &self.request, self.arrived + patience).await);
        Described(self, message)
    }
}

async fn send(next: Described, writer: &mut Writer, sent: &mpsc::UnboundedSender<Awaited>) -> io::Result<()> {
    let Described(job, message) = next;
    let limit = job.limit();
    if job.arrived.elapsed() > limit || (job.answer.is_closed() && !job.request.outlives_client) {
        return Err(io::Error::other("the client has given a request up"));
    }
    let mut message = BytesMut::from(message);
    message.put_u32((job.request.age + job.arrived.elapsed()).as_millis().try_into().unwrap_or(u32::MAX));
    let frame = framing::encode(PrivateApi::Forwarded, FORWARDED_VERSION, 0, &message);
    let frame = frame.ok_or_else(|| io::Error::other("a request is too large"))?;
    let deadline = Instant::now() + limit + ANSWER_GRACE;
    // The receiver ends only with the sender.
    let _ = sent.send(Awaited { answer: job.answer, deadline, _in_flight: job.in_flight });
    writer.write_all(&frame).await?;
    writer.flush().await
}

/// The request's frame, with an extent for each batch that the leader has downloaded by the deadline.
async fn describe(relay: &Relay, leader: BrokerId, request: &Outgoing, deadline: Instant) -> Vec<Piece> {
    let mut pieces = Vec::new();
    let mut described = 0;
    for (range, way) in &request.batches {
        debug_assert!(described <= range.start, "a request's batches ascend");
        let extent = match way {
            Ok(deposit) => tokio::select! {
                biased;
                extent = timeout_at(deadline, deposit.loaded_by(leader)) => extent.unwrap_or(Err(Direct::Late)),
                () = relay.stopping.wait() => Err(Direct::Late),
            },
            Err(reason) => Err(*reason),
        };
        relay.count(Hop::Producer, extent.err(), range.len());
        if let Ok(extent) = extent {
            pieces.push(Piece { literal: request.frame.slice(described..range.start), extent: Some(extent) });
            described = range.end;
        }
    }
    pieces.push(Piece { literal: request.frame.slice(described..), extent: None });
    debug_assert_eq!(
        pieces.iter().map(Piece::size_bytes).sum::<usize>(),
        request.frame.len(),
        "the pieces are the frame"
    );
    pieces
}

async fn receive_all(
    relay: &Relay,
    leader: BrokerId,
    mut reader: Reader,
    mut awaited: mpsc::UnboundedReceiver<Awaited>,
) -> io::Result<()> {
    loop {
        let next = tokio::select! {
            biased;
            next = awaited.recv() => next,
            _ = reader.read_u8() => return Err(io::Error::other("the leader has closed the idle connection")),
        };
        let Some(Awaited { answer, deadline, _in_flight }) = next else { return Ok(()) };
        let frame = tokio::select! {
            biased;
            frame = timeout_at(deadline, read_frame(&mut reader)) => frame??,
            // While it is in sync, this broker would get the client's retries too.
            () = relay.until_silent(leader, || !is_in_sync_with(relay, leader)) => {
                let error = io::Error::other("it does not answer");
                relay.note_unreachable(leader, &error);
                return Err(error);
            }
        };
        // The client may have disconnected.
        let _ = answer.send(frame);
    }
}

/// Whether this broker is in the ISR of a relayed partition that `leader` leads.
fn is_in_sync_with(relay: &Relay, leader: BrokerId) -> bool {
    let image = relay.parts.node.image();
    let mut partitions =
        image.topics().filter(|topic| image.is_relayed(&topic.name)).flat_map(|topic| topic.partitions());
    partitions.any(|(_, it)| it.leader == leader && it.isr.contains(&relay.parts.local.id()))
}

async fn read_frame(reader: &mut Reader) -> io::Result<Bytes> {
    let length = u64::from(reader.read_u32().await?);
    let mut frame = Vec::new();
    if reader.take(length).read_to_end(&mut frame).await? as u64 != length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(frame.into())
}
