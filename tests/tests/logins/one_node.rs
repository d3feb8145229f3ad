//! The course of a login, request by request.

use std::io::Write;
use std::thread::sleep;
use std::time::{Duration, Instant};

use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{FindCoordinatorRequest, MetadataRequest, SaslAuthenticateRequest, TopicName};
use kafka_protocol::protocol::Request;
use tempfile::TempDir;
use weir_tests::ports;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{Wire, read_frame};
use weir_wait::{matching, until};

use crate::logins::{handshake, is_closed, log_in};

const UNSUPPORTED_SASL_MECHANISM: i16 = 33;
const ILLEGAL_SASL_STATE: i16 = 34;
const SASL_AUTHENTICATION_FAILED: i16 = 58;

/// A node with a SASL listener beside the plaintext one.
pub(crate) struct Node {
    pub(crate) weir: Weir,
    pub(crate) address: String,
    _dir: TempDir,
}

impl Node {
    pub(crate) fn start(settings: &[&str]) -> Self {
        let (dir, [port]) = (TempDir::new().unwrap(), ports::free_ports().unwrap());
        let mut options = WeirOptions::new(dir.path()).unwrap();
        options.settings = vec![
            format!("listeners=PLAINTEXT://127.0.0.1:{},SASL_PLAINTEXT://127.0.0.1:{port}", options.port),
            "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256".to_owned(),
            "listener.name.sasl_plaintext.plain.sasl.jaas.config=M required user_alice=alice-secret user_bob=bob-secret;".to_owned(),
        ];
        options.settings.extend(settings.iter().map(|setting| (*setting).to_owned()));
        Self { weir: Weir::start_ready(options).unwrap(), address: format!("127.0.0.1:{port}"), _dir: dir }
    }

    pub(crate) fn connect(&self) -> Wire {
        Wire::connect(&self.address).unwrap()
    }
}

#[test]
fn no_request_is_answered_before_a_login_has_succeeded() {
    let mut node = Node::start(&[]);
    let mut wire = node.connect();
    wire.api_versions().unwrap();
    assert!(wire.metadata().is_err());
    let words = "a client without SASL on a listener that needs it";
    until(words, || matching(node.weir.process().log_tail(20), |log| log.contains(words)));

    // The request arrives while the wrong password is being checked.
    let (mut wire, began) = (node.connect(), Instant::now());
    wire.call(&handshake("PLAIN"), 1).unwrap();
    wire.send(&SaslAuthenticateRequest::default().with_auth_bytes("\0alice\0wrong".into()), 1).unwrap();
    wire.send(&MetadataRequest::default(), 1).unwrap();
    wire.read_answer().unwrap();
    assert!(is_closed(&mut wire) && began.elapsed() >= Duration::from_millis(100));

    let mut wire = node.connect();
    let refused = wire.call(&handshake("GSSAPI"), 1).unwrap();
    assert_eq!(
        (refused.error_code, refused.mechanisms),
        (UNSUPPORTED_SASL_MECHANISM, vec!["PLAIN".into(), "SCRAM-SHA-256".into()])
    );
    assert!(is_closed(&mut wire));
    until("the failures are counted", || {
        matching(node.weir.metric("weir_login_failures_total")?, |count| *count == 2.0)
    });
}

#[test]
fn api_versions_is_answered_a_few_times_before_a_login_and_always_after_it() {
    let node = Node::start(&["connections.max.reauth.ms=600000"]);
    let answered = |wire: &mut Wire, times| (0..times).take_while(|_| wire.api_versions().is_ok()).count();
    assert_eq!(answered(&mut node.connect(), 20), 8);
    let mut wire = node.connect();
    assert_eq!(answered(&mut wire, 8), 8);
    // The second login renews the session.
    for _ in 0..2 {
        assert_eq!(log_in(&mut wire, "alice").unwrap().error_code, 0);
        assert_eq!(answered(&mut wire, 20), 20);
    }
}

#[test]
fn another_request_in_the_middle_of_a_login_fails_it_with_illegal_sasl_state() {
    fn out_of_turn<R: Request>(node: &Node, request: &R, version: i16) -> Option<R::Response> {
        let mut wire = node.connect();
        wire.call(&handshake("PLAIN"), 1).unwrap();
        let answer = wire.call(request, version).ok();
        assert!(is_closed(&mut wire));
        answer
    }
    let node = Node::start(&["connection.failed.authentication.delay.ms=0"]);
    let topic = MetadataRequestTopic::default().with_name(Some(TopicName("orders".into())));
    let metadata = |topics| MetadataRequest::default().with_topics(Some(vec![topic.clone(); topics]));
    for version in [1, 9, 13] {
        let answer = out_of_turn(&node, &metadata(1), version).unwrap();
        assert_eq!((answer.brokers.len(), answer.topics[0].error_code), (0, ILLEGAL_SASL_STATE));
    }
    let find = FindCoordinatorRequest::default().with_coordinator_keys(vec!["group".into()]);
    assert_eq!(out_of_turn(&node, &find, 4).unwrap().coordinators[0].error_code, ILLEGAL_SASL_STATE);
    assert_eq!(out_of_turn(&node, &handshake("PLAIN"), 1).unwrap().error_code, ILLEGAL_SASL_STATE);
    assert!(out_of_turn(&node, &metadata(1000), 9).is_none());
    until("the failures are counted", || {
        matching(node.weir.metric("weir_login_failures_total")?, |count| *count == 6.0)
    });
}

#[test]
fn users_of_plain_come_from_the_line_or_else_from_the_listeners_section_of_the_jaas_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let section =
        |name, user| format!("{name} {{\n  a.PlainLoginModule required\n  user_{user}=\"{user}-secret\";\n}};\n");
    std::fs::write(&file, section("KafkaServer", "carol") + &section("sasl_plaintext.KafkaServer", "dave")).unwrap();
    let location = format!("sasl.jaas.location={}", file.path().display());
    let admits = |settings: &[&str]| {
        let node = Node::start(settings);
        ["alice", "carol", "dave"].map(|user| log_in(&mut node.connect(), user).unwrap().error_code == 0)
    };
    assert_eq!(admits(&[&location]), [true, false, false]);
    assert_eq!(admits(&[&location, "listener.name.sasl_plaintext.plain.sasl.jaas.config="]), [false, false, true]);
}

#[test]
fn frames_are_small_before_a_login_and_of_any_size_after_it() {
    let node = Node::start(&["sasl.server.max.receive.size=1000"]);
    let large = SaslAuthenticateRequest::default().with_auth_bytes(vec![b'a'; 1 << 20].into());
    let mut wire = node.connect();
    wire.stream().write_all(&1001_u32.to_be_bytes()).unwrap();
    assert!(is_closed(&mut wire));

    let mut wire = node.connect();
    assert_eq!(log_in(&mut wire, "alice").unwrap().session_lifetime_ms, 0);
    assert_eq!(wire.call(&large, 1).unwrap().error_code, ILLEGAL_SASL_STATE);
    assert_eq!(wire.call(&handshake("PLAIN"), 1).unwrap().error_code, ILLEGAL_SASL_STATE);
    wire.metadata().unwrap();
}

#[test]
fn after_the_oldest_handshake_the_messages_are_bare_frames() {
    let node = Node::start(&[]);
    let mut wire = node.connect();
    assert_eq!(wire.call(&handshake("PLAIN"), 0).unwrap().error_code, 0);
    wire.stream().write_all(b"\0\0\0\x0f\0bob\0bob-secret").unwrap();
    assert_eq!(read_frame(wire.stream()).unwrap(), b"");
    wire.metadata().unwrap();
}

#[test]
fn a_session_that_has_expired_goes_on_only_by_a_login_of_the_same_user() {
    let node = Node::start(&["connections.max.reauth.ms=2000"]);
    let mut wires = [(); 3].map(|()| node.connect());
    for wire in &mut wires {
        assert_eq!(log_in(wire, "alice").unwrap().session_lifetime_ms, 2000);
    }
    sleep(Duration::from_millis(2001));
    let [mut same, mut other, mut idle] = wires;
    assert_eq!(log_in(&mut same, "alice").unwrap().error_code, 0);
    same.metadata().unwrap();
    assert_eq!(log_in(&mut other, "bob").unwrap().error_code, SASL_AUTHENTICATION_FAILED);
    assert!(is_closed(&mut other) && idle.metadata().is_err());
}
