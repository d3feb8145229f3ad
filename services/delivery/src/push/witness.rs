//! Tells a record on which a handler hangs from a handler that is slow for all. One call alone cannot show that.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use super::outcome::{Outcome, RecordOutcome};
use crate::halt::Halt;

const REMEDY: &str = "see its log and its load, or raise --call-timeout; if one record is the cause, answer it with \
                       500, or skip it with --filter or --max-age";

/// Numbers the calls of all partitions of a job.
#[derive(Default)]
pub(super) struct Witness {
    calls: AtomicU64,
    /// The highest number of a call that has delivered a record.
    latest_success: AtomicU64,
}

impl Witness {
    /// Returns the number of a call that begins.
    pub(super) fn on_call(&self) -> u64 {
        self.calls.fetch_add(1, Relaxed)
    }

    /// Blames a single record for a late answer, if a call that began after its own has succeeded meanwhile.
    pub(super) fn judge(&self, number: u64, records: usize, outcome: Outcome) -> Outcome {
        if matches!(&outcome, Outcome::Each(verdicts) if verdicts.contains(&RecordOutcome::Delivered)) {
            self.latest_success.fetch_max(number, Relaxed);
        }
        match (outcome, records) {
            (Outcome::Overwhelmed(halt), 1) if self.latest_success.load(Relaxed) > number => {
                Outcome::Failed(format!("{}, while it takes other records", halt.cause))
            }
            (Outcome::Overwhelmed(halt), 1) => Outcome::Overwhelmed(Halt::wait(halt.cause, REMEDY)),
            (outcome, _) => outcome,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_record_that_a_later_call_overtakes_is_blamed() {
        let witness = Witness::default();
        let [earlier, hanging, later] = [(); 3].map(|()| witness.on_call());
        let late = Outcome::Overwhelmed(Halt::wait("slow", "wait"));
        let is_blamed = |records| matches!(witness.judge(hanging, records, late.clone()), Outcome::Failed(_));
        witness.judge(earlier, 1, Outcome::Each(vec![RecordOutcome::Delivered]));
        witness.judge(later, 1, Outcome::Failed(String::new()));
        assert!(!is_blamed(1));
        witness.judge(witness.on_call(), 1, Outcome::Each(vec![RecordOutcome::Delivered]));
        assert_eq!([1, 2].map(is_blamed), [true, false]);
    }
}
