//! The HTTP listener: metrics and health, on a thread of their own, `weir-http`. A scrape therefore delays nothing else,
//! and is answered however busy the other threads are.
//!
//! `/metrics` returns Prometheus text. `/health/live` answers while the process runs. `/health/ready` answers 200 once
//! the broker is registered, unfenced and has its logs open (a node that is only a controller: while an active
//! controller is known), and 503 with the reason otherwise. All three answer as soon as the directories are open: a
//! start may have to wait for other nodes, and an orchestrator kills a node that does not answer.
//!
//! Two more routes let an orchestrator restart one node at a time. `/health/caught-up` answers like `/health/ready`, but
//! only once the node has caught up after its start. A later lag changes nothing: under a high load it could take every
//! node out of a load balancer. `/health/stoppable?wait=SECONDS` answers 200 as soon as the cluster can spare the node,
//! and else 503 after that time. If the cluster can never spare it, only `allow=outage` gets a 200.
//!
//! A node that is ready may have remarks, such as on a disk that fills up. They change nothing about the 200, because
//! orchestrators restart a node that is not ready, which would not help.
//!
//! On loopback it answers only to the node's own host names, so that no web page reads it through its visitor's browser.

mod connections;
#[cfg(test)]
mod tests;

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use tokio::time::{Instant, sleep};
use weir_broker::process::StartError;
use weir_broker::process::runtime_thread::RuntimeThread;
use weir_client::host::foreign_host;
use weir_config::definition::list;
use weir_config::{BrokerConfig, Settings, host_name, key};

/// Prometheus' text format, as OpenMetrics names it.
const METRICS_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
/// The longest wait that a request for `/health/stoppable` may ask for.
const MAX_STOP_WAIT_SECONDS: u64 = 3600;
/// Time between two looks at the cluster during that wait.
const STOP_LOOK_EVERY: Duration = Duration::from_millis(250);

/// A listener that is not served yet.
pub struct Bound {
    socket: std::net::TcpListener,
    /// The host names that it answers to on loopback.
    own_names: Arc<[String]>,
}

/// Binds the listener, if one is configured. A taken port fails the start only if the address was set explicitly.
pub fn bind(config: &BrokerConfig) -> Result<Option<Bound>, StartError> {
    let Some(address) = &config.http_listener else { return Ok(None) };
    match weir_os::check_port(address.as_str()).and_then(|()| std::net::TcpListener::bind(address.as_str())) {
        Ok(socket) => Ok(Some(Bound { socket, own_names: own_names(&config.settings) })),
        Err(error) if config.settings.set("http.listener").is_none() => {
            tracing::warn!(
                %error,
                address,
                "metrics and health are not served, because their default address is in use: http.listener names \
                 another"
            );
            Ok(None)
        }
        Err(source) => Err(StartError::Http { address: address.clone(), source }),
    }
}

/// A text that may take a moment.
pub type Text = Pin<Box<dyn Future<Output = String> + Send>>;

/// The harm of a stop, if there is any. Other nodes may have to be asked.
pub type Harm = Pin<Box<dyn Future<Output = Option<String>> + Send>>;

/// A node whose health and metrics are served.
pub trait Monitored: Send + Sync + 'static {
    /// The reason why the node does not serve, if it does not.
    fn unreadiness(&self) -> Option<String>;

    /// Sentences about a node that serves: what will need attention.
    fn remarks(&self) -> Vec<String> {
        Vec::new()
    }

    /// What a node that serves has yet to catch up with.
    fn backlog(&self) -> Option<String>;

    /// The harm that a stop would do now, and would not do later.
    fn harm_of_stop(&self) -> Harm;

    /// The harm that a stop would do at any time. No request waits for its end.
    fn outage_of_stop(&self) -> Option<String> {
        None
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
    pub(crate) fn start(listener: Option<Bound>) -> io::Result<Self> {
        let node = Arc::<Starting>::default();
        let address = listener.as_ref().and_then(|listener| listener.socket.local_addr().ok());
        let serve = |Bound { socket, own_names }| {
            let thread = RuntimeThread::spawn("weir-http")?;
            let mut routes = routes(node.clone());
            if address.is_some_and(|address| address.ip().to_canonical().is_loopback()) {
                routes = routes.layer(middleware::from_fn_with_state(own_names, check_host));
            }
            thread.handle().spawn(connections::serve(socket, routes));
            io::Result::Ok(thread)
        };
        let thread = listener.map(serve).transpose()?;
        Ok(Self { node, address, thread })
    }

    /// Serves the health and metrics of `node` from now on.
    pub(crate) fn has_started(&self, node: Arc<dyn Monitored>) {
        // Called once, by the start.
        let _ = self.node.started.set(node);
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
struct Starting {
    started: OnceLock<Arc<dyn Monitored>>,
    has_caught_up: AtomicBool,
}

impl Monitored for Starting {
    fn unreadiness(&self) -> Option<String> {
        match self.started.get() {
            Some(node) => node.unreadiness(),
            None => Some("the node is starting; its log says what it waits for".to_owned()),
        }
    }

    fn remarks(&self) -> Vec<String> {
        self.started.get().map_or_else(Vec::new, |node| node.remarks())
    }

    /// `None` for good, once the node has been seen without a backlog.
    fn backlog(&self) -> Option<String> {
        if self.has_caught_up.load(Ordering::Relaxed) {
            return None;
        }
        let backlog = self.started.get()?.backlog();
        self.has_caught_up.store(backlog.is_none(), Ordering::Relaxed);
        backlog
    }

    fn harm_of_stop(&self) -> Harm {
        match self.started.get() {
            Some(node) => node.harm_of_stop(),
            None => Box::pin(async { None }),
        }
    }

    fn outage_of_stop(&self) -> Option<String> {
        self.started.get()?.outage_of_stop()
    }

    /// Empty until the node has started.
    fn exposition(self: Arc<Self>) -> Text {
        match self.started.get() {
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
        .route("/health/caught-up", get(caught_up))
        .route("/health/stoppable", get(stoppable))
        .with_state(node)
}

fn own_names(settings: &Settings) -> Arc<[String]> {
    let bound = settings.text(key!("http.listener")).trim().rsplit_once(':').map(|(host, _)| host);
    list(settings.text(key!("web.host.names"))).chain(bound).map(str::to_owned).chain(host_name()).collect()
}

async fn check_host(State(own_names): State<Arc<[String]>>, request: Request, next: Next) -> Response {
    if let Some(name) = foreign_host(request.headers(), &own_names) {
        let message =
            format!("on loopback, this node answers only to its own names: add {name} to its web.host.names\n");
        return (StatusCode::FORBIDDEN, message).into_response();
    }
    next.run(request).await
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

async fn caught_up(State(node): State<Arc<dyn Monitored>>) -> (StatusCode, String) {
    match node.unreadiness().or_else(|| node.backlog()) {
        None => (StatusCode::OK, "caught up\n".to_owned()),
        Some(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
    }
}

/// The query of `/health/stoppable`.
#[derive(Default)]
struct StopQuery {
    wait_seconds: u64,
    allows_outage: bool,
}

impl StopQuery {
    fn parse(query: &str) -> Option<Self> {
        let mut parsed = Self::default();
        for parameter in query.split_terminator('&') {
            match parameter.split_once('=')? {
                ("wait", seconds) => parsed.wait_seconds = seconds.parse().ok()?,
                ("allow", "outage") => parsed.allows_outage = true,
                _ => return None,
            }
        }
        (parsed.wait_seconds <= MAX_STOP_WAIT_SECONDS).then_some(parsed)
    }
}

/// Whether the request is from the chart's restarter, whose rollout would never end unless it allowed an outage. The
/// restarter does not say so in the query, because the nodes that it upgrades may reject that parameter.
fn is_from_restarter(headers: &HeaderMap) -> bool {
    headers.get(header::USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"weir/"))
}

async fn stoppable(State(node): State<Arc<dyn Monitored>>, uri: Uri, headers: HeaderMap) -> (StatusCode, String) {
    let Some(query) = StopQuery::parse(uri.query().unwrap_or_default()) else {
        let usage = format!("the query may have wait=SECONDS, at most {MAX_STOP_WAIT_SECONDS}, and allow=outage\n");
        return (StatusCode::BAD_REQUEST, usage);
    };
    let deadline = Instant::now() + Duration::from_secs(query.wait_seconds);
    while let Some(harm) = node.harm_of_stop().await {
        if Instant::now() >= deadline {
            return (StatusCode::SERVICE_UNAVAILABLE, format!("{harm}\n"));
        }
        sleep(STOP_LOOK_EVERY).await;
    }
    match node.outage_of_stop() {
        None => (StatusCode::OK, "stoppable\n".to_owned()),
        Some(outage) if query.allows_outage || is_from_restarter(&headers) => {
            (StatusCode::OK, format!("stoppable\nbut {outage}\n"))
        }
        Some(outage) => {
            (StatusCode::SERVICE_UNAVAILABLE, format!("{outage}\nadd replicas, or accept that with allow=outage\n"))
        }
    }
}
