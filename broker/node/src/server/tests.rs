//! A whole broker in this process.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::mpsc;

use weir_config::Settings;
use weir_storage::manager::{LogManager, LogManagerConfig};

use super::*;

fn start(directory: &tempfile::TempDir) -> Server {
    let pairs = [
        format!("log.dirs={}", directory.path().display()),
        "listeners=PLAINTEXT://127.0.0.1:0".to_owned(),
        "http.listener=127.0.0.1:0".to_owned(),
    ];
    let (settings, _) = Settings::load(None, std::iter::empty(), &pairs).unwrap();
    Server::start(&BrokerConfig::new(settings).unwrap(), &StartInterrupt::default(), |_| {}).unwrap()
}

#[test]
fn a_scrape_is_answered_while_the_side_thread_is_blocked() {
    let directory = tempfile::tempdir().unwrap();
    let server = start(&directory);
    let (blocked, is_blocked) = mpsc::channel();
    let (release, released) = mpsc::channel::<()>();
    server.side.handle().spawn(async move {
        blocked.send(()).unwrap();
        let _ = released.recv();
    });
    is_blocked.recv().unwrap();

    let mut scrape = TcpStream::connect(server.http_address().unwrap()).unwrap();
    scrape.write_all(b"GET /metrics HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").unwrap();
    let mut answer = String::new();
    scrape.read_to_string(&mut answer).unwrap();
    assert!(answer.contains("\nweir_topics 0\n"), "{answer}");

    drop(release);
    server.shutdown();
}

#[test]
fn a_stopped_broker_lets_go_of_its_directories() {
    let directory = tempfile::tempdir().unwrap();
    start(&directory).shutdown();
    let config = || LogManagerConfig::new(vec![directory.path().to_owned()], weir_protocol::ids::BrokerId(1));
    // The last threads end on their own.
    weir_wait::until("the directory is unlocked", || LogManager::open(config()).is_ok());
}
