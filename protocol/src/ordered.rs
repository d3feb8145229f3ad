//! Collects an iterator into a B-tree, with less machine code than `collect`.
//!
//! `collect` sorts first and builds the tree in bulk. The compiler makes a copy of that sort for each call, of about 7 KB.
//! Insertion is compiled once for each type of key and value.

use std::collections::{BTreeMap, BTreeSet};

/// `collect` for small collections.
pub trait Ordered: Iterator + Sized {
    /// The pairs as a map. Of equal keys, the last one's value stays.
    fn into_map<K: Ord, V>(self) -> BTreeMap<K, V>
    where
        Self: Iterator<Item = (K, V)>,
    {
        let mut map = BTreeMap::new();
        map.extend(self);
        map
    }

    /// The items as a set.
    fn into_set(self) -> BTreeSet<Self::Item>
    where
        Self::Item: Ord,
    {
        let mut set = BTreeSet::new();
        set.extend(self);
        set
    }
}

impl<I: Iterator> Ordered for I {}
