//! Clients at a real socket, with a node that answers what the test tells it.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use super::connections::{MAX_CONNECTIONS, MAX_HEADER_BYTES};
use super::*;

const METRICS: &str = "weir_topics 3\n# EOF\n";
const REMARK: &str = "a disk fills up";
const GET_METRICS: &str = "GET /metrics HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";

#[derive(Default)]
struct Node {
    is_behind: AtomicBool,
    is_needed: AtomicBool,
    is_irreplaceable: bool,
}

impl Monitored for Node {
    fn unreadiness(&self) -> Option<String> {
        None
    }

    fn remarks(&self) -> Vec<String> {
        vec![REMARK.to_owned()]
    }

    fn backlog(&self) -> Option<String> {
        self.is_behind.load(Ordering::Relaxed).then(|| "behind".to_owned())
    }

    fn harm_of_stop(&self) -> super::Harm {
        Box::pin(std::future::ready(self.is_needed.load(Ordering::Relaxed).then(|| "needed".to_owned())))
    }

    fn outage_of_stop(&self) -> Option<String> {
        self.is_irreplaceable.then(|| "a topic stops".to_owned())
    }

    fn exposition(self: Arc<Self>) -> Text {
        Box::pin(async { METRICS.to_owned() })
    }
}

fn serve() -> (HttpServer, SocketAddr) {
    serve_node(Arc::default())
}

fn serve_node(node: Arc<Node>) -> (HttpServer, SocketAddr) {
    let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let server = HttpServer::start(Some(Bound { socket, own_names: Arc::default() })).unwrap();
    server.has_started(node);
    let address = server.address().unwrap();
    (server, address)
}

/// Connects and sends `text`.
fn send(address: SocketAddr, text: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.write_all(text.as_bytes()).unwrap();
    stream
}

/// Everything that the server sends until it closes the connection.
fn answer(mut stream: TcpStream) -> String {
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    text
}

#[test]
fn two_scrapes_are_answered_beside_a_client_that_sent_half_a_request() {
    let (_server, address) = serve();
    let (half, rest) = GET_METRICS.split_at(GET_METRICS.len() / 2);
    let mut slow = send(address, half);
    let scrapes = [send(address, GET_METRICS), send(address, GET_METRICS)];
    for scrape in scrapes {
        assert!(answer(scrape).ends_with(METRICS));
    }
    slow.write_all(rest.as_bytes()).unwrap();
    assert!(answer(slow).ends_with(METRICS));
}

#[test]
fn a_node_that_serves_is_ready_whatever_there_is_to_remark() {
    let (_server, address) = serve();
    let said = answer(send(address, &GET_METRICS.replace("/metrics", "/health/ready")));
    assert!(said.starts_with("HTTP/1.1 200 ") && said.ends_with(&format!("\r\n\r\nready\n{REMARK}\n")), "{said}");
}

fn ask(address: SocketAddr, path: &str) -> TcpStream {
    send(address, &GET_METRICS.replace("/metrics", path))
}

fn status(request: TcpStream) -> String {
    answer(request).split(' ').nth(1).unwrap().to_owned()
}

#[test]
fn a_node_that_has_caught_up_once_stays_so() {
    let node = Arc::new(Node::default());
    let (_server, address) = serve_node(node.clone());
    for (is_behind, expected) in [(true, "503"), (false, "200"), (true, "200")] {
        node.is_behind.store(is_behind, Ordering::Relaxed);
        assert_eq!(status(ask(address, "/health/caught-up")), expected);
        assert_eq!(status(ask(address, "/health/ready")), "200");
    }
}

#[test]
fn a_stop_waits_until_the_node_can_be_spared_or_the_time_is_over() {
    let node = Arc::new(Node { is_needed: AtomicBool::new(true), ..Node::default() });
    let (_server, address) = serve_node(node.clone());
    let patient = ask(address, "/health/stoppable?wait=3600");
    for (query, expected) in [("", "503"), ("?wait=1", "503"), ("?wait=3601", "400"), ("?wiat=1", "400")] {
        assert_eq!(status(ask(address, &format!("/health/stoppable{query}"))), expected);
    }
    node.is_needed.store(false, Ordering::Relaxed);
    assert_eq!(status(patient), "200");
}

#[test]
fn a_stop_that_causes_an_outage_is_refused_at_once_unless_the_request_allows_that() {
    let node = Arc::new(Node { is_irreplaceable: true, ..Node::default() });
    let (_server, address) = serve_node(node.clone());
    let stoppable = |query| status(ask(address, &format!("/health/stoppable{query}")));
    let statuses = ["", "?wait=3600", "?allow=outage", "?wait=1&allow=outage", "?allow=all"].map(stoppable);
    assert_eq!(statuses, ["503", "503", "200", "200", "400"]);
    node.is_needed.store(true, Ordering::Relaxed);
    assert_eq!(stoppable("?allow=outage"), "503");
}

#[tokio::test]
async fn the_client_of_the_restarter_allows_an_outage() {
    use weir_client::http::{HttpClient, Limits, Proxies, Request, Url};
    let (_server, address) = serve_node(Arc::new(Node { is_irreplaceable: true, ..Node::default() }));
    let client =
        HttpClient::new(None, Proxies::default(), Limits { max_body_bytes: 4096, timeout: weir_wait::PATIENCE });
    let url = Url::parse(&format!("http://{address}/health/stoppable?wait=2")).unwrap();
    let request = Request { method: hyper::Method::GET, url, headers: HeaderMap::new(), body: None };
    assert_eq!(client.send(&request).await.unwrap().status, StatusCode::OK);
}

#[test]
fn at_the_limit_a_new_connection_takes_the_place_of_the_oldest() {
    let (_server, address) = serve();
    let mut silent: Vec<_> = (0..MAX_CONNECTIONS).map(|_| send(address, "")).collect();
    assert!(answer(send(address, GET_METRICS)).ends_with(METRICS));
    assert_eq!(answer(silent.remove(0)), "");
    let mut second = silent.remove(0);
    second.write_all(GET_METRICS.as_bytes()).unwrap();
    assert!(answer(second).ends_with(METRICS));
}

#[test]
fn a_header_that_does_not_end_is_refused() {
    let (_server, address) = serve();
    let mut endless = "GET /metrics HTTP/1.1\r\nx: ".to_owned();
    // Not a byte more: the server would close the connection with unread data, and the client lose the answer.
    endless.extend(std::iter::repeat_n('x', MAX_HEADER_BYTES - endless.len()));
    assert!(answer(send(address, &endless)).starts_with("HTTP/1.1 431 "));
}
