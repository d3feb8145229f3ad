//! Tests of the client between brokers, against a broker that the test plays over a socket.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc;

use bytes::Bytes;
use tokio::runtime::Runtime;
use uuid::Uuid;
use weir_client::one_thread_runtime;
use weir_controller::image::MetadataImage;
use weir_controller::record::{BrokerEndpoint, RegisterBrokerRecord};
use weir_protocol::ids::BrokerEpoch;
use weir_protocol::messages::api_versions_response::ApiVersion;
use weir_protocol::messages::{ApiKey, ApiVersionsResponse, ListGroupsRequest, ListGroupsResponse};
use weir_protocol::{request, response};
use weir_wait::PATIENCE;

use super::*;

/// The client of broker 2, in `image` with broker 1 at `port`.
pub(crate) fn peers_of(mut image: MetadataImage, port: u16) -> Peers {
    let endpoint = BrokerEndpoint { name: "PLAINTEXT".into(), host: "127.0.0.1".into(), port, security_protocol: 0 };
    let registered = RegisterBrokerRecord {
        broker: BrokerId(1),
        is_migrating_zk_broker: false,
        incarnation_id: Uuid::nil(),
        broker_epoch: BrokerEpoch(11),
        endpoints: vec![endpoint],
        features: Vec::new(),
        rack: None,
        fenced: false,
        in_controlled_shutdown: false,
        log_dirs: Vec::new(),
        cordoned_log_dirs: None,
    };
    image.apply(&registered.into()).unwrap();
    let (image, listener) = (Arc::new(image), PeerListener { name: "PLAINTEXT".into(), tls: None, login: None });
    Peers::new(BrokerId(2), Arc::new(move || image.clone()), listener)
}

/// Plays broker 1. The receiver gets each connection with its client id, before its first answer.
fn start_broker() -> (Peers, mpsc::Receiver<(TcpStream, String)>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let peers = peers_of(MetadataImage::default(), listener.local_addr().unwrap().port());
    let (tell, connections) = mpsc::channel();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let tell = tell.clone();
            std::thread::spawn(move || serve(stream?, &tell));
        }
    });
    (peers, connections)
}

fn serve(mut stream: TcpStream, tell: &mpsc::Sender<(TcpStream, String)>) -> std::io::Result<()> {
    loop {
        let mut length = [0; 4];
        stream.read_exact(&mut length)?;
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut frame)?;
        let header = request::decode_header(&mut Bytes::from(frame)).unwrap();
        let answer = if header.api_key == ApiKey::ApiVersions {
            tell.send((stream.try_clone()?, header.client_id.as_deref().unwrap().to_owned())).unwrap();
            let offered = ApiVersion::default().with_api_key(ApiKey::ListGroups as i16);
            response::encode_message(&header, &ApiVersionsResponse::default().with_api_keys(vec![offered]))
        } else {
            response::encode_message(&header, &ListGroupsResponse::default())
        };
        stream.write_all(&answer.unwrap())?;
    }
}

fn runtime() -> Runtime {
    one_thread_runtime().unwrap()
}

fn ask(runtime: &Runtime, peers: &Peers, purpose: Purpose) {
    runtime.block_on(peers.ask(BrokerId(1), purpose, &ListGroupsRequest::default(), PATIENCE)).unwrap();
}

#[test]
fn a_connection_is_used_again_for_the_same_purpose_by_the_runtime_that_opened_it() {
    let ((peers, connections), first, second) = (start_broker(), runtime(), runtime());
    let dialled = || connections.try_iter().map(|(_, client_id)| client_id).collect::<Vec<_>>();
    // Each runtime stands still while the other asks.
    for runtime in [&first, &second, &first, &second] {
        ask(runtime, &peers, Purpose::Lag);
    }
    assert_eq!(dialled(), ["broker-2-lag"; 2]);
    ask(&first, &peers, Purpose::Cleaner);
    assert_eq!(dialled(), ["broker-2-cleaner"]);
}

#[test]
fn a_connection_that_the_broker_has_closed_costs_no_request() {
    let ((peers, connections), runtime) = (start_broker(), runtime());
    for _ in 0..2 {
        ask(&runtime, &peers, Purpose::Transactions);
        connections.try_recv().unwrap().0.shutdown(Shutdown::Both).unwrap();
    }
}

#[test]
fn a_broker_without_an_endpoint_is_named_with_the_listener() {
    let error = runtime().block_on(start_broker().0.connect(BrokerId(3), Purpose::Fetcher)).unwrap_err();
    assert_eq!(error.to_string(), "broker 3 is not registered with the listener PLAINTEXT");
}
