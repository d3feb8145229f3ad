//! Compaction of a topic with replicas on three nodes: what one may remove depends on the others.

use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;
use weir_tests::cluster::Cluster;
use weir_tests::paths;
use weir_wait::{PATIENCE, try_until};

/// The place of the node that is away for a while.
const AWAY: usize = 2;

/// The standard output of a command. It may fail: one of the brokers may be away.
fn weir(cluster: &Cluster, line: &str) -> String {
    let mut command = Command::new(paths::weir_binary());
    let output = command.args(line.split(' ')).args(["--bootstrap", &cluster.bootstrap()]).output();
    String::from_utf8(output.expect("weir runs").stdout).expect("text")
}

/// The key and the value of each record that is left.
fn records(cluster: &Cluster) -> Vec<(Value, Value)> {
    let read = weir(cluster, "consume state --from earliest --exit-at-end -o json");
    let records = read.lines().map(|line| serde_json::from_str::<Value>(line).expect("a record"));
    records.map(|record| (record["key"].clone(), record["value"].clone())).collect()
}

/// Compacts the topic again and again until `condition` holds.
#[track_caller]
fn compact_until(cluster: &Cluster, condition: impl Fn(&Cluster) -> bool) {
    let compacted = try_until(PATIENCE, || {
        if condition(cluster) {
            return Ok(());
        }
        Err(std::io::Error::other(weir(cluster, "topic clean state --wait")))
    });
    assert!(compacted.is_ok(), "{:?}\n{}", records(cluster), weir(cluster, "topic describe state"));
}

#[test]
fn a_tombstone_stays_until_every_replica_was_compacted() {
    let dir = TempDir::new().expect("a directory");
    let mut cluster = Cluster::start(dir.path(), 3, &[]).expect("the cluster starts");
    weir(&cluster, "topic create state -p 1 -c cleanup.policy=compact -c delete.retention.ms=0");
    for record in ["--key gone --value 1", "--tombstone --key gone", "--key kept --value 1", "--key kept --value 2"] {
        weir(&cluster, &format!("produce state {record}"));
    }
    let text = |text: &str| Value::from(text);
    let live = (text("kept"), text("2"));
    assert_eq!(records(&cluster).len(), 4);

    cluster.node(AWAY).stop().expect("it stops");
    let tombstone = (text("gone"), Value::Null);
    compact_until(&cluster, |cluster| {
        let described: Value = serde_json::from_str(&weir(cluster, "topic describe state -o json")).expect("JSON");
        let logs = described[0]["partitions"][0]["compaction"].as_array().cloned().unwrap_or_default();
        let is_blocked = |log: &Value| log["next_pass"]["reason"] == "broker 3 does not answer";
        logs.len() == 2 && logs.iter().all(is_blocked)
    });
    assert_eq!(records(&cluster), [tombstone, live.clone()]);

    cluster.node(AWAY).start(PATIENCE).expect("it starts");
    compact_until(&cluster, |cluster| records(cluster) == [live.clone()]);
}
