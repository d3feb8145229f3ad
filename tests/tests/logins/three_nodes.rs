//! Three nodes that log in at each other with SCRAM, again every few seconds, and enforce ACLs.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::{AlterUserScramCredentialsRequest, CreateAclsRequest, CreateDelegationTokenRequest};
use serde_json::Value;
use tempfile::TempDir;
use weir_client::{
    Address, Admin, Client, ClientConfig, ClientError, Connection, Consumer, ConsumerConfig, Login, NewRecord,
    NewTopic, Producer, ProducerConfig, TopicSelector,
};
use weir_private::numbers::PrivateApi;
use weir_protocol::acl::{Operation, PatternType, Permission, ResourceType};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, TopicPartition};
use weir_protocol::sasl::ScramMechanism::{Sha256, Sha512};
use weir_protocol::sasl::Secret;
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_wait::{PATIENCE, until_async};

use crate::logins::AUTHORISER;

const TOPIC: &str = "orders";
const AUDIT: &str = "audit";

fn start(dir: &Path) -> Cluster {
    let jaas = "scram-sha-512.sasl.jaas.config=M required username=node password=node-secret;";
    let settings = [
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512",
        "sasl.mechanism.controller.protocol=SCRAM-SHA-512",
        &format!("listener.name.plaintext.{jaas}"),
        &format!("listener.name.controller.{jaas}"),
        "sasl.scram.first.credentials=SCRAM-SHA-512=[name=admin,password=admin-secret];SCRAM-SHA-512=[name=gone,password=gone-secret]",
        "connections.max.reauth.ms=4000",
        "delegation.token.secret.key=token-secret",
        AUTHORISER,
        "super.users=User:node;User:admin",
        &format!("audit.log.topic={AUDIT}"),
    ];
    let mut nodes = NodeOptions::of(dir, &[Roles::Combined; 3], &settings.map(str::to_owned)).unwrap();
    for node in &mut nodes {
        node.settings.push(format!("audit.log.file={}", node.dir.join("audit.log").display()));
    }
    Cluster::of(nodes).unwrap()
}

fn config(address: &str, user: &str) -> ClientConfig {
    let login = Some(Login::scram(Sha512, user, Secret::new(format!("{user}-secret"))));
    ClientConfig { login, retry_for: Some(PATIENCE), ..ClientConfig::new(vec![address.parse().unwrap()]) }
}

async fn connect(address: &str, user: &str) -> Result<Connection, ClientError> {
    let address_of_node: Address = address.parse().unwrap();
    Connection::connect_with(address_of_node, &config(address, user)).await
}

async fn send(client: &Client, topic: &str) -> Result<(), Option<ErrorCode>> {
    let record = NewRecord { value: Some("v".into()), ..NewRecord::default() };
    let outcome = Producer::new(client.clone(), ProducerConfig::default()).send(topic, &[record]).await.remove(0);
    outcome.map(drop).map_err(|error| error.code())
}

/// Adds `alice`, deletes `gone`, and creates the topic.
async fn prepare(admin: &Client) {
    let salted = Sha512.salt_password(b"alice-secret", b"salt", 4096).expose().to_vec();
    let alice = ScramCredentialUpsertion::default().with_name("alice".into()).with_mechanism(Sha512.code());
    let alice = alice.with_iterations(4096).with_salt("salt".into()).with_salted_password(salted.into());
    let gone = ScramCredentialDeletion::default().with_name("gone".into()).with_mechanism(Sha512.code());
    let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![alice]).with_deletions(vec![gone]);
    until_async("the users are changed", async || {
        admin.ask_any(&request).await.ok()?.results.iter().all(|it| it.error_code == 0).then_some(())
    })
    .await;
    let topic = NewTopic { name: TOPIC.into(), replication_factor: Some(3), ..NewTopic::default() };
    Admin::new(admin.clone()).create_topics(&[topic], false).await.unwrap();
}

/// Lets `alice` write to all topics and delete them.
async fn allow_alice(admin: &Client) {
    let acl = AclCreation::default()
        .with_resource_type(ResourceType::Topic.code())
        .with_resource_name("*".into())
        .with_resource_pattern_type(PatternType::Literal.code())
        .with_principal("User:alice".into())
        .with_host("127.0.0.1".into())
        .with_operation(Operation::Write.code())
        .with_permission_type(Permission::Allow.code());
    let on_cluster =
        acl.clone().with_resource_type(ResourceType::Cluster.code()).with_resource_name("kafka-cluster".into());
    let acls = vec![acl, on_cluster.with_operation(Operation::Delete.code())];
    let created = admin.ask_any(&CreateAclsRequest::default().with_creations(acls)).await.unwrap();
    assert_eq!(created.results[0].error_code, 0);
}

/// Reads the audit topic until every node has told of a login, and one of the new ACL.
async fn read_audit_topic(admin: &Client) {
    let mut consumer = Consumer::new(admin, ConsumerConfig::default());
    consumer.assign_offsets([(TopicPartition::new(AUDIT, PartitionIndex(0)), 0)]);
    let mut events: Vec<Value> = Vec::new();
    until_async("the events", async || {
        let polled = consumer.poll(Duration::from_millis(200)).await.ok()?;
        let values = polled.iter().flat_map(|it| &it.records).filter_map(|record| record.value.as_deref());
        events.extend(values.map(|value| serde_json::from_slice::<Value>(value).unwrap()));
        let has_acl =
            events.iter().any(|it| it["detail"].as_str().is_some_and(|text| text.contains("created the ACL")));
        let has_logins = (1..=3).all(|node| events.iter().any(|it| it["node"] == node && it["event"] == "login"));
        (has_acl && has_logins).then_some(())
    })
    .await;
}

fn assert_no_secret_below(dir: &Path) {
    for path in fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            assert_no_secret_below(&path);
        } else if !path.ends_with("server.properties") {
            assert!(!fs::read(&path).unwrap().windows(7).any(|bytes| bytes == b"-secret"), "{}", path.display());
        }
    }
}

#[tokio::test]
async fn the_user_of_the_nodes_gets_no_other_password_and_is_not_deleted() {
    let dir = TempDir::new().unwrap();
    let cluster = start(dir.path());
    let admin = Client::connect(config(cluster.bootstrap().split(',').next().unwrap(), "admin")).await.unwrap();
    prepare(&admin).await;
    let set = |password: &[u8]| {
        let salted = Sha512.salt_password(password, b"salt", 4096).expose().to_vec();
        let node = ScramCredentialUpsertion::default().with_name("node".into()).with_mechanism(Sha512.code());
        let node = node.with_iterations(4096).with_salt("salt".into()).with_salted_password(salted.into());
        AlterUserScramCredentialsRequest::default().with_upsertions(vec![node])
    };
    let deletion = ScramCredentialDeletion::default().with_name("node".into()).with_mechanism(Sha512.code());
    let delete = AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]);
    let refused = ErrorCode::UnacceptableCredential.code();
    let mut other_mechanism = set(b"another");
    other_mechanism.upsertions[0].mechanism = Sha256.code();
    for (request, code) in
        [(set(b"another"), refused), (other_mechanism, refused), (set(b"node-secret"), 0), (delete, refused)]
    {
        assert_eq!(admin.ask_any(&request).await.unwrap().results[0].error_code, code);
    }
    send(&admin, TOPIC).await.unwrap();
}

#[tokio::test]
async fn users_rights_and_tokens_hold_on_every_node_and_outlive_a_restart_of_all() {
    let dir = TempDir::new().unwrap();
    let mut cluster = start(dir.path());
    let brokers: Vec<String> = cluster.bootstrap().split(',').map(str::to_owned).collect();
    let admin = Client::connect(config(&brokers[0], "admin")).await.unwrap();
    prepare(&admin).await;

    let alice = until_async("alice logs in", async || Client::connect(config(&brokers[1], "alice")).await.ok()).await;
    // A producer that may write nowhere gets no producer id.
    assert_eq!(send(&alice, TOPIC).await, Err(Some(ErrorCode::ClusterAuthorizationFailed)));
    allow_alice(&admin).await;
    until_async("alice may write", async || send(&alice, TOPIC).await.ok()).await;
    read_audit_topic(&admin).await;
    assert_eq!(send(&alice, AUDIT).await, Err(Some(ErrorCode::TopicAuthorizationFailed)));

    let deletion = Admin::new(alice.clone()).delete_topics(&[TopicSelector::Name(AUDIT.into())]).await.unwrap();
    assert!(deletion[0].1.is_err(), "{deletion:?}");

    // A user that is no node may not send the calls of nodes, which would change the metadata unchecked.
    let controller = cluster.node(0).options().controller().unwrap();
    for (user, is_answered) in [("alice", false), ("node", true)] {
        let connection = until_async("a login at the controller", async || connect(&controller, user).await.ok()).await;
        assert_eq!(connection.call_private(PrivateApi::Submit, 0, b"{}", PATIENCE).await.is_ok(), is_answered);
    }
    let token = alice.ask_any(&CreateDelegationTokenRequest::default()).await.unwrap();

    // Writes with acks=all go on while every session between the nodes ends.
    let began = Instant::now();
    until_async("the sessions have ended", async || {
        send(&alice, TOPIC).await.unwrap();
        began.elapsed() > Duration::from_secs(4)
    })
    .await;

    (0..3).for_each(|node| cluster.node(node).kill().unwrap());
    cluster.start_all().unwrap();
    let hmac = Secret::new(base64::Engine::encode(&base64::prelude::BASE64_STANDARD, &token.hmac));
    for broker in &brokers {
        assert!(matches!(connect(broker, "gone").await, Err(ClientError::Login { .. })));
        let login = Some(Login::delegation_token(Sha512, &*token.token_id, hmac.clone()));
        let by_token = Client::connect(ClientConfig { login, ..config(broker, "") }).await.unwrap();
        send(&by_token, TOPIC).await.unwrap();
        let another = by_token.ask_any(&CreateDelegationTokenRequest::default()).await.unwrap();
        assert_eq!(another.error_code, ErrorCode::DelegationTokenRequestNotAllowed.code());
    }
    let denials = (1..=3).map(|id| fs::read_to_string(dir.path().join(format!("node-{id}/audit.log"))).unwrap());
    assert!(denials.collect::<String>().contains(r#""event":"denied","allowed":false,"principal":"User:alice""#));
    (0..3).for_each(|node| cluster.node(node).kill().unwrap());
    assert_no_secret_below(dir.path());
}
