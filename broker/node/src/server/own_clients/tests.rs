//! Clients inside a node, in a cluster whose brokers run in this process.

use std::net::{SocketAddr, TcpListener};

use serde_json::Value;
use tempfile::TempDir;
use tokio::runtime::Runtime;
use weir_broker::process::StartInterrupt;
use weir_client::{Admin, Connection, Consumer, ConsumerConfig, Login, NewRecord, NewTopic, one_thread_runtime};
use weir_config::{BrokerConfig, Settings};
use weir_private::Message;
use weir_private::accounts::AccountsRequest;
use weir_private::act_for::ActFor;
use weir_private::numbers::PrivateApi;
use weir_protocol::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};
use weir_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use weir_protocol::messages::{ProduceRequest, StrBytes, TopicName};
use weir_protocol::own_topics::USAGE_TOPIC;
use weir_protocol::records::BatchBuilder;
use weir_protocol::sasl::Secret;
use weir_wait::{PATIENCE, until_async};

use super::*;
use crate::server::{Node, Server};
use crate::serverless::usage;

/// The address that a service reports for its user. Nothing dials it.
pub(super) const HOME: &str = "192.0.2.7:40000";
const AUDIT: &str = "audit";

/// Brokers with logins and ACLs. The first is the controller, and runs the services.
pub(super) struct Cluster {
    nodes: Vec<Node>,
    pub(super) runtime: Runtime,
    dir: TempDir,
}

impl Cluster {
    pub(super) fn start(brokers: usize, more: &[&str]) -> Self {
        let dir = TempDir::new().unwrap();
        // Every node must know the controller's port before it is bound. No other test takes ports at this address.
        let controller = TcpListener::bind("127.0.0.3:0").unwrap().local_addr().unwrap();
        let jaas = "plain.sasl.jaas.config=M required username=node password=p user_node=p user_bob=p;";
        let mut nodes: Vec<Node> = Vec::new();
        for id in 1..=brokers {
            let (roles, controller_listener) = match id {
                1 => ("broker,controller", format!(",CONTROLLER://{controller}")),
                _ => ("broker", String::new()),
            };
            let settings: &[&str] = &[
                &format!("node.id={id}"),
                &format!("process.roles={roles}"),
                &format!("listeners=BROKERS://127.0.0.1:0{controller_listener}"),
                &format!("controller.quorum.voters=1@{controller}"),
                &format!("log.dirs={}/data-{id}", dir.path().display()),
                &format!("audit.log.file={}/audit-{id}", dir.path().display()),
                &format!("listener.name.brokers.{jaas}"),
                &format!("listener.name.controller.{jaas}"),
                "listener.security.protocol.map=BROKERS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                "controller.listener.names=CONTROLLER",
                "sasl.enabled.mechanisms=PLAIN",
                "sasl.mechanism.inter.broker.protocol=PLAIN",
                "sasl.mechanism.controller.protocol=PLAIN",
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users=User:node;User:admin",
                "auto.create.topics.enable=false",
                "http.listener=",
            ];
            let settings: Vec<String> = settings.iter().chain(more).map(|pair| (*pair).to_owned()).collect();
            let config = BrokerConfig::new(Settings::load(None, std::iter::empty(), &settings).unwrap().0).unwrap();
            nodes.push(Node::start(config, &StartInterrupt::default()).unwrap());
        }
        let runtime = one_thread_runtime().unwrap();
        Self { nodes, runtime, dir }
    }

    pub(super) fn server(&self, id: i32) -> &Server {
        let Node::Broker(server) = &self.nodes[id as usize - 1] else { panic!("every node is a broker") };
        server
    }

    pub(super) fn client(&self, name: &str, from: &str) -> Client {
        let user = User { name: name.to_owned(), address: from.parse().unwrap() };
        let Node::Broker(server) = &self.nodes[0] else { panic!("the first node is a broker") };
        Client::new(server.own_clients.for_user(user, "console".to_owned()))
    }

    pub(super) fn admin(&self) -> Admin {
        Admin::new(self.client("admin", HOME))
    }

    /// Creates the topic `on-ID` on that broker.
    pub(super) async fn create_topic(&self, id: i32) {
        until_async("the broker serves", async || self.server(1).broker.image().is_active(BrokerId(id))).await;
        let topic = NewTopic { name: format!("on-{id}"), assignments: vec![vec![BrokerId(id)]], ..NewTopic::default() };
        self.admin().create_topics(&[topic], false).await.unwrap().remove(0).1.unwrap();
        until_async("a write", async || {
            produce(&self.client("admin", HOME), id, &format!("on-{id}")).await.0.is_none()
        })
        .await;
    }

    /// Lets every user write one byte a second.
    async fn set_quota(&self) {
        let every_user = [("user", None::<&str>)].into_iter().collect();
        self.admin().alter_quotas(&every_user, &[("producer_byte_rate", Some(1.0))]).await.unwrap();
    }

    fn audit_file(&self, id: i32) -> Vec<Value> {
        let text = std::fs::read_to_string(self.dir.path().join(format!("audit-{id}"))).unwrap();
        text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    pub(super) fn stop(self) {
        self.nodes.into_iter().rev().for_each(Node::shutdown);
    }
}

fn address(node: &Node, listener: &str) -> SocketAddr {
    node.addresses().iter().find(|(name, _)| **name == *listener).unwrap().1
}

/// Sends a record to one broker, whatever the metadata says. Returns its error code, and whether the client must wait.
pub(super) async fn produce(client: &Client, broker: i32, topic: &str) -> (ErrorCode, bool) {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(weir_protocol::clock::now_ms(), None, Some(&[0; 1000]), &[]).unwrap();
    let partition = PartitionProduceData::default().with_records(Some(batch.build().unwrap().freeze()));
    let name = TopicName(StrBytes::from_string(topic.to_owned()));
    let topic = TopicProduceData::default().with_name(name).with_partition_data(vec![partition]);
    let request = ProduceRequest::default().with_acks(1).with_timeout_ms(30_000).with_topic_data(vec![topic]);
    let connection = client.retry(|_| client.connection(BrokerId(broker))).await.unwrap();
    let response = connection.call(&request, 12).await.unwrap();
    (ErrorCode::from_code(response.responses[0].partition_responses[0].error_code), response.throttle_time_ms > 0)
}

#[test]
fn acls_quotas_and_the_audit_log_apply_to_a_services_user_on_its_own_broker_and_on_another() {
    const DENIED: (ErrorCode, bool) = (ErrorCode::TopicAuthorizationFailed, false);
    let cluster = Cluster::start(2, &[]);
    assert!(cluster.server(1).own_clients.network.is_unused());
    let brokers = [(1, "on-1"), (2, "on-2")];
    cluster.runtime.block_on(async {
        let alice = cluster.client("alice", HOME);
        for (id, topic) in brokers {
            cluster.create_topic(id).await;
            assert_eq!(produce(&alice, id, topic).await, DENIED);
            let fields = ["event", "principal", "client", "client_id", "resource"];
            let is_denial = |it: &Value| {
                fields.map(|key| it[key].as_str()) == ["denied", "User:alice", HOME, "console", topic].map(Some)
            };
            until_async("a denial", async || cluster.audit_file(id).iter().any(is_denial)).await;
        }

        let acl = Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            name: "*".into(),
            principal: "User:alice".into(),
            host: "192.0.2.7".into(),
            operation: Operation::Write,
            permission: Permission::Allow,
        };
        cluster.admin().create_acls(&[acl]).await.unwrap();
        for (id, topic) in brokers {
            until_async("a write", async || produce(&alice, id, topic).await == (ErrorCode::None, false)).await;
            assert_eq!(produce(&cluster.client("alice", "192.0.2.8:40000"), id, topic).await, DENIED);
            // This needs ClusterAction, which the node had on the same connection.
            assert_eq!(produce(&alice, id, USAGE_TOPIC).await, DENIED);
        }

        cluster.set_quota().await;
        for (id, topic) in brokers {
            until_async("a throttled write", async || {
                produce(&cluster.client("alice", HOME), id, topic).await == (ErrorCode::None, true)
            })
            .await;
        }
    });
    assert!(cluster.server(2).own_clients.network.is_unused());
    cluster.stop();
}

#[test]
fn only_a_client_with_cluster_action_that_knows_the_incarnation_passes_a_user_on_and_only_once() {
    let cluster = Cluster::start(1, &[]);
    let connect = async |user: &str| {
        let login = Some(Login::plain(user, Secret::new("p")));
        let config = ClientConfig { login, ..ClientConfig::new(Vec::new()) };
        Connection::connect_with(address(&cluster.nodes[0], "BROKERS").into(), &config).await.unwrap()
    };
    let act_for = async |connection: &Connection, user: &str, incarnation_id: u128| {
        let request = ActFor { user: Some(user.to_owned()), address: HOME.parse().ok(), incarnation_id, sender: None };
        let body = serde_json::to_vec(&request).unwrap();
        let answer = connection.call_private(PrivateApi::ActFor, ActFor::VERSION, &body, PATIENCE).await.ok()?;
        Some(serde_json::from_slice::<ErrorCode>(&answer).unwrap())
    };
    cluster.runtime.block_on(async {
        let broker = &cluster.server(1).broker;
        until_async("the broker serves", async || broker.image().is_active(BrokerId(1))).await;
        let incarnation_id = broker.image().broker(BrokerId(1)).unwrap().incarnation_id.as_u128();
        for (user, shown) in [("bob", incarnation_id), ("node", incarnation_id ^ 1)] {
            let connection = connect(user).await;
            assert_eq!(act_for(&connection, "admin", shown).await, Some(ErrorCode::ClusterAuthorizationFailed));
            tokio::time::timeout(PATIENCE, connection.until_closed()).await.unwrap();
        }

        let peer = connect("node").await;
        assert_eq!(act_for(&peer, "admin", incarnation_id).await, Some(ErrorCode::None));
        let question = serde_json::to_vec(&AccountsRequest::Principal).unwrap();
        let answer =
            peer.call_private(PrivateApi::Accounts, AccountsRequest::VERSION, &question, PATIENCE).await.unwrap();
        assert!(String::from_utf8_lossy(&answer).contains("User:admin"), "{answer:?}");
        assert_eq!(act_for(&peer, "alice", incarnation_id).await, None);
    });
    cluster.stop();
}

#[test]
fn the_node_itself_needs_no_right_pays_no_quota_and_causes_no_audit_event() {
    let cluster = Cluster::start(1, &["audit.log.topic=audit", "audit.log.events=denied,change,access"]);
    let node = cluster.server(1).own_clients.of_node(Purpose::Audit);
    cluster.runtime.block_on(async {
        cluster.create_topic(1).await;
        cluster.set_quota().await;
        until_async("a throttled write", async || {
            produce(&cluster.client("admin", HOME), 1, "on-1").await == (ErrorCode::None, true)
        })
        .await;
        assert_eq!(produce(&node, 1, "on-1").await, (ErrorCode::None, false));

        // The denial is the last event, so any event of the node's would be before it.
        produce(&cluster.client("alice", HOME), 1, "on-1").await;
        let mut consumer = Consumer::new(&cluster.client("admin", HOME), ConsumerConfig::default());
        consumer.assign_offsets([(TopicPartition::new(AUDIT, PartitionIndex(0)), 0)]);
        let mut events: Vec<Value> = Vec::new();
        until_async("an audit event", async || {
            let polled = consumer.poll(Duration::from_millis(200)).await.unwrap_or_default();
            let values = polled.iter().flat_map(|it| &it.records).filter_map(|record| record.value.as_deref());
            events.extend(values.map(|value| serde_json::from_slice::<Value>(value).unwrap()));
            events.iter().any(|event| event["principal"] == "User:alice")
        })
        .await;
        assert!(events.iter().all(|event| event["client_id"] != "broker-1-audit"), "{events:?}");
    });
    let stopped = Client::new(node.config().clone());
    cluster.stop();
    let runtime = one_thread_runtime().unwrap();
    let error = runtime.block_on(stopped.refresh(None, false)).unwrap_err();
    assert!(error.to_string().contains("this node has stopped"), "{error}");
}

#[test]
fn audit_events_have_no_key_and_still_reach_a_topic_that_is_compacted_by_default() {
    let cluster = Cluster::start(1, &["audit.log.topic=audit", "log.cleanup.policy=compact,delete"]);
    cluster.runtime.block_on(async {
        produce(&cluster.client("alice", HOME), 1, "on-1").await;
        let mut consumer = Consumer::new(&cluster.client("admin", HOME), ConsumerConfig::default());
        consumer.assign_offsets([(TopicPartition::new(AUDIT, PartitionIndex(0)), 0)]);
        until_async("an audit event", async || {
            let polled = consumer.poll(Duration::from_millis(200)).await.unwrap_or_default();
            polled.iter().any(|it| !it.records.is_empty())
        })
        .await;
    });
    cluster.stop();
}

#[test]
fn each_broker_writes_usage_wherever_it_is_led_and_no_user_does() {
    let cluster = Cluster::start(2, &["offsets.topic.replication.factor=1"]);
    let records = [NewRecord { value: Some("usage".into()), ..NewRecord::default() }];
    cluster.runtime.block_on(async {
        for server in [1, 2].map(|id| cluster.server(id)) {
            let mut producer = usage::producer(server.broker.clone(), server.own_clients.of_node(Purpose::Usage));
            until_async("a write", async || producer.send(USAGE_TOPIC, &records).await[0].is_ok()).await;
        }
        let image = cluster.server(1).broker.image();
        let leader = image.partition_by_name(USAGE_TOPIC, PartitionIndex(0)).unwrap().leader;
        let (code, _) = produce(&cluster.client("admin", HOME), leader.get(), USAGE_TOPIC).await;
        assert_eq!(code, ErrorCode::InvalidTopicException);
    });
    cluster.stop();
}
