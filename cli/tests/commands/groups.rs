//! `weir group`, with groups that a client of this repository makes.

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes, BytesMut};
use serde_json::{Value, json};
use weir_client::{Address, Admin, Client, ClientConfig, CoordinatorKind};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::consumer_protocol_assignment::TopicPartition as AssignedTopic;
use weir_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use weir_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use weir_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, ConsumerProtocolAssignment,
    ConsumerProtocolSubscription, Encodable, GroupId, JoinGroupRequest, JoinGroupResponse, StrBytes, SyncGroupRequest,
    TopicName,
};

use crate::broker::Broker;
use crate::commands::{CommandOutput, weir_with};

/// A group name that a shell and a table may stumble over.
const ODD_NAME: &str = "die größte gruppe 🦀";
/// The epochs with which a member of the consumer protocol joins and leaves.
const JOINING: i32 = 0;
const LEAVING: i32 = -1;

/// A broker with topic `orders`: three records in partition 0, one in partition 1.
pub(crate) fn broker_with_orders() -> Broker {
    let broker = Broker::start_with(&["group.initial.rebalance.delay.ms=0".to_owned()]);
    broker.weir("topic create orders -p 2 -o json").json();
    broker.produce("orders --partition 0 --timestamp 1000", b"a\nb\n").printed("");
    broker.produce("orders --partition 0 --timestamp 2000", b"c\n").printed("");
    broker.produce("orders --partition 1", b"d\n").printed("");
    broker
}

/// Runs an operation of a client of `broker`.
pub(crate) fn with_client<T>(broker: &Broker, operation: impl AsyncFnOnce(Client) -> T) -> T {
    let address: Address = broker.address().parse().expect("an address");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let mut config = ClientConfig::new(vec![address]);
        config.client_id = "app".to_owned();
        operation(Client::connect(config).await.expect("the broker answers")).await
    })
}

pub(crate) fn commit(broker: &Broker, group: &str, offsets: &[(&str, i32, i64)]) {
    let offsets: BTreeMap<_, _> =
        offsets.iter().map(|(topic, index, offset)| (TopicPartition::new(*topic, *index), *offset)).collect();
    let committed = with_client(broker, async |client| Admin::new(client).commit_offsets(group, &offsets).await);
    assert!(committed.expect("the broker answers").into_iter().all(|(_, answer)| answer.is_ok()));
}

/// Joins `group` as its only member, and assigns the whole of `orders` to it. It stays until its session ends.
pub(crate) fn join(broker: &Broker, group: &str) {
    let text = |text: &str| StrBytes::from_string(text.to_owned());
    let encoded = |version: i16, message: &dyn Fn(&mut BytesMut)| -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_i16(version);
        message(&mut bytes);
        bytes.freeze()
    };
    let orders = || TopicName(StrBytes::from_static_str("orders"));
    let subscription = encoded(1, &|bytes| {
        let subscription = ConsumerProtocolSubscription::default().with_topics(vec![orders().0]);
        subscription.encode(bytes, 1).expect("it can be encoded");
    });
    let assignment = encoded(1, &|bytes| {
        let assigned = AssignedTopic::default().with_topic(orders()).with_partitions(vec![0, 1]);
        let assignment = ConsumerProtocolAssignment::default().with_assigned_partitions(vec![assigned]);
        assignment.encode(bytes, 1).expect("it can be encoded");
    });
    let range = JoinGroupRequestProtocol::default().with_name(text("range")).with_metadata(subscription);
    let request = JoinGroupRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_session_timeout_ms(45_000)
        .with_rebalance_timeout_ms(45_000)
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![range]);
    with_client(broker, async |client| {
        let ask = async |request: &JoinGroupRequest| -> JoinGroupResponse {
            // The coordinator of a broker's first group may still be loading.
            let code = |answer: &JoinGroupResponse| ErrorCode::from_code(answer.error_code);
            client.ask_coordinator(CoordinatorKind::Group, group, request, code).await.expect("the broker answers")
        };
        // The first answer gives the member its id.
        let member = ask(&request).await.member_id;
        let joined = ask(&request.clone().with_member_id(member.clone())).await;
        assert_eq!(joined.error_code, 0, "{joined:?}");
        let assigned = SyncGroupRequestAssignment::default().with_member_id(member.clone()).with_assignment(assignment);
        let sync = SyncGroupRequest::default()
            .with_group_id(request.group_id)
            .with_generation_id(joined.generation_id)
            .with_member_id(member)
            .with_protocol_type(Some(text("consumer")))
            .with_protocol_name(Some(text("range")))
            .with_assignments(vec![assigned]);
        let synced = client.ask_coordinator(CoordinatorKind::Group, group, &sync, |_| ErrorCode::None).await;
        assert_eq!(synced.expect("the broker answers").error_code, 0);
    });
}

/// Sends a heartbeat of the consumer protocol for a member of group `app` that subscribes to `orders`.
fn heartbeat(broker: &Broker, member: &'static str, epoch: i32) {
    let text = StrBytes::from_static_str;
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("app")))
        .with_member_id(text(member))
        .with_member_epoch(epoch)
        .with_rebalance_timeout_ms(45_000)
        .with_subscribed_topic_names(Some(vec![TopicName(text("orders"))]))
        .with_topic_partitions(Some(Vec::new()));
    let answer = with_client(broker, async |client| {
        let code = |answer: &ConsumerGroupHeartbeatResponse| ErrorCode::from_code(answer.error_code);
        client.ask_coordinator(CoordinatorKind::Group, "app", &request, code).await.expect("the broker answers")
    });
    assert_eq!(answer.error_code, 0, "{answer:?}");
}

impl Broker {
    /// `weir group` with arguments that may contain blanks.
    fn group(&self, arguments: &[&str]) -> CommandOutput {
        weir_with(self.address(), &[&["group"], arguments].concat(), b"")
    }

    /// The committed offsets of a group, partition by partition.
    fn committed(&self, group: &str) -> Vec<Value> {
        let described = self.group(&["describe", group, "-o", "json"]).json();
        let partitions = described[0]["partitions"].as_array().expect("partitions").clone();
        partitions.into_iter().map(|it| it["committed_offset"].clone()).collect()
    }
}

#[test]
fn groups_are_listed_with_members_and_lag() {
    let broker = broker_with_orders();
    assert_eq!(broker.group(&["list", "-o", "json"]).json(), json!([]));
    commit(&broker, ODD_NAME, &[("orders", 0, 1), ("orders", 1, 1)]);
    commit(&broker, "billing", &[("orders", 0, 0)]);
    join(&broker, "app");
    broker.group(&["list"]).printed(
        "NAME                  STATE   TYPE     PROTOCOL  MEMBERS  LAG  VERDICT\n\
         app                   Stable  classic  consumer        1    -  unknown\n\
         billing               Empty   classic  -               0   ≥3  behind\n\
         die größte gruppe 🦀  Empty   classic  -               0    2  behind\n",
    );
    let names = |arguments: &[&str]| -> Vec<Value> {
        let listed = broker.group(&[&["list", "-o", "json"], arguments].concat()).json();
        listed.as_array().expect("groups").iter().map(|it| it["name"].clone()).collect()
    };
    assert_eq!(names(&["^b"]), ["billing"]);
    assert_eq!(names(&["größ"]), [ODD_NAME]);
    assert_eq!(names(&["--state", "stable"]), ["app"]);
    assert_eq!(names(&["--state", "empty,dead"]), ["billing", ODD_NAME]);
    broker.group(&["list", "--state", "asleep"]).failed(2, &["Stable"]);
    broker.group(&["list", "("]).failed(2, &["unclosed group"]);
}

#[test]
fn a_group_is_described_with_its_lag_in_records_and_time() {
    let broker = broker_with_orders();
    commit(&broker, "app", &[("orders", 0, 2), ("orders", 1, 1)]);
    join(&broker, "app");
    let described = broker.group(&["describe", "app", "-o", "json"]).json();
    let group = &described[0];
    assert_eq!(
        (&group["state"], &group["assignor"], &group["type"]),
        (&json!("Stable"), &json!("range"), &json!("classic"))
    );
    assert_eq!(group["coordinator_address"], broker.address());
    let member = &group["members"][0];
    assert_eq!(
        (&member["client_id"], &member["host"], &member["partitions"]),
        (&json!("app"), &json!("127.0.0.1"), &json!(2))
    );
    let first = &group["partitions"][0];
    assert_eq!((&first["committed_offset"], &first["end_offset"], &first["lag"]), (&json!(2), &json!(3), &json!(1)));
    assert_eq!(first["member_id"], member["id"]);
    let now_ms = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).expect("a clock").as_millis();
    let age_ms = first["lag_ms"].as_u64().expect("the record has a time");
    assert!(now_ms.abs_diff(u128::from(age_ms) + 2000) < 60_000, "the third record is of 1970, not {age_ms} ms old");
    assert_eq!((&group["partitions"][1]["lag"], &group["partitions"][1]["lag_ms"]), (&json!(0), &json!(0)));
    let table = broker.group(&["describe", "--all"]);
    assert!(table.out.starts_with("group app\nStable, type classic, assignor range, coordinator "), "{table:?}");
    assert!(table.out.contains("TIME LAG") && table.out.contains("0s"), "{table:?}");
}

#[test]
fn a_group_of_the_consumer_protocol_is_described_with_its_epochs_and_last_rebalance() {
    let broker = broker_with_orders();
    heartbeat(&broker, "first", JOINING);
    let table = broker.group(&["describe", "app"]);
    assert!(table.out.starts_with("group app\nStable, type consumer, assignor uniform, epoch 2, "), "{table:?}");
    assert!(table.out.contains("\nlast rebalance: member first joined\n"), "{table:?}");
    let members = "MEMBER  INSTANCE  CLIENT  HOST       PARTITIONS  TARGET  EPOCH  TYPE\n\
                   first   -         app     127.0.0.1           2       2      2  consumer\n";
    assert!(table.out.ends_with(members), "{table:?}");
    let described = broker.group(&["describe", "app", "-o", "json"]).json();
    assert_eq!(described[0]["partitions"][1]["member_id"], "first");
}

#[test]
fn the_log_names_the_member_that_caused_each_rebalance_and_the_reason() {
    let broker = broker_with_orders();
    heartbeat(&broker, "first", JOINING);
    heartbeat(&broker, "second", JOINING);
    heartbeat(&broker, "first", LEAVING);
    join(&broker, "classic");
    let described = broker.group(&["describe", "classic", "-o", "json"]).json();
    let classic = described[0]["members"][0]["id"].as_str().expect("a member");
    let events = broker.kill().into_iter().filter_map(|line| serde_json::from_str::<Value>(&line).ok());
    let rebalances = events.filter(|event| event["message"] == "group rebalances");
    assert_eq!(
        rebalances.map(|event| json!([event["group"], event["epoch"], event["cause"]])).collect::<Vec<_>>(),
        [
            json!(["app", 2, "member first joined"]),
            json!(["app", 3, "member second joined"]),
            json!(["app", 4, "member first left"]),
            json!(["classic", null, format!("member {classic} joined")]),
        ]
    );
}

#[test]
fn a_deleted_topic_and_a_group_without_offsets_are_described() {
    let broker = broker_with_orders();
    commit(&broker, "billing", &[("orders", 0, 1)]);
    broker.weir("topic delete orders").printed("deleted topic orders\n");
    let table = broker.group(&["describe", "billing"]);
    assert!(
        table.out.contains("billing\nEmpty, type classic") && table.out.ends_with("it has no members\n"),
        "{table:?}"
    );
    let mistyped = broker.group(&["describe", "biling", "billing", "-o", "json"]);
    assert_eq!(mistyped.code, Some(1));
    assert!(mistyped.err.contains("there is no group biling; did you mean billing?"), "{mistyped:?}");
    assert!(mistyped.out.contains("\"name\": \"billing\""), "{mistyped:?}");
}

#[test]
fn a_reset_shows_the_new_offsets_and_commits_them_when_told() {
    let broker = broker_with_orders();
    commit(&broker, "my group", &[("orders", 0, 2)]);
    let reset = |arguments: &[&str]| broker.group(&[&["reset", "my group"], arguments].concat());
    let dry = reset(&["--to", "earliest", "--topic", "orders"]);
    dry.printed("TOPIC   PARTITION  OLD  NEW\norders          0    2    0\norders          1    -    0\n");
    assert!(dry.err.contains("--execute"), "{dry:?}");
    assert_eq!(broker.committed("my group"), [2]);

    let new = |arguments: &[&str]| {
        let done = reset(&[arguments, &["--execute", "-o", "json"]].concat()).json();
        assert_eq!(done["executed"], true);
        broker.committed("my group")
    };
    assert_eq!(new(&["--to", "latest", "--topic", "orders"]), [3, 1]);
    assert_eq!(new(&["--shift", "-2", "--topic", "orders:0"]), [1, 1]);
    assert_eq!(new(&["--to", "@2000", "--all-topics"]), [2, 0]);
    assert_eq!(new(&["--to", "1970-01-01T00:00:01", "--topic", "orders:0"]), [0, 0]);
    assert_eq!(new(&["--by-duration", "1h", "--all-topics"]), [3, 0]);

    let clamped = reset(&["--to", "9", "--topic", "orders", "--execute"]);
    clamped.printed("TOPIC   PARTITION  OLD  NEW\norders          0    3    3\norders          1    0    1\n");
    assert!(clamped.err.contains("orders-0 starts at 0 and ends at 3: 3 instead of 9"), "{clamped:?}");
}

#[test]
fn offsets_are_exported_and_read_again() {
    let broker = broker_with_orders();
    commit(&broker, "blue", &[("orders", 0, 2), ("orders", 1, 0)]);
    let exported = broker.group(&["reset", "blue", "--to", "current", "--all-topics", "--export"]);
    assert_eq!((&*exported.out, &*exported.err), ("orders,0,2\norders,1,0\n", ""));
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("offsets.csv");
    let path = path.to_str().expect("a path in UTF-8");
    std::fs::write(path, exported.out).expect("a file");
    let created = broker.group(&["reset", "green", "--from-file", path, "--execute"]);
    assert!(created.err.contains("there is no group green yet"), "{created:?}");
    assert_eq!(broker.committed("green"), [2, 0]);

    std::fs::write(path, "orders,0,1\norders,seven\n").expect("a file");
    broker.group(&["reset", "green", "--from-file", path]).failed(1, &["line 2", "topic,partition,offset"]);
    std::fs::write(path, "orders,0,1\norders,7,1\n").expect("a file");
    broker.group(&["reset", "green", "--from-file", path, "--execute"]).failed(1, &["orders has no partition 7"]);
    assert_eq!(broker.committed("green"), [2, 0]);
}

#[test]
fn a_group_in_use_is_left_as_it_is() {
    let broker = broker_with_orders();
    commit(&broker, "app", &[("orders", 0, 2)]);
    join(&broker, "app");
    let in_use = ["group app is in use by app at 127.0.0.1", "stop them first"];
    broker.group(&["reset", "app", "--to", "earliest", "--all-topics", "--execute"]).failed(1, &in_use);
    broker.group(&["delete", "app"]).failed(1, &in_use);
    let subscribed = broker.group(&["delete-offsets", "app", "--topic", "orders"]);
    subscribed.failed(1, &["members of group app read orders, and commit"]);
    assert_eq!(broker.committed("app"), [json!(2), Value::Null]);
}

#[test]
fn groups_and_their_offsets_are_deleted() {
    let broker = broker_with_orders();
    broker.weir("topic create refunds -p 1 -o json").json();
    commit(&broker, ODD_NAME, &[("orders", 0, 2), ("orders", 1, 1), ("refunds", 0, 0)]);
    commit(&broker, "billing", &[("orders", 0, 2)]);
    let deleted = broker.group(&["delete-offsets", ODD_NAME, "--topic", "orders:1", "--topic", "refunds"]);
    deleted.printed("deleted the offset of orders-1\ndeleted the offset of refunds-0\n");
    assert_eq!(broker.committed(ODD_NAME), [2]);
    broker.group(&["delete-offsets", "billing", "--topic", "refunds"]).failed(1, &["committed no offset in refunds"]);
    broker.group(&["delete-offsets", "biling", "--topic", "orders"]).failed(1, &["did you mean billing?"]);

    let deleted = broker.group(&["delete", ODD_NAME, "gone", "--yes"]);
    assert_eq!((deleted.code, &*deleted.out), (Some(1), "deleted group die größte gruppe 🦀\n"));
    assert!(deleted.err.contains("there is no group gone"), "{deleted:?}");
    broker.group(&["delete", "gone", "--if-exists"]).printed("there was no group gone\n");
    assert_eq!(broker.group(&["list", "-o", "json"]).json()[0]["name"], "billing");
}

#[test]
fn what_cannot_be_reset_is_named() {
    let broker = broker_with_orders();
    commit(&broker, "billing", &[("orders", 0, 2)]);
    let reset = |arguments: &[&str]| broker.group(&[&["reset", "billing"], arguments].concat());
    reset(&["--to", "earliest", "--topic", "order"]).failed(1, &["there is no topic order; did you mean orders?"]);
    reset(&["--to", "earliest", "--topic", "orders:2"]).failed(1, &["orders has no partition 2"]);
    reset(&["--shift", "1", "--topic", "orders"]).failed(1, &["no committed offset in orders-1 to shift"]);
    reset(&["--to", "earliest"]).failed(2, &["--topic"]);
    reset(&["--topic", "orders"]).failed(2, &["--to"]);
    let mistyped = broker.group(&["reset", "biling", "--to", "earliest", "--topic", "orders"]);
    assert!(mistyped.err.starts_with("there is no group biling yet, and --execute creates it; did you mean billing?"));
    let new = broker.group(&["reset", "new", "--to", "earliest", "--all-topics"]);
    assert_eq!(new.code, Some(1));
    assert!(new.err.contains("group new has committed no offsets"), "{new:?}");
}
