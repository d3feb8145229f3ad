//! The dead letters that were retried alone or discarded, under `job/ID/letters/marks`. No later redrive takes them.
//!
//! A mark changes only together with the latest [`Redrive`], so that guards both against a second command. That, and the
//! difference that a table's rollback makes between retries and discards, is why they are not in a bookmark.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_admin::queues::redrive::single::LetterState;

use super::{Definition, Redrive, Stamp};
use crate::api::letter::LetterId;
use crate::halt::Halt;
use crate::state::{State, Transaction};

/// The key of the first page. Further ones add their number.
const KEY: &str = "letters/marks";
/// A page must fit one update of the state.
const MARKS_PER_PAGE: usize = 2_000;

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Mark {
    letter: LetterId,
    is_discarded: bool,
    /// Unused, and part of the stored format.
    after: u32,
}

#[derive(Default)]
pub(crate) struct Marks {
    /// Whether each letter was discarded.
    all: BTreeMap<LetterId, bool>,
    /// The number of the page that takes the next mark, and its marks.
    last_page: (usize, Vec<Mark>),
}

impl Stamp {
    /// The id of the letter with this stamp for the record at `offset`.
    pub(crate) fn id(self, partition: i32, offset: i64) -> LetterId {
        LetterId { partition, offset, round: self.round, redrive: self.redrive }
    }
}

impl Marks {
    pub(crate) fn load(state: &State, definition: &Definition) -> Result<Self, Halt> {
        let mut marks = Self::default();
        for (number, (_, page)) in state.scan::<Vec<Mark>>(&definition.key(KEY))?.into_iter().enumerate() {
            marks.all.extend(page.iter().map(|mark| (mark.letter, mark.is_discarded)));
            marks.last_page = (number, page);
        }
        Ok(marks)
    }

    /// Stores the mark that was added last.
    pub(crate) fn store(&self, transaction: &mut Transaction<'_>, definition: &Definition) {
        let (number, page) = &self.last_page;
        let suffix = if *number == 0 { String::new() } else { format!("/{number:09}") };
        transaction.put(definition.key(KEY) + &suffix, page);
    }

    pub(crate) fn add(&mut self, letter: LetterId, is_discarded: bool) {
        if self.last_page.1.len() >= MARKS_PER_PAGE {
            self.last_page = (self.last_page.0 + 1, Vec::new());
        }
        self.last_page.1.push(Mark { letter, is_discarded, after: 0 });
        self.all.insert(letter, is_discarded);
    }

    pub(crate) fn state_of(&self, letter: LetterId, latest: &Redrive) -> LetterState {
        match self.all.get(&letter) {
            Some(true) => LetterState::Discarded,
            Some(false) => LetterState::Retried,
            None if latest.has_passed(letter) => LetterState::Settled,
            None => LetterState::Dead,
        }
    }

    /// Whether `redrive` must leave the letter alone. A rollback undoes retries, and brings back a record's earlier letters.
    pub(crate) fn hides(&self, letter: LetterId, redrive: &Redrive) -> bool {
        if !redrive.follows_rollback {
            return self.all.contains_key(&letter);
        }
        let with = |stamp| LetterId { round: stamp, redrive: stamp, ..letter };
        self.all.range(with(0)..=with(u32::MAX)).any(|(_, is_discarded)| *is_discarded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(offset: i64, redrive: u32) -> LetterId {
        Stamp { round: 0, redrive }.id(0, offset)
    }

    #[test]
    fn a_mark_hides_its_letter_alone_and_after_a_rollback_only_a_discarded_record() {
        let mut marks = Marks::default();
        marks.add(id(5, 1), true);
        marks.add(id(3, 0), false);
        let hidden = |follows_rollback| {
            let redrive = Redrive { follows_rollback, ..Redrive::default() };
            [id(3, 0), id(3, 1), id(5, 0), id(5, 1)].map(|letter| marks.hides(letter, &redrive))
        };
        assert_eq!(hidden(false), [true, false, false, true]);
        assert_eq!(hidden(true), [false, false, true, true]);
    }

    #[test]
    fn marks_beyond_a_page_begin_another() {
        let mut marks = Marks::default();
        (0..=2 * MARKS_PER_PAGE as i64).for_each(|offset| marks.add(id(offset, 0), true));
        assert_eq!((marks.last_page.0, marks.last_page.1.len()), (2, 1));
        assert!(marks.hides(id(0, 0), &Redrive::default()));
    }
}
