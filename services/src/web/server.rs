//! Accepts connections on the runtime of its caller, and hands them to the threads of services. So a listener that is not
//! used costs no thread.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::body::Memory;
use super::connection::{Routes, Site};
use super::places::Places;
use crate::host::WebListener;
use crate::threads::Threads;

/// Pause after a connection could not be accepted, usually for lack of file handles.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Time that requests in progress get at a stop.
const STOP_GRACE: Duration = Duration::from_secs(1);

/// A listener that is served.
pub(crate) struct Server {
    url: String,
    /// The loop and each connection hold a receiver.
    stop: watch::Sender<()>,
}

impl Server {
    pub(crate) fn start(listener: WebListener, routes: impl Routes, threads: Threads) -> io::Result<Self> {
        let WebListener {
            socket,
            entrance,
            uses_tls,
            needs_login,
            schemes,
            host_names,
            public_url,
            allowed_origins,
            max_connections,
            memory_bytes,
        } = listener;
        let url = format!("{}://{}", if uses_tls { "https" } else { "http" }, socket.local_addr()?);
        socket.set_nonblocking(true)?;
        let host_names = (!needs_login).then_some(host_names);
        let public_origin = public_url.map(|url| url.origin().ascii_serialization());
        let site = Site {
            routes,
            entrance,
            uses_tls,
            schemes,
            host_names,
            public_origin,
            allowed_origins,
            memory: Memory::new(memory_bytes),
        };
        let (stop, stopped) = watch::channel(());
        let acceptor = Acceptor { site: Arc::new(site), places: Places::new(max_connections), threads, stop: stopped };
        tokio::spawn(acceptor.run(TcpListener::from_std(socket)?));
        Ok(Self { url, stop })
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// Closes the listener and the idle connections, and waits a moment for the others.
    pub(crate) async fn stop(self) {
        self.stop.send_replace(());
        // A stream of events never ends by itself.
        let _ = timeout(STOP_GRACE, self.stop.closed()).await;
    }
}

struct Acceptor<R> {
    site: Arc<Site<R>>,
    places: Arc<Places>,
    threads: Threads,
    stop: watch::Receiver<()>,
}

impl<R: Routes> Acceptor<R> {
    async fn run(mut self, listener: TcpListener) {
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                _ = self.stop.changed() => return,
            };
            if let Err(error) = accepted.and_then(|(stream, _)| self.hand_over(stream.into_std()?)) {
                tracing::warn!(%error, "a connection to the web listener was not accepted");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }

    fn hand_over(&self, stream: std::net::TcpStream) -> io::Result<()> {
        let (site, place, stop) = (self.site.clone(), self.places.take(), self.stop.clone());
        self.threads.runtime()?.spawn(async move {
            let served = tokio::select! {
                served = async { site.serve(TcpStream::from_std(stream)?, &place, stop).await } => served,
                () = place.lost() => Err(io::Error::other("it is closed to make room for another (web.max.connections)")),
            };
            if let Err(error) = served {
                tracing::debug!(%error, "a connection to the web listener was interrupted");
            }
        });
        Ok(())
    }
}
