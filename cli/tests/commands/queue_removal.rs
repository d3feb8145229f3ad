//! `weir queue purge` and `weir queue delete`, beside other readers of the topic.

use std::net::TcpListener;

use serde_json::json;

use super::consume::Consumer;
use super::queues::broker_with_jobs;

#[test]
fn a_purge_counts_only_its_own_letters_in_a_shared_topic() {
    let broker = broker_with_jobs("-p 1", "a\nb\n");
    broker.weir("queue create audit --topic jobs --dead-letter-topic dlq.jobs -o json").json();
    broker.exec("--queue jobs -n 2", "exit 65").printed("");
    broker.until_queue_has("jobs", [0, 0, 0, 2]);
    broker.weir("queue purge audit --dead-letters").printed("purged 0 dead letters of queue audit\n");
    broker.weir("queue purge jobs --dead-letters").printed("purged 2 dead letters of queue jobs\n");
}

#[test]
fn a_purge_drops_the_records_of_one_queue_while_its_consumer_runs() {
    let broker = broker_with_jobs("-p 1 --backoff 10m", "dead\ndelayed\n");
    let created = broker.weir("queue create audit --topic jobs");
    created.printed("created queue audit on topic jobs with 1 partition; dead letters go to topic dlq.audit\n");
    broker.exec("--queue jobs -n 1", "exit 65").printed("");
    broker.exec("--queue jobs -n 1", "exit 1").printed("");
    broker.produce("jobs", b"done\n").printed("");
    let mut consumer = Consumer::start(&broker, "--queue jobs");
    assert_eq!(consumer.read(1), ["done"]);
    broker.until_queue_has("jobs", [0, 0, 1, 1]);
    broker.weir("queue purge jobs").printed("purged 1 record of queue jobs\n");
    broker.until_queue_has("jobs", [0, 0, 0, 1]);
    assert_eq!(broker.weir("queue purge jobs --dead-letters -o json").json(), json!({"name": "jobs", "purged": 1}));
    broker.weir("queue redrive jobs").printed("redrove no dead letters of queue jobs\n");
    broker.produce("jobs", b"next\n").printed("");
    assert_eq!(consumer.read(1), ["next"]);
    broker.until_queue_has("jobs", [0; 4]);
    consumer.interrupt().printed("");

    assert_eq!(broker.weir("queue create audit --lock 1m -o json").json()["topic"], "jobs");
    broker.weir("consume --queue audit -e").printed("dead\ndelayed\ndone\nnext\n");
}

#[test]
fn a_deletion_waits_for_the_consumers_to_leave_and_then_leaves_nothing() {
    let broker = broker_with_jobs("-p 1 --order-by-key", "a\n");
    broker.exec("--queue jobs -n 1", "exit 65").printed("");
    broker.until_queue_has("jobs", [0, 0, 0, 1]);
    broker.weir("queue redrive jobs -o json").json();
    let mut consumer = Consumer::start(&broker, "--queue jobs");
    assert_eq!(consumer.read(1), ["a"]);
    broker.weir("queue delete jobs").failed(1, &["has 1 consumer"]);
    consumer.interrupt().printed("");
    broker.weir("queue delete jobs").printed("deleted queue jobs\ndeleted topic jobs\ndeleted topic dlq.jobs\n");
    assert_eq!(["topic", "group"].map(|it| broker.weir(&format!("{it} list -o json")).json()), [json!([]), json!([])]);
    broker.weir("queue delete jobs").failed(1, &["there is no queue jobs"]);
    broker.weir("queue delete jobs --if-exists").printed("there was no queue jobs\n");
    assert_eq!(broker.weir("queue create jobs").err, "", "no setting is inherited");
}

#[test]
fn a_deletion_keeps_each_topic_that_something_else_uses() {
    let broker = broker_with_jobs("-p 1", "a\n");
    let kept = |line: &str| {
        let deleted = broker.weir(&format!("queue delete {line} -o json")).json();
        assert_eq!(deleted["deleted_topics"], json!([]));
        broker.weir("queue create jobs -o json").json();
        deleted["kept_topics"].clone()
    };
    assert_eq!(kept("jobs --keep-topics")["jobs"], "--keep-topics was given");
    broker.weir("queue create audit --topic jobs --dead-letter-topic dlq.jobs -o json").json();
    let of_audit = json!({"jobs": "queue audit reads it", "dlq.jobs": "it has the dead letters of queue audit"});
    assert_eq!(kept("jobs"), of_audit);
    // A topic of its name, which it does not read.
    broker.weir("topic create audit -o json").json();
    assert_eq!(kept("audit")["jobs"], "it is not the queue's own");
    broker.weir("group reset billing --topic jobs --to earliest --execute -o json").json();
    let endpoint = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", endpoint.local_addr().unwrap());
    let delivery = broker.weir(&format!("delivery create pager --topic dlq.jobs --http {url} --wait 0s"));
    assert_eq!(delivery.code, Some(0), "{delivery:?}");
    assert_eq!(kept("jobs"), json!({"jobs": "group billing reads it", "dlq.jobs": "delivery pager reads it"}));
    broker.weir("consume --queue jobs -e").printed("a\n");
}

#[test]
fn a_deletion_keeps_the_topics_that_a_delivery_writes_to() {
    let broker = broker_with_jobs("-p 1", "a\n");
    broker.weir("topic create orders -o json").json();
    let delivery = broker.weir("delivery create feed --topic orders --to-topic jobs --dead-letters dlq.jobs --wait 0s");
    assert_eq!(delivery.code, Some(0), "{delivery:?}");
    let kept = json!({"jobs": "delivery feed writes to it", "dlq.jobs": "it has the dead letters of delivery feed"});
    assert_eq!(broker.weir("queue delete jobs -o json").json()["kept_topics"], kept);
}
