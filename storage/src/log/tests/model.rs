//! Random operations on a log, with crashes and restarts, against a model that is a list of batches.
//!
//! After every step the log must hold exactly the model's batches, byte for byte, from its start to its end, and answer
//! look-ups by offset, time and epoch as the model does. A killed process loses nothing. A power cut keeps what was
//! flushed and, of the rest, a prefix: the test builds the folder that the disk might show, with files cut, zeroed,
//! garbled or missing beyond what was fsynced.
//!
//! Operations also meet a full disk and a process without file handles, at any file that they touch. They then happen
//! whole or not at all, the directory stays online, and the same operation succeeds once the shortage is over. A disk
//! that fails for a moment takes the directory offline, and its next start finds everything that was flushed. Flushes
//! are interrupted by every kind of change to the log. Sealed segments are replaced as a log cleaner does it, and a
//! crash may come between any two steps of that.
//!
//! All of this also happens in a directory that is encrypted from some step on. `encryption::ledger` then checks that no
//! key and position cover two contents.

mod checks;
mod cleaning;
mod crashes;
mod encrypting;
mod expected;
mod harness;
mod lean_stops;
mod operations;
mod regressions;
mod shortages;

use proptest::prelude::*;

use crate::config::{CleanupPolicy, LogConfig};
use harness::Harness;
use operations::{encrypted_op, op};

const NOW: i64 = 1_700_000_000_000;
const ENOSPC: i32 = 28;
const EIO: i32 = 5;

fn config() -> impl Strategy<Value = LogConfig> {
    let segment_bytes = prop_oneof![Just(6500u32), Just(20_000), Just(1 << 20)];
    let index_interval_bytes = prop_oneof![Just(0u32), Just(300), Just(4096)];
    (segment_bytes, index_interval_bytes).prop_map(|(segment_bytes, index_interval_bytes)| LogConfig {
        segment_bytes,
        index_interval_bytes,
        retention_ms: -1,
        file_delete_delay_ms: 0,
        cleanup: CleanupPolicy::DELETE,
        ..LogConfig::default()
    })
}

/// Runs 64 cases, or as many as `PROPTEST_CASES` says.
pub(crate) fn settings() -> ProptestConfig {
    let asked = std::env::var_os("PROPTEST_CASES").is_some();
    let default = ProptestConfig::default();
    ProptestConfig {
        cases: if asked { default.cases } else { 64 },
        max_shrink_iters: 2000,
        failure_persistence: None,
        ..default
    }
}

proptest! {
    #![proptest_config(settings())]

    #[test]
    fn the_log_holds_what_the_model_holds(config in config(), ops in prop::collection::vec(op(), 1..60)) {
        let mut harness = Harness::new(config);
        for op in &ops {
            harness.apply(op);
            harness.check();
        }
        crate::inspect::tests::assert_intact(&harness.log);
        assert!(super::scrub::damaged_segments(&harness.log).is_empty(), "the scrub finds damage in a sound log");
    }

    #[test]
    fn an_encrypted_log_holds_what_the_model_holds(
        config in config(),
        plain_ops in prop::collection::vec(op(), 0..15),
        ops in prop::collection::vec(encrypted_op(), 1..45),
    ) {
        let mut harness = Harness::new(config);
        plain_ops.iter().for_each(|op| harness.apply(op));
        harness.switch_encryption_on();
        for op in &ops {
            harness.apply(op);
            harness.check();
        }
        harness.encrypt_plain_segments();
        harness.check();
        crate::inspect::tests::assert_intact(&harness.log);
        assert!(super::scrub::damaged_segments(&harness.log).is_empty(), "the scrub finds damage in a sound log");
    }
}
