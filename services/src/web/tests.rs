//! The listener over real sockets, with a node that admits every client and a service that counts a body's bytes.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use weir_client::ClientConfig;
use weir_protocol::acl::Operation;
use weir_protocol::compression::{Codec, compress};

use super::body::FREE_BYTES;
use super::connection::MAX_BUFFER_BYTES;
use super::*;
use crate::host::{Caller, Entrance, Peer, Resource, Secured, WebListener};
use crate::threads::{Threads, compute};

const MAX_BYTES: usize = 20_000;

struct Open;

impl Entrance for Open {
    fn secure(&self, stream: TcpStream) -> BoxFuture<'_, io::Result<Secured>> {
        Box::pin(async { Ok(Secured { stream: Box::new(stream), certificate_name: None }) })
    }

    fn log_in<'a>(
        &'a self,
        _: &'a Peer,
        _: Option<&'a [u8]>,
        _: &'static str,
    ) -> BoxFuture<'a, Option<Arc<dyn Caller>>> {
        Box::pin(async { Some(Arc::new(Open) as _) })
    }
}

impl Caller for Open {
    fn name(&self) -> &str {
        "ANONYMOUS"
    }

    fn address(&self) -> SocketAddr {
        ([127, 0, 0, 1], 0).into()
    }

    fn is_logged_in(&self) -> bool {
        true
    }

    fn may(&self, _: Operation, _: Resource<'_>) -> bool {
        true
    }

    fn authorise(&self, _: Operation, _: Resource<'_>) -> bool {
        true
    }

    fn note_change(&self, _: &str) {}

    fn client(&self) -> ClientConfig {
        ClientConfig::new(Vec::new())
    }
}

impl Routes for Open {
    async fn answer(&self, guest: &Guest<'_>, head: Head, body: Body) -> Result<Response, Refusal> {
        guest.log_in(&head, "test").await?;
        let fails = head.flag("fail");
        compute(move || assert!(!fails, "a planted fault")).await;
        Ok(json("application/json", &body.read(MAX_BYTES).await?.len()))
    }

    fn refusal_type(&self, _: &str) -> &'static str {
        "application/json"
    }

    fn is_for_other_origins(&self, _: &Head) -> bool {
        true
    }
}

struct Running {
    server: Server,
    threads: Threads,
}

impl Running {
    fn start(memory_bytes: usize) -> Self {
        let listener = WebListener {
            socket: std::net::TcpListener::bind("127.0.0.1:0").unwrap(),
            entrance: Arc::new(Open),
            uses_tls: false,
            needs_login: false,
            schemes: Vec::new(),
            host_names: Vec::new(),
            public_url: None,
            allowed_origins: Vec::new(),
            max_connections: 8,
            memory_bytes,
        };
        let threads = Threads::default();
        Self { server: Server::start(listener, Open, threads.clone()).unwrap(), threads }
    }

    async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.server.url().strip_prefix("http://").unwrap()).await.unwrap()
    }

    /// The status of the answer.
    async fn post(&self, path: &str, header: &str, body: &str) -> u16 {
        self.exchange(path, header, body.as_bytes()).await.0
    }

    /// The status and the body of the answer.
    async fn exchange(&self, path: &str, header: &str, body: &[u8]) -> (u16, String) {
        let (mut stream, mut answer) = (self.connect().await, String::new());
        let head = format!("POST {path} HTTP/1.1\r\nconnection: close\r\n{header}\r\n\r\n");
        stream.write_all(&[head.as_bytes(), body].concat()).await.unwrap();
        stream.read_to_string(&mut answer).await.unwrap();
        (answer.split(' ').nth(1).unwrap().parse().unwrap(), answer.split_once("\r\n\r\n").unwrap().1.to_owned())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.threads.stop();
    }
}

#[tokio::test]
async fn a_panic_of_a_service_fails_one_request() {
    let web = Running::start(MAX_BYTES);
    assert_eq!(web.post("/?fail=true", "host: localhost", "").await, 500);
    assert_eq!(web.post("/", "host: localhost", "").await, 200);
}

#[tokio::test]
async fn heads_and_bodies_beyond_their_limits_are_refused_before_they_end() {
    let web = Running::start(MAX_BYTES);
    assert_eq!(web.post("/", "content-length: 20001", "").await, 413);
    assert_eq!(web.post("/", "transfer-encoding: chunked", &"1\r\nx\r\n".repeat(40_000)).await, 413);
    assert_eq!(web.post("/", &format!("long: {}", "x".repeat(4 * MAX_BUFFER_BYTES)), "").await, 431);
    assert_eq!(web.post("/", "content-length: 20000", &"x".repeat(MAX_BYTES)).await, 200);
}

#[tokio::test]
async fn a_body_that_finds_no_memory_is_refused_and_others_give_theirs_back() {
    let web = Running::start(3);
    for (bytes, status) in [(FREE_BYTES + 4, 503), (FREE_BYTES + 3, 200), (FREE_BYTES + 3, 200)] {
        assert_eq!(web.post("/", &format!("content-length: {bytes}"), &"x".repeat(bytes)).await, status);
    }
}

#[tokio::test]
async fn pages_of_other_sites_are_refused() {
    let web = Running::start(MAX_BYTES);
    assert_eq!(web.post("/", "host: site.example", "").await, 403);
    assert_eq!(web.post("/", "sec-fetch-site: cross-site", "").await, 403);
}

#[tokio::test]
async fn silent_connections_make_way() {
    let (web, mut silent) = (Running::start(MAX_BYTES), Vec::new());
    for _ in 0..20 {
        silent.push(web.connect().await);
    }
    assert_eq!(web.post("/", "host: localhost", "").await, 200);
    assert_eq!(silent[0].read(&mut [0]).await.unwrap(), 0);
}

#[tokio::test]
async fn a_gzip_body_is_checked_and_its_plain_bytes_are_limited() {
    let web = Running::start(MAX_BYTES);
    let gzip = |bytes: usize| compress(Codec::Gzip, &vec![b'x'; bytes]).unwrap();
    let mut corrupt = gzip(5);
    *corrupt.iter_mut().nth_back(5).unwrap() ^= 1;
    for (encoding, body, status, words) in [
        ("gzip", gzip(MAX_BYTES), 200, "20000"),
        ("GZIP", [gzip(3), gzip(4)].concat(), 200, "7"),
        ("gzip", Vec::new(), 200, "0"),
        ("UTF-8", "\u{feff}ab".into(), 200, "2"),
        ("gzip", gzip(MAX_BYTES + 1), 413, "more than"),
        ("gzip", gzip(8 << 20), 413, "more than"),
        ("gzip", gzip(5)[..14].to_vec(), 400, "cut off"),
        ("gzip", corrupt, 400, "corrupt"),
        ("gzip", "plain text, and long enough for a header".into(), 400, "not gzip"),
        ("identity", gzip(5), 400, "send Content-Encoding: gzip"),
        ("br", "x".into(), 415, "Content-Encoding br"),
    ] {
        let header = format!("content-encoding: {encoding}\r\ncontent-length: {}", body.len());
        let answer = web.exchange("/", &header, &body).await;
        assert!(answer.0 == status && answer.1.contains(words), "{header}: {answer:?}");
    }
}

#[tokio::test]
async fn a_gzip_body_may_arrive_byte_by_byte() {
    let web = Running::start(MAX_BYTES);
    let body = compress(Codec::Gzip, &[b'x'; 1000]).unwrap().repeat(2);
    let chunks: Vec<u8> =
        body.iter().flat_map(|byte| [b'1', b'\r', b'\n', *byte, b'\r', b'\n']).chain(*b"0\r\n\r\n").collect();
    let answer = web.exchange("/", "content-encoding: gzip\r\ntransfer-encoding: chunked", &chunks).await;
    assert_eq!(answer, (200, "2000".to_owned()));
}
