//! One node's positions, counts and halts of one delivery. It outlives the jobs. Time is an argument.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use weir_protocol::ordered::Ordered;

use super::Progress;
use crate::api::{Counts, Obstacle};
use crate::halt::Halt;
use crate::position::Positions;

#[derive(Default)]
pub(crate) struct Tally {
    /// The furthest positions, and the counts that are not stored yet.
    pub(crate) progress: Progress,
    has_news: bool,
    /// The counts and the failed attempts since the node's start.
    pub(crate) totals: Counts,
    pub(crate) errors: u64,
    /// The halt of each partition, or under `None` of the whole job, with the time of the first failure.
    halts: BTreeMap<Option<i32>, (Halt, i64)>,
}

impl Tally {
    /// Begins a run.
    pub(crate) fn take_over(&mut self, stored: &Progress, partitions: &BTreeSet<i32>) {
        if self.progress.round != stored.round {
            (self.progress.round, self.progress.positions) = (stored.round, Positions::new());
        }
        self.progress.advance(&partitions.iter().map(|&partition| (partition, stored.position(partition))).into_map());
        self.halts.retain(|partition, _| partition.is_none());
    }

    pub(super) fn advance(&mut self, now_ms: i64, positions: &Positions, counts: Counts) {
        if self.progress.advance(positions) {
            (self.progress.advanced_ms, self.has_news) = (Some(now_ms), true);
            self.recover(None);
        }
        if counts.dead_letters > 0 {
            self.progress.letter_ms = Some(now_ms);
        }
        if counts.skipped > 0 {
            self.progress.gap_ms = Some(now_ms);
        }
        self.has_news |= counts != Counts::default();
        self.progress.counts += counts;
        self.totals += counts;
    }

    /// Hands out the progress that is to be stored, if there is any.
    pub(crate) fn take_news(&mut self) -> Option<Progress> {
        take(&mut self.has_news).then(|| Progress { counts: take(&mut self.progress.counts), ..self.progress.clone() })
    }

    /// Takes back news that could not be stored.
    pub(crate) fn keep_news(&mut self, news: &Progress) {
        self.progress.counts += news.counts;
        self.has_news = true;
    }

    pub(crate) fn fail(&mut self, now_ms: i64, partition: Option<i32>, halt: Halt) {
        self.errors += 1;
        let since_ms = self.halts.get(&partition).map_or(now_ms, |(_, since_ms)| *since_ms);
        self.halts.insert(partition, (halt, since_ms));
    }

    pub(crate) fn recover(&mut self, partition: Option<i32>) {
        self.halts.remove(&partition);
    }

    pub(crate) fn recover_all(&mut self) {
        self.halts.clear();
    }

    pub(crate) fn obstacles(&self) -> Vec<Obstacle> {
        let each = self.halts.iter().map(|(partition, (halt, since_ms))| Obstacle {
            halt: halt.clone(),
            partitions: Vec::from_iter(*partition),
            since_ms: *since_ms,
        });
        Obstacle::joined(each)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::position::Position;

    #[test]
    fn counts_are_handed_out_once_unless_they_come_back() {
        let (mut tally, counts) = (Tally::default(), Counts { records: 2, ..Counts::default() });
        tally.advance(1, &Positions::new(), counts);
        let news = tally.take_news().unwrap();
        assert_eq!((news.counts, tally.take_news()), (counts, None));
        tally.advance(2, &Positions::new(), counts);
        tally.keep_news(&news);
        assert_eq!((tally.take_news().unwrap().counts.records, tally.totals.records), (4, 4));
    }

    #[test]
    fn a_halt_keeps_its_age_until_a_position_moves() {
        let mut tally = Tally::default();
        tally.fail(1, None, Halt::wait("away", "wait"));
        tally.advance(2, &[(0, Position::default())].into(), Counts::default());
        tally.fail(3, None, Halt::wait("slow", "wait"));
        assert_eq!(tally.obstacles(), [Obstacle { halt: Halt::wait("slow", "wait"), partitions: vec![], since_ms: 1 }]);
        tally.advance(4, &[(0, Position { offset: 1, epoch: None })].into(), Counts::default());
        assert_eq!(tally.obstacles(), []);
    }
}
