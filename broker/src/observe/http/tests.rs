//! Clients at a real socket, with a node that always answers the same.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use super::connections::{MAX_CONNECTIONS, MAX_HEADER_BYTES};
use super::*;

const METRICS: &str = "weir_topics 3\n# EOF\n";
const REMARK: &str = "a disk fills up";
const GET_METRICS: &str = "GET /metrics HTTP/1.1\r\nhost: weir\r\nconnection: close\r\n\r\n";

struct Node;

impl Monitored for Node {
    fn unreadiness(&self) -> Option<String> {
        None
    }

    fn remarks(&self) -> Vec<String> {
        vec![REMARK.to_owned()]
    }

    fn exposition(self: Arc<Self>) -> Text {
        Box::pin(async { METRICS.to_owned() })
    }
}

fn serve() -> (HttpServer, SocketAddr) {
    let server = HttpServer::start(Some(std::net::TcpListener::bind("127.0.0.1:0").unwrap())).unwrap();
    server.has_started(Arc::new(Node));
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
