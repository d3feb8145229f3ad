//! Optimistic updates: a transaction notes its reads, and its writes count only if those still hold. Pure.

use std::cell::RefCell;
use std::ops::Bound;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::entries::{Entries, Stamp, Writes, encode};
use crate::halt::Halt;

/// The most bytes of keys and values in one update.
pub(super) const MAX_UPDATE_BYTES: usize = 1 << 20;

/// One attempt at an update. Its reads do not see its own writes.
pub(crate) struct Transaction<'a> {
    entries: &'a Entries,
    reads: RefCell<Vec<(String, Stamp)>>,
    writes: Writes,
}

impl<'a> Transaction<'a> {
    pub(super) fn new(entries: &'a Entries) -> Self {
        Self { entries, reads: RefCell::default(), writes: Writes::new() }
    }

    pub(crate) fn get<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, Halt> {
        self.note(key);
        self.entries.get(key)
    }

    pub(crate) fn scan<T: DeserializeOwned>(&self, prefix: &str) -> Result<Vec<(String, T)>, Halt> {
        self.note(prefix);
        self.entries.scan(prefix)
    }

    pub(crate) fn put(&mut self, key: impl Into<String>, value: &impl Serialize) {
        self.writes.insert(key.into(), Some(encode(value)));
    }

    pub(crate) fn delete(&mut self, key: impl Into<String>) {
        self.writes.insert(key.into(), None);
    }

    /// A key counts as a prefix too. At worst that repeats an attempt.
    fn note(&self, prefix: &str) {
        self.reads.borrow_mut().push((prefix.to_owned(), self.entries.stamp(prefix)));
    }

    /// A refusal keeps its reads, since it may rest on stale ones.
    pub(super) fn finish(self, keeps_writes: bool) -> Result<Proposal, Halt> {
        let writes = if keeps_writes { self.writes } else { Writes::new() };
        if size_bytes(&writes) > MAX_UPDATE_BYTES {
            let cause = format!("the delivery needs more than {MAX_UPDATE_BYTES} bytes to store one step");
            return Err(Halt::stop(cause, "use fewer partitions or folders"));
        }
        Ok(Proposal { reads: self.reads.into_inner(), writes })
    }
}

/// A finished transaction.
#[derive(Default)]
pub(super) struct Proposal {
    reads: Vec<(String, Stamp)>,
    pub(super) writes: Writes,
}

impl Proposal {
    /// Whether its reads would be the same after `entries` and the `earlier` writes of its batch.
    pub(super) fn holds(&self, entries: &Entries, earlier: &Writes) -> bool {
        self.reads.iter().all(|(prefix, stamp)| {
            let nearest = earlier.range::<str, _>((Bound::Included(prefix.as_str()), Bound::Unbounded)).next();
            entries.stamp(prefix) == *stamp && !nearest.is_some_and(|(key, _)| key.starts_with(prefix))
        })
    }
}

pub(super) fn size_bytes(writes: &Writes) -> usize {
    writes.iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, Bytes::len)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn writes(pairs: &[(&str, Option<u8>)]) -> Writes {
        pairs.iter().map(|(key, value)| (key.to_string(), value.as_ref().map(encode))).collect()
    }

    #[test]
    fn a_proposal_fails_at_any_write_to_its_reads_and_at_no_other() {
        let check = |change: &[(&str, Option<u8>)], holds: bool| {
            let mut entries = Entries::default();
            entries.apply(writes(&[("a/1", Some(1)), ("a/2", Some(2)), ("b", Some(3))]));
            let transaction = Transaction::new(&entries);
            assert_eq!(transaction.scan::<u8>("a/").unwrap().len(), 2);
            assert_eq!(transaction.get::<u8>("absent"), Ok(None));
            let proposal = transaction.finish(true).unwrap();
            assert_eq!(proposal.holds(&entries, &writes(change)), holds, "in the batch: {change:?}");
            entries.apply(writes(change));
            assert_eq!(proposal.holds(&entries, &Writes::new()), holds, "in the log: {change:?}");
        };
        check(&[("b", None), ("a", Some(1))], true);
        check(&[("a/1", Some(1))], false);
        check(&[("a/1", None)], false);
        check(&[("a/1", None), ("a/3", Some(1))], false);
        check(&[("absent", Some(1))], false);
    }

    #[test]
    fn a_refusal_writes_nothing() {
        let entries = Entries::default();
        let mut transaction = Transaction::new(&entries);
        transaction.put("a", &1);
        assert!(transaction.finish(false).unwrap().writes.is_empty());
    }
}
