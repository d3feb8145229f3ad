//! A proxy in front of the S3 server. It notes every request, and causes the faults that a test asks for.
//!
//! It passes requests on unchanged, so their signatures stay valid.

use std::io::{self, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::Duration;

use super::message::{CALL_BYTES, Head};

/// The operations of S3 that brokers use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// PutObject.
    Put,
    /// GetObject and HeadObject.
    Get,
    /// ListObjectsV2.
    List,
    /// DeleteObject and DeleteObjects.
    Delete,
}

/// A request that has reached the proxy.
#[derive(Clone, Debug)]
pub struct Request {
    /// Its operation.
    pub verb: Verb,
    /// Its path and query.
    pub target: String,
    /// The size of its body.
    pub bytes: u64,
    /// Whether it has `If-Match` or `If-None-Match`.
    pub is_conditional: bool,
    /// The fault that it met.
    pub fault: Option<Fault>,
}

/// A misbehaviour of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The request is passed on after this time.
    Delay(Duration),
    /// The connection is closed, and the request is not carried out.
    Away,
    /// There is no answer, and the request is not carried out.
    Silence,
    /// The answer has this status and this error code of S3, and the request is not carried out.
    Refusal(u16, &'static str),
    /// The request is carried out, and the connection is closed without an answer.
    LostAnswer,
    /// The connection is closed in the middle of the answer's body.
    CutBody,
    /// A listing names its objects in reverse order.
    ReversedListing,
}

impl Fault {
    /// S3's answer to a client that sends too many requests.
    pub const SLOW_DOWN: Fault = Fault::Refusal(503, "SlowDown");
}

/// Decides the fault of each request.
type Rule = Box<dyn FnMut(&Request) -> Option<Fault> + Send>;

struct State {
    rule: Rule,
    requests: Vec<Request>,
}

/// A running proxy. It ends when it is dropped.
pub struct Proxy {
    address: SocketAddr,
    state: Option<Arc<Mutex<State>>>,
}

impl Proxy {
    /// Starts a proxy for `server` on a free port of loopback. It causes no faults yet.
    pub fn start(server: SocketAddr) -> io::Result<Proxy> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let state = Arc::new(Mutex::new(State { rule: Box::new(|_| None), requests: Vec::new() }));
        let (address, weak) = (listener.local_addr()?, Arc::downgrade(&state));
        thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| weak.strong_count() > 0) {
                let weak = weak.clone();
                thread::spawn(move || serve(&client, server, &weak));
            }
        });
        Ok(Proxy { address, state: Some(state) })
    }

    /// The address that brokers take for the store's.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Has `rule` decide the fault of each later request.
    pub fn cause(&self, rule: impl FnMut(&Request) -> Option<Fault> + Send + 'static) {
        self.state().rule = Box::new(rule);
    }

    /// Has every later request meet `fault`.
    pub fn always(&self, fault: Fault) {
        self.cause(move |_| Some(fault));
    }

    /// Ends all faults.
    pub fn heal(&self) {
        self.cause(|_| None);
    }

    /// All requests so far.
    pub fn requests(&self) -> Vec<Request> {
        self.state().requests.clone()
    }

    /// The number of requests of one operation so far.
    pub fn count(&self, verb: Verb) -> usize {
        self.state().requests.iter().filter(|request| request.verb == verb).count()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.as_ref().expect("only the drop takes the state").lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.state = None;
        // Wakes the thread that accepts.
        let _ = TcpStream::connect(self.address);
    }
}

/// Serves the requests of one connection. Returning closes it.
fn serve(mut client: &TcpStream, server: SocketAddr, state: &Weak<Mutex<State>>) -> io::Result<()> {
    client.set_nodelay(true)?;
    let mut from_client = BufReader::new(client);
    loop {
        let head = Head::read(&mut from_client)?;
        let body = head.read_body(&mut from_client)?;
        let Some(fault) = state.upgrade().map(|state| note(&state, &head, body.len())) else { return Ok(()) };
        match fault {
            Some(Fault::Away) => return Ok(()),
            Some(Fault::Silence) => return io::copy(&mut from_client, &mut io::sink()).map(drop),
            Some(Fault::Refusal(status, code)) => {
                let body =
                    format!("<?xml version=\"1.0\"?><Error><Code>{code}</Code><Message>{code}</Message></Error>");
                write!(client, "HTTP/1.1 {status} {code}\r\ncontent-length: {}\r\n\r\n{body}", body.len())?;
                continue;
            }
            Some(Fault::Delay(delay)) => thread::sleep(delay),
            _ => {}
        }
        let mut to_server = TcpStream::connect(server)?;
        to_server.set_nodelay(true)?;
        head.write(&mut to_server)?;
        body.chunks(CALL_BYTES).try_for_each(|piece| to_server.write_all(piece))?;
        let mut from_server = BufReader::with_capacity(256 << 10, to_server);
        let answer = Head::read(&mut from_server)?;
        let length = if head.word(0) == "HEAD" { Some(0) } else { answer.content_length() };
        match (fault, length) {
            (Some(Fault::LostAnswer), _) => return Ok(()),
            (None | Some(Fault::Delay(_)), Some(length)) | (_, Some(length @ 0)) => {
                answer.write(&mut client)?;
                io::copy(&mut from_server.take(length), &mut client)?;
            }
            _ => {
                let mut body = answer.read_body(&mut from_server)?;
                if fault == Some(Fault::ReversedListing) {
                    body = reversed(&String::from_utf8_lossy(&body)).into_bytes();
                }
                answer.with_length(body.len()).write(&mut client)?;
                if fault == Some(Fault::CutBody) {
                    return client.write_all(&body[..body.len() / 2]);
                }
                client.write_all(&body)?;
            }
        }
    }
}

/// Notes a request, and returns its fault.
fn note(state: &Mutex<State>, head: &Head, bytes: usize) -> Option<Fault> {
    let target = head.word(1).to_owned();
    let verb = match head.word(0) {
        "PUT" => Verb::Put,
        "POST" | "DELETE" => Verb::Delete,
        _ if target.contains("list-type=") => Verb::List,
        _ => Verb::Get,
    };
    let is_conditional = head.header("if-match").or(head.header("if-none-match")).is_some();
    let request = Request { verb, target, bytes: bytes as u64, is_conditional, fault: None };
    let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
    let fault = (state.rule)(&request);
    state.requests.push(Request { fault, ..request });
    fault
}

/// A listing with its objects in reverse order.
fn reversed(listing: &str) -> String {
    const END: &str = "</Contents>";
    let (Some(first), Some(last)) = (listing.find("<Contents>"), listing.rfind(END)) else { return listing.to_owned() };
    let (before, objects, after) = (&listing[..first], &listing[first..last + END.len()], &listing[last + END.len()..]);
    let mut objects: Vec<&str> = objects.split_inclusive(END).collect();
    objects.reverse();
    format!("{before}{}{after}", objects.concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reversed_listing_keeps_everything_but_the_order() {
        let listing = "<L><Contents>a</Contents><Contents>b</Contents><N>2</N></L>";
        assert_eq!(reversed(listing), "<L><Contents>b</Contents><Contents>a</Contents><N>2</N></L>");
        assert_eq!(reversed("<L></L>"), "<L></L>");
    }
}
