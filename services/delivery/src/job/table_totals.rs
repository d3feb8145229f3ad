//! The totals of a table's ledger that the delivery's counts include, under `job/ID/table-totals`.
//!
//! A table commits its totals with its rows, and any node reports them later. So a kill or a restore loses no count.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Counts, Definition};
use crate::halt::Halt;
use crate::state::Transaction;

const KEY: &str = "table-totals";
/// Most series that are remembered. Late news of an earlier one is dropped.
const MAX_SERIES: usize = 64;

/// The totals of each series, by the sequence number at its start. A ledger that is stored without totals ends a series.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct TableTotals(BTreeMap<i64, Counts>);

impl TableTotals {
    /// Takes the totals of one series, and returns the part that is new.
    pub(crate) fn raise(&mut self, series: i64, totals: Counts) -> Counts {
        let known = self.0.entry(series).or_default();
        let added = Counts {
            records: totals.records.saturating_sub(known.records),
            bytes: totals.bytes.saturating_sub(known.bytes),
            filtered: totals.filtered.saturating_sub(known.filtered),
            dead_letters: totals.dead_letters.saturating_sub(known.dead_letters),
            skipped: totals.skipped.saturating_sub(known.skipped),
        };
        *known += added;
        let dropped = (self.0.len() > MAX_SERIES).then(|| self.0.pop_first()).flatten();
        if dropped.is_some_and(|(dropped, _)| dropped == series) { Counts::default() } else { added }
    }

    /// Merges this news into the stored value, and returns the counts that are new.
    pub(super) fn store(&self, transaction: &mut Transaction<'_>, definition: &Definition) -> Result<Counts, Halt> {
        let mut added = Counts::default();
        if self.0.is_empty() {
            return Ok(added);
        }
        let mut stored: Self = transaction.get(&definition.key(KEY))?.unwrap_or_default();
        self.0.iter().for_each(|(&series, &totals)| added += stored.raise(series, totals));
        if added != Counts::default() {
            transaction.put(definition.key(KEY), &stored);
        }
        Ok(added)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn totals_count_once_in_any_order() {
        let mut totals = TableTotals::default();
        let mut raise = |(series, records)| totals.raise(series, Counts { records, ..Counts::default() }).records;
        assert_eq!([(1, 5), (1, 3), (4, 2), (1, 6), (4, 2)].map(&mut raise), [5, 0, 2, 1, 0]);
        assert!((10..100).all(|series| raise((series, 1)) == 1));
        assert_eq!(raise((1, 6)), 0);
    }
}
