//! One connection, served by one task: receives, dispatches in order, waits for answers, sends them in order.
//!
//! ```text
//!  socket --> FrameReader --> Handler::dispatch --> Answers --> Outbox --> socket
//!             (whole frames)   (ordered stage)      (in order)   (chunks)
//! ```
//!
//! Every bound stops receiving, never sending: [`MAX_IN_FLIGHT_REQUESTS`], [`MAX_UNSENT_RESPONSE_BYTES`] and
//! [`MAX_UNSENT_CHUNKS`]. So does an answer that mutes the connection (KIP-219), for its time. Nothing is spawned and
//! nothing crosses threads; dropping the task drops everything it holds, including parked answers. While answers are
//! parked the socket is still read, so a dead peer is noticed. While so many are parked that nothing more is received, a
//! check every [`HANG_UP_LOOK`] notices it. A mute ends by itself, and the requests that a client sent before it closed
//! the connection are still handled then.
//!
//! A muted connection holds none of the shared memory for requests. A request of which more than one read had arrived
//! is received to its end and handled; the beginning of any other waits outside that budget.
//!
//! A connection whose login is revoked receives nothing more. If its handler allows it, the requests in flight are answered
//! first, so that a client that logs in again repeats none that took effect.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep_until};
use weir_protocol::frame::FrameError;

use super::answers::Answers;
use super::connection_use::ConnectionUse;
use super::context::Connection;
use super::frame_reader::FrameReader;
use super::handler::Handler;
use super::metrics;
use super::network_thread::ThreadShared;
use super::outbox::Outbox;
use super::pending_login::PendingLogin;
use super::revocation::RevocationWatch;
use super::transport::{Received, Transport};

/// The most dispatched and unanswered requests of one connection.
pub(super) const MAX_IN_FLIGHT_REQUESTS: usize = 128;
/// The same while another connection waits for this one's backlog.
const MAX_URGENT_REQUESTS: usize = 4096;
/// Response bytes in memory that a peer may leave unread before its next request is received.
const MAX_UNSENT_RESPONSE_BYTES: usize = 256 * 1024;
/// Response chunks that a peer may leave unread before its next request is received.
const MAX_UNSENT_CHUNKS: usize = 1024;
/// The most answers that gather while more requests keep arriving, so that they leave in one system call.
const MAX_GATHERED_CHUNKS: usize = 8;
/// Bytes that one connection receives before others have their turn.
const RECEIVE_TURN_BYTES: usize = 1024 * 1024;
/// Requests that one connection dispatches before others have their turn.
const DISPATCH_TURN_REQUESTS: usize = 256;
/// The most bytes of unanswered requests that are discarded when a connection ends between two answers.
const MAX_DISCARDED_BYTES: usize = 64 * 1024 * 1024;

/// Interval at which a connection that receives nothing, because it has the most requests in flight, checks whether its
/// peer has gone.
const HANG_UP_LOOK: Duration = Duration::from_secs(1);
/// Time without traffic after which such a connection ends although it is to be read to its end.
const MAX_READ_PAUSE: Duration = Duration::from_secs(60);
/// Time in which the requests in flight are answered after a login is revoked, and those of a producer when the broker stops.
pub(super) const GRACE: Duration = Duration::from_secs(10);
/// Time after its last traffic in which a producer may have further requests under way.
const PRODUCER_AT_WORK: Duration = Duration::from_millis(100);
/// Interval of the timer of a connection without time limits.
const NO_LIMIT: Duration = Duration::from_secs(24 * 3600);

/// The reason why a connection ended.
#[derive(Debug, thiserror::Error)]
pub(super) enum CloseReason {
    #[error("the peer closed it")]
    PeerClosed,
    #[error("a request could not be answered, or its answer ends the connection")]
    Handler,
    #[error("{0}")]
    Frame(FrameError, [u8; 4]),
    #[error("nothing was sent or requested for {0:?}")]
    Idle(Duration),
    #[error("it was used least recently, and there are more connections than there may be (max.connections)")]
    MakesWay,
    #[error("its TLS 1.2 key has encrypted the maximum amount of data; the client must reconnect")]
    WornOut,
    #[error("the peer did not read its answers for {0:?}")]
    WriteStalled(Duration),
    #[error("no memory for its request for {0:?} (queued.max.request.bytes)")]
    MemoryStalled(Duration),
    #[error("the client did not log in within {0:?}")]
    NoLogin(Duration),
    #[error("it was the oldest of too many connections that have not logged in")]
    Displaced,
    #[error("its login or its certificate is not valid any more")]
    Revoked,
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("the broker stops")]
    Shutdown,
}

/// The reason why receiving has stopped for now.
enum Receiving {
    /// The socket is empty; it will wake the task.
    Drained,
    /// A bound was reached or the connection is muted; sending, answers becoming ready, or time will lift it.
    Bounded,
    /// The connection's turn is over.
    TurnOver,
    /// The peer has closed a connection that lasts until its requests are done.
    Ended,
}

/// A connection's task.
pub(super) struct ConnectionTask<H: Handler> {
    transport: Transport,
    reader: FrameReader,
    /// Exists until the client has logged in.
    login: Option<PendingLogin>,
    /// Exists from then on, if the login can be revoked.
    revocation: Option<RevocationWatch>,
    /// The end of [`GRACE`], once it has begun.
    grace_ends: Option<Instant>,
    answers: Answers,
    outbox: Outbox,
    handler: Arc<H>,
    connection: Rc<Connection<H::State>>,
    thread: Rc<ThreadShared>,
    /// The time of the last use, and whether the connection must make way for others.
    usage: Arc<ConnectionUse>,
    /// Whether the socket has not accepted the whole outbox.
    is_stalled: bool,
    /// Time since when a request waits for memory.
    starved_since: Option<Instant>,
    /// Time of the last check whether the peer has gone.
    looked_at: Instant,
    timer: Pin<Box<Sleep>>,
    /// Number of this connection's requests in the thread's count of requests in flight.
    counted_in_flight: usize,
}

impl<H: Handler> ConnectionTask<H> {
    pub(super) fn new(
        transport: Transport,
        reader: FrameReader,
        login: Option<PendingLogin>,
        handler: Arc<H>,
        connection: Rc<Connection<H::State>>,
        thread: Rc<ThreadShared>,
        usage: Arc<ConnectionUse>,
    ) -> ConnectionTask<H> {
        let now = Instant::now();
        usage.note(now);
        let first_check = thread.config.connections_max_idle.unwrap_or(NO_LIMIT);
        ConnectionTask {
            transport,
            reader,
            login,
            revocation: None,
            grace_ends: None,
            answers: Answers::default(),
            outbox: Outbox::default(),
            handler,
            connection,
            thread,
            usage,
            is_stalled: false,
            starved_since: None,
            looked_at: now,
            timer: Box::pin(sleep_until(now + first_check)),
            counted_in_flight: 0,
        }
    }

    /// Serves the connection until it ends. Returns the reason.
    pub(super) async fn run(mut self) -> CloseReason {
        let reason = poll_fn(|context| {
            let now = Instant::now();
            let polled = self.poll(context, now);
            self.handler.turn_ended(&self.connection, now.into_std());
            polled
        })
        .await;
        if !matches!(reason, CloseReason::Io(_)) {
            self.transport.close();
        }
        let must_read_answers = match reason {
            CloseReason::WornOut | CloseReason::Revoked => true,
            CloseReason::Shutdown => {
                self.handler.is_producer(&self.connection.state) && self.usage.last_used().elapsed() < PRODUCER_AT_WORK
            }
            _ => false,
        };
        if must_read_answers {
            self.transport.linger(MAX_DISCARDED_BYTES).await;
        }
        reason
    }

    fn poll(&mut self, context: &mut Context<'_>, now: Instant) -> Poll<CloseReason> {
        if self.usage.makes_way() {
            return Poll::Ready(CloseReason::MakesWay);
        }
        if self.usage.is_dismissed() {
            return self.poll_dismissed(context, now);
        }
        let mut turn = Turn::default();
        loop {
            let receiving = match self.receive(context, now, &mut turn) {
                Ok(receiving) => receiving,
                Err(reason) => {
                    // Answers that are ready get one more turn to be sent. The rest is dropped.
                    self.poll_answers(context);
                    let _ = self.send(context, now);
                    return Poll::Ready(reason);
                }
            };
            self.poll_answers(context);
            let sent = match self.send(context, now) {
                Ok(sent) => sent,
                Err(error) => return Poll::Ready(error.into()),
            };
            if sent && self.is_over() {
                return Poll::Ready(match self.thread.draining.get() {
                    _ if self.answers.ended() => CloseReason::Handler,
                    true => CloseReason::Shutdown,
                    false => CloseReason::WornOut,
                });
            }
            match receiving {
                Receiving::Bounded if sent && self.may_receive(now) => {}
                Receiving::TurnOver => {
                    context.waker().wake_by_ref();
                    break;
                }
                Receiving::Ended if self.answers.is_empty() => return Poll::Ready(CloseReason::PeerClosed),
                Receiving::Drained | Receiving::Bounded | Receiving::Ended => break,
            }
        }
        if self.muted_until(now).is_some() && self.reader.set_aside() {
            self.starved_since = None;
        }
        self.poll_timer(context, now)
    }

    #[cold]
    fn poll_dismissed(&mut self, context: &mut Context<'_>, now: Instant) -> Poll<CloseReason> {
        if self.usage.is_displaced() {
            return Poll::Ready(CloseReason::Displaced);
        }
        let (reason, is_answered) = if self.usage.is_revoked() {
            (CloseReason::Revoked, self.handler.answers_after_revocation(&self.connection.state))
        } else {
            (CloseReason::Shutdown, self.handler.is_producer(&self.connection.state))
        };
        if !is_answered {
            return Poll::Ready(reason);
        }
        self.poll_answers(context);
        match self.send(context, now) {
            Err(error) => Poll::Ready(error.into()),
            Ok(true) if self.answers.is_empty() || self.answers.ended() => Poll::Ready(reason),
            Ok(_) => {
                self.timer.as_mut().reset(*self.grace_ends.get_or_insert(now + GRACE));
                self.timer.as_mut().poll(context).map(|()| reason)
            }
        }
    }

    /// Receives and dispatches until the socket is drained, a bound is reached or the turn is over.
    fn receive(&mut self, context: &mut Context<'_>, now: Instant, turn: &mut Turn) -> Result<Receiving, CloseReason> {
        self.connection.backlog.is_empty.set(false);
        loop {
            if !self.may_receive(now) || self.should_send_first() {
                // The connection waits for its answers to be sent, not for memory.
                self.starved_since = None;
                return Ok(Receiving::Bounded);
            }
            if turn.is_over() {
                return Ok(Receiving::TurnOver);
            }
            if let Some(frame) = self.reader.next() {
                turn.requests += 1;
                metrics::add(&self.thread.metrics.requests, 1);
                let dispatched = self.handler.dispatch(&self.connection, frame);
                self.answers.push(dispatched, &mut self.outbox);
                continue;
            }
            if let Some((error, prefix)) = self.reader.failure() {
                return Err(CloseReason::Frame(*error, *prefix));
            }
            match self.transport.poll_receive(context, &mut self.reader) {
                Poll::Pending => {
                    // Memory is available, and the peer has sent no more.
                    self.connection.backlog.is_empty.set(!self.reader.is_mid_frame());
                    self.starved_since = None;
                    return Ok(Receiving::Drained);
                }
                Poll::Ready(Err(error)) => return Err(error.into()),
                Poll::Ready(Ok(Received::End)) if self.has_requests_to_read(now) => return Ok(Receiving::Ended),
                Poll::Ready(Ok(Received::End)) => return Err(CloseReason::PeerClosed),
                Poll::Ready(Ok(Received::NoMemory)) => {
                    self.starved_since.get_or_insert(now);
                    return Ok(Receiving::Drained);
                }
                Poll::Ready(Ok(Received::Bytes(bytes))) => {
                    turn.bytes += bytes;
                    metrics::add(&self.thread.metrics.bytes_in, bytes as u64);
                    self.usage.note(now);
                    self.starved_since = None;
                }
            }
        }
    }

    fn may_receive(&self, now: Instant) -> bool {
        !self.answers.ended()
            && self.connection.holds.get() == 0
            && (self.muted_until(now).is_none() || self.reader.is_far_into_frame())
            && !self.takes_no_more()
            && !self.is_pipeline_full()
            && self.outbox.memory_bytes() < MAX_UNSENT_RESPONSE_BYTES
            && self.outbox.len() < MAX_UNSENT_CHUNKS
    }

    /// The end of the mute, if there is one and it is not over.
    fn muted_until(&self, now: Instant) -> Option<Instant> {
        let by_handler = self.connection.muted_until.get().map(Instant::from_std).filter(|until| now < *until);
        self.answers.muted_until(now).max(by_handler)
    }

    /// Whether the requests of a peer that has gone are still wanted.
    fn has_requests_to_read(&self, now: Instant) -> bool {
        self.connection.reads_to_end.get() && now < self.usage.last_used() + MAX_READ_PAUSE
    }

    fn is_pipeline_full(&self) -> bool {
        let is_urgent = self.connection.backlog.is_urgent.get();
        self.answers.len() >= if is_urgent { MAX_URGENT_REQUESTS } else { MAX_IN_FLIGHT_REQUESTS }
    }

    /// Whether enough answers have gathered, and the socket is not known to be full.
    fn should_send_first(&self) -> bool {
        self.outbox.len() >= MAX_GATHERED_CHUNKS && !self.is_stalled && !self.reader.has_frame()
    }

    fn poll_answers(&mut self, context: &mut Context<'_>) {
        self.answers.poll(context, &mut self.outbox, &self.connection.backlog);
        if self.login.take_if(|_| self.handler.has_logged_in(&self.connection.state)).is_some() {
            self.on_logged_in();
        }
        self.count_in_flight(self.answers.len());
    }

    #[cold]
    fn on_logged_in(&mut self) {
        self.reader.set_limits(self.thread.config.socket_request_max_bytes, self.thread.reservation());
        let revocation = self.handler.revocation(&self.connection);
        self.revocation = revocation.map(|revocation| RevocationWatch::start(self.usage.clone(), revocation));
    }

    fn count_in_flight(&mut self, now: usize) {
        let counter = &self.thread.metrics.requests_in_flight;
        metrics::add(counter, (now as u64).wrapping_sub(self.counted_in_flight as u64));
        self.counted_in_flight = now;
    }

    /// Sends as much as the socket accepts. Returns true if that was everything.
    fn send(&mut self, context: &mut Context<'_>, now: Instant) -> io::Result<bool> {
        if self.transport.is_sent(&self.outbox) {
            return Ok(true);
        }
        let mut bytes = 0;
        let progress = self.transport.poll_send(context, &mut self.outbox, &mut bytes);
        metrics::add(&self.thread.metrics.bytes_out, bytes);
        if bytes > 0 {
            self.usage.note(now);
        }
        match progress {
            Poll::Ready(done) => {
                self.is_stalled = false;
                done.map(|()| true)
            }
            Poll::Pending => {
                self.is_stalled = true;
                Ok(false)
            }
        }
    }

    /// Whether all requests that will be answered have been, if the outbox is empty.
    fn is_over(&self) -> bool {
        self.answers.ended() || (self.takes_no_more() && self.answers.is_empty())
    }

    /// Whether the connection ends as soon as its accepted requests are answered.
    fn takes_no_more(&self) -> bool {
        self.thread.draining.get() || self.transport.is_worn_out()
    }

    /// The timer is not moved with every request. When it fires, this checks how long the connection has been idle.
    fn poll_timer(&mut self, context: &mut Context<'_>, mut now: Instant) -> Poll<CloseReason> {
        loop {
            let (mut next, reason) = self.next_deadline(now);
            if now >= next {
                return Poll::Ready(reason);
            }
            let muted_until = self.muted_until(now);
            // A password may wait long for its turn to be hashed.
            if self.is_pipeline_full() || (self.login.is_some() && self.connection.holds.get() > 0) {
                if now >= self.looked_at + HANG_UP_LOOK {
                    if self.transport.is_hung_up() && !self.has_requests_to_read(now) {
                        return Poll::Ready(CloseReason::PeerClosed);
                    }
                    self.looked_at = now;
                }
                next = next.min(self.looked_at + HANG_UP_LOOK);
            }
            next = muted_until.map_or(next, |until| next.min(until));
            if self.timer.deadline() > next || now >= self.timer.deadline() {
                self.timer.as_mut().reset(next);
            }
            ready!(self.timer.as_mut().poll(context));
            now = Instant::now();
            if muted_until.is_some_and(|until| until <= now) {
                // The task is polled again, and receives.
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
        }
    }

    fn next_deadline(&self, now: Instant) -> (Instant, CloseReason) {
        let of_traffic = self.traffic_deadline(now);
        match &self.login {
            Some(login) if login.deadline < of_traffic.0 => {
                (login.deadline, CloseReason::NoLogin(self.thread.config.login_timeout))
            }
            _ => of_traffic,
        }
    }

    fn traffic_deadline(&self, now: Instant) -> (Instant, CloseReason) {
        let config = &self.thread.config;
        if let Some(since) = self.starved_since {
            let limit = config.memory_stall_timeout;
            return (since + limit, CloseReason::MemoryStalled(limit));
        }
        match config.connections_max_idle {
            // A peer that keeps reading is served, however slowly.
            Some(limit) if self.is_stalled => (self.usage.last_used() + limit, CloseReason::WriteStalled(limit)),
            Some(limit) if self.answers.is_empty() => (self.usage.last_used() + limit, CloseReason::Idle(limit)),
            Some(limit) => (now + limit, CloseReason::Idle(limit)),
            None => (now + NO_LIMIT, CloseReason::Idle(NO_LIMIT)),
        }
    }
}

impl<H: Handler> Drop for ConnectionTask<H> {
    fn drop(&mut self) {
        self.count_in_flight(0);
        self.connection.backlog.is_empty.set(true);
        self.handler.disconnected(&self.connection);
    }
}

/// Work that a connection has done since it was last woken.
#[derive(Default)]
struct Turn {
    bytes: usize,
    requests: usize,
}

impl Turn {
    fn is_over(&self) -> bool {
        self.bytes >= RECEIVE_TURN_BYTES || self.requests >= DISPATCH_TURN_REQUESTS
    }
}
