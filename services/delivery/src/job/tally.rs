//! One node's positions, counts and halts of one delivery. It outlives the jobs. Time is an argument.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use weir_protocol::ordered::Ordered;

use super::misfits::Misfits;
use super::{Fate, Fates, NamedCounts, Progress, Redrive};
use crate::api::{Counts, Obstacle};
use crate::halt::Halt;
use crate::position::{Positions, partition_of};

#[derive(Default)]
pub(crate) struct Tally {
    /// The furthest positions, and the counts that are not stored yet.
    pub(crate) progress: Progress,
    has_news: bool,
    /// The counts and the failed attempts since the node's start.
    pub(crate) totals: Counts,
    pub(crate) errors: u64,
    /// The records of this run that the target does not get, by input and position, until the position passes them.
    fates: BTreeMap<(i32, i64), Fate>,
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
        self.fates.clear();
    }

    /// Takes over the `inputs` of a redrive, and returns those that have letters left.
    pub(super) fn take_over_redrive(
        &mut self,
        stored: &Progress,
        inputs: BTreeSet<i32>,
        of: &Redrive,
    ) -> BTreeSet<i32> {
        self.take_over(stored, &inputs);
        inputs.into_iter().filter(|&input| !self.finish(input, self.progress.position(input).offset, of)).into_set()
    }

    /// Notes that an input is finished, if `position` is its end.
    fn finish(&mut self, input: i32, position: i64, redrive: &Redrive) -> bool {
        let is_finished = position >= redrive.end();
        if is_finished {
            let mut news = Fates::of_redrive(redrive.number);
            news.finished.insert(partition_of(input));
            self.progress.fates.merge(&news);
            self.has_news = true;
        }
        is_finished
    }

    pub(super) fn note_fate(&mut self, input: i32, position: i64, fate: Fate) {
        self.fates.insert((input, position), fate);
    }

    /// The dead letters that `positions` would pass.
    pub(super) fn letters_before(&self, positions: &Positions) -> u64 {
        let fates = positions.iter().flat_map(|(&input, end)| self.fates.range((input, i64::MIN)..(input, end.offset)));
        fates.filter(|(_, fate)| **fate == Fate::Rejected).count() as u64
    }

    /// Counts the fates before `positions`, and returns `counts` with the new dead letters. A record that fails again in
    /// a redrive is no new one.
    pub(super) fn count_fates(
        &mut self,
        now_ms: i64,
        positions: &Positions,
        mut counts: Counts,
        redrive: Option<&Redrive>,
    ) -> Counts {
        let mut news = Fates::of_redrive(redrive.map_or(0, |redrive| redrive.number));
        for (&input, position) in positions {
            for (_, fate) in self.fates.extract_if((input, i64::MIN)..(input, position.offset), |_, _| true) {
                *match fate {
                    Fate::Rejected => &mut news.counts.failed,
                    Fate::Superseded => &mut news.counts.superseded,
                    Fate::Unverifiable => &mut news.counts.unverifiable,
                    Fate::Unavailable => &mut news.counts.unavailable,
                    Fate::Present => &mut news.counts.present,
                    Fate::Removed => &mut news.counts.removed,
                } += 1;
            }
        }
        let Some(redrive) = redrive else {
            counts.dead_letters += news.counts.failed;
            return counts;
        };
        for (&input, position) in positions {
            self.finish(input, position.offset, redrive);
        }
        if news.counts.failed > 0 {
            self.progress.letter_ms = Some(now_ms);
        }
        news.counts.delivered = counts.records;
        news.counts.filtered = counts.filtered;
        self.progress.fates.merge(&news);
        counts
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

    /// Notes counts that a commit has stored.
    pub(super) fn count_committed(&mut self, counts: Counts) {
        self.totals += counts;
    }

    pub(super) fn note_table_totals(&mut self, series: i64, totals: Counts) {
        self.has_news |= self.progress.table_totals.raise(series, totals) != Counts::default();
    }

    pub(super) fn count_named(&mut self, counts: &NamedCounts) {
        self.has_news |= !counts.is_empty();
        self.progress.named.merge(counts);
    }

    pub(super) fn add_misfits(&mut self, news: &Misfits) {
        self.has_news |= !news.is_empty();
        self.progress.misfits.merge(news);
    }

    /// Hands out the progress that is to be stored, if there is any.
    pub(crate) fn take_news(&mut self) -> Option<Progress> {
        take(&mut self.has_news).then(|| Progress {
            counts: take(&mut self.progress.counts),
            fates: take(&mut self.progress.fates),
            named: take(&mut self.progress.named),
            misfits: take(&mut self.progress.misfits),
            ..self.progress.clone()
        })
    }

    /// Takes back news that could not be stored.
    pub(crate) fn keep_news(&mut self, news: &Progress) {
        self.progress.counts += news.counts;
        self.progress.fates.merge(&news.fates);
        self.progress.named.merge(&news.named);
        self.progress.misfits.merge(&news.misfits);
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
    fn a_letter_is_counted_once_when_a_position_passes_it() {
        let mut tally = Tally::default();
        let pass = |tally: &mut Tally, offset| {
            tally.count_fates(1, &[(0, Position { offset, epoch: None })].into(), Counts::default(), None).dead_letters
        };
        tally.note_fate(0, 1, Fate::Rejected);
        tally.take_over(&Progress::default(), &[0].into());
        [(0, 3), (0, 3), (0, 7), (1, 0)].into_iter().for_each(|(input, at)| tally.note_fate(input, at, Fate::Rejected));
        assert_eq!([3, 4, 4, 9].map(|offset| pass(&mut tally, offset)), [0, 1, 0, 1]);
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
