//! The values that tables and Parquet files have kept in `_rest` and not in a column, by field, under `job/ID/misfits`.
//!
//! Unlike the counts with names, these fade and make room for each other. Time is an argument.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_table::rows::Fit;

use super::Definition;
use crate::api::Misfit;
use crate::halt::Halt;
use crate::state::{State, Transaction};

const KEY: &str = "misfits";
/// The most fields that are counted. Those with the oldest misfit make room.
const MAX_FIELDS: usize = 20;
const MAX_PATH_BYTES: usize = 512;
/// The number of a field's values that count as recent, roughly.
const RECENT_VALUES: u64 = 2000;
/// The fewest recent misfits that are a problem.
const MIN_PROBLEM_VALUES: u64 = 10;
/// The time for which a misfit is mentioned by `weir health`.
const RECENT_MS: i64 = 3_600_000;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Misfits(BTreeMap<String, Count>);

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Count {
    column: Option<String>,
    wanted: Option<String>,
    wanted_at: Option<String>,
    missed: u64,
    missed_ms: i64,
    recently_missed: u64,
    recently_stored: u64,
}

impl Misfits {
    /// The stored counts, as far as this node knows.
    pub(crate) fn load(state: &State, definition: &Definition) -> Result<Self, Halt> {
        Ok(state.get(&definition.key(KEY))?.unwrap_or_default())
    }

    /// Adds these news to the stored counts.
    pub(super) fn store(&self, transaction: &mut Transaction<'_>, definition: &Definition) -> Result<(), Halt> {
        if !self.is_empty() {
            let mut stored: Self = transaction.get(&definition.key(KEY))?.unwrap_or_default();
            stored.merge(self);
            transaction.put(definition.key(KEY), &stored);
        }
        Ok(())
    }

    /// The news of one commit: its misfits, and the values that have fitted in the fields that `is_known` to have had some.
    pub(super) fn of(fits: BTreeMap<String, Fit>, is_known: impl Fn(&str) -> bool, now_ms: i64) -> Self {
        let fits =
            fits.into_iter().filter(|(path, fit)| path.len() <= MAX_PATH_BYTES && (fit.missed > 0 || is_known(path)));
        let count = |Fit { column, stored, missed, wanted, wanted_at }| {
            let missed_ms = if missed > 0 { now_ms } else { 0 };
            Count { column, wanted, wanted_at, missed, missed_ms, recently_missed: missed, recently_stored: stored }
        };
        Self(fits.map(|(path, fit)| (path, count(fit))).collect())
    }

    pub(super) fn has(&self, path: &str) -> bool {
        self.0.contains_key(path)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn merge(&mut self, news: &Self) {
        for (path, news) in &news.0 {
            let count = self.0.entry(path.clone()).or_default();
            if count.column != news.column {
                *count = Count {
                    column: news.column.clone(),
                    missed: count.missed,
                    missed_ms: count.missed_ms,
                    ..Count::default()
                };
            }
            count.wanted = news.wanted.clone().or(count.wanted.take());
            count.wanted_at = news.wanted_at.clone().or(count.wanted_at.take());
            count.missed += news.missed;
            count.missed_ms = count.missed_ms.max(news.missed_ms);
            count.recently_missed += news.recently_missed;
            count.recently_stored += news.recently_stored;
            while count.recently_missed + count.recently_stored > RECENT_VALUES {
                count.recently_missed /= 2;
                count.recently_stored /= 2;
            }
        }
        while self.0.len() > MAX_FIELDS {
            let least =
                self.0.iter().min_by_key(|(_, count)| (count.missed_ms, count.missed)).map(|(path, _)| path.clone());
            self.0.remove(&least.expect("the map is not empty"));
        }
    }

    /// The fields, with the most misfits first.
    pub(crate) fn described(&self) -> Vec<Misfit> {
        let counts = self.0.iter().filter(|(_, count)| count.missed > 0);
        let mut misfits: Vec<_> = counts.map(|(path, count)| count.described(path)).collect();
        misfits.sort_by_key(|misfit| std::cmp::Reverse(misfit.values));
        misfits
    }

    /// The field that is worst off. It is a problem if its column has missed most of its recent values.
    pub(crate) fn trouble(&self, delivery: &str, now_ms: i64) -> Option<Trouble> {
        let recent = self.0.iter().filter(|(_, it)| it.recently_missed > 0 && now_ms - it.missed_ms < RECENT_MS);
        let (path, count) = recent.max_by_key(|(_, count)| (count.misses_most(), count.recently_missed))?;
        let misfit = count.described(path);
        let (severity, share) =
            if count.misses_most() { (Severity::Problem, "most recent") } else { (Severity::Note, "some") };
        let next = match misfit.option() {
            Some(option) => format!(
                "`weir delivery alter {delivery} {option}`, with its other --column options, starts a column that holds \
                 them; earlier rows keep their values in the old column"
            ),
            None if count.column.is_some() => "query _rest".to_owned(),
            None => Misfit::remedy_for_limit(),
        };
        let field = if count.column.is_none() && path == "*" { "fields without a column" } else { path };
        Some(Trouble {
            facts: Facts::default(),
            severity,
            what: format!("delivery {delivery} keeps {share} values of {} in the column _rest", field.escape_debug()),
            effect: format!(
                "They are not lost, but only queries that read _rest see them. Values in all: {}.",
                count.missed
            ),
            next,
        })
    }
}

impl Count {
    fn misses_most(&self) -> bool {
        self.column.is_some()
            && self.recently_missed >= MIN_PROBLEM_VALUES
            && self.recently_missed > self.recently_stored
    }

    fn described(&self, path: &str) -> Misfit {
        Misfit {
            field: path.to_owned(),
            column_type: self.column.clone(),
            suggested_type: self.wanted.clone(),
            suggested_path: self.wanted_at.clone(),
            values: self.missed,
            last_ms: self.missed_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(all: &mut Misfits, column: &str, stored: u64, missed: u64) -> Option<Severity> {
        let wanted = (missed > 0).then(|| "double".to_owned());
        let fits =
            [("qty".to_owned(), Fit { column: Some(column.to_owned()), stored, missed, wanted, wanted_at: None })];
        all.merge(&Misfits::of(fits.into(), |path| all.has(path), 0));
        all.trouble("orders", 1).map(|trouble| trouble.severity)
    }

    #[test]
    fn a_column_is_a_problem_while_it_misses_most_recent_values() {
        let all = &mut Misfits::default();
        assert_eq!(commit(all, "long", 100, 0), None);
        assert_eq!(commit(all, "long", 0, 1), Some(Severity::Note));
        assert_eq!(commit(all, "long", 5, 20), Some(Severity::Problem));
        assert!(all.trouble("orders", 1).unwrap().next.contains("alter orders --column qty=double"));
        assert!(all.trouble("orders", RECENT_MS).is_none());
        assert_eq!(commit(all, "long", 100, 0), Some(Severity::Note));
        assert_eq!(commit(all, "double", 1, 0), None);
        assert_eq!(all.described()[0].values, 21);
    }

    #[test]
    fn fields_without_a_column_get_the_limit_or_the_object_to_declare() {
        let inner = Fit { wanted: Some("json".to_owned()), wanted_at: Some("a".to_owned()), ..Fit::default() };
        for (path, fit, advice) in [("*", Fit::default(), "at most 2000 columns"), ("a.*", inner, "--column a=json")] {
            let all = Misfits::of([(path.to_owned(), Fit { missed: 1, ..fit })].into(), |_| false, 0);
            assert!(all.described()[0].to_string().contains(advice));
            assert!(all.trouble("orders", 1).unwrap().next.contains(advice));
        }
    }

    #[test]
    fn the_fields_with_the_fewest_misfits_make_room() {
        let fits = (1..=100).map(|missed| (format!("f{missed}"), Fit { missed, ..Fit::default() })).collect();
        let mut all = Misfits::default();
        all.merge(&Misfits::of(fits, |_| false, 0));
        assert!(all.described().iter().map(|misfit| misfit.values).eq((81..=100).rev()));
    }
}
