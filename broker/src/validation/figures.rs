//! Counts invalid records for the metrics, and shows one of each topic in the log now and then.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use weir_client::validator::Findings;

/// The most pairs of topic and outcome with counts of their own. The one with the oldest example makes way.
const MAX_TALLIES: usize = 1000;
/// The shortest time between two examples of one pair in the log.
const EXAMPLE_INTERVAL: Duration = Duration::from_secs(60);

/// The fate of an invalid record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// Its batch was refused.
    Refused,
    /// Its topic only counts.
    Written,
}

impl Outcome {
    pub fn name(self) -> &'static str {
        match self {
            Self::Refused => "refused",
            Self::Written => "written",
        }
    }
}

/// The invalid records of one topic with one outcome.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tally {
    pub bad_ids: u64,
    pub bad_payloads: u64,
    last_example: Option<Instant>,
}

type Tallies = BTreeMap<(Arc<str>, Outcome), Tally>;

/// The counts since the broker started.
#[derive(Debug, Default)]
pub struct Figures {
    pub refused_records: AtomicU64,
    pub counted_records: AtomicU64,
    pub unchecked_records: AtomicU64,
    pub undecided_batches: AtomicU64,
    tallies: Mutex<Tallies>,
}

impl Figures {
    pub(super) fn add(&self, topic: &Arc<str>, outcome: Outcome, findings: &Findings) {
        let Some((_, example)) = findings.named.first() else { return };
        if self.add_to_tally((topic.clone(), outcome), findings, Instant::now()) {
            tracing::info!(%topic, outcome = outcome.name(), example, "records do not fit the topic's schemas");
        }
        let total = if outcome == Outcome::Refused { &self.refused_records } else { &self.counted_records };
        total.fetch_add(findings.bad_ids + findings.bad_payloads, Ordering::Relaxed);
    }

    /// Returns whether an example is due.
    fn add_to_tally(&self, key: (Arc<str>, Outcome), findings: &Findings, now: Instant) -> bool {
        let mut tallies = self.tallies.lock();
        if tallies.len() >= MAX_TALLIES
            && !tallies.contains_key(&key)
            && let Some(oldest) = tallies.iter().min_by_key(|(_, it)| it.last_example).map(|(key, _)| key.clone())
        {
            tallies.remove(&oldest);
        }
        let tally = tallies.entry(key).or_default();
        tally.bad_ids += findings.bad_ids;
        tally.bad_payloads += findings.bad_payloads;
        let is_due = tally.last_example.is_none_or(|last| now >= last + EXAMPLE_INTERVAL);
        if is_due {
            tally.last_example = Some(now);
        }
        is_due
    }

    pub(super) fn add_unchecked(&self, records: u64) {
        self.unchecked_records.fetch_add(records, Ordering::Relaxed);
    }

    pub fn by_topic(&self) -> Tallies {
        self.tallies.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn examples_are_rare_and_the_quietest_topic_makes_way() {
        let (figures, start) = (Figures::default(), Instant::now());
        let key = |topic: usize| (topic.to_string().into(), Outcome::Written);
        let findings = Findings { bad_ids: 1, ..Findings::default() };
        let add = |topic, after| figures.add_to_tally(key(topic), &findings, start + after);
        assert!(add(0, Duration::ZERO) && add(1, Duration::ZERO));
        assert!(!add(0, EXAMPLE_INTERVAL / 2));
        assert!((0..=MAX_TALLIES).filter(|topic| *topic != 1).all(|topic| add(topic, EXAMPLE_INTERVAL)));
        let kept = figures.by_topic();
        assert_eq!((kept.len(), kept[&key(0)].bad_ids, kept.contains_key(&key(1))), (MAX_TALLIES, 3, false));
    }
}
