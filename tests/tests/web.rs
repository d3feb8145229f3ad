//! The web listener of a node without security.

use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};

use tempfile::TempDir;
use weir_tests::weir::{Weir, WeirOptions};

#[test]
fn the_services_have_no_thread_before_the_first_request_and_answer_only_to_the_nodes_names() {
    let dir = TempDir::new().unwrap();
    let mut weir =
        Weir::start_ready(WeirOptions::new(dir.path()).unwrap().with_setting("web.host.names=registry")).unwrap();
    let tasks = format!("/proc/{}/task", weir.process().pid());
    let has_thread = || {
        let mut names =
            fs::read_dir(&tasks).unwrap().flatten().flat_map(|it| fs::read_to_string(it.path().join("comm")));
        names.any(|name| name.trim() == "weir-web")
    };
    assert!(!has_thread());
    let status = |host| weir.web().with_header("host", host).get("/subjects").unwrap().status;
    assert_eq!(["localhost:9080", "registry", "site.example"].map(status), [200, 200, 403]);
    assert!(has_thread());
}

#[test]
fn metrics_on_loopback_answer_only_to_the_nodes_names() {
    let dir = TempDir::new().unwrap();
    let options = WeirOptions::new(dir.path()).unwrap().with_setting("web.host.names=registry");
    let port = options.http_port;
    let _weir = Weir::start_ready(options).unwrap();
    for (host, status) in [("localhost:9644", 200), ("127.0.0.1", 200), ("registry", 200), ("site.example:9644", 403)] {
        for path in ["/metrics", "/health/live"] {
            let (mut stream, mut answer) = (TcpStream::connect(("127.0.0.1", port)).unwrap(), String::new());
            stream
                .write_all(format!("GET {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n").as_bytes())
                .unwrap();
            stream.read_to_string(&mut answer).unwrap();
            assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{host} {path}: {answer}");
        }
    }
}

#[test]
fn a_taken_port_is_only_a_warning() {
    let dir = TempDir::new().unwrap();
    let options = WeirOptions::new(dir.path()).unwrap();
    let _holder = TcpListener::bind(("127.0.0.1", options.web_port)).unwrap();
    let log = Weir::start_ready(options).unwrap().process().log_tail(100);
    assert!(log.lines().any(|line| line.contains("WARN") && line.contains("web.listener")), "{log}");
}
