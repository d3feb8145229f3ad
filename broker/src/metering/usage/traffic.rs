//! The bytes that each principal writes to each topic and reads from it.
//!
//! Connections keep the counters that they use, and add to them without a lock. A counter is forgotten only when no
//! connection has it and all its bytes were taken for an interval.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The most pairs of principal and topic. Beyond them, a principal's further topics count as [`OTHER_TOPICS`].
const MAX_PAIRS: usize = 100_000;
/// The most pairs with which unused ones are kept, so that their metrics go on.
const MAX_KEPT_PAIRS: usize = 5_000;
/// The name for the topics that have no counters of their own. No topic can have it.
const OTHER_TOPICS: &str = "*";

/// A principal and a topic.
pub(crate) type Pair = (Arc<str>, Arc<str>);

/// Bytes in and bytes out of one pair.
#[derive(Debug, Default)]
pub(crate) struct Bytes([AtomicU64; 2]);

impl Bytes {
    pub(crate) fn add_in(&self, bytes: u64) {
        self.0[0].fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn add_out(&self, bytes: u64) {
        self.0[1].fetch_add(bytes, Ordering::Relaxed);
    }

    fn totals(&self) -> [u64; 2] {
        self.0.each_ref().map(|bytes| bytes.load(Ordering::Relaxed))
    }
}

/// The counters of all pairs, each with the totals that earlier intervals have taken.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    pairs: BTreeMap<Pair, (Arc<Bytes>, [u64; 2])>,
}

impl Traffic {
    pub(super) fn counters(&mut self, principal: &Arc<str>, topic: &Arc<str>) -> Arc<Bytes> {
        let mut pair = (principal.clone(), topic.clone());
        if self.pairs.len() >= MAX_PAIRS && !self.pairs.contains_key(&pair) {
            pair.1 = OTHER_TOPICS.into();
        }
        self.pairs.entry(pair).or_default().0.clone()
    }

    /// The bytes in and out since the last call, of the pairs that had some.
    pub(super) fn take(&mut self) -> Vec<(Pair, [u64; 2])> {
        let (keeps_all, mut taken) = (self.pairs.len() <= MAX_KEPT_PAIRS, Vec::new());
        self.pairs.retain(|pair, (counters, before)| {
            // Asked before the totals are read: a connection adds its last bytes before it lets go.
            let is_held = Arc::get_mut(counters).is_none();
            let totals = counters.totals();
            if totals != *before {
                taken.push((pair.clone(), [totals[0] - before[0], totals[1] - before[1]]));
                *before = totals;
            }
            keeps_all || is_held
        });
        taken
    }

    /// The bytes in and out of each pair, since its counters were made.
    pub(super) fn totals(&self) -> Vec<(Pair, [u64; 2])> {
        self.pairs.iter().map(|(pair, (counters, _))| (pair.clone(), counters.totals())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_byte_is_taken_once_however_many_pairs_there_are() {
        let (mut traffic, alice) = (Traffic::default(), Arc::from("User:alice"));
        let held = traffic.counters(&alice, &"held".into());
        (0..MAX_PAIRS + 9).for_each(|number| traffic.counters(&alice, &number.to_string().into()).add_in(1));
        let taken = traffic.take();
        assert_eq!(taken.iter().map(|(_, [bytes_in, _])| *bytes_in as usize).sum::<usize>(), MAX_PAIRS + 9);
        assert_eq!(taken[0], ((alice.clone(), OTHER_TOPICS.into()), [10, 0]));
        held.add_out(7);
        assert_eq!(traffic.take(), [((alice, "held".into()), [0, 7])]);
        assert_eq!((traffic.take().len(), traffic.totals().len()), (0, 1));
    }
}
