//! An HTTP server around a model of a service. It keeps every request, and misbehaves when a test tells it to.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};
use weir_client::Offer;

use crate::certificates::Certificates;

/// A request as it arrived.
#[derive(Clone, Debug)]
pub struct Request {
    /// Such as `GET`.
    pub method: String,
    /// The path, without the query.
    pub path: String,
    /// The query, decoded.
    pub query: BTreeMap<String, String>,
    /// The bearer token.
    pub token: Option<String>,
    /// The body; null unless it is JSON and declared so.
    pub body: Value,
}

/// A server's reaction to a request.
#[derive(Clone, Debug)]
pub enum Reply {
    /// A status and a body; null stands for none.
    Json(u16, Value),
    /// These bytes, and the end of the connection.
    Raw(String),
    /// Nothing, until the client hangs up.
    Hang,
    /// A body without an end.
    Endless,
}

impl Reply {
    /// An error in the form that all three services have.
    pub fn failure(status: u16, message: &str) -> Reply {
        Reply::Json(status, json!({ "message": message }))
    }
}

/// The model of a service.
pub trait Service: Send + 'static {
    /// Carries a request out.
    fn answer(&mut self, request: &Request) -> Reply;
}

/// Runs before each request; a reply takes the place of the model's.
type Interference<S> = Box<dyn FnMut(&mut S, &Request) -> Option<Reply> + Send>;

/// The state of a server.
pub struct State<S> {
    /// The model.
    pub service: S,
    /// Every request so far.
    pub requests: Vec<Request>,
    /// Clients that have hung up on [`Reply::Hang`].
    pub hang_ups: usize,
    interference: Option<Interference<S>>,
}

/// A running server. It ends when it is dropped.
pub struct Server<S> {
    state: Option<Arc<Mutex<State<S>>>>,
    address: String,
}

trait Stream: Read + Write + Send {}
impl<T: Read + Write + Send> Stream for T {}

impl<S: Service> Server<S> {
    /// Serves on a free port of loopback; with TLS if there are certificates.
    pub fn on_loopback(service: S, certificates: Option<&Certificates>) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let tls = certificates.map(tls).transpose().map_err(io::Error::other)?;
        let address = format!("{}://{}", if tls.is_some() { "https" } else { "http" }, listener.local_addr()?);
        Ok(Self::start(service, address, move || {
            let (socket, _) = listener.accept()?;
            let Some(tls) = tls.clone() else { return Ok(Box::new(socket)) };
            Ok(Box::new(StreamOwned::new(ServerConnection::new(tls).map_err(io::Error::other)?, socket)))
        }))
    }

    /// Serves on a new Unix socket.
    pub fn on_socket(service: S, path: &Path) -> io::Result<Self> {
        let listener = UnixListener::bind(path)?;
        Ok(Self::start(service, path.display().to_string(), move || Ok(Box::new(listener.accept()?.0))))
    }

    fn start(service: S, address: String, accept: impl Fn() -> io::Result<Box<dyn Stream>> + Send + 'static) -> Self {
        let state = Arc::new(Mutex::new(State { service, requests: Vec::new(), hang_ups: 0, interference: None }));
        let weak = Arc::downgrade(&state);
        thread::spawn(move || {
            while let Some(stream) = accept().ok().filter(|_| weak.strong_count() > 0) {
                let weak = weak.clone();
                thread::spawn(move || serve(stream, &weak));
            }
        });
        Self { state: Some(state), address }
    }

    /// Its URL, or the path of its socket.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Its state. No request is served meanwhile.
    pub fn state(&self) -> MutexGuard<'_, State<S>> {
        lock(self.state.as_ref().expect("only the drop takes the state"))
    }

    /// Has `interference` run before each later request. Its reply takes the place of the model's.
    pub fn interfere(&self, interference: impl FnMut(&mut S, &Request) -> Option<Reply> + Send + 'static) {
        self.state().interference = Some(Box::new(interference));
    }
}

impl<S> Drop for Server<S> {
    fn drop(&mut self) {
        self.state = None;
        // Wakes the thread that accepts.
        let _ = match self.address.split_once("://") {
            Some((_, address)) => TcpStream::connect(address).map(drop),
            None => UnixStream::connect(&self.address).map(drop),
        };
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn tls(certificates: &Certificates) -> Result<Arc<ServerConfig>, crate::load::AnyError> {
    let pem = std::fs::read(certificates.keystore())?;
    let chain = CertificateDer::pem_slice_iter(&pem).collect::<Result<_, _>>()?;
    let config = Offer::default().builder(ServerConfig::builder_with_provider)?.with_no_client_auth();
    Ok(Arc::new(config.with_single_cert(chain, PrivateKeyDer::from_pem_slice(&pem)?)?))
}

fn serve<S: Service>(mut stream: Box<dyn Stream>, state: &Weak<Mutex<State<S>>>) -> io::Result<()> {
    let request = read_request(&mut BufReader::new(&mut stream))?;
    let Some(state) = state.upgrade() else { return Ok(()) };
    let reply = {
        let State { service, requests, interference, .. } = &mut *lock(&state);
        requests.push(request.clone());
        interference.as_mut().and_then(|it| it(service, &request)).unwrap_or_else(|| service.answer(&request))
    };
    match reply {
        Reply::Json(status, body) => {
            let body = if body.is_null() { String::new() } else { body.to_string() };
            stream
                .write_all(format!("HTTP/1.1 {status} \r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes())?;
        }
        Reply::Raw(bytes) => stream.write_all(bytes.as_bytes())?,
        Reply::Hang => {
            let _ = stream.read(&mut [0]);
            lock(&state).hang_ups += 1;
        }
        Reply::Endless => {
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
            io::copy(&mut io::repeat(b' '), &mut stream)?;
        }
    }
    stream.flush()
}

fn read_request(reader: &mut impl BufRead) -> io::Result<Request> {
    let lines = reader.by_ref().lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
    let lines: Vec<_> = lines.collect::<io::Result<_>>()?;
    let header = |name: &str| {
        let mut headers = lines.iter().filter_map(|line| line.split_once(": "));
        headers.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    };
    let first: Vec<_> = lines.iter().take(1).flat_map(|line| line.split(' ')).collect();
    let (&[method, target, "HTTP/1.1"], Some(_)) = (&first[..], header("host")) else {
        return Err(io::Error::other("not a request of HTTP/1.1"));
    };
    let mut body = vec![0; header("content-length").and_then(|length| length.parse().ok()).unwrap_or(0)];
    reader.read_exact(&mut body)?;
    let is_json = header("content-type") == Some("application/json");
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let query = query.split('&').filter_map(|pair| pair.split_once('='));
    Ok(Request {
        method: method.to_owned(),
        path: path.to_owned(),
        query: query.map(|(key, value)| (key.to_owned(), decoded(value))).collect(),
        token: header("authorization").and_then(|it| it.strip_prefix("Bearer ")).map(str::to_owned),
        body: serde_json::from_slice(&body).ok().filter(|_| is_json).unwrap_or_default(),
    })
}

/// ASCII text without its percent signs.
fn decoded(text: &str) -> String {
    let mut parts = text.split('%');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let (digits, rest) = part.split_at(2);
        format!("{text}{}{rest}", char::from(u8::from_str_radix(digits, 16).expect("two digits follow a percent sign")))
    })
}
