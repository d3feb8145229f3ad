//! The network without free file handles. The tests have a process of their own, whose limit they lower one after the
//! other.

mod net_support;

use std::io::Write;
use std::net::TcpStream;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use net_support::{Server, Toy, ToyHandler, listener, read_frame, request};
use rustix::process::{Resource, getrlimit, setrlimit};
use rustix::time::{ClockId, clock_gettime};
use weir_broker::net::{BoundNetwork, ListenerSecurity, NetworkConfig};
use weir_wait::{PATIENCE, until};

/// Held by the test that changes the limit.
static LIMIT: Mutex<()> = Mutex::new(());

/// Lets the process open `spare` more files than it has open.
fn leave_handles(spare: u64) {
    let open = std::fs::read_dir("/proc/self/fd").unwrap().count() as u64;
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = Some(open + spare);
    setrlimit(Resource::Nofile, limit).unwrap();
}

#[test]
fn a_listener_without_a_handle_at_its_start_accepts_once_there_is_one() {
    let _alone = LIMIT.lock().unwrap();
    let plenty = getrlimit(Resource::Nofile);
    let handler = Arc::new(ToyHandler::new());
    // As few handles as the network's thread needs to start.
    let (network, address) = (0..100)
        .find_map(|spare| {
            let config = NetworkConfig { network_threads: 1, ..NetworkConfig::default() };
            let bound = BoundNetwork::bind(config, vec![listener("TOY", ListenerSecurity::Plaintext)]).unwrap();
            let address = bound.local_addresses()[0].1;
            leave_handles(spare);
            Some((bound.start(Arc::new(Toy(Arc::clone(&handler)))).ok()?, address))
        })
        .unwrap();
    // The thread sleeps once its acceptor has found no handle.
    until("the thread sleeps", || network.metrics().threads[0].busy_ns.load(Ordering::Relaxed) > 0);
    setrlimit(Resource::Nofile, plenty).unwrap();
    let mut client = TcpStream::connect(address).unwrap();
    client.set_read_timeout(Some(PATIENCE)).unwrap();
    client.write_all(&request("echo at last")).unwrap();
    assert_eq!(read_frame(&mut client), b"at last");
    network.shutdown();
}

#[test]
fn without_handles_connections_wait_quietly_and_are_served_once_there_are_some() {
    let _alone = LIMIT.lock().unwrap();
    let server = Server::start();
    let mut first = server.connect();
    first.write_all(&request("echo warm")).unwrap();
    assert_eq!(read_frame(&mut first), b"warm");
    // Enough for the clients' ends, and for the broker's end of half of them.
    leave_handles(30);
    let mut clients: Vec<TcpStream> = Vec::new();
    while clients.len() < 40 {
        match TcpStream::connect(server.address()) {
            Ok(client) => clients.push(client),
            Err(_) => break,
        }
    }
    assert!(clients.len() > 10);
    // Connected clients are served, and the acceptor does not spin.
    let before = cpu_ms();
    for _ in 0..200 {
        first.write_all(&request("echo served")).unwrap();
        assert_eq!(read_frame(&mut first), b"served");
    }
    server.handler.arrived(201);
    assert!(cpu_ms() - before < 1000, "{} ms", cpu_ms() - before);
    // The last client has been waiting in the backlog. It is served once handles become free.
    let mut last = clients.pop().unwrap();
    last.write_all(&request("echo at last")).unwrap();
    drop(clients);
    assert_eq!(read_frame(&mut last), b"at last");
}

fn cpu_ms() -> i64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec * 1000 + time.tv_nsec / 1_000_000
}
