//! Connections of clients inside this process: each is a socket pair, of which a network thread serves one end.
//!
//! That thread is not one of the listeners'. It starts with the first connection, and outlives theirs at a stop, so that
//! the node can still write when its other clients are gone. The listeners' limits on connections do not apply, and
//! their counters leave these connections out.

use std::cell::{Cell, OnceCell};
use std::future::poll_fn;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::net::TcpStream;
use weir_config::SecurityProtocol;

use super::acceptor::NEXT_CONNECTION_ID;
use super::config::NetworkConfig;
use super::connection::ConnectionTask;
use super::connection_use::ConnectionUse;
use super::context::{Connection, ConnectionContext, InProcessClient};
use super::frame_reader::FrameReader;
use super::handler::Handler;
use super::metrics::ListenerMetrics;
use super::network_thread::{Arrival, Membership, ThreadShared};
use super::open_sockets::OpenSockets;
use super::server::{BoundNetwork, Network};
use super::threads::SuperviseThreads;
use super::transport::{PlaintextTransport, Transport};

/// The most connections at a time. A further one is refused.
const MAX_CONNECTIONS: u64 = 4096;
/// The address of an end that has none.
const NO_ADDRESS: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// The network for clients inside this process.
pub(crate) struct InProcessNetwork<H> {
    /// Has the name of the listener whose addresses these clients are told.
    listener: Arc<ListenerMetrics>,
    stage: Mutex<Stage<H>>,
}

enum Stage<H> {
    Unused(Box<NetworkConfig>, Arc<H>),
    Running(Network<H>),
    Stopped,
}

/// One end of a socket pair, on its way to the network thread.
pub(super) struct Paired {
    stream: UnixStream,
    client: InProcessClient,
    listener: Arc<ListenerMetrics>,
    sockets: Arc<OpenSockets>,
}

impl<H: Handler> InProcessNetwork<H> {
    /// A network with the settings of `beside`. `handler` sees its connections as those of `listener`.
    pub(crate) fn new(beside: &BoundNetwork, listener: &str, handler: Arc<H>) -> Self {
        let config = NetworkConfig { thread_name: "weir-inner", network_threads: 1, ..beside.config.clone() };
        let stage = Mutex::new(Stage::Unused(Box::new(config), handler));
        Self { listener: Arc::new(ListenerMetrics::new(listener.into())), stage }
    }

    /// Opens a connection of `client`, and returns the client's end, which belongs to the caller's runtime.
    pub(crate) fn connect(&self, client: InProcessClient) -> io::Result<tokio::net::UnixStream> {
        let mut stage = self.stage.lock();
        if let Stage::Unused(config, handler) = &*stage {
            let unbound = BoundNetwork::bind(NetworkConfig::clone(config), Vec::new()).map_err(io::Error::other)?;
            *stage = Stage::Running(unbound.start(handler.clone())?);
        }
        let Stage::Running(network) = &*stage else { return Err(io::Error::other("this node has stopped")) };
        let thread = network.threads.first();
        if thread.metrics.connections.load(Ordering::Relaxed) >= MAX_CONNECTIONS {
            return Err(io::Error::other(format!(
                "the services of this node have {MAX_CONNECTIONS} connections to it"
            )));
        }
        let place = thread.accepted.try_reserve().map_err(|_| io::Error::other("too many connections at once"))?;
        let (stream, of_client) = UnixStream::pair()?;
        stream.set_nonblocking(true)?;
        of_client.set_nonblocking(true)?;
        thread.metrics.connections.fetch_add(1, Ordering::Relaxed);
        let (listener, sockets) = (self.listener.clone(), thread.sockets.clone());
        place.send(Arrival::Paired(Paired { stream, client, listener, sockets }));
        tokio::net::UnixStream::from_std(of_client)
    }

    /// Stops as [`Network::shutdown`] does, and refuses later connections.
    pub(crate) fn shutdown(&self) {
        if let Some(network) = self.take() {
            network.shutdown();
        }
    }

    /// Stops without waiting for the thread, which a disk may hold.
    pub(crate) fn abandon(&self) {
        drop(self.take());
    }

    /// Whether no thread has been started.
    pub(crate) fn is_unused(&self) -> bool {
        matches!(*self.stage.lock(), Stage::Unused(..))
    }

    fn take(&self) -> Option<Network<H>> {
        match std::mem::replace(&mut *self.stage.lock(), Stage::Stopped) {
            Stage::Running(network) => Some(network),
            Stage::Unused(..) | Stage::Stopped => None,
        }
    }
}

impl<H: Handler> SuperviseThreads for InProcessNetwork<H> {
    fn look(&self, now: Instant) {
        if let Stage::Running(network) = &*self.stage.lock() {
            network.threads.look(now);
        }
    }

    fn replace_held(&self, now: Instant, patience: Duration) -> usize {
        match &*self.stage.lock() {
            Stage::Running(network) => network.threads.replace_held(now, patience),
            Stage::Unused(..) | Stage::Stopped => 0,
        }
    }
}

/// Serves a connection until it ends.
pub(super) async fn serve<H: Handler>(paired: Paired, thread: Rc<ThreadShared>, handler: Arc<H>) {
    let Paired { stream, client, listener, sockets } = paired;
    let now = tokio::time::Instant::now();
    let usage = Arc::new(ConnectionUse::new(now, now));
    usage.begins(poll_fn(|context| Poll::Ready(context.waker().clone())).await);
    let _membership = Membership::enter(thread.clone(), listener.clone(), usage.clone());
    // The transport makes only system calls that every stream socket has.
    let stream = match TcpStream::from_std(OwnedFd::from(stream).into()) {
        Ok(stream) => stream,
        Err(error) => return tracing::warn!(%error, "a connection inside this node cannot be served"),
    };
    let socket = sockets.enter(&stream);
    let transport = Transport::Plaintext(PlaintextTransport::new(stream, socket));
    let context = ConnectionContext {
        id: NEXT_CONNECTION_ID.fetch_add(1, Ordering::Relaxed),
        listener: listener.name.clone(),
        security_protocol: SecurityProtocol::Plaintext,
        local_address: NO_ADDRESS,
        peer_address: match &client {
            InProcessClient::Node => NO_ADDRESS,
            InProcessClient::User(user) => user.address,
        },
        client_host: OnceCell::new(),
        peer_certificates: Vec::new(),
        certificate_name: None,
        in_process: Some(Box::new(client)),
        holds: Cell::new(0),
        muted_until: Cell::new(None),
        reads_to_end: Cell::new(false),
        backlog: Default::default(),
    };
    let connection = Rc::new(Connection { state: handler.connected(&context), context });
    let reader = FrameReader::new(thread.config.socket_request_max_bytes, thread.reservation());
    let reason = Box::pin(ConnectionTask::new(transport, reader, None, handler, connection, thread, usage).run()).await;
    tracing::debug!(%reason, "a connection inside this node has closed");
}
