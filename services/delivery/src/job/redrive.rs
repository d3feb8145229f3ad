//! The latest redrive of a delivery, under `job/ID/redrive`. It decides which dead letters are delivered again.
//!
//! A redrive takes the letters of the records that the delivery has passed since the redrive before it, and the letters of
//! the records that failed again in that one. So each record belongs to one redrive, and a copy of its letter that is
//! written later belongs to none. After a rollback of a table, a redrive takes all letters again.
//!
//! The retry of one letter is a redrive too, which moves no boundary. The next full redrive also takes its failures, and
//! leaves the letters that have a mark (`marks`).
//!
//! A record may have reached the target in spite of its letter. A table is asked for that (`tables/screen`). Files and
//! topics keep such letters from counting (`letters/promises`).
//!
//! The letters of a partition are an input of their own, in the order of their records. Its position is `base` plus a
//! record's offset, and a target commits it like any other. Each redrive begins above the end of the one before.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::TopicId;

use super::{Definition, Erasure};
use crate::api::letter::LetterId;
use crate::halt::Halt;
use crate::state::{State, Transaction};

const KEY: &str = "redrive";

/// Offsets by partition. A partition without an entry is at 0.
pub(crate) type Offsets = BTreeMap<i32, i64>;

/// The circumstances in which a letter was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub(crate) round: u32,
    /// The number of the redrive in which its record failed again, or 0.
    pub(crate) redrive: u32,
}

/// The letters of one partition whose records the delivery has read again, or has left out at a new start.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Void {
    pub(crate) round: u32,
    pub(crate) offsets: Range<i64>,
}

/// The committed positions of a delivery at one moment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Boundary {
    pub(crate) round: u32,
    pub(crate) offsets: Offsets,
}

impl Boundary {
    pub(crate) fn has_passed(&self, round: u32, partition: i32, offset: i64) -> bool {
        (round, offset) < (self.round, self.offsets.get(&partition).copied().unwrap_or(0))
    }
}

/// The default stands for a delivery that was never redriven.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Redrive {
    /// Counts from 1.
    pub(crate) number: u32,
    pub(crate) started_ms: i64,
    pub(crate) is_stopped: bool,
    /// The positions at the start of the redrive before it, and at its own.
    pub(crate) after: Boundary,
    pub(crate) until: Boundary,
    /// The start of the round of `until`, if that began after `after` and the target may get a record twice. The delivery
    /// reads later records again.
    pub(crate) restart: Option<Offsets>,
    /// By partition.
    pub(crate) void: BTreeMap<i32, Vec<Void>>,
    /// The table's latest rollback, and whether that has followed the redrive before this one.
    pub(crate) rollback: Option<(i64, i64)>,
    pub(crate) follows_rollback: bool,
    /// Whether it skips the records whose key has a later record.
    pub(crate) skips_superseded: bool,
    /// Whether it takes unsigned letters, if the topic has the very same records.
    pub(crate) takes_unsigned: bool,
    /// The first position of its inputs, and a bound on the offsets of its records.
    pub(crate) base: i64,
    pub(crate) span: i64,
    /// The dead-letter topic, and the offsets there that hold its letters.
    pub(crate) topic: String,
    pub(crate) topic_id: TopicId,
    pub(crate) ranges: BTreeMap<i32, Range<i64>>,
    /// The offsets in that topic from which the next redrive reads.
    pub(crate) bookmark: Offsets,
    /// The partitions that have letters, and the number of letters if all were counted.
    pub(crate) partitions: BTreeSet<i32>,
    pub(crate) letters: Option<u64>,
    /// The part of the delivery's count of dead letters that this and earlier redrives cover.
    pub(crate) covered: u64,
    /// The offsets of the topic whose records it treats as letters.
    #[serde(default)]
    pub(crate) rescan: BTreeMap<i32, Range<i64>>,
    /// The time from which they were chosen.
    #[serde(default)]
    pub(crate) rescan_since_ms: Option<i64>,
    /// The start time of the latest erasure that a user has allowed it to undo.
    #[serde(default)]
    pub(crate) despite_erasure_ms: i64,
    /// Whether it takes only the one letter in `ranges`.
    #[serde(default)]
    pub(crate) is_retry: bool,
    /// The retries between the last full redrive and this one.
    #[serde(default)]
    pub(crate) retries: u32,
    /// Since the start of the last full redrive: the failures in earlier redrives than this, and the letters that got a mark.
    #[serde(default)]
    pub(crate) earlier_failures: u64,
    #[serde(default)]
    pub(crate) marked: u64,
}

/// The relation of a letter to a redrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Selection {
    Taken,
    /// An earlier redrive has taken its record.
    Repeated,
    /// The delivery has read its record again.
    Replayed,
    /// The position has not passed its record, so a later redrive takes it.
    Uncommitted,
}

impl Redrive {
    /// The latest redrive, as far as this node knows.
    pub(crate) fn load(state: &State, definition: &Definition) -> Result<Self, Halt> {
        Ok(state.get(&definition.key(KEY))?.unwrap_or_default())
    }

    /// Stores it in place of `old`. Returns false if another command has replaced that.
    pub(crate) fn replace(&self, old: &Self, to: &mut Transaction<'_>, definition: &Definition) -> Result<bool, Halt> {
        let is_as_seen = to.get::<Self>(&definition.key(KEY))?.unwrap_or_default() == *old;
        if is_as_seen {
            to.put(definition.key(KEY), self);
        }
        Ok(is_as_seen)
    }

    /// The next redrive, which still lacks its letters. `committed` has the positions of all inputs in the target.
    pub(crate) fn next(
        &self,
        definition: &Definition,
        committed: &Offsets,
        rollback: Option<(i64, i64)>,
        now_ms: i64,
    ) -> Self {
        let follows_rollback = rollback.is_some() && rollback != self.rollback;
        let after = if follows_rollback { Boundary::default() } else { self.until.clone() };
        let is_same_round = definition.round == after.round;
        let starts = definition.start.iter().map(|(&partition, start)| (partition, start.offset));
        let starts: Offsets = starts.filter(|&(partition, offset)| partition >= 0 && offset > 0).collect();
        let mut offsets = if is_same_round { after.offsets.clone() } else { starts.clone() };
        for (&partition, &offset) in committed.range(0..).filter(|(_, offset)| **offset > 0) {
            offsets.entry(partition).and_modify(|known| *known = offset.max(*known)).or_insert(offset);
        }
        Self {
            number: self.number + 1,
            started_ms: now_ms,
            after,
            restart: (!is_same_round && !definition.writes_once()).then_some(starts),
            rollback,
            follows_rollback,
            despite_erasure_ms: self.despite_erasure_ms,
            retries: self.number - self.last_full(),
            // A table keeps the positions of the deliveries that have fed it before.
            base: committed.range(..0).map(|(_, position)| *position).fold(self.end(), i64::max),
            span: offsets.values().copied().fold(self.span, i64::max),
            until: Boundary { round: definition.round, offsets },
            ..Self::default()
        }
    }

    /// Turns `next` into the retry of one letter, which still lacks its place. `failures` are those of this redrive.
    pub(crate) fn retry(&self, next: Self, topic_id: TopicId, failures: u64) -> Self {
        Self {
            is_retry: true,
            until: self.until.clone(),
            rollback: self.rollback,
            void: BTreeMap::new(),
            topic_id,
            bookmark: if topic_id == self.topic_id { self.bookmark.clone() } else { Offsets::new() },
            letters: Some(1),
            covered: self.covered,
            earlier_failures: self.earlier_failures + failures,
            marked: self.marked + 1,
            ..next
        }
    }

    /// The number of the last redrive that was no retry, or 0.
    pub(crate) fn last_full(&self) -> u32 {
        if self.is_retry { self.number.saturating_sub(self.retries + 1) } else { self.number }
    }

    /// Whether this or an earlier full redrive has taken the letter, or left it for good.
    pub(crate) fn has_passed(&self, letter: LetterId) -> bool {
        match letter.redrive {
            0 => self.until.has_passed(letter.round, letter.partition, letter.offset),
            redrive => redrive < self.last_full(),
        }
    }

    /// The start time of an erasure whose keys it may deliver again, unless a user has allowed that. `in_table_ms` is that
    /// of the table's latest erasure, and must have been read before `known`.
    ///
    /// No erasure keeps its keys. It only marks their letters, and a restore can lose those marks.
    pub(crate) fn endangered_erasure(
        &self,
        definition: &Definition,
        in_table_ms: Option<i64>,
        known: Option<&Erasure>,
    ) -> Option<i64> {
        let endangered = if self.rescan.is_empty() {
            // An earlier erasure is that of a deleted delivery, whose letters are unsigned.
            Erasure::lost_ms(known, in_table_ms).filter(|started_ms| *started_ms > definition.created_ms)
        } else {
            in_table_ms.max(known.map(|it| it.status.started_ms))
        };
        endangered.filter(|started_ms| *started_ms > self.despite_erasure_ms && !self.partitions.is_empty())
    }

    /// The position of an input whose letters are all settled.
    pub(crate) fn end(&self) -> i64 {
        self.base + self.span
    }

    pub(crate) fn select(&self, stamp: Stamp, partition: i32, offset: i64) -> Selection {
        if stamp.redrive > 0 && !self.follows_rollback {
            let untaken = self.number.saturating_sub(self.retries + 1)..self.number;
            return if untaken.contains(&stamp.redrive) { Selection::Taken } else { Selection::Repeated };
        }
        let is_void = |void: &Void| void.round == stamp.round && void.offsets.contains(&offset);
        let is_read_again = |restart: &Offsets| {
            stamp.round < self.until.round && offset >= restart.get(&partition).copied().unwrap_or(0)
        };
        if self.after.has_passed(stamp.round, partition, offset) {
            Selection::Repeated
        } else if !self.until.has_passed(stamp.round, partition, offset) {
            Selection::Uncommitted
        } else if self.restart.as_ref().is_some_and(is_read_again)
            || self.void.get(&partition).is_some_and(|void| void.iter().any(is_void))
        {
            Selection::Replayed
        } else {
            Selection::Taken
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Selection::{Repeated, Replayed, Taken, Uncommitted};
    use super::*;
    use crate::position::Position;

    fn next(previous: &Redrive, round: u32, start: i64, committed: &[(i32, i64)]) -> Redrive {
        let start = [(0, Position { offset: start, epoch: None })].into();
        let definition = Definition { round, start, ..Definition::sample("a", "b") };
        previous.next(&definition, &committed.iter().copied().collect(), None, 0)
    }

    fn select(redrive: &Redrive, round: u32, offset: i64) -> Selection {
        redrive.select(Stamp { round, redrive: 0 }, 0, offset)
    }

    #[test]
    fn each_record_belongs_to_one_redrive() {
        let first = next(&Redrive::default(), 0, 0, &[(0, 5)]);
        let second = next(&first, 0, 0, &[(0, 9)]);
        assert_eq!([4, 5].map(|offset| select(&first, 0, offset)), [Taken, Uncommitted]);
        assert_eq!([4, 5, 8, 9].map(|offset| select(&second, 0, offset)), [Repeated, Taken, Taken, Uncommitted]);
    }

    #[test]
    fn the_first_redrive_after_a_rollback_takes_all_letters_that_the_table_has_passed() {
        let after =
            |previous: &Redrive, end| previous.next(&Definition::sample("a", "b"), &[(0, end)].into(), Some((8, 3)), 0);
        let second = next(&next(&Redrive::default(), 0, 0, &[(0, 9)]), 0, 0, &[(0, 9)]);
        let third = after(&second, 5);
        assert_eq!([4, 5].map(|offset| select(&third, 0, offset)), [Taken, Uncommitted]);
        assert_eq!(third.select(Stamp { round: 0, redrive: 1 }, 0, 4), Taken);
        assert_eq!([4, 5].map(|offset| select(&after(&third, 9), 0, offset)), [Repeated, Taken]);
    }

    #[test]
    fn a_letter_is_void_only_in_its_own_round() {
        let void = [(0, vec![Void { round: 0, offsets: 7..8 }])].into();
        let redrive = Redrive { void, ..next(&Redrive::default(), 2, 20, &[]) };
        assert_eq!(
            [(0, 6), (0, 7), (1, 7)].map(|(round, offset)| select(&redrive, round, offset)),
            [Taken, Replayed, Taken]
        );
    }

    #[test]
    fn a_record_that_fails_again_belongs_to_the_next_redrive_alone() {
        let redrive = |number| Redrive { number, ..Redrive::default() };
        let select = |number| redrive(number).select(Stamp { round: 0, redrive: 2 }, 0, 1);
        assert_eq!([2, 3, 4].map(select), [Repeated, Taken, Repeated]);
    }

    #[test]
    fn retries_leave_all_other_letters_and_their_own_failures_to_the_next_full_redrive() {
        let first = next(&Redrive::default(), 0, 0, &[(0, 5)]);
        let retry = |latest: &Redrive| latest.retry(next(latest, 0, 0, &[(0, 9)]), TopicId::nil(), 0);
        let fourth = next(&retry(&retry(&first)), 0, 0, &[(0, 9)]);
        assert_eq!([4, 5].map(|offset| select(&fourth, 0, offset)), [Repeated, Taken]);
        let failed_in = |full: &Redrive| [1, 2, 3].map(|redrive| full.select(Stamp { round: 0, redrive }, 0, 1));
        assert_eq!(failed_in(&fourth), [Taken; 3]);
        assert_eq!(failed_in(&next(&fourth, 0, 0, &[(0, 9)])), [Repeated; 3]);
    }

    #[test]
    fn a_new_start_replaces_the_letters_of_the_records_that_it_reads_again() {
        let rewound = next(&next(&Redrive::default(), 0, 0, &[(0, 2)]), 1, 4, &[(0, 7)]);
        assert_eq!([1, 3, 4, 9].map(|offset| select(&rewound, 0, offset)), [Repeated, Taken, Replayed, Replayed]);
        assert_eq!([4, 7].map(|offset| select(&rewound, 1, offset)), [Taken, Uncommitted]);
    }

    #[test]
    fn it_endangers_an_erasure_that_a_restore_has_lost_and_with_a_rescan_any() {
        let definition = Definition::sample("a", "b");
        let letters = Redrive { partitions: [0].into(), ..Redrive::default() };
        let rescan = Redrive { rescan: [(0, 0..9)].into(), ..letters.clone() };
        let allowed = Redrive { despite_erasure_ms: 7, ..letters.clone() };
        let known = Erasure::new(None, &definition, &[], 5);
        let mut later = Erasure::new(Some(&known), &definition, &[], 9);
        later.lost_ms = Erasure::lost_ms(Some(&known), Some(7));
        for (in_table_ms, known, expected) in [
            (None, None, [None, None, None]),
            (Some(5), Some(&known), [None, Some(5), None]),
            (Some(7), None, [Some(7), Some(7), None]),
            (Some(8), Some(&known), [Some(8), Some(8), Some(8)]),
            (Some(9), Some(&later), [Some(7), Some(9), None]),
        ] {
            assert_eq!(
                [&letters, &rescan, &allowed].map(|it| it.endangered_erasure(&definition, in_table_ms, known)),
                expected
            );
            assert_eq!(Redrive::default().endangered_erasure(&definition, in_table_ms, known), None);
        }
    }

    #[test]
    fn positions_rise_above_all_that_the_target_has() {
        let first = next(&Redrive::default(), 0, 0, &[(0, 5), (1, 7), (-1, 100)]);
        assert_eq!((first.base, first.end()), (100, 107));
        let rewound = next(&first, 1, 0, &[(0, 1)]);
        assert_eq!((rewound.base, rewound.end()), (107, 114));
    }
}
