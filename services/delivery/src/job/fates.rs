//! The recent rejections of a delivery and the outcome of its latest redrive, under `job/ID/fates`.
//!
//! They are stored with the progress, under a key of their own. A delivery without dead letters never writes that key.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Definition, Redrive};
use crate::api::{Counts, RedriveCounts, RedriveState};
use crate::halt::Halt;
use crate::state::{State, Transaction};

const KEY: &str = "fates";
/// The number of records that count as recent.
const RECENT_RECORDS: u64 = 100;
/// Fewer rejections are no pattern.
const MIN_REJECTIONS: f64 = 10.0;

/// The end of a record that the target does not get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// Its dead letter is written.
    Rejected,
    /// See [`RedriveCounts`].
    Superseded,
    Unverifiable,
    Unavailable,
    Present,
    Removed,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Fates {
    /// The dead letters among the recent records. Later records dilute it.
    rejections: f64,
    /// The delivery's signed letters. The rest of its count of dead letters is stored without a signature.
    #[serde(default)]
    pub(crate) signed: u64,
    /// The number of the redrive that the following fields describe.
    pub(crate) redrive: u32,
    /// The partitions whose letters are all settled.
    pub(crate) finished: BTreeSet<i32>,
    pub(crate) counts: RedriveCounts,
}

impl Fates {
    /// The news of a redrive that has done nothing yet.
    pub(crate) fn of_redrive(redrive: u32) -> Self {
        Self { redrive, ..Self::default() }
    }

    pub(crate) fn load(state: &State, definition: &Definition) -> Result<Self, Halt> {
        Ok(state.get(&definition.key(KEY))?.unwrap_or_default())
    }

    /// Merges this news into the stored value. `added` are the counts that come with it, and `totals` those before.
    pub(super) fn store(
        &self,
        added: Counts,
        totals: Counts,
        transaction: &mut Transaction<'_>,
        definition: &Definition,
    ) -> Result<(), Halt> {
        let before: Self = transaction.get(&definition.key(KEY))?.unwrap_or_default();
        let mut stored = before.clone();
        stored.merge(self);
        stored.signed += added.dead_letters;
        stored.observe(added.records, added.dead_letters + self.counts.failed, totals);
        if stored != before {
            transaction.put(definition.key(KEY), &stored);
        }
        Ok(())
    }

    /// A new redrive also forgets the rejections, since it tries those records again.
    pub(super) fn merge(&mut self, news: &Self) {
        if news.redrive > self.redrive {
            *self = Self { signed: self.signed, ..Self::of_redrive(news.redrive) };
        }
        if news.redrive == self.redrive {
            self.finished.extend(&news.finished);
            self.counts += news.counts;
        }
    }

    fn observe(&mut self, delivered: u64, rejected: u64, totals: Counts) {
        let added = delivered + rejected;
        let kept = RECENT_RECORDS.saturating_sub(added) as f64 / recent_records(totals).max(1) as f64;
        let weight = RECENT_RECORDS as f64 / added.max(RECENT_RECORDS) as f64;
        let rejections = self.rejections * kept.min(1.0) + rejected as f64 * weight;
        self.rejections = if rejections < 0.5 { 0.0 } else { rejections };
    }

    /// Whether more than half of the recent records have become dead letters.
    pub(crate) fn rejects_most(&self, totals: Counts) -> bool {
        self.rejections >= MIN_REJECTIONS && 2.0 * self.rejections > recent_records(totals) as f64
    }

    /// The partitions in which `redrive` has letters left.
    pub(crate) fn unfinished(&self, redrive: &Redrive) -> BTreeSet<i32> {
        if self.redrive == redrive.number { &redrive.partitions - &self.finished } else { redrive.partitions.clone() }
    }

    pub(crate) fn state_of(&self, redrive: &Redrive) -> RedriveState {
        if self.unfinished(redrive).is_empty() {
            RedriveState::Finished
        } else if redrive.is_stopped {
            RedriveState::Stopped
        } else {
            RedriveState::Running
        }
    }

    /// The dead letters that the next redrive should find, by the counts.
    pub(crate) fn awaiting(&self, redrive: &Redrive, definition: &Definition, totals: Counts) -> u64 {
        let first_failures = (totals.dead_letters - self.unusable(definition, totals)).saturating_sub(redrive.covered);
        (first_failures + self.failed_again(redrive)).saturating_sub(redrive.marked)
    }

    /// The records that have failed again in the last full redrive, and in the retries up to `latest`.
    pub(crate) fn failed_again(&self, latest: &Redrive) -> u64 {
        latest.earlier_failures + self.counts.failed
    }

    /// Notes the start of the retry of one letter, which says nothing about the other recent rejections.
    pub(crate) fn begin_retry(number: u32, to: &mut Transaction<'_>, definition: &Definition) -> Result<(), Halt> {
        let Self { rejections, signed, .. } = to.get::<Self>(&definition.key(KEY))?.unwrap_or_default();
        to.put(definition.key(KEY), &Self { rejections, signed, ..Self::of_redrive(number) });
        Ok(())
    }

    /// Whether redrives have settled all letters.
    pub(crate) fn are_settled(&self, redrive: &Redrive, definition: &Definition, totals: Counts) -> bool {
        self.unfinished(redrive).is_empty()
            && self.awaiting(redrive, definition, totals) + self.unusable(definition, totals) == 0
    }

    /// The unsigned letters that only `weir topic redrive` accepts.
    pub(crate) fn unusable(&self, definition: &Definition, totals: Counts) -> u64 {
        if definition.appends_rows() { 0 } else { totals.dead_letters.saturating_sub(self.signed) }
    }
}

fn recent_records(totals: Counts) -> u64 {
    (totals.records + totals.dead_letters).min(RECENT_RECORDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each step is a checkpoint with its delivered and its rejected records.
    fn rejects_most(steps: &[(u64, u64)]) -> bool {
        let mut fates = Fates::default();
        let mut totals = Counts::default();
        for &(records, dead_letters) in steps {
            fates.observe(records, dead_letters, totals);
            totals += Counts { records, dead_letters, ..Counts::default() };
        }
        fates.rejects_most(totals)
    }

    #[test]
    fn most_of_the_last_hundred_records_decide() {
        assert!(rejects_most(&[(1, 199)]) && rejects_most(&[(0, 1); 10]) && rejects_most(&[(9000, 0), (0, 51)]));
        assert!(!rejects_most(&[(0, 9)]) && !rejects_most(&[(9000, 0), (0, 50)]) && !rejects_most(&[(600, 400)]));
        assert!(rejects_most(&[(0, 9000), (40, 0)]) && !rejects_most(&[(0, 9000), (60, 0)]));
        assert!(rejects_most(&[&[(9000, 0)], &[(0, 1); 80][..]].concat()));
        assert!(!rejects_most(&[&[(0, 9000)], &[(1, 0); 80][..]].concat()));
    }

    #[test]
    fn only_news_of_the_latest_redrive_counts() {
        let counts = RedriveCounts { delivered: 1, ..RedriveCounts::default() };
        let news = |redrive, partition| Fates { finished: [partition].into(), counts, ..Fates::of_redrive(redrive) };
        let mut stored = Fates { rejections: 50.0, ..news(1, 0) };
        [news(2, 1), news(1, 2), news(2, 3)].iter().for_each(|news| stored.merge(news));
        assert_eq!((stored.rejections, stored.finished, stored.counts.delivered), (0.0, [1, 3].into(), 2));
    }
}
