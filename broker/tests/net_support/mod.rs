//! A toy handler whose requests are words, and a network that serves it.
#![allow(dead_code, unreachable_pub, missing_docs)]

use std::collections::{HashMap, HashSet};
use std::future::poll_fn;
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Poll, Waker};
use std::time::{Duration, Instant};

use bytes::{BufMut, Bytes, BytesMut};
use weir_broker::net::{
    BoundNetwork, Chunk, Connection, ConnectionContext, Dispatch, FileSlice, Frame, Handler, ListenerConfig,
    ListenerSecurity, Network, NetworkConfig, NetworkMetrics, Response,
};
use weir_storage::data_file::DataFile;
use weir_storage::encryption::Keyring;
use weir_wait::{PATIENCE, matching, until};

pub const FILE_BYTES: usize = 8_000_000;

/// Answers `echo X`, `wait X` (until released), `patch X`, `file AT LENGTH`, `encrypted AT LENGTH`,
/// `mixed COUNT LENGTH`, `certificates`, `mute MS` (with a throttle time), `none`, `close` and `stubborn` (never).
pub struct ToyHandler {
    state: Mutex<State>,

    file: Arc<DataFile>,
    /// The same content in an encrypted file, which is not in the page cache at first.
    encrypted: OnceLock<Arc<DataFile>>,
    content: Vec<u8>,
}

#[derive(Default)]
struct State {
    seen: Vec<String>,
    parked: usize,
    disconnected: usize,
    released: HashSet<String>,
    release_all: bool,
    wakers: HashMap<String, Waker>,
}

/// Counts a parked answer as long as it exists.
struct Parked(Arc<ToyHandler>);

impl Drop for Parked {
    fn drop(&mut self) {
        self.0.change(|state| state.parked -= 1);
    }
}

impl ToyHandler {
    pub fn new() -> ToyHandler {
        let content: Vec<u8> = (0..FILE_BYTES as u64).map(|n| (n * n / 7 + n) as u8).collect();
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(&content).unwrap();
        ToyHandler { state: Mutex::default(), file: Arc::new(file.into()), encrypted: OnceLock::new(), content }
    }

    fn change<R>(&self, change: impl FnOnce(&mut State) -> R) -> R {
        change(&mut self.state.lock().unwrap())
    }

    /// Waits until this many requests have been dispatched.
    pub fn arrived(&self, requests: usize) {
        until("the requests", || matching(self.state.lock().unwrap().seen.len(), |seen| *seen >= requests));
    }

    /// Waits until this many answers are parked.
    pub fn parked(&self, answers: usize) {
        until("the parked answers", || matching(self.state.lock().unwrap().parked, |parked| *parked == answers));
    }

    /// Waits until this many connections have ended.
    pub fn disconnected(&self, connections: usize) {
        until("the ends", || matching(self.state.lock().unwrap().disconnected, |ended| *ended >= connections));
    }

    pub fn seen(&self) -> Vec<String> {
        self.state.lock().unwrap().seen.clone()
    }

    /// Releases the answer of `wait name`.
    pub fn release(&self, name: &str) {
        let waker = self.change(|state| {
            state.released.insert(name.to_owned());
            state.wakers.remove(name)
        });
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    pub fn file_content(&self, at: u64, length: u32) -> &[u8] {
        &self.content[at as usize..][..length as usize]
    }

    /// The answer to `mixed`.
    pub fn mixed_content(&self, count: u64, length: u32) -> Vec<u8> {
        (0..count)
            .flat_map(|n| [format!("part {n}:").as_bytes(), self.file_content(n * 1000, length)].concat())
            .collect()
    }

    fn encrypted_slice(&self, position: u64, length: u32) -> Chunk {
        let file = self.encrypted.get_or_init(|| {
            let (folder, keyring) = (tempfile::tempdir().unwrap(), Keyring::new([1; 32]));
            let path = folder.path().join(format!("0.{}.log", keyring.new_salt()));
            let written = DataFile::create(&path, Some(&keyring)).unwrap();
            written.write_all_at(&self.content, 0).and_then(|()| written.sync_all()).unwrap();
            rustix::fs::fadvise(std::fs::File::open(&path).unwrap(), 0, None, rustix::fs::Advice::DontNeed).unwrap();
            Arc::new(DataFile::open(&path, Some(&keyring)).unwrap())
        });
        Chunk::Records(FileSlice { file: Arc::clone(file), position, length })
    }

    fn slice(&self, position: u64, length: u32) -> Chunk {
        Chunk::Records(FileSlice { file: Arc::clone(&self.file), position, length })
    }
}

/// The handler that the network uses: the toy behind an `Arc`, which its futures share.
pub struct Toy(pub Arc<ToyHandler>);

impl Handler for Toy {
    type State = ();

    fn connected(&self, _context: &ConnectionContext) {}

    fn dispatch(&self, connection: &Rc<Connection<()>>, mut frame: Frame) -> Dispatch {
        let handler = &self.0;
        let body = frame.share();
        let split = body.iter().position(|&byte| byte == b' ').unwrap_or(body.len());
        let (word, rest) = (body.slice(..split), body.slice((split + 1).min(body.len())..));
        let shown = String::from_utf8_lossy(&body[..body.len().min(60)]).into_owned();
        handler.change(|state| state.seen.push(shown));
        let numbers = || {
            let text = String::from_utf8(rest.to_vec()).unwrap();
            let (first, second) = text.split_once(' ').unwrap();
            (first.parse::<u64>().unwrap(), second.parse::<u32>().unwrap())
        };
        match &word[..] {
            b"echo" => Dispatch::Ready(framed(&rest).into()),
            b"patch" => {
                let range = frame.range_of(&rest).unwrap();
                drop((body, word, rest));
                frame.unshare().unwrap()[range.clone()].fill(b'y');
                Dispatch::Ready(framed(&frame.as_slice()[range]).into())
            }
            b"wait" => Dispatch::Waiting(wait(Arc::clone(handler), String::from_utf8(rest.to_vec()).unwrap())),
            b"file" => {
                let (at, length) = numbers();
                let header = Bytes::copy_from_slice(&length.to_be_bytes());
                Dispatch::Ready([Chunk::Bytes(header), handler.slice(at, length)].into_iter().collect())
            }
            b"encrypted" => {
                let (at, length) = numbers();
                let header = Bytes::copy_from_slice(&length.to_be_bytes());
                Dispatch::Ready([Chunk::Bytes(header), handler.encrypted_slice(at, length)].into_iter().collect())
            }
            b"mixed" => {
                let (count, length) = numbers();
                let mut chunks = vec![Chunk::Bytes(Bytes::new())];
                for n in 0..count {
                    chunks.push(Chunk::Bytes(Bytes::from(format!("part {n}:"))));
                    chunks.push(handler.slice(n * 1000, length));
                }
                let total: usize = chunks.iter().map(Chunk::len).sum();
                chunks[0] = Chunk::Bytes(Bytes::copy_from_slice(&(total as u32).to_be_bytes()));
                Dispatch::Ready(chunks.into())
            }
            b"certificates" => {
                Dispatch::Ready(framed(connection.peer_certificates.len().to_string().as_bytes()).into())
            }
            b"mute" => {
                let throttle_time = Duration::from_millis(std::str::from_utf8(&rest).unwrap().parse().unwrap());
                Dispatch::Ready(Response::from(framed(b"muted")).then_mute(throttle_time))
            }
            b"none" => Dispatch::None,
            b"stubborn" => Dispatch::Waiting(Box::pin(std::future::pending())),
            _ => Dispatch::Close,
        }
    }

    fn disconnected(&self, _connection: &Connection<()>) {
        self.0.change(|state| state.disconnected += 1);
    }

    fn shutting_down(&self) {
        let wakers = self.0.change(|state| {
            state.release_all = true;
            std::mem::take(&mut state.wakers)
        });
        wakers.into_values().for_each(Waker::wake);
    }
}

fn wait(handler: Arc<ToyHandler>, name: String) -> std::pin::Pin<Box<dyn Future<Output = Response>>> {
    handler.change(|state| state.parked += 1);
    let parked = Parked(Arc::clone(&handler));
    Box::pin(async move {
        let _parked = parked;
        poll_fn(|context| {
            let mut state = handler.state.lock().unwrap();
            if state.release_all || state.released.contains(&name) {
                return Poll::Ready(());
            }
            state.wakers.insert(name.clone(), context.waker().clone());
            Poll::Pending
        })
        .await;
        framed(name.as_bytes()).into()
    })
}

fn framed(body: &[u8]) -> BytesMut {
    let mut bytes = BytesMut::with_capacity(4 + body.len());
    bytes.put_u32(body.len() as u32);
    bytes.put_slice(body);
    bytes
}

/// A frame around `body`.
pub fn frame(body: &[u8]) -> Vec<u8> {
    framed(body).to_vec()
}

/// A request frame with these words.
pub fn request(words: &str) -> Vec<u8> {
    frame(words.as_bytes())
}

/// Reads the next answer.
pub fn read_frame(stream: &mut impl Read) -> Vec<u8> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).unwrap();
    let mut body = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut body).unwrap();
    body
}

/// Whether the peer closes the connection without another byte. A read timeout fails the test instead of hanging it.
pub fn is_closed(client: &mut TcpStream) -> bool {
    match client.read(&mut [0]) {
        Ok(0) => true,
        Err(error) if error.kind() == ErrorKind::ConnectionReset => true,
        other => panic!("not closed: {other:?}"),
    }
}

/// A listener on a free port.
pub fn listener(name: &str, security: ListenerSecurity) -> ListenerConfig {
    ListenerConfig {
        name: Arc::from(name),
        host: "127.0.0.1".to_owned(),
        port: 0,
        security,
        uses_sasl: false,
        is_protected: false,
    }
}

/// A running network with a toy handler; stops when dropped.
pub struct Server {
    pub handler: Arc<ToyHandler>,
    addresses: Vec<SocketAddr>,
    network: Option<Network<Toy>>,
}

impl Server {
    pub fn start() -> Server {
        Server::start_with(NetworkConfig::default())
    }

    pub fn start_with(config: NetworkConfig) -> Server {
        Server::start_secured(config, ListenerSecurity::Plaintext)
    }

    pub fn start_secured(config: NetworkConfig, security: ListenerSecurity) -> Server {
        Server::start_listeners(config, vec![listener("TOY", security)])
    }

    pub fn start_listeners(config: NetworkConfig, listeners: Vec<ListenerConfig>) -> Server {
        let bound = BoundNetwork::bind(config, listeners).unwrap();
        let addresses: Vec<SocketAddr> = bound.local_addresses().into_iter().map(|(_, address)| address).collect();
        let handler = Arc::new(ToyHandler::new());
        let network = bound.start(Arc::new(Toy(Arc::clone(&handler)))).unwrap();
        Server { handler, addresses, network: Some(network) }
    }

    pub fn address(&self) -> SocketAddr {
        self.addresses[0]
    }

    pub fn connect(&self) -> TcpStream {
        self.connect_to(0)
    }

    /// Connects to one of several listeners.
    pub fn connect_to(&self, listener: usize) -> TcpStream {
        let stream = TcpStream::connect(self.addresses[listener]).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.set_nodelay(true).unwrap();
        stream
    }

    pub fn metrics(&self) -> Arc<NetworkMetrics> {
        self.network.as_ref().unwrap().metrics()
    }

    /// Waits until this many connections are open.
    pub fn connections(&self, count: u64) {
        let metrics = self.metrics();
        let open = || metrics.listeners.iter().map(|it| it.connections.load(Ordering::Relaxed)).sum::<u64>();
        until(&format!("{count} connections"), || matching(open(), |open| *open == count));
    }

    /// Waits until this many bytes have been received.
    pub fn received(&self, bytes: u64) {
        let metrics = self.metrics();
        until(&format!("{bytes} bytes"), || {
            matching(metrics.total(|thread| &thread.bytes_in), |total| *total >= bytes)
        });
    }

    /// Stops the network. Returns the time it took.
    pub fn stop(&mut self) -> Duration {
        let start = Instant::now();
        self.network.take().unwrap().shutdown();
        start.elapsed()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some(network) = self.network.take() {
            network.shutdown();
        }
    }
}

/// Resident memory of this process.
pub fn resident_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/statm").unwrap();
    status.split(' ').nth(1).unwrap().parse::<u64>().unwrap() * 4096
}

/// Sends large requests with a pause before their last bytes, each followed by a small one, and expects every answer.
pub fn answers_requests_in_pieces(client: &mut (impl Read + std::io::Write)) {
    let big = frame(&[&b"echo "[..], &[5; 100_000]].concat());
    for last_bytes in [1, 4095, 4096, 16_384, 32_768, 32_769, 99_000] {
        let (most, last) = big.split_at(big.len() - last_bytes);
        client.write_all(most).unwrap();
        std::thread::sleep(Duration::from_millis(10));
        client.write_all(last).unwrap();
        assert_eq!(read_frame(client).len(), 100_000);
        client.write_all(&request("echo small")).unwrap();
        assert_eq!(read_frame(client), b"small");
    }
}
