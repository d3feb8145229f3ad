//! `weir serve`: its settings, and the ports and addresses that it tells; while it runs, it obeys changes of its
//! configuration at once, and keeps its log small.

use std::io::{ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;

use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::{
    DescribeClusterRequest, FindCoordinatorRequest, IncrementalAlterConfigsRequest, MetadataRequest, MetadataResponse,
};
use kafka_protocol::protocol::StrBytes;
use weir_client::{Connection, TlsConfig};
use weir_wait::{PATIENCE, matching, until_async};

use crate::broker::Broker;

/// Kafka's resource type for the configs of brokers.
const BROKER: i8 = 4;

/// Sets a config of a broker, or of every broker if the name is empty. Returns the error code and message.
async fn set(connection: &Connection, broker: &str, key: &str, value: &str) -> (i16, Option<String>) {
    let text = |text: &str| StrBytes::from_string(text.to_owned());
    let config = AlterableConfig::default().with_name(text(key)).with_value(Some(text(value)));
    let resource = AlterConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(text(broker))
        .with_configs(vec![config]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let response = &connection.ask(&request).await.unwrap().responses[0];
    (response.error_code, response.error_message.as_ref().map(ToString::to_string))
}

async fn connect(address: &str, tls: Option<TlsConfig>) -> Result<Connection, String> {
    let connection = Connection::connect(address.parse().unwrap(), tls).await.map_err(|error| error.to_string())?;
    connection.negotiate().await.map_err(|error| error.to_string())?;
    Ok(connection)
}

fn run(test: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(test);
}

/// Waits until the broker has closed the connection.
#[track_caller]
fn until_closed(stream: &mut TcpStream) {
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let end = stream.read(&mut [0]);
    // A reset means the same as an end of the stream.
    let is_closed = end.as_ref().map_or_else(|error| error.kind() == ErrorKind::ConnectionReset, |&read| read == 0);
    assert!(is_closed, "{end:?}");
}

#[test]
fn a_client_that_is_refused_a_thousand_times_does_not_fill_the_log() {
    const TIMES: usize = 1_000;
    let broker = Broker::start();
    for _ in 0..TIMES {
        let mut stream = TcpStream::connect(broker.address()).unwrap();
        // An API that does not exist, at a version that does not.
        stream.write_all(&[0, 0, 0, 10, 0x7f, 0x7f, 0x7f, 0x7f, 0, 0, 0, 1, 0xff, 0xff]).unwrap();
        until_closed(&mut stream);
    }
    let log = broker.kill();
    assert!(log.len() < TIMES / 4, "{} lines", log.len());
    assert!(log.iter().any(|line| line.contains("of lines like the one before")), "{:?}", log.last());
}

#[test]
fn a_limit_of_connections_holds_as_soon_as_it_is_set() {
    run(async {
        let broker = Broker::start();
        let admin = connect(broker.address(), None).await.unwrap();
        assert_eq!(set(&admin, "", "max.connections.per.ip", "1").await, (0, None));
        let refused = connect(broker.address(), None).await;
        assert!(refused.is_err(), "the address has its one connection");
        assert_eq!(set(&admin, "", "max.connections.per.ip", "2").await, (0, None));
        connect(broker.address(), None).await.unwrap();
    });
}

/// Writes a key and a certificate for 127.0.0.1 into one file, and gives the certificate.
fn write_store(path: &Path) -> String {
    let pair = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
    std::fs::write(path, pair.signing_key.serialize_pem() + &pair.cert.pem()).unwrap();
    pair.cert.pem()
}

#[test]
fn a_listener_takes_its_new_certificate_without_a_restart() {
    run(async {
        let directory = tempfile::tempdir().unwrap();
        let store = directory.path().join("store.pem");
        let old = write_store(&store);
        let broker = Broker::start_with(&[
            "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0".to_owned(),
            format!("ssl.keystore.location={}", store.display()),
        ]);
        let admin = connect(broker.address(), None).await.unwrap();
        let key = "listener.name.ssl.ssl.keystore.location";
        let believe = |certificate: &str| Some(TlsConfig::with_ca_pem(certificate.as_bytes()).unwrap());
        connect(broker.listener("SSL"), believe(&old)).await.unwrap();

        let (code, message) = set(&admin, "1", key, "/nowhere.pem").await;
        assert_eq!(code, 42, "{message:?}");
        assert!(message.unwrap().contains("cannot read ssl.keystore.location=/nowhere.pem"));
        connect(broker.listener("SSL"), believe(&old)).await.unwrap();

        // The file name stays the same each time; only the contents change.
        for _ in 0..2 {
            let new = write_store(&store);
            assert_eq!(set(&admin, "1", key, &store.display().to_string()).await, (0, None));
            until_async("the new certificate", async || {
                connect(broker.listener("SSL"), believe(&new)).await.map_err(std::io::Error::other)
            })
            .await;
            connect(broker.listener("SSL"), believe(&old)).await.unwrap_err();
        }
    });
}

async fn ask_metadata(connection: &Connection) -> MetadataResponse {
    connection.ask(&MetadataRequest::default().with_topics(Some(Vec::new()))).await.unwrap()
}

#[test]
fn a_client_is_told_the_address_that_it_used() {
    run(async {
        let settings = ["listeners=PLAINTEXT://:0", "advertised.address.per.client=true"].map(str::to_owned);
        let broker = Broker::start_with(&settings);
        let port = broker.address().rsplit_once(':').unwrap().1;
        for host in ["127.0.0.1", "127.0.0.2"] {
            let connection = connect(&format!("{host}:{port}"), None).await.unwrap();
            let expected = format!("{host}:{port}");
            let metadata = ask_metadata(&connection).await;
            let told = &metadata.brokers[0];
            assert_eq!(format!("{}:{}", told.host, told.port), expected);
            let cluster = connection.ask(&DescribeClusterRequest::default().with_endpoint_type(1)).await.unwrap();
            let told = &cluster.brokers[0];
            assert_eq!(format!("{}:{}", told.host, told.port), expected);
            let group = FindCoordinatorRequest::default().with_coordinator_keys(vec![StrBytes::from_static_str("g")]);
            let told = until_async("a coordinator", async || {
                matching(connection.ask(&group).await.unwrap().coordinators.remove(0), |found| found.error_code == 0)
            })
            .await;
            assert_eq!(format!("{}:{}", told.host, told.port), expected);
        }
    });
}

/// The output of `weir serve` with these settings, with which it cannot start.
fn refusal(settings: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    let output = command.arg("serve").args(settings.iter().flat_map(|setting| ["-o", setting])).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn a_taken_port_is_told_with_the_options_for_another() {
    let holder = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = holder.local_addr().unwrap();
    let listeners = format!("listeners=PLAINTEXT://{taken}");
    let said = refusal(&[&listeners, "http.listener=", "log.dirs=/proc/no/such/place"]);
    let (_, hint) = said.split_once("; `-o listeners=PLAINTEXT://").unwrap_or_else(|| panic!("{said}"));
    let (free, rest) = hint.split_once('`').unwrap();
    assert!(free != taken.to_string() && rest.contains(&format!("WEIR_BOOTSTRAP={free} ")), "{said}");
    let advertised = format!("advertised.listeners=PLAINTEXT://{taken}");
    let said = refusal(&[&listeners, &advertised, "http.listener=", "log.dirs=/proc/no/such/place"]);
    assert!(said.contains("the port is in use") && !said.contains("-o listeners"), "{said}");

    // Whether this or another process has the default address, it is taken.
    let _holder = TcpListener::bind("127.0.0.1:9644");
    let said = refusal(&["listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=/proc/no/such/place"]);
    assert!(said.contains("metrics and health are not served") && said.contains("http.listener"), "{said}");
}

#[test]
fn a_cluster_gets_the_configured_id_and_keeps_it_under_another() {
    let directory = tempfile::tempdir().unwrap();
    let data = format!("log.dirs={}", directory.path().join("data").display());
    for configured in ["one", "one", "two"] {
        let broker = Broker::start_with(&[data.clone(), format!("cluster.id={configured}")]);
        run(async {
            let metadata = ask_metadata(&connect(broker.address(), None).await.unwrap()).await;
            assert_eq!(metadata.cluster_id.as_deref(), Some("one"));
        });
    }
}
