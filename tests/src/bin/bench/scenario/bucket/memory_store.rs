//! An S3 server that keeps its objects in memory, and answers after a fixed delay. It verifies no signature or checksum.
//!
//! A cloud's store takes no CPU from the brokers. SeaweedFS on their machine takes more than they do.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use weir_tests::bucket::Head;

/// A running server. It ends when it is dropped.
pub(super) struct MemoryStore {
    pub(super) address: SocketAddr,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    objects: BTreeMap<String, Bytes>,
    puts: usize,
    is_silent: bool,
}

struct Answer {
    status: &'static str,
    /// Whole lines.
    headers: String,
    body: Bytes,
}

impl MemoryStore {
    pub(super) fn start(delay: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let store = Self { address: listener.local_addr()?, state: Arc::default() };
        let state = Arc::downgrade(&store.state);
        thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| state.strong_count() > 0) {
                let state = state.clone();
                thread::spawn(move || serve(&client, delay, &state));
            }
        });
        Ok(store)
    }

    pub(super) fn puts(&self) -> usize {
        lock(&self.state).puts
    }

    /// Leaves all later requests unanswered.
    pub(super) fn fall_silent(&self) {
        lock(&self.state).is_silent = true;
    }
}

impl Drop for MemoryStore {
    fn drop(&mut self) {
        self.state = Arc::default();
        // Wakes the thread that accepts.
        let _ = TcpStream::connect(self.address);
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

fn serve(mut client: &TcpStream, delay: Duration, state: &Weak<Mutex<State>>) -> io::Result<()> {
    client.set_nodelay(true)?;
    let mut requests = BufReader::new(client);
    loop {
        let head = Head::read(&mut requests)?;
        let mut content = vec![0; head.content_length().unwrap_or(0) as usize];
        requests.read_exact(&mut content)?;
        thread::sleep(delay);
        let Some(state) = state.upgrade().filter(|state| !lock(state).is_silent) else { continue };
        let Answer { status, headers, body } = lock(&state).answer(&head, content.into());
        let head = format!("HTTP/1.1 {status}\r\netag: \"0\"\r\ncontent-length: {}\r\n{headers}\r\n", body.len());
        client.write_all(head.as_bytes())?;
        client.write_all(&body)?;
    }
}

impl State {
    fn answer(&mut self, head: &Head, content: Bytes) -> Answer {
        let target = head.word(1).replace("%2F", "/");
        let (path, query) = target.split_once('?').unwrap_or((target.as_str(), ""));
        let key = path.splitn(3, '/').nth(2).unwrap_or_default();
        match head.word(0) {
            "GET" if key.is_empty() => Answer::new("200 OK", self.list(query)),
            "GET" => match self.objects.get(key) {
                Some(object) => range_of(object, head).unwrap_or_else(|| Answer::new("200 OK", object.clone())),
                None => Answer::new("404 Not Found", "<Error><Code>NoSuchKey</Code></Error>"),
            },
            "PUT" => {
                self.puts += 1;
                self.objects.insert(key.to_owned(), content);
                Answer::new("200 OK", "")
            }
            "DELETE" => {
                self.objects.remove(key);
                Answer::new("204 No Content", "")
            }
            _ => Answer::new("501 Not Implemented", "<Error><Code>NotImplemented</Code></Error>"),
        }
    }

    fn list(&self, query: &str) -> String {
        const MODIFIED: &str = "<LastModified>2020-01-01T00:00:00Z</LastModified>";

        let prefix = query.split('&').find_map(|pair| pair.strip_prefix("prefix=")).unwrap_or_default();
        let entries = self.objects.iter().filter_map(|(key, object)| {
            Some(match key.strip_prefix(prefix)?.split_once('/').filter(|_| query.contains("delimiter=")) {
                Some((folder, _)) => format!("<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>"),
                None => format!("<Contents><Key>{key}</Key><Size>{}</Size>{MODIFIED}</Contents>", object.len()),
            })
        });
        let entries: BTreeSet<String> = entries.collect();
        format!("<ListBucketResult>{}</ListBucketResult>", String::from_iter(entries))
    }
}

impl Answer {
    fn new(status: &'static str, body: impl Into<Bytes>) -> Self {
        Self { status, headers: String::new(), body: body.into() }
    }
}

/// `None` unless the request names a range that begins within the object.
fn range_of(object: &Bytes, head: &Head) -> Option<Answer> {
    let (first, last) = head.header("range")?.strip_prefix("bytes=")?.split_once('-')?;
    let first = first.parse::<usize>().ok()?;
    let last = last.parse::<usize>().ok()?.min(object.len().checked_sub(1)?);
    let headers = format!("content-range: bytes {first}-{last}/{}\r\n", object.len());
    (first <= last).then(|| Answer { status: "206 Partial Content", headers, body: object.slice(first..=last) })
}
