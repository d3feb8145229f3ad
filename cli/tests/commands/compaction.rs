//! Compacted topics: `weir topic clean`, and what `weir topic describe` tells of them.

use std::time::Duration;

use serde_json::Value;

use crate::broker::Broker;
use crate::commands::groups::{broker_with_orders, commit};

#[test]
fn a_compacted_topic_keeps_the_last_record_of_each_key_and_tells_what_that_saved() {
    let broker = Broker::start();
    broker.weir("topic create state -p 1 -c cleanup.policy=compact -o json").json();
    let before = broker.weir("topic describe state");
    assert!(before.out.contains("compaction: no pass yet; next pass: after "), "{before:?}");
    let lines: String = (0..2000).map(|number| format!("key:{number}\n")).collect();
    broker.produce("state --key-separator :", lines.as_bytes()).printed("");

    let cleaned = broker.weir("topic clean state --wait -o json").json();
    assert_eq!((&cleaned[0]["name"], cleaned[0]["brokers"].as_array().map(Vec::len)), (&"state".into(), Some(1)));
    assert!(cleaned[0]["bytes_after"].as_u64() < cleaned[0]["bytes_before"].as_u64(), "{cleaned}");
    broker.weir("consume state --from earliest -e").printed("1999\n");

    let described = broker.weir("topic describe state -o json").json();
    let log = &described[0]["partitions"][0]["compaction"][0];
    assert_eq!(log["last_pass"]["bytes_before"], cleaned[0]["bytes_before"], "{log}");
    assert_eq!(log["cleaned_to"], 2000, "{log}");
    let after = broker.weir("topic describe state");
    assert!(after.out.contains("compaction: last pass ") && after.out.contains("LAST PASS"), "{after:?}");
}

#[test]
fn a_topic_that_is_not_compacted_is_told_with_the_remedy() {
    let broker = Broker::start_with(&["log.cleaner.enable=false".to_owned()]);
    broker.weir("topic create orders -o json").json();
    broker.weir("topic clean orders").failed(1, &["does not include compact", "`weir config set topic orders"]);
    broker.weir("topic clean order").failed(1, &["there is no topic order", "did you mean orders?"]);
    let described = broker.weir("topic describe orders -o json").json();
    assert_eq!(described[0]["partitions"][0]["compaction"], Value::Null);
    broker.weir("topic create state -c cleanup.policy=compact -o json").json();
    broker.weir("topic clean state").failed(1, &["does not compact topic state, partition 0", "cleaner is off"]);
}

#[test]
fn committed_offsets_outlive_the_compaction_of_their_topic_and_a_restart() {
    let mut broker = broker_with_orders();
    for offset in 0..3 {
        commit(&broker, "billing", &[("orders", 0, offset)]);
    }
    let cleaned = broker.weir("topic clean __consumer_offsets --wait -o json").json();
    assert!(cleaned[0]["bytes_after"].as_u64() < cleaned[0]["bytes_before"].as_u64(), "{cleaned}");
    broker.restart_after(Duration::ZERO);
    let group = broker.weir("group describe billing -o json").json();
    assert_eq!(group[0]["partitions"][0]["committed_offset"], 2, "{group}");
}
