//! The events that one node writes to its audit file.

use std::fs;

use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::{
    AlterClientQuotasRequest, AlterConfigsRequest, DeleteGroupsRequest, GroupId, SaslAuthenticateRequest,
};
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use weir_tests::weir::{Weir, command};
use weir_tests::wire::Wire;
use weir_wait::{matching, until};

use crate::logins::one_node::Node;
use crate::logins::{handshake, log_in};

const BROKER_RESOURCE: i8 = 4;

pub(crate) fn start() -> (Node, NamedTempFile) {
    let file = NamedTempFile::new().unwrap();
    (Node::start(&[&format!("audit.log.file={}", file.path().display())]), file)
}

/// The whole events of the file, once one of them has the words `last`.
pub(crate) fn events_until(file: &NamedTempFile, last: &str) -> Vec<Value> {
    let has_last = |text: &String| text.split_once(last).is_some_and(|(_, rest)| rest.contains('\n'));
    let text = until(last, || matching(fs::read_to_string(file)?, has_last));
    text.lines().take(text.matches('\n').count()).map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn a_login_is_told_with_the_address_of_its_client_and_a_failed_one_with_its_cause() {
    let (node, file) = start();
    let [right, wrong, unknown] = ["\0alice\0alice-secret", "\0bob\0guess", "\0mallory\0guess"].map(|message| {
        let mut wire = node.connect();
        wire.call(&handshake("PLAIN"), 1).unwrap();
        wire.call(&SaslAuthenticateRequest::default().with_auth_bytes(message.into()), 2).unwrap();
        wire.stream().local_addr().unwrap().to_string()
    });
    let fields = |event: &Value| {
        json!(["event", "allowed", "principal", "client", "listener", "via", "detail"].map(|key| &event[key]))
    };
    let expected = [
        json!(["login", true, "User:alice", right, "SASL_PLAINTEXT", "PLAIN", null]),
        json!(["login", false, "User:bob", wrong, "SASL_PLAINTEXT", "PLAIN", "wrong password"]),
        // An unknown name is left out: it may be a password that was typed into the wrong field.
        json!(["login", false, null, unknown, "SASL_PLAINTEXT", "PLAIN", "no such user"]),
    ];
    assert_eq!(events_until(&file, "no such user").iter().map(fields).collect::<Vec<_>>(), expected);
}

#[test]
fn no_change_is_dropped_by_the_rate_or_by_a_stop() {
    const CHANGES: usize = 300;
    let mut node = Node::start(&["audit.log.topic=audit", "audit.log.max.events.per.second=1"]);
    let groups = (0..CHANGES).map(|number| GroupId(format!("group-{number}").into()));
    let mut wire = Wire::connect(&node.weir.bootstrap()).unwrap();
    wire.call(&DeleteGroupsRequest::default().with_groups_names(groups.collect()), 2).unwrap();
    node.weir = Weir::start_ready(node.weir.stop().unwrap()).unwrap();
    let output = command(&node.weir.bootstrap(), "consume audit --from earliest --exit-at-end").output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout).matches("DeleteGroups").count(), CHANGES, "{output:?}");
}

#[test]
fn changes_that_were_made_are_told_with_their_keys_and_without_values() {
    let (node, file) = start();
    let mut wire = node.connect();
    log_in(&mut wire, "alice").unwrap();

    let user = EntityData::default().with_entity_type("user".into()).with_entity_name(Some("bob".into()));
    let any_client = EntityData::default().with_entity_type("client-id".into()).with_entity_name(None);
    let quotas = |rate| {
        let set = OpData::default().with_key("producer_byte_rate".into()).with_value(rate);
        let delete = OpData::default().with_key("request_percentage".into()).with_remove(true);
        let entry = EntryData::default().with_entity(vec![user.clone(), any_client.clone()]);
        AlterClientQuotasRequest::default().with_entries(vec![entry.with_ops(vec![set, delete])])
    };
    let mut is_taken = |request| wire.call::<AlterClientQuotasRequest>(&request, 1).unwrap().entries[0].error_code == 0;
    // Quotas can be stored once the node has finalized the feature.
    until("a quota is accepted", || is_taken(quotas(1e6).with_validate_only(true)));
    assert!(!is_taken(quotas(-1.0)) && is_taken(quotas(1e6)));

    let config = AlterableConfig::default().with_name("max.connections".into()).with_value(Some("500".into()));
    let broker = AlterConfigsResource::default().with_resource_type(BROKER_RESOURCE).with_resource_name("1".into());
    let replace = AlterConfigsRequest::default().with_resources(vec![broker.with_configs(vec![config])]);
    for validate_only in [true, false] {
        wire.call(&replace.clone().with_validate_only(validate_only), 1).unwrap();
    }
    wire.set_cluster_config("log.retention.ms", "no number").unwrap_err();
    wire.set_cluster_config("log.retention.ms", "5000").unwrap();
    wire.topic_id("orders").unwrap();

    let events = events_until(&file, "created the topic");
    let details: Vec<_> = events.iter().filter_map(|it| it["detail"].as_str()).collect();
    let expected = [
        "changed the quotas of the default client-id and user bob: set producer_byte_rate, deleted request_percentage",
        "replaced the settings of broker 1: set max.connections",
        "changed the settings of all brokers: set log.retention.ms",
        "created the topic orders",
    ];
    assert_eq!(details, expected);
    assert!(events.iter().all(|it| it["principal"] == "User:alice"), "{events:?}");
}
