//! The uncommitted letters of one input of a delivery to files or to a topic. Pure.
//!
//! A redrive cannot ask these targets for a record, as it asks a table. So each record with a letter must stay out of the
//! target, or its letter must be known as void:
//!
//! - A record whose letter was announced is never delivered in that round. If the next run finds no letter, it writes one,
//!   and the late letter of a frozen node is a mere copy.
//! - A letter counts once a commit of its round has confirmed it. A new round, or progress that was stored without a
//!   journal, may have delivered the record instead. The letter is then void.

use std::collections::BTreeSet;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::job::Void;

/// Most void ranges of a partition. The oldest are dropped, which a redrive has probably passed.
const MAX_VOID_RANGES: usize = 32;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Promises {
    round: u32,
    /// The positions of the letters that may not be written yet.
    announced: BTreeSet<i64>,
    /// Covers the positions of all letters that no commit has confirmed.
    unconfirmed: Range<i64>,
    void: Vec<Void>,
}

impl Promises {
    /// Notes the letters that are `owed`: those of the next write, and those of earlier runs that were not found.
    pub(super) fn announce(&mut self, round: u32, committed: i64, owed: BTreeSet<i64>) {
        self.lapse(round, committed);
        self.announced = owed;
        self.announced.retain(|position| *position >= committed);
        if let Some((&first, &last)) = self.announced.first().zip(self.announced.last()) {
            let known = if self.is_open() { self.unconfirmed.clone() } else { first..last };
            self.unconfirmed = known.start.min(first)..known.end.max(last + 1);
        }
    }

    /// Confirms the letters before `position`, for a commit of `round`.
    pub(super) fn confirm(&mut self, round: u32, position: i64) {
        if round == self.round {
            self.pass(position);
        }
    }

    /// Voids the unconfirmed letters that the delivery has left behind, now that it is at `committed` in `round`.
    pub(super) fn lapse(&mut self, round: u32, committed: i64) {
        let end = if round == self.round { committed } else { i64::MAX };
        let offsets = self.unconfirmed.start..self.unconfirmed.end.min(end);
        if !offsets.is_empty() {
            self.void.push(Void { round: self.round, offsets });
            self.void.drain(..self.void.len().saturating_sub(MAX_VOID_RANGES));
        }
        self.pass(end);
        self.round = round;
    }

    pub(super) fn is_open(&self) -> bool {
        !self.unconfirmed.is_empty()
    }

    pub(super) fn announced(&self, round: u32, from: i64) -> impl Iterator<Item = i64> {
        self.announced.range(from..).copied().filter(move |_| round == self.round)
    }

    pub(super) fn into_void(self) -> Vec<Void> {
        self.void
    }

    fn pass(&mut self, position: i64) {
        self.announced.retain(|announced| *announced >= position);
        self.unconfirmed.start = position.clamp(self.unconfirmed.start, self.unconfirmed.end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Has letters at 7 and 9 in round 0, which began at 5.
    fn promises() -> Promises {
        let mut promises = Promises::default();
        promises.announce(0, 5, [7].into());
        promises.announce(0, 5, [9].into());
        promises
    }

    fn void(mut promises: Promises, round: u32, committed: i64) -> Vec<(u32, Range<i64>)> {
        promises.lapse(round, committed);
        promises.into_void().into_iter().map(|void| (void.round, void.offsets)).collect()
    }

    #[test]
    fn a_letter_is_void_if_its_record_was_passed_without_a_confirmation() {
        assert_eq!(void(promises(), 0, 7), []);
        assert_eq!(void(promises(), 0, 8), [(0, 7..8)]);
        assert_eq!(void(promises(), 2, 0), [(0, 7..10)]);
        let mut promises = promises();
        promises.confirm(0, 8);
        promises.confirm(1, 20);
        assert_eq!(void(promises.clone(), 0, 8), []);
        promises.announce(1, 8, [9].into());
        promises.confirm(1, 20);
        assert_eq!(void(promises, 2, 30), [(0, 8..10)]);
    }

    #[test]
    fn an_announcement_binds_its_round_until_a_commit_passes_it() {
        let mut promises = promises();
        assert_eq!([(0, 9), (0, 10), (1, 0)].map(|(round, from)| promises.announced(round, from).count()), [1, 0, 0]);
        promises.confirm(0, 10);
        assert_eq!(promises.announced(0, 0).count(), 0);
    }
}
