//! The positions and totals of a delivery, under `job/ID/progress`. All nodes merge their news into it.
//!
//! Calls go on from these positions after a failure. So do files, which store them with each commit. Tables keep their own.

use serde::{Deserialize, Serialize};
use weir_protocol::clock::now_ms;

use super::misfits::Misfits;
use super::table_totals::TableTotals;
use super::{Definition, Fates, NamedCounts};
use crate::api::Counts;
use crate::halt::Halt;
use crate::position::{Position, Positions};
use crate::state::{State, Transaction};

const KEY: &str = "progress";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The round of the positions.
    pub(crate) round: u32,
    pub(crate) positions: Positions,
    pub(crate) counts: Counts,
    /// Only in a node's news. They are stored under a key of their own.
    #[serde(skip)]
    pub(crate) named: NamedCounts,
    /// The same holds for these.
    #[serde(skip)]
    pub(crate) misfits: Misfits,
    /// The times of the last advance, dead letter and gap.
    pub(crate) advanced_ms: Option<i64>,
    pub(crate) letter_ms: Option<i64>,
    pub(crate) gap_ms: Option<i64>,
    /// Only news has them. They are stored under a key of their own.
    #[serde(skip)]
    pub(crate) fates: Fates,
    /// The same.
    #[serde(skip)]
    pub(crate) table_totals: TableTotals,
}

impl Progress {
    /// The progress in the round of `definition`, as far as this node knows.
    pub(crate) fn load(state: &State, definition: &Definition) -> Result<Self, Halt> {
        Ok(Self::in_round(state.get(&definition.key(KEY))?, definition))
    }

    /// As [`Self::load`], within an update.
    pub(crate) fn read(transaction: &Transaction<'_>, definition: &Definition) -> Result<Self, Halt> {
        Ok(Self::in_round(transaction.get(&definition.key(KEY))?, definition))
    }

    /// Merges this into the stored progress, unless the delivery is gone.
    pub(crate) fn store(&self, transaction: &mut Transaction<'_>, definition: &Definition) -> Result<(), Halt> {
        let current = transaction.get::<Definition>(&Definition::key_of(&definition.name))?;
        let Some(current) = current.filter(|current| current.id == definition.id) else { return Ok(()) };
        let mut stored = Self::read(transaction, &current)?;
        let of_table = self.table_totals.store(transaction, &current)?;
        let mut added = self.counts;
        added += of_table;
        self.fates.store(added, stored.counts, transaction, &current)?;
        stored.merge(self);
        stored.counts += of_table;
        stored.letter_ms = stored.letter_ms.max((added.dead_letters > 0).then(now_ms));
        stored.gap_ms = stored.gap_ms.max((added.skipped > 0).then(now_ms));
        transaction.put(current.key(KEY), &stored);
        self.misfits.store(transaction, &current)?;
        self.named.store(transaction, &current)
    }

    pub(crate) fn position(&self, partition: i32) -> Position {
        self.positions.get(&partition).copied().unwrap_or_default()
    }

    /// Takes each of `positions` that lies further, and returns whether one does.
    pub(super) fn advance(&mut self, positions: &Positions) -> bool {
        let mut has_moved = false;
        for (&partition, &position) in positions {
            if position.offset > self.position(partition).offset {
                self.positions.insert(partition, position);
                has_moved = true;
            }
        }
        has_moved
    }

    fn merge(&mut self, news: &Self) {
        if news.round == self.round {
            self.advance(&news.positions);
        }
        self.counts += news.counts;
        self.advanced_ms = self.advanced_ms.max(news.advanced_ms);
        self.letter_ms = self.letter_ms.max(news.letter_ms);
        self.gap_ms = self.gap_ms.max(news.gap_ms);
    }

    fn in_round(stored: Option<Self>, definition: &Definition) -> Self {
        let mut progress = Self { round: definition.round, positions: definition.start.clone(), ..Self::default() };
        progress.merge(&stored.unwrap_or_default());
        progress
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn progress(round: u32, offsets: [i64; 2], records: u64) -> Progress {
        let positions = (0..).zip(offsets.map(|offset| Position { offset, epoch: None })).collect();
        Progress { round, positions, counts: Counts { records, ..Counts::default() }, ..Progress::default() }
    }

    #[test]
    fn late_news_moves_no_position_back_and_none_of_another_round() {
        let mut stored = progress(1, [5, 5], 10);
        stored.merge(&progress(1, [3, 8], 3));
        assert_eq!(stored, progress(1, [5, 8], 13));
        stored.merge(&progress(0, [90, 90], 1));
        assert_eq!(stored, progress(1, [5, 8], 14));
    }
}
