//! The answers to clients without the rights for a request, with a case for each operation in each API's row.
//!
//! A node runs with an authoriser that denies what the case names. Each request is sent at several versions.

mod cases;
mod security_cases;
mod share_cases;
mod streams_cases;

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use parking_lot::Mutex;
use uuid::Uuid;
use weir_broker::api::table::{ListenerKind, rows};
use weir_broker::process::StartInterrupt;
use weir_broker::security::{Asker, Authoriser, Operation, Resource, ResourceType};
use weir_config::{BrokerConfig, Settings, TopicConfig};
use weir_controller::image::{Acls, MetadataDelta, MetadataImage};
use weir_protocol::api::ApiKey;
use weir_protocol::messages::{Request, RequestKind, ResponseKind, SaslAuthenticateRequest, SaslHandshakeRequest};
use weir_storage::config::LogConfig;
use weir_wait::{PATIENCE, matching, until};

use super::table::TABLE;
use crate::server::Node;

/// Name of the topic that exists. No other text in a response contains it.
const TOPIC: &str = "invoices";
/// Id of the group that exists, likewise.
const GROUP: &str = "accountants";

/// Denied operations, each on every resource of a type.
type Denied = &'static [(Operation, ResourceType)];

/// The expected answer to a denied client.
#[derive(Clone, Copy, Debug)]
enum Answer {
    /// This error code and no other.
    Error(i16),
    /// A response with this text in it.
    Shows(&'static str),
    /// No error, and not this text, which others see.
    Hides(&'static str),
}

/// A request that is denied.
struct Case {
    key: ApiKey,
    request: RequestKind,
    versions: RangeInclusive<i16>,
    listener: ListenerKind,
    denied: Denied,
    answer: Answer,
}

fn case<R: Request + Into<RequestKind>>(
    versions: RangeInclusive<i16>,
    request: R,
    denied: Denied,
    answer: Answer,
) -> Case {
    let key = ApiKey::try_from(R::KEY).unwrap();
    Case { key, request: request.into(), versions, listener: ListenerKind::Broker, denied, answer }
}

/// Denies what it holds to every principal but that of the node.
#[derive(Debug, Default)]
struct Denies(Mutex<Denied>);

impl Authoriser for Denies {
    fn allows(&self, _: Option<&Arc<Acls>>, asker: Asker<'_>, operation: Operation, resource: Resource<'_>) -> bool {
        asker.principal.name() == "node" || !self.0.lock().contains(&(operation, resource.resource_type()))
    }
}

/// A node that is a quorum of one, with a connection to each of its listeners.
struct Bench {
    authoriser: Arc<Denies>,
    node: Node,
    client: TcpStream,
    controller_client: TcpStream,
    _dir: tempfile::TempDir,
    /// Holds the address that the configuration names for the controller, which nothing dials.
    _named_address: TcpListener,
}

impl Bench {
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let named_address = TcpListener::bind("127.0.0.1:0").unwrap();
        let settings = [
            "listeners=CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:0".to_owned(),
            "listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT".to_owned(),
            "sasl.enabled.mechanisms=PLAIN".to_owned(),
            "sasl.mechanism.inter.broker.protocol=PLAIN".to_owned(),
            "listener.name.clients.plain.sasl.jaas.config=M required username=node password=p user_node=p user_alice=p;".to_owned(),
            "delegation.token.secret.key=key".to_owned(),
            "controller.listener.names=CONTROLLER".to_owned(),
            format!("controller.quorum.voters=1@{}", named_address.local_addr().unwrap()),
            format!("log.dirs={}", dir.path().display()),
            "http.listener=".to_owned(),
            "offsets.topic.num.partitions=1".to_owned(),
            "transaction.state.log.num.partitions=1".to_owned(),
        ];
        let authoriser = Arc::new(Denies::default());
        let config = BrokerConfig::new(Settings::load(None, std::iter::empty(), &settings).unwrap().0).unwrap();
        let node = Node::start_with(config, &StartInterrupt::default(), |it| it.authoriser = Some(authoriser.clone()))
            .unwrap();
        let (client, controller_client) = (connect(&node, "CLIENTS"), connect(&node, "CONTROLLER"));
        Self { authoriser, node, client, controller_client, _dir: dir, _named_address: named_address }
    }

    /// Replaces the connection to the broker by one of `user`.
    fn log_in(&mut self, user: &str) {
        self.client = connect(&self.node, "CLIENTS");
        let handshake = SaslHandshakeRequest::default().with_mechanism("PLAIN".into());
        let password = SaslAuthenticateRequest::default().with_auth_bytes(format!("\0{user}\0p").into());
        self.ask_until_done(&case(1..=1, handshake, &[], Answer::Shows("")));
        self.ask_until_done(&case(2..=2, password, &[], Answer::Shows("")));
    }

    /// Sends a request and returns the response.
    fn ask(&self, case: &Case, version: i16) -> ResponseKind {
        let mut frame = BytesMut::new();
        frame.put_i32(0);
        frame.put_i16(case.key as i16);
        frame.put_i16(version);
        frame.put_i32(7);
        frame.put_i16(-1);
        if case.key.request_header_version(version) >= 2 {
            frame.put_u8(0);
        }
        case.request.encode(&mut frame, version).unwrap_or_else(|error| panic!("{:?} v{version}: {error}", case.key));
        let length = frame.len() as i32 - 4;
        frame[..4].copy_from_slice(&length.to_be_bytes());
        let mut stream = match case.listener {
            ListenerKind::Broker => &self.client,
            ListenerKind::Controller => &self.controller_client,
        };
        stream.write_all(&frame).unwrap();
        let mut length = [0; 4];
        let answered = stream.read_exact(&mut length);
        answered.unwrap_or_else(|error| panic!("{:?} v{version}: {error}", case.key));
        let mut body = vec![0; i32::from_be_bytes(length) as usize];
        stream.read_exact(&mut body).unwrap();
        let mut body = Bytes::from(body);
        assert_eq!(body.get_i32(), 7);
        if case.key.response_header_version(version) >= 1 {
            assert_eq!(body.get_u8(), 0);
        }
        ResponseKind::decode(case.key, &mut body, version).unwrap()
    }

    /// Sends a request that is allowed, until the response has no error.
    fn ask_until_done(&self, case: &Case) -> ResponseKind {
        until("no error", || matching(self.ask(case, *case.versions.end()), |response| errors(response).is_empty()))
    }

    fn check(&self, case: &Case) {
        for version in case.versions.clone() {
            let about = format!("{:?} v{version} with {:?} denied", case.key, case.denied);
            if let Answer::Hides(name) = case.answer {
                let response = format!("{:?}", self.ask(case, version));
                assert!(response.contains(name), "{about}, before: {response}");
            }
            *self.authoriser.0.lock() = case.denied;
            let response = self.ask(case, version);
            *self.authoriser.0.lock() = &[];
            let text = format!("{response:?}");
            match case.answer {
                Answer::Error(code) => assert_eq!(errors(&response), BTreeSet::from([code]), "{about}: {text}"),
                Answer::Shows(shown) => assert!(text.contains(shown), "{about}: {text}"),
                Answer::Hides(name) => {
                    assert!(errors(&response).is_empty() && !text.contains(name), "{about}: {text}");
                }
            }
        }
    }
}

fn connect(node: &Node, name: &str) -> TcpStream {
    let (_, address) = node.addresses().iter().find(|(listener, _)| **listener == *name).unwrap();
    let stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream
}

/// Every error code in a response.
fn errors(response: &ResponseKind) -> BTreeSet<i16> {
    let text = format!("{response:?}");
    let codes = text.split("error_code: ").skip(1).filter_map(|rest| rest.split([',', ' ']).next());
    codes.map(|code| code.parse().unwrap()).filter(|code| *code != 0).collect()
}

#[test]
fn a_client_that_is_denied_an_operation_gets_kafkas_error() {
    let mut bench = Bench::start();
    bench.log_in("node");
    bench.ask_until_done(&security_cases::token_creation());
    bench.log_in("alice");
    let ResponseKind::CreateTopics(created) = bench.ask_until_done(&cases::creation()) else { panic!() };
    let topic_id: Uuid = created.topics[0].topic_id;
    bench.ask_until_done(&cases::look_for_coordinator());
    bench.ask_until_done(&cases::commit());
    let [_, ResponseKind::InitProducerId(producer)] = cases::start_producer().map(|it| bench.ask_until_done(&it))
    else {
        panic!()
    };
    bench.ask_until_done(&cases::open_transaction(&producer));
    let mut cases = cases::all(topic_id);
    cases.extend(security_cases::all());
    cases.extend(share_cases::all(topic_id));
    cases.extend(streams_cases::all());
    for case in &cases {
        bench.check(case);
    }
    for api in rows(TABLE) {
        let denied = cases.iter().filter(|case| case.key == api.key).flat_map(|case| case.denied);
        let denied: BTreeSet<_> = denied.copied().collect();
        assert_eq!(denied, api.authorised().collect(), "cases of {:?}", api.key);
    }
    bench.node.shutdown();
}

/// While a topic is created or deleted, the table can have a partition that the request's image lacks. Here it gets one
/// from the image of another node.
#[test]
fn a_write_by_id_is_refused_while_the_topic_has_no_name_for_the_acls() {
    let (mut bench, mut other) = (Bench::start(), Bench::start());
    bench.log_in("alice");
    other.log_in("alice");
    let ResponseKind::CreateTopics(created) = other.ask_until_done(&cases::creation()) else { panic!() };
    let image = other.node.broker().image();
    let delta = MetadataDelta::between(&MetadataImage::default(), &image);
    bench.node.broker().partitions.apply(&delta, &image, |_| TopicConfig::of_log(LogConfig::default(), 1));
    bench.check(&cases::write_to_unknown_id(created.topics[0].topic_id));
    bench.node.shutdown();
    other.node.shutdown();
}
