//! Entries above the high watermark may be truncated, so they do not replace a producer's last committed one.

use super::*;
use crate::log::AppendOrigin;
use crate::producer_state::{BATCHES_TO_RETAIN, snapshot_file_name};

fn numbered(epoch: i16, sequence: i32) -> BatchBuilder {
    batch(&["a=1"]).producer(7, epoch, sequence)
}

fn abort(log: &Compacted, epoch: i16) {
    let marker = EndTransactionMarker { committed: false, coordinator_epoch: 0 };
    log.put_bytes(&mut marker.to_batch(7, epoch, NOW).unwrap());
}

/// Three committed batches of producer 7, whose records are replaced.
fn replaced_batches() -> Compacted {
    let log = Compacted::new();
    (0..3).for_each(|sequence| log.put(numbered(0, sequence)));
    log.put(batch(&["a=2"]));
    log.settle();
    log
}

/// Cleans the log and truncates it to its high watermark. Returns a new replica of it.
fn copy_after_pass(log: &Compacted) -> TestLog {
    log.try_pass(&log.surroundings).unwrap();
    log.log.truncate_to(log.log.high_watermark(), NOW).unwrap();
    let follower = new_log(compacted());
    for (_, batch) in log.batches() {
        follower.append_as_follower(&batch, LeaderEpoch(0), NOW).unwrap();
    }
    follower
}

fn is_duplicate(log: &Log, batch: BatchBuilder) -> bool {
    log.append_as_leader(&mut batch.build().unwrap(), LeaderEpoch(0), AppendOrigin::Client, NOW).unwrap().duplicate
}

#[test]
fn a_new_replica_recognises_a_retry_of_the_last_committed_batch() {
    let tails: [fn(&Compacted); 4] = [
        |log| log.put(numbered(0, 3)),
        |log| (0..=BATCHES_TO_RETAIN as i32).for_each(|index| log.put(numbered(0, 3 + index))),
        |log| log.put(numbered(1, 0)),
        |log| abort(log, 1),
    ];
    for (index, put_tail) in tails.into_iter().enumerate() {
        let log = replaced_batches();
        put_tail(&log);
        assert!(is_duplicate(&copy_after_pass(&log), numbered(0, 2)), "tail {index}");
        // Only after the first tail may the producer still retry the earlier ones.
        let kept = ["0..=0 empty 7", "1..=1 empty 7", "2..=2 empty 7", "3 a=2"];
        assert_eq!(log.content(), kept[if index == 0 { 0 } else { 2 }..], "tail {index}");
    }
}

#[test]
fn without_a_snapshot_every_header_of_such_a_producer_stays_until_its_tail_is_committed() {
    let mut log = replaced_batches();
    std::fs::remove_file(log.log.dir().join(snapshot_file_name(Offset(4)))).unwrap();
    log.put(numbered(1, 0));
    assert!(is_duplicate(&copy_after_pass(&log), numbered(0, 2)));
    assert_eq!(log.content(), ["0..=0 empty 7", "1..=1 empty 7", "2..=2 empty 7", "3 a=2"]);
    log.put(numbered(1, 0));
    log.pass();
    assert_eq!(log.content(), ["4 a=1"]);
}

#[test]
fn a_new_replica_fences_by_the_last_committed_marker() {
    let mut log = Compacted::new();
    log.put(of_transaction(7, 0, &["a=1"]));
    abort(&log, 1);
    log.put(batch(&["b=1"]));
    log.pass();
    log.put(numbered(1, 0));
    for _ in 0..2 {
        log.try_pass(&log.surroundings).unwrap();
        log.now_ms += RETENTION_MS;
    }
    let mut stale = of_transaction(7, 1, &["a=2"]).build().unwrap();
    assert!(copy_after_pass(&log).append_as_leader(&mut stale, LeaderEpoch(0), AppendOrigin::Client, NOW).is_err());
    assert_eq!(log.content(), ["1 abort 7", "2 b=1"]);
}
