//! Accepts connections from a listener's backlog and hands each to a network thread.
//!
//! Does little work per connection: a count and a choice of thread; socket options are inherited. Without free handles
//! it waits instead of spinning, and logs that once.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::address_rate::close_later;
use super::connection_quota::ConnectionQuota;
use super::listener::Listener;
use super::metrics::NetworkThreadMetrics;
use super::network_thread::{Accepted, Arrival};
use super::open_sockets::OpenSockets;
use super::placement::{self, ThreadView};
use super::thread_load::ThreadLoad;

/// Pause while the process or the host has no handles or memory for another connection.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(100);

/// Time after which a connection that its thread has not taken over is offered to another thread.
const HAND_OVER_LOOK: Duration = Duration::from_millis(250);

/// Ids of connections, unique in the process.
pub(super) static NEXT_CONNECTION_ID: AtomicU64 = AtomicU64::new(1);

/// A thread that connections can be handed to.
#[derive(Clone)]
pub(super) struct ThreadHandle {
    pub(super) accepted: mpsc::Sender<Arrival>,
    pub(super) metrics: Arc<NetworkThreadMetrics>,
    pub(super) load: Arc<ThreadLoad>,
    pub(super) sockets: Arc<OpenSockets>,
}

/// One listener's acceptor.
pub(super) struct Acceptor {
    pub(super) listener: Arc<Listener>,
    pub(super) quota: Arc<ConnectionQuota>,
    pub(super) threads: Arc<ArcSwap<Vec<ThreadHandle>>>,
    pub(super) stop: watch::Receiver<Option<Instant>>,
}

impl Acceptor {
    /// Accepts connections until the broker stops.
    pub(super) async fn run(self) {
        let mut stop = self.stop.clone();
        tokio::select! {
            _ = stop.wait_for(Option::is_some) => {}
            done = self.accept() => if let Err(error) = done {
                tracing::error!(listener = &*self.listener.name, %error, "no more connections are accepted");
            }
        }
    }

    async fn accept(&self) -> io::Result<()> {
        let mut exhausted = false;
        let socket = loop {
            match self.listener.socket.try_clone().and_then(TcpListener::from_std) {
                Err(error) if is_exhaustion(&error) => self.wait_for_handles(&error, &mut exhausted).await,
                socket => break socket?,
            }
        };
        loop {
            let accepted = socket.accept().await;
            match accepted.and_then(|(stream, peer)| Ok((stream.into_std()?, peer))) {
                Ok((stream, peer_address)) => {
                    exhausted = false;
                    self.admit(stream, peer_address).await;
                }
                Err(error) if is_exhaustion(&error) => self.wait_for_handles(&error, &mut exhausted).await,
                // The peer gave up while it waited, or accept reports a network error of that connection: continue with
                // the next one.
                Err(error) => tracing::debug!(listener = &*self.listener.name, %error, "a connection was not accepted"),
            }
        }
    }

    /// Waits a moment. Logs the reason the first time in a row.
    async fn wait_for_handles(&self, error: &io::Error, exhausted: &mut bool) {
        if !std::mem::replace(exhausted, true) {
            tracing::error!(
                listener = &*self.listener.name, %error,
                "cannot accept connections for lack of file handles or memory (see ulimit -n); retrying"
            );
        }
        tokio::time::sleep(EXHAUSTED_PAUSE).await;
    }

    async fn admit(&self, stream: TcpStream, peer_address: SocketAddr) {
        let listener = Arc::clone(&self.listener);
        if let Err(wait) = self.quota.admit(peer_address.ip(), listener.is_protected) {
            listener.metrics.refused.fetch_add(1, Ordering::Relaxed);
            tracing::info!(listener = &*listener.name, peer = %peer_address, "connection refused (connection_creation_rate)");
            return close_later(stream, wait);
        }
        // At a limit the connection waits here, accepted but not served, as in Kafka; later ones wait in the backlog.
        let slot = match self.quota.enter(&listener.name, peer_address.ip(), listener.is_protected).await {
            Ok(slot) => slot,
            Err(error) => {
                listener.metrics.refused.fetch_add(1, Ordering::Relaxed);
                tracing::info!(listener = &*listener.name, %error, "connection refused");
                return;
            }
        };
        listener.metrics.accepted.fetch_add(1, Ordering::Relaxed);
        let view = |thread: &ThreadHandle| ThreadView {
            load_permille: thread.load.permille(),
            connections: thread.metrics.connections.load(Ordering::Relaxed),
        };
        let id = NEXT_CONNECTION_ID.fetch_add(1, Ordering::Relaxed);
        let handshake = match &listener.pending_handshakes {
            Some(pending) => Some(pending.admit_handshake(id, slot.usage()).await),
            None => None,
        };
        loop {
            let threads = self.threads.load_full();
            let thread = &threads[placement::choose(&threads.iter().map(view).collect::<Vec<_>>())];
            // A thread that takes nothing over may be replaced meanwhile.
            match tokio::time::timeout(HAND_OVER_LOOK, thread.accepted.reserve()).await {
                Err(_) => continue,
                Ok(Err(_)) => return,
                Ok(Ok(place)) => {
                    thread.metrics.connections.fetch_add(1, Ordering::Relaxed);
                    let socket = thread.sockets.enter(&stream);
                    let accepted = Accepted { id, socket, stream, peer_address, listener, slot, handshake };
                    return place.send(Arrival::Accepted(accepted));
                }
            }
        }
    }
}

fn is_exhaustion(error: &io::Error) -> bool {
    use rustix::io::Errno;
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE | Errno::NOBUFS | Errno::NOMEM))
}
