//! The HTTP listener: metrics and health, on a thread of their own, `weir-http`. A scrape therefore delays nothing else,
//! and is answered however busy the other threads are.
//!
//! `/metrics` returns Prometheus text. `/health/live` answers while the process runs. `/health/ready` answers 200 once
//! the broker is registered, unfenced and has its logs open (a node that is only a controller: while an active
//! controller is known), and 503 with the reason otherwise. All three answer as soon as the directories are open: a
//! start may have to wait for other nodes, and an orchestrator kills a node that does not answer.
//!
//! A node that is ready may have remarks, such as on a disk that fills up. They change nothing about the 200, because
//! orchestrators restart a node that is not ready, which would not help.

mod connections;
#[cfg(test)]
mod tests;

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;

use crate::config::BrokerConfig;
use crate::process::StartError;
use crate::process::runtime_thread::RuntimeThread;

/// Prometheus' text format, as OpenMetrics names it.
const METRICS_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Binds the listener, if one is configured. A taken port fails the start only if the address was set explicitly.
pub fn bind(config: &BrokerConfig) -> Result<Option<std::net::TcpListener>, StartError> {
    let Some(address) = &config.http_listener else { return Ok(None) };
    match std::net::TcpListener::bind(address.as_str()) {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if config.settings.set("http.listener").is_none() => {
            tracing::warn!(
                %error,
                address,
                "metrics and health are not served, because their default address is taken: http.listener names another"
            );
            Ok(None)
        }
        Err(source) => Err(StartError::Http { address: address.clone(), source }),
    }
}

/// A text that may take a moment.
pub type Text = Pin<Box<dyn Future<Output = String> + Send>>;

/// A node whose health and metrics are served.
pub trait Monitored: Send + Sync + 'static {
    /// The reason why the node does not serve, if it does not.
    fn unreadiness(&self) -> Option<String>;

    /// Sentences about a node that serves: what will need attention.
    fn remarks(&self) -> Vec<String> {
        Vec::new()
    }

    /// The node's metrics in Prometheus text.
    fn exposition(self: Arc<Self>) -> Text;
}

/// The HTTP server of a node. Dropping it ends its thread.
pub(crate) struct HttpServer {
    node: Arc<Starting>,
    address: Option<SocketAddr>,
    /// `None` if no listener is configured.
    thread: Option<RuntimeThread>,
}

impl HttpServer {
    /// Serves `listener`, if there is one. The node counts as alive, and as ready only after [`Self::has_started`].
    pub(crate) fn start(listener: Option<std::net::TcpListener>) -> io::Result<Self> {
        let node = Arc::<Starting>::default();
        let address = listener.as_ref().and_then(|listener| listener.local_addr().ok());
        let serve = |listener| {
            let thread = RuntimeThread::spawn("weir-http")?;
            thread.handle().spawn(connections::serve(listener, routes(node.clone())));
            io::Result::Ok(thread)
        };
        let thread = listener.map(serve).transpose()?;
        Ok(Self { node, address, thread })
    }

    /// Serves the health and metrics of `node` from now on.
    pub(crate) fn has_started(&self, node: Arc<dyn Monitored>) {
        // Called once, by the start.
        let _ = self.node.0.set(node);
    }

    /// The address that it serves.
    pub(crate) fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// Closes the listener and the connections soon, and does not wait for that.
    pub(crate) fn stop(&self) {
        self.thread.iter().for_each(RuntimeThread::stop);
    }
}

/// A node that may still be starting.
#[derive(Default)]
struct Starting(OnceLock<Arc<dyn Monitored>>);

impl Monitored for Starting {
    fn unreadiness(&self) -> Option<String> {
        match self.0.get() {
            Some(node) => node.unreadiness(),
            None => Some("the node is starting; its log says what it waits for".to_owned()),
        }
    }

    fn remarks(&self) -> Vec<String> {
        self.0.get().map_or_else(Vec::new, |node| node.remarks())
    }

    /// Empty until the node has started.
    fn exposition(self: Arc<Self>) -> Text {
        match self.0.get() {
            Some(node) => Arc::clone(node).exposition(),
            None => Box::pin(async { "# EOF\n".to_owned() }),
        }
    }
}

fn routes(node: Arc<dyn Monitored>) -> Router {
    Router::new()
        .route("/metrics", get(metrics))
        .route("/health/live", get(async || "live\n"))
        .route("/health/ready", get(ready))
        .with_state(node)
}

async fn metrics(State(node): State<Arc<dyn Monitored>>) -> impl IntoResponse {
    // Other connections have their turn between two requests that a client has sent at once.
    tokio::task::yield_now().await;
    ([(header::CONTENT_TYPE, METRICS_TYPE)], node.exposition().await)
}

async fn ready(State(node): State<Arc<dyn Monitored>>) -> (StatusCode, String) {
    match node.unreadiness() {
        None => (StatusCode::OK, [vec!["ready".to_owned()], node.remarks()].concat().join("\n") + "\n"),
        Some(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
    }
}
