//! The registry's topic, and the rights of its users.

use serde_json::json;
use tempfile::{NamedTempFile, TempDir};
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::BatchBuilder;
use weir_tests::transactional::{Protocol, Transactional};
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{NewTopic, Wire};
use weir_wait::{PATIENCE, matching, until};

use super::{TOPIC, get, register, run, schema, send};
use crate::logins::AUTHORISER;
use crate::logins::audit::events_until;
use crate::logins::one_node::Node;

#[test]
fn the_first_write_makes_a_topic_whose_schemas_and_highest_id_outlive_compaction_and_a_kill() {
    let dir = TempDir::new().unwrap();
    let weir = Weir::start_ready(WeirOptions::new(dir.path()).unwrap()).unwrap();
    let web = weir.web();
    assert_eq!(get(&web, "/subjects"), json!([]));
    assert_eq!(Wire::connect(&weir.bootstrap()).unwrap().metadata().unwrap().topics, []);

    // With its escapes, this record is larger than other topics allow.
    let large = json!({"type": "fixed", "name": "F", "size": 1, "doc": "\"".repeat(280_000)});
    assert_eq!(send(&web, "POST", "/subjects/a/versions", &json!({"schema": large.to_string()}).to_string())["id"], 1);
    assert_eq!(register(&web, "b", 2)["id"], 2);
    send(&web, "DELETE", "/subjects/b", "");
    send(&web, "DELETE", "/subjects/b?permanent=true", "");
    run(&weir.bootstrap(), "topic clean _schemas --wait");

    let weir = Weir::start_ready(weir.kill().unwrap()).unwrap();
    assert!(get(&web, "/schemas/ids/1/schema") == large);
    assert_eq!(register(&web, "b", 2)["id"], 3);

    run(&weir.bootstrap(), "topic delete _schemas --yes");
    until("the subjects go with their topic", || get(&web, "/subjects") == json!([]));
    assert_eq!(register(&web, "c", 4)["id"], 4);
}

#[test]
fn the_topic_of_another_registry_is_served_and_written_to_only_once_it_is_adopted() {
    let dir = TempDir::new().unwrap();
    let options = WeirOptions::new(dir.path()).unwrap().with_setting("transaction.state.log.num.partitions=1");
    let weir = Weir::start_ready(options).unwrap();
    let (web, mut wire) = (weir.web(), Wire::connect(&weir.bootstrap()).unwrap());
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).unwrap();
    wire.wait_for_leaders(TOPIC, 1).unwrap();
    let refusal = || register(&web, "s", 3)["message"].to_string();
    assert!(refusal().contains("schema.registry.adopt.topic"), "an empty topic is foreign too");

    // Karapace sorts the attributes of a schema, and its old keys have another order.
    let sorted = serde_json::from_str::<serde_json::Value>(&schema(2)).unwrap().to_string();
    let mut batch = BatchBuilder::new(Codec::Gzip);
    for (key, value) in [
        (r#"{"keytype":"NOOP","magic":0}"#, None),
        (r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}"#, Some((1, schema(1)))),
        (r#"{"subject":"s","version":2,"magic":1,"keytype":"SCHEMA"}"#, Some((2, sorted.clone()))),
    ] {
        let value = value.map(|(version, text)| {
            json!({"subject": "s", "version": version, "id": 40 + version, "schema": text, "deleted": false})
                .to_string()
        });
        batch.append(-1, Some(key.as_bytes()), value.as_deref().map(str::as_bytes), &[]).unwrap();
    }
    assert_eq!(wire.produce(TOPIC, 0, batch.build().unwrap().freeze()).unwrap().error_code, 0);
    let mut mirror = Transactional::start(&weir.bootstrap(), "mirror", TOPIC, Protocol::TWO, PATIENCE).unwrap();
    mirror.write(&[0], b"not a schema").unwrap();
    assert_eq!(mirror.end(true).unwrap(), ErrorCode::None);
    assert_eq!(get(&web, "/schemas/ids/42")["schema"], sorted);
    assert_eq!([1, 2].map(|number| register(&web, "s", number)["id"].take()), [41, 42]);

    wire.set_cluster_config("schema.registry.adopt.topic", "true").unwrap();
    until("another refusal", || matching(refusal(), |said| said.contains("cleanup.policy=compact")));
    let health = weir_tests::weir::command(&weir.bootstrap(), "health").output().unwrap();
    assert!(String::from_utf8_lossy(&health.stdout).contains("retention may delete schemas"), "{health:?}");
    wire.set_topic_config(TOPIC, "cleanup.policy", "compact").unwrap();
    until("a registration", || matching(register(&web, "s", 3), |answer| answer["id"] == 43));
}

#[test]
fn the_acls_of_a_topic_are_all_that_its_producer_and_its_consumer_need() {
    let file = NamedTempFile::new().unwrap();
    let audit = format!("audit.log.file={}", file.path().display());
    let node = Node::start(&[AUTHORISER, "super.users=User:ANONYMOUS", &audit]);
    let [alice, bob] = ["alice", "bob"].map(|user| node.weir.web().with_password(user, &format!("{user}-secret")));
    assert_eq!(register(&alice, "t-value", 1)["error_code"], 40301);
    run(&node.weir.bootstrap(), "acl allow alice --operation write --topic t");
    until("the producer may register", || register(&alice, "t-value", 1)["id"] == 1);
    assert_eq!(get(&alice, "/subjects/t-value/versions/latest")["id"], 1);
    assert_eq!(get(&bob, "/schemas/ids/1")["error_code"], 40301);
    assert_eq!(get(&bob, "/subjects"), json!([]));

    run(&node.weir.bootstrap(), "acl allow bob --operation read --topic t");
    until("the consumer may read", || get(&bob, "/schemas/ids/1")["schema"] == schema(1));
    assert_eq!(get(&bob, "/subjects"), json!(["t-value"]));
    for denied in [register(&bob, "t-value", 2), send(&alice, "DELETE", "/subjects/t-value", ""), get(&alice, "/mode")]
    {
        assert_eq!(denied["error_code"], 40301);
    }
    let change = "registered version 1 of subject t-value with id 1";
    let events = events_until(&file, change);
    assert!(events.iter().any(|it| it["detail"].to_string().contains(change) && it["principal"] == "User:alice"));
}
