//! `weir config`: the settings of topics, brokers and groups.

use std::net::TcpListener;

use serde_json::Value;
use weir_wait::{matching, until};

use crate::broker::Broker;

#[test]
fn settings_of_a_topic_are_set_shown_and_removed() {
    let broker = Broker::start();
    broker.weir("topic create orders -p 1 -o json").json();
    let nothing = broker.weir("config get topic orders");
    nothing.printed("no setting of topic orders differs from its default; --all shows every one\n");
    broker.weir("config set topic orders retention.ms=1h segment.bytes=64MiB").printed(
        "topic orders: retention.ms=3600000 (1h)\n\
         topic orders: segment.bytes=67108864 (64.0 MiB)\n",
    );
    broker.weir("config get topic orders").printed(
        "CONFIG         VALUE                SET BY  OVERRIDES\n\
         retention.ms   3600000 (1h)         topic\n\
         segment.bytes  67108864 (64.0 MiB)  topic   default: log.segment.bytes=1073741824 (1.0 GiB)\n",
    );
    broker
        .weir("config set topic orders retention.ms=2h")
        .printed("topic orders: retention.ms=7200000 (2h), was 3600000 (1h)\n");
    let one = broker.weir("config get topic orders retention.ms -o json").json();
    assert_eq!((&one[0]["value"], &one[0]["source"]), (&"7200000".into(), &"topic".into()), "{one}");
    assert!(one[0]["documentation"].as_str().is_some_and(|text| !text.is_empty()), "{one}");

    let unset = broker.weir("config unset topic orders retention.ms flush.ms");
    unset.printed(
        "topic orders: retention.ms is not set any more, was 7200000 (2h)\ntopic orders: flush.ms was not set\n",
    );
    let all = broker.weir("config get topic orders --all -o json").json();
    let source = |name: &str| all.as_array().unwrap().iter().find(|it| it["name"] == name).unwrap()["source"].clone();
    assert_eq!((source("retention.ms"), source("segment.bytes")), ("default".into(), "topic".into()));
}

#[test]
fn the_settings_of_all_topics_are_shown_side_by_side() {
    let broker = Broker::start();
    for topic in ["a -c retention.ms=1h -c flush.ms=5", "b", "c -c retention.ms=2h"] {
        broker.weir(&format!("topic create {topic} -p 1 -o json")).json();
    }
    broker
        .weir("config get topics retention.ms")
        .printed("TOPIC  CONFIG        VALUE\na      retention.ms  3600000 (1h)\nc      retention.ms  7200000 (2h)\n");
    assert_eq!(broker.weir("config get topics -o json").json().as_array().map(Vec::len), Some(3));
    broker.weir("config get topics b").failed(2, &["`weir config get topic b`"]);
}

#[test]
fn a_refused_setting_is_told_in_the_clusters_words_with_the_name_that_was_meant() {
    let broker = Broker::start();
    broker.weir("topic create orders -p 1 -o json").json();
    let id = broker.weir("cluster describe -o json").json()["controller_id"].to_string();
    let meant = "did you mean retention.ms or";
    for line in ["config set topic orders retention.mss=1", "topic alter orders --set retention.mss=1"] {
        broker.weir(line).failed(1, &["Unknown topic config name", meant]);
    }
    broker.weir("topic create payments -c retention.mss=1").failed(1, &["Unknown topic config name", meant]);
    broker
        .weir("config get topic orders retention.mss")
        .failed(1, &["no setting retention.mss of topic orders", meant]);
    broker.weir("config get topic orders foo").failed(1, &["no setting foo of topic orders", "--all"]);
    broker.weir("config get topic orders replication.path").failed(1, &["does not set replication.path", "direct"]);
    broker.weir("config get brokers 1").failed(1, &["`weir config get broker 1`"]);
    broker.weir("config set topic orders segment.bytes=1KiB").failed(1, &["at least 1048576", "INVALID_CONFIG"]);
    broker.weir("config set brokers log.retenton.ms=1").failed(1, &["did you mean log.retention.ms"]);
    broker.weir(&format!("config set broker {id} log.dirs=/x")).failed(1, &["log.dirs", "when they start"]);
    broker.weir("config get topic order").failed(1, &["did you mean orders?"]);
    broker.weir("config get broker 99").failed(1, &["broker 99 is not in service", "`weir cluster describe`"]);
    broker.weir("config set topic orders retention.ms").failed(2, &["NAME=VALUE"]);
    broker.weir("config get tpic orders").failed(2, &["topic"]);
    assert_eq!(broker.weir("config get topic orders -o json").json(), Value::Array(Vec::new()));
}

#[test]
fn a_group_has_settings_before_it_exists() {
    let broker = Broker::start();
    broker
        .weir("config set group billing consumer.session.timeout.ms=50s")
        .printed("group billing: consumer.session.timeout.ms=50000 (50s)\n");
    let found = broker.weir("config get group billing -o json").json();
    assert_eq!((&found[0]["value"], &found[0]["source"]), (&"50000".into(), &"group".into()), "{found}");
    broker
        .weir("config unset group billing consumer.session.timeout.ms")
        .printed("group billing: consumer.session.timeout.ms is not set any more, was 50000 (50s)\n");
}

#[test]
fn a_secret_is_never_shown() {
    let broker = Broker::start_with(&["ssl.key.password=hunter2".to_owned()]);
    let id = broker.weir("cluster describe -o json").json()["controller_id"].to_string();
    for line in [format!("config get broker {id}"), format!("config get broker {id} ssl.key.password -o json")] {
        let said = broker.weir(&line);
        assert!(said.out.contains("ssl.key.password") && !said.out.contains("hunter2"), "{said:?}");
    }
}

/// Three brokers, the first of which is also the controller.
fn cluster() -> [Broker; 3] {
    // No other test takes ports at this address.
    let voter = TcpListener::bind("127.0.0.2:0").and_then(|it| it.local_addr()).expect("a free port");
    let start = |id: i32, roles: &str, listeners: &str| {
        Broker::start_with(&[
            format!("node.id={id}"),
            format!("process.roles={roles}"),
            format!("listeners={listeners}"),
            format!("controller.quorum.voters=1@{voter}"),
            "controller.listener.names=CONTROLLER".to_owned(),
            format!("log.retention.hours={}", 24 * id.min(2)),
        ])
    };
    let first = start(1, "broker,controller", &format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://{voter}"));
    let all = [first, start(2, "broker", "PLAINTEXT://127.0.0.1:0"), start(3, "broker", "PLAINTEXT://127.0.0.1:0")];
    // A broker is up a moment before it is in service.
    for broker in &all {
        until("3 brokers in service", || {
            matching(broker.weir("health"), |said| said.out.contains("3 brokers in service"))
        });
    }
    all
}

#[test]
fn each_broker_of_a_cluster_answers_for_its_own_settings() {
    let [first, ..] = &cluster();
    let source = |id: i32, name: &str| -> (Value, Value) {
        let found = first.weir(&format!("config get broker {id} {name} -o json")).json();
        (found[0]["value"].clone(), found[0]["source"].clone())
    };
    assert_eq!(source(3, "log.retention.hours"), ("48".into(), "file".into()));
    first.weir("config get brokers log.retention.hours -o json").json();
    let table = first.weir("config get brokers log.retention.hours");
    assert!(table.out.starts_with("CONFIG               BROKERS  VALUE"), "{table:?}");
    assert!(table.out.contains("log.retention.hours  1        24") && table.out.contains("2,3      48"), "{table:?}");

    first.weir("config set broker 3 log.retention.ms=2d").printed("broker 3: log.retention.ms=172800000 (2d)\n");
    assert_eq!(source(3, "log.retention.ms"), ("172800000".into(), "broker".into()));
    assert_eq!(source(2, "log.retention.ms"), (Value::Null, "default".into()));
    first.weir("config set brokers log.retention.ms=3d -o json").json();
    // Brokers apply a change when its record reaches them.
    until("broker 2 has the change", || source(2, "log.retention.ms") == ("259200000".into(), "cluster".into()));
    assert_eq!(source(3, "log.retention.ms"), ("172800000".into(), "broker".into()));
    first.weir("config unset broker 3 log.retention.ms -o json").json();
    assert_eq!(source(3, "log.retention.ms"), ("259200000".into(), "cluster".into()));
}
