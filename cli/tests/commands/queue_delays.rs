//! Records that a queue delivers later: `weir produce --delay`, `weir queue create --delay`, and due times in headers.

use std::time::{Duration, Instant};

use super::queues::broker_with_jobs;

#[test]
fn produce_delays_a_record_by_the_header_of_each_queue_and_fails_if_none_would_wait() {
    let broker = broker_with_jobs("-p 1", "");
    broker.weir("produce jobs --delay 1h -v lost").failed(1, &["`weir queue create jobs --not-before-header due`"]);
    broker.weir("queue create jobs --not-before-header due -o json").json();
    broker.weir("queue create audit --topic jobs --not-before-header at -o json").json();
    broker.weir("queue create eager --topic jobs -o json").json();
    broker.weir("produce jobs --delay 31d -v lost").failed(1, &["30d at most"]);
    let late = broker.weir("produce jobs --delay 1h -v late");
    assert!(late.err.contains("queue eager has no not-before header"), "{late:?}");
    let began = Instant::now();
    broker.produce("jobs --delay 2s", b"soon\n").printed("");
    broker.weir("consume --queue jobs -n 1").printed("soon\n");
    assert!(began.elapsed() >= Duration::from_secs(2));
    broker.weir("consume --queue audit -n 1").printed("soon\n");
    broker.weir("consume --queue eager -e").printed("late\nsoon\n");
}

#[test]
fn a_queues_delay_counts_from_the_timestamp_and_a_header_takes_its_place() {
    let broker = broker_with_jobs("-p 1 --delay 1h --not-before-header due", "new\n");
    broker.produce("jobs --timestamp 1000", b"old\n").printed("");
    broker.produce("jobs -H due=0", b"urgent\n").printed("");
    broker.weir("consume --queue jobs -n 2").printed("old\nurgent\n");
    broker.until_queue_has("jobs", [0, 0, 1, 0]);
    assert!(broker.weir("queue create jobs --delay 31d").err.contains("delayed for 30d at most"));
}

#[test]
fn a_due_time_in_seconds_delays_and_one_that_cannot_be_read_is_reported() {
    let broker = broker_with_jobs("-p 1 --not-before-header due", "");
    for due in ["9000000000", "600", "tomorrow"] {
        broker.produce(&format!("jobs -H due={due}"), format!("{due}\n").as_bytes()).printed("");
    }
    broker.weir("consume --queue jobs -n 2").printed("600\ntomorrow\n");
    assert_eq!(broker.until_queue_has("jobs", [0, 0, 1, 0])["unreadable_due_times"], 2);
    assert!(broker.weir("queue describe jobs").out.contains("2 records not delayed"));
}
