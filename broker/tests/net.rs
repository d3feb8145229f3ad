//! The network over real sockets, with a toy handler: the guarantees that every handler gets.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use weir_broker::net::{ListenerConfig, ListenerSecurity, NetworkConfig, SHUTDOWN_BOUND};
use weir_config::connection_limits::ConnectionLimits;
use weir_wait::until;

use crate::net_support::{
    FILE_BYTES, Server, answers_requests_in_pieces, frame, is_closed, listener, read_frame, request,
};

/// The most bytes of an incomplete request that stay in the socket until more follow.
const UNREAD_BYTES: u64 = 32 * 1024;

/// Idle time after which connections are closed, in the tests of that. A busy machine may pause a client for seconds.
const IDLE: Duration = Duration::from_secs(3);

#[test]
fn answers_leave_in_request_order_although_they_ripen_out_of_order() {
    let server = Server::start();
    let mut client = server.connect();
    let stream = [request("wait a"), request("wait b"), request("echo c"), request("none"), request("echo d")].concat();
    client.write_all(&stream).unwrap();
    server.handler.arrived(5);
    server.handler.release("b");
    server.handler.release("a");
    for expected in ["a", "b", "c", "d"] {
        assert_eq!(read_frame(&mut client), expected.as_bytes());
    }
}

#[test]
fn the_ordered_stage_of_later_requests_runs_while_the_first_waits() {
    let server = Server::start();
    let mut client = server.connect();
    client.write_all(&[request("wait a"), request("echo b")].concat()).unwrap();
    server.handler.arrived(2);
    assert_eq!(server.handler.seen(), ["wait a", "echo b"]);
    server.handler.release("a");
    assert_eq!([read_frame(&mut client), read_frame(&mut client)], [b"a", b"b"]);
}

#[test]
fn requests_in_flight_are_bounded_and_flow_again() {
    let server = Server::start();
    let mut client = server.connect();
    let requests: Vec<u8> = (0..1000).flat_map(|n| request(&format!("wait {n}"))).collect();
    let mut writer = client.try_clone().unwrap();
    let writing = std::thread::spawn(move || writer.write_all(&requests).unwrap());
    for n in 0..1000 {
        server.handler.arrived(n + 1);
        assert!(server.handler.seen().len() <= n + 128, "at most 128 are dispatched and unanswered");
        server.handler.release(&n.to_string());
        assert_eq!(read_frame(&mut client), n.to_string().as_bytes());
    }
    writing.join().unwrap();
}

#[test]
fn the_end_of_a_large_request_and_a_small_one_after_it_are_not_waited_for() {
    let server = Server::start();
    answers_requests_in_pieces(&mut server.connect());
}

#[test]
fn a_request_in_many_pieces_is_one_request() {
    let server = Server::start();
    let mut client = server.connect();
    for byte in request("echo in pieces") {
        client.write_all(&[byte]).unwrap();
    }
    assert_eq!(read_frame(&mut client), b"in pieces");
}

#[test]
fn frames_of_every_size_come_back_whole() {
    let server = Server::start();
    let mut client = server.connect();
    let mut writer = client.try_clone().unwrap();
    let sizes = [1, 100, 8_187, 8_188, 65_536, 65_537, 10, 262_144, 262_200, 1_000_000, 7, 9_000_000, 3, 70_000];
    let bodies: Vec<Vec<u8>> = sizes.iter().map(|&size| (0..size).map(|n| (n * 31 + size) as u8).collect()).collect();
    let stream: Vec<u8> = bodies.iter().flat_map(|body| frame(&[b"echo ", &body[..]].concat())).collect();
    let writing = std::thread::spawn(move || writer.write_all(&stream).unwrap());
    for body in &bodies {
        assert!(read_frame(&mut client) == *body, "a frame of {} bytes", body.len());
    }
    writing.join().unwrap();
}

#[test]
fn a_frame_can_be_patched_in_place_while_it_is_handled() {
    let server = Server::start();
    let mut client = server.connect();
    client.write_all(&frame(&[&b"patch "[..], &[b'x'; 100_000]].concat())).unwrap();
    let answer = read_frame(&mut client);
    assert!(answer.len() == 100_000 && answer.iter().all(|&byte| byte == b'y'));
}

#[test]
fn impossible_lengths_close_the_connection_after_the_answers_before_them() {
    let server = Server::start();
    for length in [-1i32, i32::MIN, i32::MAX, 104_857_601] {
        let mut client = server.connect();
        client.write_all(&[&request("echo before")[..], &length.to_be_bytes()].concat()).unwrap();
        assert_eq!(read_frame(&mut client), b"before");
        assert!(is_closed(&mut client), "length {length}");
    }
    let mut client = server.connect();
    client.write_all(&request("echo others are served")).unwrap();
    assert_eq!(read_frame(&mut client), b"others are served");
}

#[test]
fn a_handler_may_close_after_the_answers_before_it() {
    let server = Server::start();
    let mut client = server.connect();
    client.write_all(&[request("wait a"), request("close"), request("echo never")].concat()).unwrap();
    server.handler.arrived(2);
    server.handler.release("a");
    assert_eq!(read_frame(&mut client), b"a");
    assert!(is_closed(&mut client));
}

#[test]
fn a_parked_answer_is_dropped_when_its_client_is_gone() {
    let server = Server::start();
    for _ in 0..3 {
        let mut client = server.connect();
        client.write_all(&request("wait forever")).unwrap();
        server.handler.parked(1);
        drop(client);
        server.handler.parked(0);
    }
}

#[test]
fn a_client_that_is_gone_is_noticed_although_no_more_of_its_requests_can_be_received() {
    let server = Server::start();
    for cut in [false, true] {
        let mut client = server.connect();
        let requests: Vec<u8> = (0..300).flat_map(|n| request(&format!("wait {n}"))).collect();
        client.write_all(&requests).unwrap();
        server.handler.parked(128);
        if cut {
            // Closing with this set sends a reset instead of an end.
            socket2::SockRef::from(&client).set_linger(Some(Duration::ZERO)).unwrap();
        }
        drop(client);
        server.handler.parked(0);
    }
}

#[test]
fn a_client_that_reads_nothing_is_not_received_from_for_ever() {
    let server = Server::start();
    let mut client = server.connect();
    client.set_write_timeout(Some(Duration::from_millis(300))).unwrap();
    let block = frame(&[&b"echo "[..], &[7; 10_000]].concat());
    let mut written = 0;
    // The kernel's buffers and the broker's bound fill up, then writing stops.
    let error = loop {
        match client.write(&block[written % block.len()..]) {
            Ok(bytes) => written += bytes,
            Err(error) => break error,
        }
        assert!(written < 1 << 28, "the broker takes requests without end");
    };
    assert!(matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut));
    // Other clients are served, and so is this client once it reads.
    let mut other = server.connect();
    other.write_all(&request("echo other")).unwrap();
    assert_eq!(read_frame(&mut other), b"other");
    for _ in 0..written / block.len() {
        assert_eq!(read_frame(&mut client).len(), 10_000);
    }
}

#[test]
fn a_client_that_leaves_answers_unread_too_long_is_closed() {
    let server = Server::start_with(NetworkConfig { connections_max_idle: Some(IDLE), ..NetworkConfig::default() });
    let mut client = server.connect();
    client.write_all(&request("file 0 8000000")).unwrap();
    server.handler.disconnected(1);
}

#[test]
fn an_idle_connection_is_closed_and_a_parked_one_is_not() {
    let idle = Some(IDLE);
    let server = Server::start_with(NetworkConfig { connections_max_idle: idle, ..NetworkConfig::default() });
    let mut parked = server.connect();
    parked.write_all(&request("wait a")).unwrap();
    server.handler.parked(1);
    assert!(is_closed(&mut server.connect()));
    assert!(is_closed(&mut server.connect()));
    server.handler.release("a");
    assert_eq!(read_frame(&mut parked), b"a");
    assert!(is_closed(&mut parked));
}

#[test]
fn a_muted_connection_is_answered_again_once_its_time_is_over() {
    let server = Server::start();
    let mut client = server.connect();
    let mut start = Instant::now();
    // The next request comes with the first one, or after its answer.
    for early in [true, false] {
        let [muting, next] = [request("mute 300"), request("echo next")];
        client.write_all(&muting).unwrap();
        if early {
            client.write_all(&next).unwrap();
        }
        assert_eq!(read_frame(&mut client), b"muted");
        if !early {
            client.write_all(&next).unwrap();
        }
        assert_eq!(read_frame(&mut client), b"next");
        assert!(start.elapsed() >= Duration::from_millis(300), "{:?}", start.elapsed());
        start = Instant::now();
    }
    client.write_all(&request("echo at once")).unwrap();
    assert_eq!(read_frame(&mut client), b"at once");
}

#[test]
fn requests_before_a_mute_are_answered_during_it() {
    let mut server = Server::start();
    let mut client = server.connect();
    client.write_all(&[request("wait a"), request("mute 3600000"), request("wait b")].concat()).unwrap();
    server.handler.parked(2);
    server.handler.release("a");
    server.handler.release("b");
    for expected in [&b"a"[..], b"muted", b"b"] {
        assert_eq!(read_frame(&mut client), expected);
    }
    assert!(server.stop() < SHUTDOWN_BOUND);
    assert!(is_closed(&mut client));
}

#[test]
fn a_muted_connection_keeps_no_memory_for_requests_from_others() {
    let server = Server::start_with(NetworkConfig { queued_max_request_bytes: 1, ..NetworkConfig::default() });
    let large = request(&format!("echo {}", "x".repeat(600_000)));
    let (mut muted, mut other) = (server.connect(), server.connect());
    muted.write_all(&[&request("mute 3600000"), &large[..50_000]].concat()).unwrap();
    assert_eq!(read_frame(&mut muted), b"muted");
    other.write_all(&large).unwrap();
    assert_eq!(read_frame(&mut other).len(), 600_000);
}

#[test]
fn a_request_that_has_long_begun_is_finished_during_a_mute_and_the_next_is_not() {
    let connections_max_idle = Some(IDLE);
    let server = Server::start_with(NetworkConfig { connections_max_idle, ..NetworkConfig::default() });
    let large = request(&format!("echo {}", "x".repeat(20_000_000)));
    let mut client = server.connect();
    // Its mute begins once the answer before it is sent. The sockets hold much less than these bytes.
    client.write_all(&[&request("wait a"), &request("mute 3600000"), &large[..19_999_000]].concat()).unwrap();
    server.handler.parked(1);
    server.handler.release("a");
    assert_eq!([read_frame(&mut client), read_frame(&mut client)], [&b"a"[..], b"muted"]);
    client.write_all(&[&large[19_999_000..], &request("echo next")].concat()).unwrap();
    assert_eq!(read_frame(&mut client).len(), 20_000_000);
    assert!(is_closed(&mut client));
}

#[test]
fn a_muted_connection_is_closed_when_it_is_idle() {
    let connections_max_idle = Some(IDLE);
    let server = Server::start_with(NetworkConfig { connections_max_idle, ..NetworkConfig::default() });
    let mut client = server.connect();
    client.write_all(&request("mute 3600000")).unwrap();
    assert_eq!(read_frame(&mut client), b"muted");
    assert!(is_closed(&mut client));
    server.handler.disconnected(1);
}

#[test]
fn requests_that_a_client_sent_before_it_closed_a_muted_connection_are_handled() {
    let server = Server::start();
    let mut client = server.connect();
    // Longer than a hang-up of a connection that takes no more requests goes unnoticed.
    client.write_all(&[request("mute 1500"), request("wait last")].concat()).unwrap();
    assert_eq!(read_frame(&mut client), b"muted");
    client.shutdown(std::net::Shutdown::Write).unwrap();
    // Its answer is dropped at once, with the connection.
    server.handler.arrived(2);
}

#[test]
fn records_leave_as_they_lie_in_the_file() {
    let server = Server::start();
    let mut client = server.connect();
    let slices = [(0u64, 1u32), (1, 10), (4096, 65_536), (5, 3_000_000), (7_999_999, 1), (100_000, 300_000)];
    let requests: Vec<u8> = slices.iter().flat_map(|(at, length)| request(&format!("file {at} {length}"))).collect();
    for _ in 0..5 {
        client.write_all(&requests).unwrap();
    }
    for (at, length) in slices.iter().cycle().take(5 * slices.len()) {
        assert!(read_frame(&mut client) == server.handler.file_content(*at, *length), "{length} bytes at {at}");
    }
}

#[test]
fn records_of_an_encrypted_file_leave_decrypted_however_the_socket_divides_them() {
    let server = Server::start();
    let mut client = server.connect();
    for (at, length) in [(5, 7_000_000), (1, 10), (4097, 20_000), (7_999_999, 1)] {
        client.write_all(&request(&format!("encrypted {at} {length}"))).unwrap();
        let mut received = vec![0; 4 + length as usize];
        received.chunks_mut(5000).for_each(|part| client.read_exact(part).unwrap());
        assert!(received[4..] == *server.handler.file_content(at, length), "{length} bytes at {at}");
    }
    client.write_all(&request(&format!("encrypted {} 200000", FILE_BYTES - 100_000))).unwrap();
    let mut received = Vec::new();
    let _ = client.read_to_end(&mut received);
    assert_eq!(received.len(), 4 + 100_000, "a file that ends before its slice closes the connection");
}

#[test]
fn headers_and_records_alternate_and_slow_readers_get_every_byte() {
    let server = Server::start();
    let mut client = server.connect();
    client.write_all(&request("mixed 40 150000")).unwrap();
    let expected = server.handler.mixed_content(40, 150_000);
    let mut length = [0; 4];
    client.read_exact(&mut length).unwrap();
    let mut received = vec![0; u32::from_be_bytes(length) as usize];
    // Small reads keep the socket full, so that every send is a partial one.
    for part in received.chunks_mut(5000) {
        client.read_exact(part).unwrap();
    }
    assert!(received == expected);
}

#[test]
fn a_file_that_ends_before_its_slice_closes_the_connection() {
    let server = Server::start();
    // One slice is copied, the other sent by the kernel: the remaining bytes are sent, and no more.
    for (there, asked) in [(1000, 2000), (100_000, 200_000)] {
        let mut client = server.connect();
        client.write_all(&request(&format!("file {} {asked}", FILE_BYTES - there))).unwrap();
        let mut received = Vec::new();
        let _ = client.read_to_end(&mut received);
        assert_eq!(received.len(), 4 + there);
    }
}

fn limited(connection_limits: ConnectionLimits) -> NetworkConfig {
    NetworkConfig { connection_limits, ..NetworkConfig::default() }
}

#[test]
fn too_many_connections_from_an_address_are_refused_and_room_comes_back() {
    let server = Server::start_with(limited(ConnectionLimits { max_per_ip: 2, ..ConnectionLimits::default() }));
    let [first, _second] = [server.connect(), server.connect()];
    server.connections(2);
    assert!(is_closed(&mut server.connect()));
    drop(first);
    server.connections(1);
    let mut third = server.connect();
    third.write_all(&request("echo in")).unwrap();
    assert_eq!(read_frame(&mut third), b"in");
}

#[test]
fn at_max_connections_the_next_waits_until_one_leaves() {
    let server = Server::start_with(limited(ConnectionLimits { max: 1, ..ConnectionLimits::default() }));
    let first = server.connect();
    server.connections(1);
    let mut second = server.connect();
    second.write_all(&request("echo in")).unwrap();
    drop(first);
    assert_eq!(read_frame(&mut second), b"in");
}

fn two_listeners(is_protected: bool) -> Server {
    let client = listener("CLIENT", ListenerSecurity::Plaintext);
    let other = ListenerConfig { is_protected, ..listener("OTHER", ListenerSecurity::Plaintext) };
    Server::start_listeners(limited(ConnectionLimits { max: 1, ..ConnectionLimits::default() }), vec![client, other])
}

fn echo(client: &mut TcpStream) {
    client.write_all(&request("echo in")).unwrap();
    assert_eq!(read_frame(client), b"in");
}

/// A listener with SASL. The toy handler logs no client in.
fn awaiting_logins(config: NetworkConfig) -> Server {
    Server::start_listeners(
        config,
        vec![ListenerConfig { uses_sasl: true, ..listener("TOY", ListenerSecurity::Plaintext) }],
    )
}

#[test]
fn a_client_that_talks_and_does_not_log_in_is_closed() {
    let server =
        awaiting_logins(NetworkConfig { login_timeout: Duration::from_millis(200), ..NetworkConfig::default() });
    let mut client = server.connect();
    until("the connection is closed", || {
        client.write_all(&request("echo in")).is_err() || client.read_exact(&mut [0; 6]).is_err()
    });
}

#[test]
fn the_oldest_connection_without_a_login_makes_room_for_a_new_one() {
    let login_timeout = Duration::from_secs(3600);
    let server = awaiting_logins(NetworkConfig { max_pending_logins: 2, login_timeout, ..NetworkConfig::default() });
    let [mut oldest, mut older, _newest] = [(); 3].map(|()| {
        let mut client = server.connect();
        echo(&mut client);
        client
    });
    assert!(is_closed(&mut oldest));
    echo(&mut older);
}

#[test]
fn at_max_connections_every_listener_takes_the_next_once_there_is_room() {
    let server = two_listeners(false);
    for _ in 0..3 {
        let mut first = server.connect_to(0);
        echo(&mut first);
        let mut second = server.connect_to(1);
        second.write_all(&request("echo in")).unwrap();
        drop(first);
        assert_eq!(read_frame(&mut second), b"in");
        server.connections(1);
        drop(second);
        server.connections(0);
    }
}

#[test]
fn clients_at_max_connections_shut_no_broker_out() {
    let server = two_listeners(true);
    let mut client = server.connect_to(0);
    echo(&mut client);
    let mut broker = server.connect_to(1);
    echo(&mut broker);
    assert!(is_closed(&mut client), "it makes way");
    echo(&mut broker);
    let mut waiting = server.connect_to(0);
    waiting.write_all(&request("echo in")).unwrap();
    echo(&mut server.connect_to(1));
    drop(broker);
    assert_eq!(read_frame(&mut waiting), b"in");
}

#[test]
fn stopping_answers_what_waits_and_takes_no_longer_than_its_bound() {
    let mut server = Server::start();
    let mut parked = server.connect();
    let mut idle = server.connect();
    parked.write_all(&[request("wait a"), request("echo b")].concat()).unwrap();
    server.handler.arrived(2);
    let took = server.stop();
    assert!(took < SHUTDOWN_BOUND, "{took:?}");
    assert_eq!([read_frame(&mut parked), read_frame(&mut parked)], [b"a", b"b"]);
    assert!(is_closed(&mut parked) && is_closed(&mut idle));
}

#[test]
fn stopping_cuts_off_who_does_not_read_and_who_is_never_answered() {
    let mut server = Server::start();
    let mut deaf = server.connect();
    deaf.write_all(&request("file 0 8000000")).unwrap();
    let mut stubborn = server.connect();
    stubborn.write_all(&request("stubborn")).unwrap();
    server.handler.arrived(2);
    let took = server.stop();
    assert!(took < SHUTDOWN_BOUND + Duration::from_millis(100), "{took:?}");
    assert!(is_closed(&mut stubborn));
}

#[test]
fn counters_count_and_return_to_nothing() {
    let server = Server::start();
    let mut client = server.connect();
    client.write_all(&[request("wait a"), request("echo b")].concat()).unwrap();
    server.handler.parked(1);
    server.handler.release("a");
    assert_eq!([read_frame(&mut client), read_frame(&mut client)], [b"a", b"b"]);
    drop(client);
    server.connections(0);
    let metrics = server.metrics();
    assert_eq!(metrics.total(|thread| &thread.requests), 2);
    assert_eq!(metrics.total(|thread| &thread.bytes_in), (request("wait a").len() + request("echo b").len()) as u64);
    assert_eq!(metrics.total(|thread| &thread.bytes_out), 10);
    assert_eq!(metrics.total(|thread| &thread.requests_in_flight), 0);
    assert_eq!(metrics.listeners[0].accepted.load(Ordering::Relaxed), 1);
}

#[test]
fn a_tls_client_on_a_plaintext_listener_is_closed_at_once() {
    let server = Server::start();
    let mut client = server.connect();
    client.write_all(&[0x16, 0x03, 0x01, 0x02]).unwrap();
    assert!(is_closed(&mut client));
}

#[test]
fn requests_that_together_exceed_the_memory_for_requests_are_answered_one_after_another() {
    let server = Server::start_with(NetworkConfig { queued_max_request_bytes: 400_000, ..NetworkConfig::default() });
    let big = frame(&[&b"echo "[..], &[5; 1_000_000]].concat());
    let mut clients: Vec<_> = (0..5).map(|_| server.connect()).collect();
    // Each request has begun before any can end.
    for (begun, client) in (0..).zip(&mut clients) {
        client.write_all(&big[..60_000]).unwrap();
        server.received((begun + 1) * (60_000 - UNREAD_BYTES));
    }
    let mut small = server.connect();
    small.write_all(&request("echo small")).unwrap();
    assert_eq!(read_frame(&mut small), b"small");
    let writing: Vec<_> = clients
        .iter()
        .map(|client| {
            let (mut client, rest) = (client.try_clone().unwrap(), big[60_000..].to_vec());
            std::thread::spawn(move || client.write_all(&rest).unwrap())
        })
        .collect();
    for client in &mut clients {
        assert_eq!(read_frame(client).len(), 1_000_000);
    }
    writing.into_iter().for_each(|thread| thread.join().unwrap());
}

#[test]
fn a_request_beyond_the_memory_for_requests_is_answered_all_the_same() {
    let server = Server::start_with(NetworkConfig { queued_max_request_bytes: 1, ..NetworkConfig::default() });
    let big = frame(&[&b"echo "[..], &[5; 300_000]].concat());
    let mut client = server.connect();
    for _ in 0..3 {
        client.write_all(&big).unwrap();
        assert_eq!(read_frame(&mut client).len(), 300_000);
    }
}

#[test]
fn a_request_that_waited_for_memory_may_take_its_time_once_there_is_some() {
    let memory_stall_timeout = Duration::from_secs(2);
    let server = Server::start_with(NetworkConfig {
        queued_max_request_bytes: 300_000,
        memory_stall_timeout,
        ..NetworkConfig::default()
    });
    let big = frame(&[&b"echo "[..], &[5; 1_000_000]].concat());
    let [mut first, mut second] = [server.connect(), server.connect()];
    first.write_all(&big[..500_000]).unwrap();
    server.received(500_000 - UNREAD_BYTES);
    second.write_all(&big[..4]).unwrap();
    // By its answer, the thread has received that length, for which there is no memory.
    let mut third = server.connect();
    third.write_all(&request("echo small")).unwrap();
    assert_eq!(read_frame(&mut third), b"small");
    second.write_all(&big[4..100_000]).unwrap();
    first.write_all(&big[500_000..]).unwrap();
    assert_eq!(read_frame(&mut first).len(), 1_000_000);
    server.received(1_100_000 - UNREAD_BYTES);
    // The connection stays open for longer than a request may wait for memory.
    let patience = second.read_timeout().unwrap();
    second.set_read_timeout(Some(memory_stall_timeout + memory_stall_timeout / 4)).unwrap();
    let ended = second.read(&mut [0]);
    assert!(matches!(&ended, Err(error) if error.kind() == ErrorKind::WouldBlock), "{ended:?}");
    second.set_read_timeout(patience).unwrap();
    second.write_all(&big[100_000..]).unwrap();
    assert_eq!(read_frame(&mut second).len(), 1_000_000);
}
