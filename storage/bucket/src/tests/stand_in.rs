//! A server on loopback that answers by a function, and keeps the requests.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use weir_client::http::{Proxies, Url};

use crate::{Bucket, BucketConfig, CredentialSource, Keys, PayloadCheck, Retries, S3Config};

#[derive(Clone, Debug)]
pub(super) struct Request {
    /// Method and path.
    pub(super) line: String,
    head: String,
    pub(super) body: Vec<u8>,
}

impl Request {
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

pub(super) enum Reply {
    /// Sends these bytes, and waits for the next request.
    Send(Vec<u8>),
    /// Sends these bytes, and closes the connection.
    Close(Vec<u8>),
    /// Sends these bytes once the test has given a permit.
    Hold(Arc<Semaphore>, Vec<u8>),
}

/// A whole answer. Each of `headers` ends with a line end.
pub(super) fn answer(status: u16, headers: &str, body: impl AsRef<[u8]>) -> Vec<u8> {
    let head = format!("HTTP/1.1 {status} \r\netag: \"1\"\r\ncontent-length: {}\r\n{headers}\r\n", body.as_ref().len());
    [head.as_bytes(), body.as_ref()].concat()
}

pub(super) fn ok(body: impl AsRef<[u8]>) -> Reply {
    Reply::Send(answer(200, "", body))
}

pub(super) struct StandIn {
    pub(super) url: Url,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl StandIn {
    /// `reply` gets the number of earlier requests too.
    pub(super) async fn start(reply: impl Fn(usize, &Request) -> Reply + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let stand_in = Self { url, requests: Arc::default() };
        let (requests, reply) = (stand_in.requests.clone(), Arc::new(reply));
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                let (requests, reply, mut socket) = (requests.clone(), reply.clone(), BufReader::new(socket));
                tokio::spawn(async move {
                    while let Some(request) = read(&mut socket).await {
                        let turn = requests.lock().len();
                        requests.lock().push(request.clone());
                        let reply = reply(turn, &request);
                        if let Reply::Hold(gate, _) = &reply {
                            gate.acquire().await.unwrap().forget();
                        }
                        let (Reply::Send(bytes) | Reply::Close(bytes) | Reply::Hold(_, bytes)) = &reply;
                        if socket.write_all(bytes).await.is_err() || matches!(reply, Reply::Close(_)) {
                            break;
                        }
                    }
                });
            }
        });
        stand_in
    }

    pub(super) fn requests(&self) -> Vec<Request> {
        self.requests.lock().clone()
    }

    pub(super) async fn until_requests(&self, count: usize) {
        let arrived = async {
            while self.requests().len() < count {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), arrived).await.expect("the requests arrive");
    }

    pub(super) fn lines(&self) -> Vec<String> {
        self.requests().into_iter().map(|request| request.line).collect()
    }

    /// The bucket `s3://weir/pre/fix` in this server.
    pub(super) fn config(&self) -> S3Config {
        let keys = Keys { id: "KEY".into(), secret: "hunter2".into(), token: Some("hunter2-token".into()) };
        S3Config {
            bucket: "weir".into(),
            prefix: "pre/fix".into(),
            endpoint: self.url.clone(),
            region: "us-east-1".into(),
            is_path_style: true,
            credentials: CredentialSource::Keys(keys),
            ca_file: None,
            proxies: Proxies::default(),
            payload_check: PayloadCheck::Crc64Nvme,
            server_encryption: None,
            timeout: Duration::from_secs(60),
        }
    }

    pub(super) fn bucket(&self) -> Bucket {
        open(self.config())
    }
}

pub(super) fn open(config: S3Config) -> Bucket {
    Bucket::open_with(&BucketConfig::S3(Box::new(config)), None, Retries::Quick).unwrap()
}

async fn read(socket: &mut BufReader<TcpStream>) -> Option<Request> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        socket.read_line(&mut head).await.ok().filter(|bytes| *bytes > 0)?;
    }
    let mut request = Request { line: head.split(" HTTP/").next()?.to_owned(), head, body: Vec::new() };
    request.body = vec![0; request.header("content-length").map_or(0, |length| length.parse().unwrap())];
    socket.read_exact(&mut request.body).await.ok()?;
    Some(request)
}
