//! A bounded table of meters.
//!
//! A meter that is idle and that no caller holds is the same as a new one, so the table may forget it. It forgets no
//! other meter: new keys cannot push a debt out.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

use super::Meter;

/// Number of meters below which none is forgotten.
const MIN_SWEPT: usize = 256;
/// The least time between two searches for meters to forget.
const SWEEP_INTERVAL_NS: u64 = 1_000_000_000;

/// Meters by key. An entry is a meter with whatever its owner keeps beside it.
#[derive(Debug)]
pub struct Ledger<K, E> {
    entries: HashMap<K, Arc<E>>,
    /// The fewest entries since the last sweep.
    swept_len: usize,
    next_sweep_ns: u64,
}

impl<K, E> Default for Ledger<K, E> {
    fn default() -> Self {
        Self { entries: HashMap::new(), swept_len: 0, next_sweep_ns: 0 }
    }
}

impl<K: Eq + Hash, E: AsRef<Meter> + Default> Ledger<K, E> {
    /// The entry of `key`. A missing one is made, unless there are `max_entries` that cannot be forgotten.
    pub fn open(&mut self, key: K, max_entries: usize, now_ns: u64) -> Option<Arc<E>> {
        if let Some(entry) = self.entries.get(&key) {
            return Some(entry.clone());
        }
        let is_due = self.entries.len() >= (2 * self.swept_len).max(MIN_SWEPT).min(max_entries);
        if is_due && now_ns >= self.next_sweep_ns {
            self.retain(|_, entry| Arc::strong_count(entry) > 1 || !(**entry).as_ref().is_idle(now_ns));
            self.swept_len = self.entries.len();
            self.next_sweep_ns = now_ns + SWEEP_INTERVAL_NS;
        }
        (self.entries.len() < max_entries).then(|| self.entries.entry(key).or_default().clone())
    }

    /// Forgets the entries for which `keep` returns false.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &Arc<E>) -> bool) {
        self.entries.retain(|key, entry| keep(key, entry));
        // This may keep idle meters, so it must not postpone the next sweep.
        self.swept_len = self.swept_len.min(self.entries.len());
        self.entries.shrink_to(2 * self.entries.len());
    }

    /// Every entry, in no order.
    pub fn entries(&self) -> impl ExactSizeIterator<Item = (&K, &E)> {
        self.entries.iter().map(|(key, entry)| (key, &**entry))
    }
}
