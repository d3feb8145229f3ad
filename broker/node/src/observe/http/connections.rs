//! Connections of HTTP clients. Limits what a client can hold that is slow, silent or gone.
//!
//! Once [`MAX_CONNECTIONS`] are open, a new one takes the place of the oldest. So no client shuts out another, however
//! many connections it leaves behind.

use std::collections::VecDeque;
use std::time::Duration;

use axum::Router;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::AbortHandle;

/// The most connections that are open at a time.
pub(super) const MAX_CONNECTIONS: usize = 64;

/// Time in which a client must send the header of its next request. An idle connection is closed after it too.
const HEADER_TIMEOUT: Duration = Duration::from_secs(20);

/// Size of the largest request header.
pub(super) const MAX_HEADER_BYTES: usize = 16 * 1024;

/// Pause after a connection could not be accepted, usually for lack of file handles.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Serves `routes` until the future is dropped.
pub(super) async fn serve(listener: std::net::TcpListener, routes: Router) {
    let listener = match listener.set_nonblocking(true).and_then(|()| TcpListener::from_std(listener)) {
        Ok(listener) => listener,
        Err(error) => return tracing::error!(%error, "the HTTP listener cannot be served"),
    };
    let mut open = VecDeque::<AbortHandle>::with_capacity(MAX_CONNECTIONS);
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                open.retain(|connection| !connection.is_finished());
                if open.len() == MAX_CONNECTIONS
                    && let Some(oldest) = open.pop_front()
                {
                    oldest.abort();
                }
                open.push_back(tokio::spawn(serve_connection(stream, routes.clone())).abort_handle());
                // The connection runs before others can take its place.
                tokio::task::yield_now().await;
            }
            Err(error) => {
                tracing::warn!(%error, "a connection to the HTTP listener was not accepted");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn serve_connection(stream: TcpStream, routes: Router) {
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(MAX_HEADER_BYTES)
        .serve_connection(TokioIo::new(stream), TowerToHyperService::new(routes));
    if let Err(error) = connection.await {
        tracing::debug!(%error, "an HTTP connection was interrupted");
    }
}
