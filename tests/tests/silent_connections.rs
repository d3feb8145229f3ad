//! Ten thousand connections that send nothing: their cost, the service for other clients meanwhile, and their end.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::protocol::StrBytes;
use tempfile::TempDir;
use weir_tests::handles;
use weir_tests::usage;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, until};

const CONNECTIONS: u64 = 10_000;
/// Open files of this process and of the broker for anything else.
const OTHER_HANDLES: u64 = 200;
/// Memory that one connection may cost the broker.
const MAX_BYTES_EACH: f64 = 10.0 * 1024.0;
/// How long a request of another client may take meanwhile.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// Bytes that a connection sends before it falls silent: none, half a length, the beginning of a frame of 16 MiB.
const SAID: [&[u8]; 3] = [&[], &[0, 0], &[1, 0, 0, 0, 0, 3, 0]];

fn start(dir: &TempDir, settings: &[&str]) -> Weir {
    let options = WeirOptions::new(dir.path()).expect("free ports");
    let options = settings.iter().fold(options, |options, setting| options.with_setting(setting));
    Weir::start_ready(options).expect("the broker starts")
}

fn open(weir: &Weir, said: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(weir.bootstrap()).expect("connected");
    stream.write_all(said).expect("said");
    stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    stream
}

/// Whether the broker closes the connection without sending a byte.
fn is_closed(stream: &mut TcpStream) -> bool {
    match stream.read(&mut [0]) {
        Ok(0) => true,
        Err(error) => error.kind() == ErrorKind::ConnectionReset,
        Ok(_) => false,
    }
}

#[test]
fn ten_thousand_silent_connections_cost_little_and_others_are_served() {
    let limit = handles::raise_limit().expect("a limit on open files");
    let count = CONNECTIONS.min(limit - OTHER_HANDLES);
    if count < CONNECTIONS {
        println!("the limit on open files ({limit}) allows {count} connections instead of {CONNECTIONS}");
    }
    let dir = TempDir::new().expect("a directory");
    let mut weir = start(&dir, &[]);
    let mut other = Wire::connect(&weir.bootstrap()).expect("connected");
    // The first connections fill the threads' own buffers, which are not counted as the cost of a connection.
    let warm: Vec<_> = (0..100).map(|n| open(&weir, SAID[n % SAID.len()])).collect();
    until("the first connections", || weir.metric("weir_connections").expect("metrics") == 101.0);
    drop(warm);
    until("the first have gone", || weir.metric("weir_connections").expect("metrics") == 1.0);
    let pid = weir.process().pid();
    let before = usage::anonymous_bytes(pid).expect("memory");

    let mut silent = Vec::new();
    let mut slowest = Duration::ZERO;
    for n in 0..count as usize {
        silent.push(open(&weir, SAID[n % SAID.len()]));
        if n % 100 == 0 {
            let asked = Instant::now();
            other.api_versions().expect("others are served");
            slowest = slowest.max(asked.elapsed());
        }
    }
    until("all connections", || weir.metric("weir_connections").expect("metrics") == (count + 1) as f64);
    let asked = Instant::now();
    other.metadata().expect("others are served");
    let slowest = slowest.max(asked.elapsed());
    let each = (usage::anonymous_bytes(pid).expect("memory") - before) / count as f64;
    println!("{count} silent connections: {each:.0} bytes each, others waited {slowest:?} at most");
    assert!(each <= MAX_BYTES_EACH, "{each:.0} bytes each");
    assert!(slowest <= MAX_WAIT, "others waited {slowest:?}");

    let stopping = Instant::now();
    weir.stop().expect("the broker stops");
    println!("the stop took {:?}", stopping.elapsed());
    assert!(silent.iter_mut().all(is_closed), "a stop closes every connection");
}

#[test]
fn a_connection_that_says_nothing_for_connections_max_idle_ms_is_closed_and_a_busy_one_is_not() {
    let dir = TempDir::new().expect("a directory");
    let weir = start(&dir, &["connections.max.idle.ms=5000"]);
    let mut busy = Wire::connect(&weir.bootstrap()).expect("connected");
    let opened = Instant::now();
    let mut silent: Vec<_> = SAID.iter().map(|said| open(&weir, said)).collect();
    let all = (SAID.len() + 1) as f64;
    until("all connections are accepted", || weir.metric("weir_connections").expect("metrics") >= all);
    until("the silent are closed", || {
        busy.api_versions().expect("the busy connection stays");
        weir.metric("weir_connections").expect("metrics") == 1.0
    });
    assert!(opened.elapsed() >= Duration::from_millis(4900), "closed early, after {:?}", opened.elapsed());
    assert!(silent.iter_mut().all(is_closed));
    busy.api_versions().expect("the busy connection stays");
}

#[test]
fn beyond_max_connections_per_ip_a_connection_is_refused_until_one_leaves() {
    let dir = TempDir::new().expect("a directory");
    let weir = start(&dir, &["max.connections.per.ip=2"]);
    // The connection that checked the start counts until it is closed.
    until("the first connection has gone", || weir.metric("weir_connections").expect("metrics") == 0.0);
    let connect = || Wire::connect(&weir.bootstrap()).expect("connected");
    let [mut first, mut second] = [connect(), connect()];
    first.api_versions().expect("served");
    second.api_versions().expect("served");
    connect().api_versions().expect_err("refused");
    drop(first);
    until("room comes back", || connect().api_versions().is_ok());
    second.api_versions().expect("still served");
}

/// Sets a config for one broker, or for all where `broker` is empty.
fn set(wire: &mut Wire, broker: &'static str, key: &'static str, value: &'static str) -> Result<(), String> {
    const BROKER_RESOURCE: i8 = 4;
    let config = AlterableConfig::default()
        .with_name(StrBytes::from_static_str(key))
        .with_value(Some(StrBytes::from_static_str(value)));
    let resource = AlterConfigsResource::default()
        .with_resource_type(BROKER_RESOURCE)
        .with_resource_name(StrBytes::from_static_str(broker))
        .with_configs(vec![config]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let answer = wire.call(&request, 1).expect("an answer").responses.remove(0);
    match answer.error_code {
        0 => Ok(()),
        code => Err(format!("{code}: {}", answer.error_message.unwrap_or_default())),
    }
}

#[test]
fn no_setting_shuts_every_client_out() {
    const PER_IP: &str = "max.connections.per.ip";
    let dir = TempDir::new().expect("a directory");
    let weir = start(&dir, &[]);
    let mut wire = Wire::connect(&weir.bootstrap()).expect("connected");
    for broker in ["1", ""] {
        let refused = set(&mut wire, broker, PER_IP, "0").expect_err("no client could connect");
        assert!(refused.starts_with("42: ") && refused.contains("No client could connect"), "{refused}");
    }
    set(&mut wire, "", "max.connections.per.ip.overrides", "127.0.0.1:5").expect("an exception");
    set(&mut wire, "1", PER_IP, "0").expect("the exception is left");
    Wire::connect(&weir.bootstrap()).and_then(|mut wire| wire.api_versions()).expect("served");
}

#[test]
fn at_max_connections_the_next_waits_for_one_to_leave() {
    let dir = TempDir::new().expect("a directory");
    let weir = start(&dir, &["max.connections=1"]);
    until("the first connection has gone", || weir.metric("weir_connections").expect("metrics") == 0.0);
    let mut first = Wire::connect(&weir.bootstrap()).expect("connected");
    first.api_versions().expect("served");
    let mut second = Wire::connect(&weir.bootstrap()).expect("in the backlog");
    let waiting = thread::spawn(move || second.api_versions());
    first.api_versions().expect("still served");
    assert_eq!(weir.metric("weir_connections").expect("metrics"), 1.0);
    drop(first);
    waiting.join().expect("no panic").expect("served once there is room");
}

#[test]
fn a_listener_has_its_own_limit_which_changes_while_it_runs() {
    const OWN: &str = "listener.name.plaintext.max.connections";
    let dir = TempDir::new().expect("a directory");
    let weir = start(&dir, &[&format!("{OWN}=1")]);
    let mut first = Wire::connect(&weir.bootstrap()).expect("connected");
    first.api_versions().expect("served");
    let mut second = Wire::connect_within(&weir.bootstrap(), Duration::from_millis(200)).expect("in the backlog");
    second.api_versions().expect_err("it waits");
    let refused = set(&mut first, "1", OWN, "0").expect_err("no client could connect");
    assert!(refused.starts_with("42: ") && refused.contains("at least 1"), "{refused}");
    set(&mut first, "", OWN, "2").expect("a limit for that listener of all brokers");
    second.stream().set_read_timeout(Some(PATIENCE)).expect("a timeout");
    second.read_answer().expect("served once there is room");
}
