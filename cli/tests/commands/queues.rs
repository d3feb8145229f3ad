//! `weir queue`, and `weir group` on the share groups that it makes.

use std::time::Duration;

use serde_json::{Value, json};
use weir_wait::{matching, until};

use super::consume::Consumer;
use super::{CommandOutput, weir_with};
use crate::broker::Broker;

/// A command that prints its record, and rejects it.
const REJECT: &str = "cat; echo; exit 65";

/// A broker that allows short locks, with the queue `jobs` and these records in it.
pub(super) fn broker_with_jobs(options: &str, records: &str) -> Broker {
    let broker = Broker::start_with(&["group.share.min.record.lock.duration.ms=1000".to_owned()]);
    broker.weir(&format!("queue create jobs {options} -o json")).json();
    broker.produce("jobs", records.as_bytes()).printed("");
    broker
}

impl Broker {
    /// Runs `weir consume` with these words, and with a command for each record.
    pub(super) fn exec(&self, line: &str, command: &str) -> CommandOutput {
        let words: Vec<_> = ["consume", "--exec", command].into_iter().chain(line.split(' ')).collect();
        weir_with(self.address(), &words, b"")
    }

    /// Waits until a queue has these numbers of waiting, held, delayed and dead records, and returns its description.
    #[track_caller]
    pub(super) fn until_queue_has(&self, name: &str, expected: [i64; 4]) -> Value {
        let has_them = |queue: &Value| {
            let counts = ["waiting", "held", "delayed", "dead"].map(|key| queue[key].as_i64());
            counts == expected.map(Some) && queue["dying"] == 0
        };
        until(&format!("{expected:?}"), || {
            matching(self.weir(&format!("queue describe {name} -o json")).json(), has_them)
        })
    }
}

#[test]
fn what_has_no_effect_on_a_queue_or_is_missing_is_named() {
    let broker = Broker::start();
    let created = broker.weir("queue create jobs --backoff 1h");
    assert!(created.err.contains("--max-backoff raises that"), "{created:?}");
    assert_eq!(broker.weir("queue create jobs --max-backoff 2h").err, "");
    broker.weir("consume jobs --group jobs").failed(1, &["weir consume --queue jobs"]);
    broker.weir("topic delete dlq.jobs -o json").json();
    broker.weir("queue redrive jobs").failed(1, &["there is no topic dlq.jobs", "weir queue create jobs"]);
}

#[test]
fn a_queue_is_created_in_one_line_and_a_repetition_changes_only_what_it_names() {
    let broker = Broker::start();
    broker.weir("topic create jobs -p 2 -o json").json();
    broker.produce("jobs --partition 0 --timestamp 1000", b"a\nb\n").printed("");
    let created = broker.weir("queue create jobs --lock 1m --deliveries 3");
    created.printed("created queue jobs with 2 partitions; dead letters go to topic dlq.jobs\n");
    assert!(broker.until_queue_has("jobs", [2, 0, 0, 0])["oldest_age_ms"].as_i64() > Some(1_000_000_000_000));
    broker.weir("consume --queue jobs -n 1").printed("a\n");

    let again = broker.weir("queue create jobs -p 5 --backoff 5s --not-before-header due --order-by-key -o json");
    assert_eq!(
        again.json(),
        json!({"name": "jobs", "partitions": 2, "dead_letter_topic": "dlq.jobs", "created": false})
    );
    assert!(again.err.contains("keeps its 2 partitions"), "{again:?}");
    let settings = json!({
        "errors.deadletterqueue.copy.record.enable": "true",
        "errors.deadletterqueue.topic.name": "dlq.jobs",
        "share.auto.offset.reset": "earliest",
        "share.backoff.ms": "5000",
        "share.delivery.count.limit": "3",
        "share.isolation.level": "read_committed",
        "share.not.before.header": "due",
        "share.order.by.key": "true",
        "share.record.lock.duration.ms": "60000",
        "share.retention.hold.enable": "true",
    });
    assert_eq!(broker.until_queue_has("jobs", [1, 0, 0, 0])["settings"], settings);

    assert!(broker.weir("queue create jobs --no-dead-letters").out.contains("reach the delivery limit are dropped"));
    assert!(broker.weir("queue create jobs --lock 2m").out.contains("reach the delivery limit are dropped"));
    broker.weir("queue redrive jobs").failed(1, &["has no dead-letter topic", "--dead-letter-topic"]);

    broker.weir("group delete jobs -o json").json();
    let anew = broker.weir("queue create jobs");
    assert!(anew.err.contains("share.order.by.key=true") && anew.out.contains("go to topic dlq.jobs"), "{anew:?}");
}

#[test]
fn a_wrong_option_or_name_leaves_nothing_behind() {
    let broker = Broker::start();
    broker.weir("queue create jobs --deliveries 1").failed(1, &["share.delivery.count.limit"]);
    broker.weir("queue create jobs --deliveries 20").failed(1, &["group.share.max.delivery.count.limit"]);
    broker.weir("queue create jobs --lock 1s").failed(1, &["group.share.min.record.lock.duration.ms"]);
    broker.weir("queue create jobs --lock 30").failed(2, &["with its unit"]);
    broker.weir("queue create jobs -r 3").failed(1, &["INVALID_REPLICATION_FACTOR"]);
    broker.weir("queue create a/b").failed(1, &["INVALID_TOPIC"]);
    broker.weir("queue create jobs.redrive").failed(2, &[".redrive"]);
    broker.weir("queue create jobs --dead-letter-topic jobs").failed(2, &["another topic"]);
    broker.weir("queue create jobs --dead-letter-topic failed").failed(2, &["begins with dlq."]);
    // The name of its dead-letter topic is too long.
    broker.weir(&format!("queue create {}", "x".repeat(249))).failed(1, &["INVALID_TOPIC"]);
    assert_eq!(
        [broker.weir("topic list -o json").json(), broker.weir("group list -o json").json()],
        [json!([]), json!([])]
    );

    broker.weir("queue create jobs -o json").json();
    broker.weir("queue describe job").failed(1, &["there is no queue job; did you mean jobs?"]);
    broker.weir("group reset billing --topic jobs --to earliest --execute -o json").json();
    for action in ["create", "describe", "redrive", "purge", "delete"] {
        broker.weir(&format!("queue {action} billing")).failed(1, &["group billing is a classic group"]);
    }
    broker.weir("consume jobs --queue billing").failed(2, &["group billing is a classic group"]);
}

#[test]
fn waiting_held_delayed_and_dead_records_are_told_apart() {
    let broker = broker_with_jobs("-p 1 --backoff 10m", "dead\ndelayed\nheld\nwaits\nwaits\n");
    broker.exec("--queue jobs -n 1", REJECT).printed("dead\n");
    broker.exec("--queue jobs -n 1", "exit 1").printed("");
    let mut holder = Consumer::start_exec(&broker, "--queue jobs", "cat; echo; exec sleep 600");
    assert_eq!(holder.read(1), ["held"]);
    assert_eq!(broker.until_queue_has("jobs", [2, 1, 1, 1])["consumers"][0]["partitions"], 1);
    let described = broker.weir("queue describe jobs").out;
    assert!(described.starts_with("queue jobs\n2 waiting, 1 held, 1 delayed, 1 dead, the oldest is "), "{described}");
    let listed = broker.weir("queue list").out;
    assert_eq!(
        listed.lines().nth(1).unwrap().split_whitespace().take(6).collect::<Vec<_>>(),
        ["jobs", "1", "2", "1", "1", "1"]
    );

    let group = &broker.weir("group describe jobs -o json").json()[0];
    let partition = &group["partitions"][0];
    assert_eq!(
        (&group["type"], &partition["committed_offset"], &partition["lag"]),
        (&json!("share"), &json!(1), &json!(4))
    );
    assert_eq!(partition["member_ids"], json!([group["members"][0]["id"]]));
    let listed =
        json!([{"name": "jobs", "state": "Stable", "type": "share", "protocol": "share", "members": 1, "lag": 4}]);
    assert_eq!(broker.weir("group list -o json").json(), listed);
    for line in ["delete jobs", "reset jobs --all-topics --to earliest --execute", "delete-offsets jobs --topic jobs"] {
        broker.weir(&format!("group {line}")).failed(1, &["group jobs is in use by"]);
    }
    // A member that commits nothing is at no standstill here.
    let health = broker.weir("health --watch-groups 1ms -o json");
    assert!(!health.out.contains("stuck member") && !health.out.contains("unanswered"), "{health:?}");
    holder.interrupt().printed("");
}

#[test]
fn a_deleted_record_that_waited_for_its_time_frees_its_key() {
    let broker = Broker::start();
    broker.weir("queue create jobs --not-before-header due --order-by-key -o json").json();
    broker.produce("jobs -k k -H due=9000-01-01T00:00:00Z", b"never\n").printed("");
    broker.produce("jobs -k k", b"blocked\n").printed("");
    broker.produce("jobs -k j", b"free\n").printed("");
    broker.exec("--queue jobs -n 1", "cat").printed("free");
    broker.weir("topic trim jobs --before 1 -o json").json();
    broker.exec("--queue jobs -n 1", "cat").printed("blocked");
}

#[test]
fn a_share_group_is_reset_only_with_execute_and_forgets_whole_topics() {
    let broker = broker_with_jobs("-p 1", "a\nb\n");
    broker.weir("consume --queue jobs -n 2").printed("a\nb\n");
    let preview = broker.weir("group reset jobs --all-topics --shift -1");
    preview.printed("TOPIC  PARTITION  OLD  NEW\njobs           0    2    1\n");
    broker.until_queue_has("jobs", [0, 0, 0, 0]);
    broker.weir("group reset jobs --all-topics --shift -1 --execute").printed(&preview.out);
    broker.weir("consume --queue jobs -e").printed("b\n");

    broker.weir("group delete-offsets jobs --topic jobs:0").failed(2, &["whole topics"]);
    broker.weir("group delete-offsets jobs --topic jobs").printed("deleted the offset of jobs-0\n");
    broker.weir("consume --queue jobs -e").printed("a\nb\n");
    broker.weir("group delete jobs").printed("deleted group jobs\n");
    assert_eq!(broker.weir("queue list -o json").json(), json!([]));
}

#[test]
fn dead_letters_go_back_to_their_partition_once_and_without_the_brokers_headers() {
    let mut broker = broker_with_jobs("-p 2", "");
    broker.produce("jobs --partition 1 --key k -H trace=7", b"a\nb\nc\n").printed("");
    broker.exec("--queue jobs -n 3", REJECT).printed("a\nb\nc\n");
    broker.until_queue_has("jobs", [0, 0, 0, 3]);
    broker.weir("queue redrive jobs --dry-run").printed("would redrive 3 dead letters to jobs\n");
    broker.until_queue_has("jobs", [0, 0, 0, 3]);
    broker.weir("queue redrive jobs --max 1").printed("redrove 1 dead letter to jobs\n");
    broker.restart_after(Duration::ZERO);
    broker.weir("queue redrive jobs").printed("redrove 2 dead letters to jobs\n");
    broker.weir("queue redrive jobs").printed("redrove no dead letters of queue jobs\n");
    broker.until_queue_has("jobs", [3, 0, 0, 0]);
    broker
        .weir(r"consume --queue jobs -e --format %p:%k:%h:%s\n")
        .printed("1:k:trace=7:a\n1:k:trace=7:b\n1:k:trace=7:c\n");
    assert_eq!(broker.weir("queue list -o json").json().as_array().map(Vec::len), Some(1), "the bookmark is no queue");
}

#[test]
fn a_letter_without_a_copy_is_read_from_its_source_and_one_that_names_another_topic_is_not_sent() {
    let broker = broker_with_jobs("-p 1", "deleted\nkept\n");
    broker.weir("config set group jobs errors.deadletterqueue.copy.record.enable=false -o json").json();
    broker.exec("--queue jobs -n 2", REJECT).printed("deleted\nkept\n");
    broker.until_queue_has("jobs", [0, 0, 0, 2]);
    broker.weir("topic trim jobs --before 1 -o json").json();
    broker.weir("topic create other -p 1 -o json").json();
    for (group, topic) in [("jobs", "other"), ("mails", "jobs")] {
        let headers = [("group", group), ("topic", topic), ("partition", "0"), ("offset", "1")];
        let headers = headers.map(|(name, value)| format!("-H __dlq.errors.{name}={value}")).join(" ");
        broker.produce(&format!("dlq.jobs {headers}"), b"stray\n").printed("");
    }
    let redriven = broker.weir("queue redrive jobs -o json");
    let report = json!({"name": "jobs", "dry_run": false, "sent": 1, "appended": 0, "topics": ["jobs"], "unsendable": 2, "foreign": 1});
    assert_eq!((redriven.code, serde_json::from_str(&redriven.out).ok()), (Some(1), Some(report)), "{redriven:?}");
    for cause in ["jobs-0 no longer has offset 0", "the queue does not read other-0"] {
        assert!(redriven.err.contains(cause), "{redriven:?}");
    }
    broker.weir("consume --queue jobs -e").printed("kept\n");
    broker.weir("consume other --from earliest -e").printed("");
}

#[test]
fn a_letter_without_a_copy_does_not_stand_for_a_record_of_a_topic_that_was_created_again() {
    let broker = broker_with_jobs("-p 1", "broken\n");
    broker.weir("config set group jobs errors.deadletterqueue.copy.record.enable=false -o json").json();
    broker.exec("--queue jobs -n 1", REJECT).printed("broken\n");
    broker.until_queue_has("jobs", [0, 0, 0, 1]);
    broker.weir("topic delete jobs -o json").json();
    broker.weir("queue create jobs -o json").json();
    broker.produce("jobs", b"paid\n").printed("");
    let redriven = broker.weir("queue redrive jobs");
    assert!(redriven.code == Some(1) && redriven.err.contains("has another record at offset 0"), "{redriven:?}");
    broker.weir("consume --queue jobs -e").printed("paid\n");
}

#[test]
fn the_dead_letter_topic_takes_what_the_queues_topic_takes_and_each_has_its_retention() {
    let broker = Broker::start();
    broker.weir("topic create jobs -c max.message.bytes=3000000 -o json").json();
    broker.weir("queue create jobs --retention 2d --dead-letter-retention 30d -o json").json();
    let configs = |topic| broker.weir(&format!("topic describe {topic} -o json")).json().to_string();
    assert!(configs("jobs").contains("172800000"));
    assert!(["2592000000", "3004096"].iter().all(|value| configs("dlq.jobs").contains(value)));
    broker.weir("config set topic dlq.jobs max.message.bytes=5000000 -o json").json();
    broker.weir("queue create jobs -o json").json();
    assert!(configs("dlq.jobs").contains("5000000"));
}

#[test]
fn deleted_records_no_longer_wait_and_are_counted_although_no_consumer_comes() {
    let broker = broker_with_jobs("-p 1 --no-dead-letters", "a\nb\nc\n");
    broker.weir("topic trim jobs --before 2 -o json").json();
    let describe = || broker.weir("queue describe jobs -o json").json();
    until("the loss is counted", || matching(describe(), |queue| queue["waiting"] == 1 && queue["missed"] == 2));
    assert!(broker.weir("queue describe jobs").out.contains("2 unfinished records lost to retention or a trim"));
}
