//! `weir consume --queue`, with and without `--exec`.

use std::time::Duration;

use super::consume::Consumer;
use super::queues::broker_with_jobs;

/// A command that prints the offset of its record and the number of the delivery.
const TELL: &str = "echo $RECORD_OFFSET/$RECORD_DELIVERY_COUNT";

#[test]
fn printed_records_are_accepted_and_no_other_is_acquired() {
    let broker = broker_with_jobs("-p 1", "a\nb\nc\nd\ne\n");
    broker.weir("consume --queue jobs -n 2 --show offset").printed("0\ta\n1\tb\n");
    broker.exec("--queue jobs -n 1", TELL).printed("2/1\n");
    broker.exec("--queue jobs -e", TELL).printed("3/1\n4/1\n");
    broker.weir("consume --queue jobs -e").printed("");
}

#[test]
fn the_exit_status_accepts_rejects_or_releases() {
    let broker = broker_with_jobs("-p 1 --deliveries 2", "0\n65\n3\n");
    let worked = broker.exec("--queue jobs -e", &format!("{TELL}; exit $(cat)"));
    worked.printed("0/1\n1/1\n2/1\n2/2\n");
    for told in ["delivery 1 of jobs-0 at offset 1 is rejected", "delivery 2 of jobs-0 at offset 2 is released"] {
        assert!(worked.err.contains(told), "{worked:?}");
    }
    broker.until_queue_has("jobs", [0, 0, 0, 2]);
    broker.weir("consume dlq.jobs --from earliest -e").printed("65\n3\n");
}

#[test]
fn the_parts_of_a_record_reach_the_command_as_data() {
    let broker = broker_with_jobs("-p 1", "");
    broker.produce("jobs --key-separator : --timestamp 5 -H h=`id`", b"$(id);x:'$(id)\n\0:zero\n").printed("");
    broker.produce("jobs --key-separator :", format!("{}:long key\n", "k".repeat(200_000)).as_bytes()).printed("");
    // More than a pipe holds, for a command that does not read it.
    broker.produce("jobs", &vec![b'v'; 500_000]).printed("");
    let command =
        r#"echo "$RECORD_TOPIC $RECORD_PARTITION $RECORD_TIMESTAMP ${RECORD_KEY-unset} $RECORD_KEY_BASE64 $(cat)""#;
    let parts = broker.exec("--queue jobs -n 2", &format!(r#"{command}; echo "$RECORD_HEADERS""#));
    let headers = r#"[{"key":"h","value":"`id`"}]"#;
    parts.printed(&format!("jobs 0 5 $(id);x JChpZCk7eA== '$(id)\n{headers}\njobs 0 5 unset AA== zero\n{headers}\n"));
    let rest = broker.exec("--queue jobs -e", TELL);
    rest.printed("3/1\n");
    assert!(rest.err.contains("too large for a variable"), "{rest:?}");
    broker.until_queue_has("jobs", [0, 0, 0, 1]);
}

#[test]
fn a_command_keeps_its_record_for_longer_than_the_lock() {
    let broker = broker_with_jobs("-p 1 --lock 6s", "slow\n");
    let worked = broker.exec("--queue jobs -e", &format!("{TELL}; sleep 8"));
    assert_eq!((worked.code, &*worked.out, &*worked.err), (Some(0), "0/1\n", ""));
}

#[test]
fn ctrl_c_ends_the_command_and_releases_its_record_at_once() {
    let broker = broker_with_jobs("-p 1 --lock 1h", "a\nb\n");
    let mut worker = Consumer::start_exec(&broker, "--queue jobs", &format!("{TELL}; exec sleep 600"));
    assert_eq!(worker.read(1), ["0/1"]);
    worker.interrupt().printed("");

    let stubborn = format!("trap 'echo ignored' INT; {TELL}; while :; do sleep 1; done");
    let mut worker = Consumer::start_exec(&broker, "--queue jobs", &stubborn);
    assert_eq!(worker.read(1), ["0/2"]);
    worker.press_ctrl_c();
    assert_eq!(worker.read(1), ["ignored"]);
    worker.interrupt().printed("");
    assert_eq!(broker.until_queue_has("jobs", [2, 0, 0, 0])["consumers"], serde_json::json!([]));
    broker.exec("--queue jobs -e", TELL).printed("0/3\n1/1\n");
}

#[test]
fn a_consumer_outlives_its_broker_and_ends_with_its_topic() {
    let mut broker = broker_with_jobs("-p 1", "a\n");
    let mut consumer = Consumer::start(&broker, "--queue jobs");
    assert_eq!(consumer.read(1), ["a"]);
    broker.until_queue_has("jobs", [0, 0, 0, 0]);
    broker.restart_after(Duration::ZERO);
    broker.produce("jobs", b"b\n").printed("");
    assert_eq!(consumer.read(1), ["b"]);
    broker.weir("topic delete jobs -o json").json();
    consumer.end().failed(1, &["there is no topic jobs"]);
}

#[test]
fn wrong_usage_is_refused_before_it_uses_up_deliveries() {
    let broker = broker_with_jobs("-p 1", "a\nb\n");
    for option in ["--group g", "--from earliest", "--partition 0", "--read-committed"] {
        broker.weir(&format!("consume --queue jobs {option}")).failed(2, &["cannot be used with"]);
    }
    broker.weir("consume ^j --queue jobs").failed(2, &["no regular expression"]);
    broker.weir("consume --queue mails").failed(1, &["there is no topic mails", "`weir queue create mails`"]);
    broker.exec("jobs", "true").failed(2, &["--queue"]);
    broker.exec("jobs --group g", "true").failed(2, &["--queue"]);
    broker.weir("consume --queue jobs --time-limit 1s").failed(2, &["--exec"]);
    broker.exec("--queue jobs --time-limit 0s", "true").failed(2, &["above 0"]);
    broker.exec("--queue jobs", " ").failed(2, &["write a command"]);
    broker.exec("--queue jobs", "./no-such-program").failed(1, &["cannot run the command", "127"]);
    broker.exec("--queue jobs -e", TELL).printed("0/1\n1/1\n");
    let new = broker.weir("consume jobs --queue audit -e");
    new.printed("");
    assert!(new.err.contains("there is no share group audit yet"), "{new:?}");
}

#[test]
fn an_idle_worker_gets_the_records_of_all_partitions_beside_a_busy_one_and_then_the_record_of_the_dead_one() {
    let broker = broker_with_jobs("-p 4 --lock 1h", "long\n");
    broker.weir("config set group jobs share.assignment.interval.ms=0 -o json").json();
    // The shell kills its worker once the others are done.
    let flag = tempfile::NamedTempFile::new().unwrap();
    let long = format!("cat; echo; while [ -e {} ]; do sleep 0.1; done; kill -9 $PPID", flag.path().display());
    let mut busy = Consumer::start_exec(&broker, "--queue jobs", &long);
    assert_eq!(busy.read(1), ["long"]);
    for partition in 0..4 {
        broker.produce(&format!("jobs --partition {partition}"), b"short\n").printed("");
    }
    let mut idle = Consumer::start(&broker, "--queue jobs");
    assert_eq!(idle.read(4), ["short"; 4]);
    broker.until_queue_has("jobs", [0, 1, 0, 0]);
    drop(flag);
    assert_eq!(busy.end().code, None);
    assert_eq!(idle.read(1), ["long"]);
    assert_eq!(broker.until_queue_has("jobs", [0; 4])["consumers"].as_array().map(Vec::len), Some(2));
    idle.interrupt().printed("");
}

#[test]
fn a_command_that_has_lost_its_lock_is_stopped() {
    let mut broker = broker_with_jobs("-p 1 --lock 1h", "a\n");
    let command = "trap 'echo stopped; exit 0' TERM; echo begun; sleep 40 & wait; echo ended";
    let mut worker = Consumer::start_exec(&broker, "--queue jobs -n 1", command);
    assert_eq!(worker.read(1), ["begun"]);
    broker.restart_after(Duration::ZERO);
    assert_eq!(worker.read(1), ["stopped"]);
    let ended = worker.end();
    assert!(ended.err.contains("stopped, because its lock is lost"), "{ended:?}");
    broker.weir("consume --queue jobs -e").printed("a\n");
}

#[test]
fn a_group_that_renews_no_locks_stops_a_command_only_at_the_end_of_its_lock() {
    let broker = broker_with_jobs("-p 1 --lock 1h", "a\n");
    broker.weir("config set group jobs share.renew.acknowledge.enable=false -o json").json();
    broker.exec("--queue jobs -n 1", "sleep 4; cat").printed("a");
    broker.weir("queue create jobs --lock 1s -o json").json();
    broker.produce("jobs", b"b\n").printed("");
    broker.exec("--queue jobs -n 1", "sleep 40; cat").printed("");
}

#[test]
fn a_command_is_stopped_at_its_time_limit_and_killed_if_it_does_not_obey() {
    let broker = broker_with_jobs("-p 1 --deliveries 2", "a\n");
    let trap = r#"if [ $RECORD_DELIVERY_COUNT = 1 ]; then trap 'exit 0' TERM; else trap '' TERM; fi"#;
    let worked = broker.exec("--queue jobs -e --time-limit 2s", &format!("{trap}; {TELL}; sleep 50; echo ended"));
    worked.printed("0/1\n0/2\n");
    assert_eq!(worked.err.matches("because its time limit is over").count(), 2, "{worked:?}");
    broker.until_queue_has("jobs", [0, 0, 0, 1]);
}
