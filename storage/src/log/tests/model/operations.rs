//! The random operations on the log.

use proptest::prelude::*;

use super::{EIO, ENOSPC};
use crate::faults::{Operation, Trouble};

#[derive(Clone, Debug)]
pub(super) enum Op {
    /// A client's batch.
    Append {
        records: u8,
        value_bytes: u16,
        age_ms: u16,
        producer: Option<u8>,
        epoch_bump: bool,
    },
    /// Many small batches of a client.
    AppendMany {
        batches: u16,
    },
    /// A leader's batch, after a gap.
    AppendAsFollower {
        records: u8,
        gap: u8,
    },
    /// A producer's last batch again.
    Repeat {
        producer: u8,
    },
    /// A batch that skips a sequence number.
    SkipSequence {
        producer: u8,
    },
    Roll,
    TruncateTo {
        permille: u16,
    },
    StartOver,
    DeleteRecords {
        permille: u16,
    },
    RetentionBySize {
        permille: u16,
    },
    RetentionByTime,
    Flush,
    Restart,
    /// A restart with a stop checkpoint, which may be lost in between.
    LeanRestart {
        loses_entry: bool,
    },
    Kill {
        torn_bytes: u8,
        /// The newest file with this suffix is lost.
        lost_index: Option<&'static str>,
    },
    /// A power cut after a flush of the records alone.
    PowerCutAfterAcknowledgement {
        seed: u64,
    },
    PowerCut {
        seed: u64,
    },
    /// A replacement of segments by one with fewer records.
    Clean(Cleaning),
    /// The same, cut short by a crash.
    CrashWhileCleaning {
        cleaning: Cleaning,
        /// The place of the crash among the steps.
        permille: u16,
        /// The renames that a power cut undoes; 0 if the process was killed.
        undone: u64,
    },
    /// A change while the disk is full, the process is out of file handles, or the disk fails.
    Troubled {
        trouble: Trouble,
        /// Whether all files are closed before, so that the change opens them.
        cold: bool,
        change: Change,
    },
    /// The log changes between the two halves of a flush.
    ChangedWhileFlushed {
        change: Change,
    },
    /// Plain segments are rewritten during a shortage or a failure.
    EncryptInTrouble(Trouble),
    /// The same, cut short by a crash as in [`Op::CrashWhileCleaning`].
    CrashWhileEncrypting {
        permille: u16,
        undone: u64,
    },
}

/// Sealed segments, and what is left of them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cleaning {
    /// The place of the first segment among those that can be replaced.
    pub(super) permille: u16,
    pub(super) segments: u8,
    /// Two bits for each batch: 0 removes it, 1 removes its records.
    pub(super) fates: u64,
}

fn cleaning() -> impl Strategy<Value = Cleaning> {
    (0u16..1000, 1u8..4, any::<u64>()).prop_map(|(permille, segments, fates)| Cleaning { permille, segments, fates })
}

/// A change of a log.
#[derive(Clone, Copy, Debug)]
pub(super) enum Change {
    Append { batches: u16 },
    Follow,
    Roll,
    Flush,
    Retain,
    TruncateTo { permille: u16 },
    StartOver,
    Reopen,
    Clean(Cleaning),
}

pub(super) fn change() -> impl Strategy<Value = Change> {
    prop_oneof![
        3 => prop_oneof![Just(1u16), 250u16..300].prop_map(|batches| Change::Append { batches }),
        1 => Just(Change::Follow),
        1 => Just(Change::Roll),
        2 => Just(Change::Flush),
        1 => Just(Change::Retain),
        3 => (0u16..1000).prop_map(|permille| Change::TruncateTo { permille }),
        1 => Just(Change::StartOver),
        1 => Just(Change::Reopen),
        2 => cleaning().prop_map(Change::Clean),
    ]
}

fn trouble() -> impl Strategy<Value = Trouble> {
    const ENOMEM: i32 = 12;
    const ENFILE: i32 = 23;
    const EMFILE: i32 = 24;
    const EDQUOT: i32 = 122;
    let kind = prop_oneof![
        4 => prop::sample::select(vec![EMFILE, ENFILE, ENOMEM, ENOSPC]).prop_map(|error| (Operation::Open, error)),
        4 => prop::sample::select(vec![ENOSPC, EDQUOT]).prop_map(|error| (Operation::Write, error)),
        2 => Just((Operation::Rename, ENOSPC)),
        1 => prop::sample::select(vec![Operation::Write, Operation::Sync, Operation::Rename])
            .prop_map(|operation| (operation, EIO)),
    ];
    (kind, 0u32..8).prop_map(|((operation, os_error), after)| Trouble { operation, os_error, after })
}

/// An operation in an encrypted directory.
pub(super) fn encrypted_op() -> impl Strategy<Value = Op> {
    prop_oneof![
        20 => op(),
        1 => trouble().prop_map(Op::EncryptInTrouble),
        1 => (0u16..1000, prop_oneof![Just(0), any::<u64>()])
            .prop_map(|(permille, undone)| Op::CrashWhileEncrypting { permille, undone }),
    ]
}

pub(super) fn op() -> impl Strategy<Value = Op> {
    prop_oneof![
        12 => (1u8..6, 0u16..1200, 0u16..5000, prop::option::of(0u8..3), prop::bool::weighted(0.1))
            .prop_map(|(records, value_bytes, age_ms, producer, epoch_bump)| Op::Append {
                records, value_bytes, age_ms, producer, epoch_bump
            }),
        1 => (50u16..400).prop_map(|batches| Op::AppendMany { batches }),
        2 => (1u8..4, 0u8..6).prop_map(|(records, gap)| Op::AppendAsFollower { records, gap }),
        2 => (0u8..3).prop_map(|producer| Op::Repeat { producer }),
        1 => (0u8..3).prop_map(|producer| Op::SkipSequence { producer }),
        1 => Just(Op::Roll),
        2 => (0u16..1100).prop_map(|permille| Op::TruncateTo { permille }),
        1 => prop::bool::weighted(0.2).prop_map(|yes| if yes { Op::StartOver } else { Op::Flush }),
        1 => (0u16..1000).prop_map(|permille| Op::DeleteRecords { permille }),
        1 => (0u16..1000).prop_map(|permille| Op::RetentionBySize { permille }),
        1 => prop::bool::weighted(0.2).prop_map(|yes| if yes { Op::RetentionByTime } else { Op::Roll }),
        2 => Just(Op::Flush),
        2 => Just(Op::Restart),
        3 => prop::bool::weighted(0.25).prop_map(|loses_entry| Op::LeanRestart { loses_entry }),
        2 => (0u8..255, prop::option::of(prop::sample::select(vec![".index", ".timeindex"])))
            .prop_map(|(torn_bytes, lost_index)| Op::Kill { torn_bytes, lost_index }),
        2 => any::<u64>().prop_map(|seed| Op::PowerCut { seed }),
        2 => any::<u64>().prop_map(|seed| Op::PowerCutAfterAcknowledgement { seed }),
        3 => cleaning().prop_map(Op::Clean),
        2 => (cleaning(), 0u16..1000, prop_oneof![Just(0), any::<u64>()])
            .prop_map(|(cleaning, permille, undone)| Op::CrashWhileCleaning { cleaning, permille, undone }),
        4 => (trouble(), any::<bool>(), change())
            .prop_map(|(trouble, cold, change)| Op::Troubled { trouble, cold, change }),
        2 => change().prop_map(|change| Op::ChangedWhileFlushed { change }),
    ]
}
