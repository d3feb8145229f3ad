//! The runs that may commit, and the bundles that are committed but not yet published. Pure.
//!
//! A run claims its partitions once, which deposes their earlier runs for good. So a bundle of a deposed run either has
//! an intent or will never get one, and no clock is needed to tell that it is abandoned.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::bundle::Fingerprint;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Ledger {
    /// The partitions of each run.
    runs: BTreeMap<Uuid, BTreeSet<i32>>,
    /// By the name of the bundle. A run has one at most.
    intents: BTreeMap<String, Intent>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Intent {
    pub(super) fingerprint: Fingerprint,
    pub(super) records: u64,
    /// The revision of the definition under which the bundle was found to be lost.
    pub(super) lost_in: Option<u64>,
}

/// The name of the bundle whose files' names begin with `stem`.
pub(super) fn bundle_name(run: Uuid, stem: &str) -> String {
    format!("{run}_{stem}")
}

impl Ledger {
    pub(super) fn claim(&mut self, run: Uuid, partitions: &BTreeSet<i32>) {
        self.runs.retain(|_, held| held.is_disjoint(partitions));
        self.runs.insert(run, partitions.clone());
    }

    pub(super) fn has_run(&self, run: Uuid) -> bool {
        self.runs.contains_key(&run)
    }

    pub(super) fn depose_all(&mut self) {
        self.runs.clear();
    }

    /// Returns whether the bundle's run may still commit. Records that give no file need no intent.
    pub(super) fn commit(&mut self, bundle: &str, intent: Option<&Intent>) -> bool {
        let may_commit = self.has_run_of(bundle);
        if may_commit && let Some(intent) = intent {
            self.intents.insert(bundle.to_owned(), intent.clone());
        }
        may_commit
    }

    pub(super) fn settle(&mut self, bundle: &str) {
        self.intents.remove(bundle);
    }

    /// Notes that a bundle cannot be read, and returns whether the delivery must stop. It need not if another node has
    /// published and removed the bundle, or if a user has resumed the delivery since the loss was reported.
    pub(super) fn miss(&mut self, bundle: &str, revision: u64) -> bool {
        let Some(intent) = self.intents.get_mut(bundle) else { return false };
        *intent.lost_in.get_or_insert(revision) >= revision
    }

    pub(super) fn has_intents(&self) -> bool {
        !self.intents.is_empty()
    }

    /// The intents that deposed runs have left.
    pub(super) fn orphans(&self) -> Vec<(&String, &Intent)> {
        self.intents.iter().filter(|(bundle, _)| !self.has_run_of(bundle)).collect()
    }

    /// Whether a bundle may be deleted. It must have been listed before this ledger was read.
    ///
    /// A run claims before it stages, so a ledger that is read after the listing has seen the claim. If it lacks the run, the
    /// run is deposed, and [`Self::commit`] rejects the bundle for good. Without an intent, the bundle was either never
    /// committed, and its records are read again, or it is published. In the other order, a new run could claim and stage
    /// between the two reads, and then commit a deleted bundle.
    pub(super) fn is_abandoned(&self, bundle: &str) -> bool {
        !self.has_run_of(bundle) && !self.intents.contains_key(bundle)
    }

    fn has_run_of(&self, bundle: &str) -> bool {
        bundle.split_once('_').and_then(|(run, _)| run.parse().ok()).is_some_and(|run| self.has_run(run))
    }
}

#[cfg(test)]
mod tests {
    use super::super::bundle::Bundle;
    use super::*;

    fn intent() -> Intent {
        Intent { fingerprint: Bundle::pack(Vec::new()).fingerprint, records: 1, lost_in: None }
    }

    fn begin(ledger: &mut Ledger, run: u128, partitions: &[i32]) -> String {
        ledger.claim(Uuid::from_u128(run), &partitions.iter().copied().collect());
        bundle_name(Uuid::from_u128(run), "x")
    }

    #[test]
    fn a_bundle_is_abandoned_exactly_when_it_can_no_longer_be_committed() {
        let ledger = &mut Ledger::default();
        let (old, neighbour) = (begin(ledger, 1, &[0, 1]), begin(ledger, 2, &[2]));
        assert!(!ledger.is_abandoned(&old));
        begin(ledger, 3, &[1]);
        assert!(!ledger.commit(&old, Some(&intent())) && ledger.is_abandoned(&old));
        assert!(!ledger.is_abandoned(&neighbour) && ledger.commit(&neighbour, None));
    }

    #[test]
    fn a_committed_bundle_passes_to_the_next_run_and_its_loss_stops_once() {
        let ledger = &mut Ledger::default();
        let old = begin(ledger, 1, &[0]);
        assert!(ledger.commit(&old, Some(&intent())) && ledger.orphans().is_empty());
        begin(ledger, 2, &[0]);
        assert!(ledger.orphans().len() == 1 && !ledger.is_abandoned(&old));
        assert_eq!([5, 5, 4, 7].map(|revision| ledger.miss(&old, revision)), [true, true, true, false]);
        ledger.settle(&old);
        assert!(ledger.is_abandoned(&old) && !ledger.miss(&old, 5));
    }
}
