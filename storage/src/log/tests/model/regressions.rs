//! Sequences of operations that once broke a rule.

use super::harness::Harness;
use super::operations::{Change, Cleaning, Op};
use crate::config::LogConfig;
use crate::faults::{Operation, Trouble};

fn append(records: u8, value_bytes: u16, age_ms: u16) -> Op {
    Op::Append { records, value_bytes, age_ms, producer: None, epoch_bump: false }
}

fn check(segment_bytes: u32, index_interval_bytes: u32, ops: &[Op]) {
    let config = LogConfig {
        segment_bytes,
        index_interval_bytes,
        retention_ms: -1,
        file_delete_delay_ms: 0,
        ..LogConfig::default()
    };
    let mut harness = Harness::new(config);
    for op in ops {
        harness.apply(op);
        harness.check();
    }
}

#[test]
fn a_crashed_cleaning_that_would_only_remove_batches_below_the_log_start() {
    let ops = [
        append(1, 0, 0),
        append(1, 0, 0),
        Op::Roll,
        append(1, 0, 0),
        Op::DeleteRecords { permille: 400 },
        Op::CrashWhileCleaning {
            cleaning: Cleaning { permille: 0, segments: 1, fates: 0b1100 },
            permille: 0,
            undone: 0,
        },
        Op::TruncateTo { permille: 0 },
    ];
    check(6500, 0, &ops);
}

#[test]
fn times_after_a_second_power_cut() {
    let ops = [
        append(1, 0, 1001),
        append(5, 871, 1003),
        Op::AppendAsFollower { records: 2, gap: 0 },
        Op::TruncateTo { permille: 750 },
        append(4, 838, 0),
        append(5, 20, 0),
        append(3, 0, 0),
        append(2, 0, 0),
        Op::DeleteRecords { permille: 250 },
        Op::DeleteRecords { permille: 200 },
        Op::TruncateTo { permille: 584 },
        Op::Kill { torn_bytes: 0, lost_index: Some(".index") },
        Op::PowerCut { seed: 0 },
        append(4, 1095, 0),
        append(4, 905, 0),
        append(3, 1182, 0),
        Op::PowerCut { seed: 5_146_762_574_470_452_191 },
    ];
    check(20_000, 0, &ops);
}

#[test]
fn a_cut_to_the_beginning_of_a_segment_that_follows_a_gap() {
    let ops = [append(1, 0, 0), Op::AppendAsFollower { records: 2, gap: 1 }, Op::TruncateTo { permille: 750 }];
    check(100, 0, &ops);
}

#[test]
fn a_producer_is_known_after_a_snapshot_that_found_no_room() {
    let trouble = |operation, os_error, after| Trouble { operation, os_error, after };
    let ops = [
        Op::Append { records: 1, value_bytes: 0, age_ms: 0, producer: Some(0), epoch_bump: false },
        append(2, 0, 0),
        Op::Troubled {
            trouble: trouble(Operation::Open, 24, 0),
            cold: false,
            change: Change::TruncateTo { permille: 334 },
        },
        Op::ChangedWhileFlushed { change: Change::Append { batches: 1 } },
        Op::Troubled { trouble: trouble(Operation::Write, 28, 2), cold: false, change: Change::Retain },
        append(3, 0, 0),
        Op::TruncateTo { permille: 200 },
        Op::Restart,
        Op::Repeat { producer: 0 },
    ];
    check(20_000, 0, &ops);
}
