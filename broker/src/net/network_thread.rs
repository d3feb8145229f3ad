//! A network thread: one OS thread, one current-thread runtime, the connections pinned to it.
//!
//! A connection never leaves its thread, so its state needs no lock and a wake-up from its own thread costs no system
//! call. Busy time is measured where the runtime parks and unparks.

use std::cell::{Cell, OnceCell, RefCell};
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;

use slab::Slab;
use tokio::net::TcpStream;
use tokio::runtime::{Builder, LocalRuntime};
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::spawn_local;
use tokio::time::{Instant, timeout};
use weir_os::budget;

use super::admitted::Admitted;
use super::cold_read::BLOCKING_THREADS;
use super::config::{ListenerSecurity, NetworkConfig};
use super::connection::{CloseReason, ConnectionTask, GRACE};
use super::connection_quota::ConnectionSlot;
use super::connection_use::ConnectionUse;
use super::context::{Connection, ConnectionContext};
use super::frame_reader::FrameReader;
use super::handler::Handler;
use super::in_process::{self, Paired};
use super::listener::Listener;
use super::memory_budget::{MemoryBudget, Reservation};
use super::metrics::{ListenerMetrics, NetworkThreadMetrics};
use super::open_sockets::OpenSocket;
use super::pending_login::PendingLogin;
use super::revocation::RevocationWatch;
use super::thread_load::ThreadLoad;
use super::transport::{HandshakeError, PlaintextTransport, TlsTransport, Transport};

/// The most accepted connections that a thread has not yet taken over.
pub(super) const MAX_HANDED_OVER: usize = 256;
/// The most input that is discarded after a refused handshake, so that the peer can read the alert.
const MAX_REFUSED_BYTES: usize = 64 * 1024;
/// Stack size of a network thread.
const STACK_BYTES: usize = 1024 * 1024;

/// A new connection for a thread.
pub(super) enum Arrival {
    Accepted(Accepted),
    Paired(Paired),
}

/// A socket on its way from an acceptor to its thread.
pub(super) struct Accepted {
    pub(super) id: u64,
    pub(super) socket: OpenSocket,
    pub(super) stream: std::net::TcpStream,
    pub(super) peer_address: SocketAddr,
    pub(super) listener: Arc<Listener>,
    pub(super) slot: ConnectionSlot,
    /// Counts the connection until its TLS handshake ends, on a listener without SASL.
    pub(super) handshake: Option<PendingLogin>,
}

/// State that the connections of a thread share. Never leaves the thread.
pub(super) struct ThreadShared {
    pub(super) config: Arc<NetworkConfig>,
    pub(super) metrics: Arc<NetworkThreadMetrics>,
    /// Set when the broker stops: no more requests are received.
    pub(super) draining: Cell<bool>,
    memory: Arc<MemoryBudget>,
    /// The open connections, all of which are woken when the broker stops.
    connections: RefCell<Slab<Arc<ConnectionUse>>>,
    /// Notified when a connection has ended.
    left: Notify,
}

impl ThreadShared {
    /// A connection's part of the memory for requests.
    pub(super) fn reservation(&self) -> Reservation {
        Reservation::new(Arc::clone(&self.memory))
    }
}

/// A connection's entry in its thread's list: added when its task begins, removed when this is dropped.
pub(super) struct Membership {
    thread: Rc<ThreadShared>,
    listener: Arc<ListenerMetrics>,
    key: usize,
}

impl Membership {
    pub(super) fn enter(
        thread: Rc<ThreadShared>,
        listener: Arc<ListenerMetrics>,
        usage: Arc<ConnectionUse>,
    ) -> Membership {
        let key = thread.connections.borrow_mut().insert(usage);
        listener.connections.fetch_add(1, Ordering::Relaxed);
        Membership { thread, listener, key }
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.thread.connections.borrow_mut().remove(self.key);
        self.thread.metrics.connections.fetch_sub(1, Ordering::Relaxed);
        self.listener.connections.fetch_sub(1, Ordering::Relaxed);
        self.thread.left.notify_one();
    }
}

/// The parts that a thread is started with.
pub(super) struct ThreadSetup<H> {
    pub(super) index: usize,
    pub(super) config: Arc<NetworkConfig>,
    pub(super) handler: Arc<H>,
    pub(super) metrics: Arc<NetworkThreadMetrics>,
    pub(super) load: Arc<ThreadLoad>,
    pub(super) memory: Arc<MemoryBudget>,
    pub(super) accepted: mpsc::Receiver<Arrival>,
    /// The time by which connections must have ended, once the broker stops.
    pub(super) stop: watch::Receiver<Option<Instant>>,
}

/// Starts a network thread. `also` runs on its runtime in addition to the connections (the acceptors, on one of the
/// threads).
pub(super) fn spawn<H: Handler>(
    setup: ThreadSetup<H>,
    also: impl FnOnce() + Send + 'static,
) -> io::Result<std::thread::JoinHandle<()>> {
    let (load, metrics) = (Arc::clone(&setup.load), Arc::clone(&setup.metrics));
    let (started, start) = std::sync::mpsc::sync_channel(1);
    let thread = std::thread::Builder::new()
        .name(format!("{}-{}", setup.config.thread_name, setup.index))
        .stack_size(STACK_BYTES)
        .spawn(move || match runtime(load, metrics) {
            Ok(runtime) => {
                let _ = started.send(Ok(()));
                runtime.block_on(async {
                    also();
                    serve(setup).await;
                });
                runtime.shutdown_background();
            }
            Err(error) => {
                let _ = started.send(Err(error));
            }
        })?;
    start.recv().map_err(io::Error::other)??;
    Ok(thread)
}

fn runtime(load: Arc<ThreadLoad>, metrics: Arc<NetworkThreadMetrics>) -> io::Result<LocalRuntime> {
    let (parked, unparked) = (Arc::clone(&load), load);
    Builder::new_current_thread()
        .enable_io()
        .enable_time()
        .max_blocking_threads(BLOCKING_THREADS)
        .thread_keep_alive(budget::THREAD_KEEP_ALIVE)
        .on_thread_park(move || parked.parks(&metrics))
        .on_thread_unpark(move || unparked.unparks())
        .build_local(Default::default())
}

async fn serve<H: Handler>(mut setup: ThreadSetup<H>) {
    let shared = Rc::new(ThreadShared {
        config: setup.config,
        metrics: setup.metrics,
        draining: Cell::new(false),
        memory: setup.memory,
        connections: RefCell::new(Slab::new()),
        left: Notify::new(),
    });
    let deadline = loop {
        tokio::select! {
            accepted = setup.accepted.recv() => match accepted {
                Some(arrival) => {
                    let (shared, handler) = (Rc::clone(&shared), Arc::clone(&setup.handler));
                    match arrival {
                        Arrival::Accepted(accepted) => spawn_local(connection_task(accepted, shared, handler)),
                        Arrival::Paired(paired) => spawn_local(in_process::serve(paired, shared, handler)),
                    };
                }
                None => break Instant::now(),
            },
            stopping = setup.stop.wait_for(Option::is_some) => {
                break stopping.ok().and_then(|deadline| *deadline).unwrap_or_else(Instant::now);
            }
        }
    };
    shared.draining.set(true);
    shared.connections.borrow().iter().for_each(|(_, connection)| connection.wake());
    let gone = async || {
        while !shared.connections.borrow().is_empty() {
            shared.left.notified().await;
        }
    };
    if timeout(deadline - Instant::now(), gone()).await.is_ok() {
        return;
    }
    // Only producers stay: their writes may wait for a flush.
    shared.connections.borrow().iter().for_each(|(_, connection)| connection.stop());
    if timeout(GRACE, gone()).await.is_err() {
        let left = shared.connections.borrow().len();
        tracing::warn!(connections = left, "the stop has closed connections with unanswered writes");
    }
}

async fn connection_task<H: Handler>(accepted: Accepted, thread: Rc<ThreadShared>, handler: Arc<H>) {
    let Accepted { id, socket, stream, peer_address, listener, slot, handshake } = accepted;
    let usage = Arc::clone(slot.usage());
    usage.begins(poll_fn(|context| Poll::Ready(context.waker().clone())).await);
    let _membership = Membership::enter(Rc::clone(&thread), Arc::clone(&listener.metrics), Arc::clone(&usage));
    let login = listener.pending_logins.as_ref().map(|pending| pending.admit(id, &usage));
    let mut reader = match &login {
        Some(login) => login.reader(&thread.config),
        None => FrameReader::new(thread.config.socket_request_max_bytes, thread.reservation()),
    };
    let local_address = stream.local_addr().unwrap_or(listener.local_address);
    // `from_std` closes the socket if it fails, so its entry must be dropped before.
    let sockets = Arc::clone(socket.sockets());
    drop(socket);
    let transport = match TcpStream::from_std(stream) {
        Ok(stream) => {
            let socket = sockets.enter(&stream);
            establish((stream, socket), &listener, &thread, &usage, &mut reader).await
        }
        Err(error) => Err(error.into()),
    };
    drop(handshake);
    let (transport, certificate) = match transport {
        Ok(established) => established,
        Err(error) if error.is_broken_off() => {
            tracing::debug!(listener = &*listener.name, peer = %peer_address, %error, "TLS handshake not completed");
            return;
        }
        Err(error) => {
            tracing::info!(listener = &*listener.name, peer = %peer_address, %error, "TLS handshake failed");
            return;
        }
    };
    let context = ConnectionContext {
        id,
        listener: Arc::clone(&listener.name),
        security_protocol: listener.security_protocol(),
        local_address,
        peer_address,
        client_host: OnceCell::new(),
        peer_certificates: transport.peer_certificates(),
        certificate_name: certificate.as_ref().map(|it| it.name.clone()),
        in_process: None,
        holds: Cell::new(0),
        muted_until: Cell::new(None),
        reads_to_end: Cell::new(false),
        backlog: Default::default(),
    };
    let _watch = certificate.map(|it| RevocationWatch::start(Arc::clone(&usage), it.revocation(peer_address)));
    let connection = Rc::new(Connection { state: handler.connected(&context), context });
    let serving =
        Box::pin(ConnectionTask::new(transport, reader, login, handler, Rc::clone(&connection), thread, usage).run());
    let reason = serving.await;
    log_closed(&connection, &reason);
}

/// Returns the transport, and the certificate of a client that has sent one.
async fn establish(
    (stream, socket): (TcpStream, OpenSocket),
    listener: &Listener,
    thread: &ThreadShared,
    usage: &ConnectionUse,
    reader: &mut FrameReader,
) -> Result<(Transport, Option<Admitted>), HandshakeError> {
    let ListenerSecurity::Tls(config) = &listener.security else {
        return Ok((Transport::Plaintext(PlaintextTransport::new(stream, socket)), None));
    };
    let settings = config.current();
    let session = TlsTransport::new(stream, socket, Arc::clone(&settings.config));
    let mut transport = Box::new(session.map_err(HandshakeError::Tls)?);
    let handshake = poll_fn(|context| {
        if thread.draining.get() {
            Poll::Ready(Err(HandshakeError::BrokerStops))
        } else if usage.makes_way() || usage.is_displaced() {
            Poll::Ready(Err(HandshakeError::MakesWay))
        } else {
            transport.poll_handshake(context, reader)
        }
    });
    let done = timeout(thread.config.tls_handshake_timeout, handshake).await;
    match done.unwrap_or(Err(HandshakeError::TimedOut)).and_then(|()| transport.client_name(&settings)) {
        Ok(name) => {
            let transport = Transport::Tls(transport);
            let admitted = name.map(|name| Admitted::new(name, transport.peer_certificates(), &settings, config));
            Ok((transport, admitted))
        }
        Err(error) if error.is_broken_off() => Err(error),
        Err(error) => {
            listener.metrics.handshake_failures.fetch_add(1, Ordering::Relaxed);
            if matches!(error, HandshakeError::NotTls | HandshakeError::Tls(_)) {
                transport.linger(MAX_REFUSED_BYTES).await;
            }
            Err(error)
        }
    }
}

fn log_closed(context: &ConnectionContext, reason: &CloseReason) {
    let (listener, peer) = (&*context.listener, context.peer_address);
    match reason {
        CloseReason::Frame(_, [0x16, 0x03, ..]) => {
            tracing::info!(listener, %peer, "closed: TLS on a plaintext port; the client needs security.protocol=PLAINTEXT or SASL_PLAINTEXT");
        }
        CloseReason::Frame(_, prefix)
            if prefix.is_ascii() && prefix.iter().all(|byte| byte.is_ascii_graphic() || *byte == b' ') =>
        {
            tracing::info!(listener, %peer, "closed: the client does not speak Kafka's protocol (an HTTP client?)");
        }
        CloseReason::Frame(..)
        | CloseReason::WriteStalled(_)
        | CloseReason::MemoryStalled(_)
        | CloseReason::NoLogin(_)
        | CloseReason::Displaced
        | CloseReason::MakesWay => {
            tracing::info!(listener, %peer, %reason, "closed");
        }
        _ => tracing::debug!(listener, %peer, %reason, "closed"),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::thread;
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_trickle_of_blocking_work_does_not_keep_the_threads_of_a_burst() {
        const BURST: usize = 8;
        let runtime = runtime(Arc::new(ThreadLoad::new()), Arc::default()).unwrap();
        let all_run = Arc::new(Barrier::new(BURST));
        let tasks = [(); BURST].map(|()| {
            let all_run = Arc::clone(&all_run);
            runtime.spawn_blocking(move || (thread::current().id(), all_run.wait()).0)
        });
        let of_burst = tasks.map(|task| runtime.block_on(task).unwrap());

        let met_new_thread = (0..40).any(|_| {
            thread::sleep(Duration::from_millis(250));
            let task = runtime.spawn_blocking(|| thread::current().id());
            !of_burst.contains(&runtime.block_on(task).unwrap())
        });
        assert!(met_new_thread);
    }
}
