//! The size of a lane's batches. It halves when the target is too slow for one, and grows back slowly. Pure.
//!
//! A handler goes on working after a timeout, so each batch that is too large repeats its records.

/// The full batches that must pass before the limit grows.
const PASSES_PER_STEP: u32 = 16;
/// A step adds this fraction of the limit.
const STEP_DIVISOR: usize = 8;

pub(super) struct BatchLimit {
    records: usize,
    /// `--batch-records`.
    max_records: usize,
    passes: u32,
}

impl BatchLimit {
    pub(super) fn new(max_records: usize) -> Self {
        Self { records: max_records, max_records, passes: 0 }
    }

    pub(super) fn records(&self) -> usize {
        self.records
    }

    /// A single record that is slow says nothing about batches.
    pub(super) fn on_overwhelmed(&mut self, records: usize) {
        if records > 1 {
            self.records = records / 2;
            self.passes = 0;
        }
    }

    pub(super) fn on_answer(&mut self, records: usize) {
        self.passes += u32::from(records >= self.records);
        if self.passes == PASSES_PER_STEP {
            self.records = self.max_records.min(self.records + self.records.div_ceil(STEP_DIVISOR));
            self.passes = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_handler_repeats_few_records_and_a_recovered_one_gets_full_batches_again() {
        for capacity in [1, 3, 33, 99] {
            let mut limit = BatchLimit::new(100);
            let mut delivered = 0;
            let mut repeated = 0;
            while delivered < 10_000 {
                let records = limit.records();
                if records > capacity {
                    repeated += records;
                    limit.on_overwhelmed(records);
                } else {
                    delivered += records;
                    limit.on_answer(records);
                }
            }
            assert!(repeated < delivered / 6, "{capacity}: {repeated}");
            (0..500).for_each(|_| limit.on_answer(limit.records()));
            assert_eq!(limit.records(), 100);
        }
    }
}
