//! Stops that put producers and leader epochs into the directory's checkpoint, compared with stops that write files.

use proptest::prelude::*;
use weir_protocol::ids::Offset;

use super::harness::Harness;
use super::operations::{Op, op};
use super::{config, settings};
use crate::log::{Closing, Shutdown};
use crate::stop_checkpoint;

impl Harness {
    pub(super) fn restart_lean(&mut self, loses_entry: bool) {
        let known = self.producers();
        if let Some(pending) = self.log.begin_close_with(Closing::Lean).unwrap() {
            self.log.finish_flush(pending).unwrap();
        }
        self.mark_durable();
        stop_checkpoint::write(self.root.path(), self.log.stop_entry().as_slice()).unwrap();
        self.stop_entry = stop_checkpoint::read(self.root.path()).unwrap().pop().filter(|_| !loses_entry);
        self.reopen(Shutdown::Clean);
        assert_eq!(self.producers(), known);
    }

    /// The id and the last sequence of each producer.
    fn producers(&self) -> Vec<(i64, i32)> {
        let known = self.log.active_producers().unwrap();
        let mut known: Vec<_> = known.iter().map(|it| (it.producer_id.0, it.last_sequence)).collect();
        known.sort_unstable();
        known
    }
}

/// An operation whose outcome does not depend on the number of files.
fn comparable_op() -> impl Strategy<Value = Op> {
    let other = op().prop_map(|op| match op {
        Op::Restart | Op::CrashWhileCleaning { .. } | Op::ChangedWhileFlushed { .. } => {
            Op::LeanRestart { loses_entry: false }
        }
        Op::Troubled { .. } => Op::Kill { torn_bytes: 0, lost_index: None },
        op => op,
    });
    prop_oneof![15 => other, 1 => (0u16..=1000).prop_map(|permille| Op::DeleteRecords { permille })]
}

proptest! {
    #![proptest_config(settings())]

    #[test]
    fn a_log_with_an_entry_knows_all_that_a_log_with_files_knows(
        config in config(),
        ops in prop::collection::vec(comparable_op(), 1..40),
    ) {
        let mut lean = Harness::new(config.clone());
        let mut complete = Harness::new(config);
        for op in &ops {
            match op {
                Op::LeanRestart { .. } => {
                    lean.apply(op);
                    complete.apply(&Op::Restart);
                }
                Op::PowerCut { .. } => {
                    for harness in [&mut lean, &mut complete] {
                        harness.reopen(Shutdown::Unclean);
                        let end = harness.log.log_end_offset().0;
                        harness.model.cut(end);
                        harness.model.settle(end);
                    }
                }
                _ => {
                    lean.apply(op);
                    complete.apply(op);
                }
            }
            lean.check();
            // An entry outlasts a newer snapshot, so it may still know a producer whose records were deleted.
            let known = lean.producers();
            prop_assert!(complete.producers().iter().all(|producer| known.contains(producer)), "{known:?} after {op:?}");
            // Offsets before the first batch have no records, so a replay gives them no epoch.
            let first = lean.model.batches.iter().find(|batch| batch.header.last_offset() >= lean.model.log_start);
            for offset in first.map_or(0..0, |batch| batch.header.base_offset.max(lean.model.log_start)..lean.model.log_end).map(Offset) {
                prop_assert_eq!(lean.log.epoch_for_offset(offset).unwrap(), complete.log.epoch_for_offset(offset).unwrap());
            }
        }
    }
}
