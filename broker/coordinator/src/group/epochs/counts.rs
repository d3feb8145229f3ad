//! A set that counts how often each key was added.

use std::borrow::Borrow;
use std::hash::Hash;

use ahash::AHashMap;

/// Counts by key; none is zero.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Counts<K: Eq + Hash>(AHashMap<K, u32>);

impl<K: Eq + Hash> Default for Counts<K> {
    fn default() -> Self {
        Self(AHashMap::new())
    }
}

impl<K: Eq + Hash> Counts<K> {
    pub(crate) fn extend(&mut self, keys: impl IntoIterator<Item = K>) {
        keys.into_iter().for_each(|key| *self.0.entry(key).or_default() += 1);
    }

    /// Takes one from the key's count.
    pub(crate) fn remove(&mut self, key: &K) {
        match self.0.get_mut(key) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = self.0.remove(key),
        }
    }

    pub(crate) fn contains<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.0.contains_key(key)
    }

    pub(crate) fn count(&self, key: &K) -> u32 {
        self.0.get(key).copied().unwrap_or_default()
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.keys()
    }
}
