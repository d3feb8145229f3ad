//! Counts with names, such as the matches of each mask, under `job/ID/counts`. All nodes add their news to them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Definition, matches};
use crate::halt::Halt;
use crate::state::{State, Transaction};

const KEY: &str = "counts";
/// The most names in a group. Further names are not counted.
const MAX_NAMES: usize = 1024;

/// Counts by their group and their name. A name must be short: all are stored together.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct NamedCounts(BTreeMap<String, BTreeMap<String, u64>>);

impl NamedCounts {
    /// The stored counts, as far as this node knows.
    pub(crate) fn load(state: &State, definition: &Definition) -> Result<Self, Halt> {
        Ok(state.get(&definition.key(KEY))?.unwrap_or_default())
    }

    /// Adds these counts to the stored ones.
    pub(super) fn store(&self, transaction: &mut Transaction<'_>, definition: &Definition) -> Result<(), Halt> {
        if self.is_empty() {
            return Ok(());
        }
        let mut stored: Self = transaction.get(&definition.key(KEY))?.unwrap_or_default();
        matches::forget_former_options(&mut stored, &definition.options);
        stored.merge(self);
        transaction.put(definition.key(KEY), &stored);
        Ok(())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn add(&mut self, group: &str, name: &str, count: u64) {
        let names = self.0.entry(group.to_owned()).or_default();
        if names.len() < MAX_NAMES || names.contains_key(name) {
            *names.entry(name.to_owned()).or_default() += count;
        }
    }

    pub(crate) fn merge(&mut self, more: &Self) {
        for (group, names) in &more.0 {
            names.iter().for_each(|(name, count)| self.add(group, name, *count));
        }
    }

    /// The counts of one group, by name.
    pub(crate) fn group(&self, group: &str) -> &BTreeMap<String, u64> {
        static EMPTY: BTreeMap<String, u64> = BTreeMap::new();
        self.0.get(group).unwrap_or(&EMPTY)
    }

    pub(super) fn retain(&mut self, group: &str, keeps: impl Fn(&str) -> bool) {
        if let Some(names) = self.0.get_mut(group) {
            names.retain(|name, _| keeps(name));
        }
    }
}
