//! A delivery's latest erasure, as it is stored. It has salted digests of its keys while it runs, and never the keys.

use std::collections::HashMap;

use aws_lc_rs::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{Definition, Job};
use crate::api::{ErasureState, ErasureStatus};
use crate::halt::Halt;
use crate::state::State;

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Erasure {
    pub(crate) status: ErasureStatus,
    /// The definition's `round_ms` at the command.
    pub(crate) round_ms: i64,
    /// The sequence number of a snapshot whose files lack the rows, once there is one.
    pub(crate) cut: Option<i64>,
    /// Whether the hash of one of its keys depends on a spelling that the user has not given.
    #[serde(default)]
    pub(crate) needs_templates: bool,
    /// The start time of the latest earlier erasure that only the table knows of.
    #[serde(default)]
    pub(crate) lost_ms: Option<i64>,
    salt: Uuid,
    /// For each key, the digest of each of its forms.
    digests: Vec<Vec<u128>>,
}

/// The keys of an erasure.
pub(crate) struct KeySet {
    salt: Uuid,
    indexes: HashMap<u128, Vec<usize>>,
}

impl Erasure {
    /// The erasure after `previous`. `keys` has the forms of each key.
    pub(crate) fn new(previous: Option<&Self>, definition: &Definition, keys: &[Vec<Vec<u8>>], now_ms: i64) -> Self {
        let salt = Uuid::new_v4();
        let status = ErasureStatus {
            number: previous.map_or(1, |it| it.status.number + 1),
            // It identifies the erasure in the table's ledger.
            started_ms: previous.map_or(now_ms, |it| now_ms.max(it.status.started_ms + 1)),
            state: ErasureState::Running,
            keys: keys.len(),
            rows: 0,
            unmatched: (0..keys.len()).collect(),
            remains: Vec::new(),
        };
        Self {
            status,
            round_ms: definition.round_ms,
            cut: None,
            needs_templates: false,
            lost_ms: None,
            salt,
            digests: digests(salt, keys),
        }
    }

    pub(crate) fn key(definition: &Definition) -> String {
        definition.key("erasure")
    }

    pub(crate) fn load(state: &State, definition: &Definition) -> Result<Option<Self>, Halt> {
        state.get(&Self::key(definition))
    }

    /// The start time of the latest erasure that a restore has lost. `in_table_ms` is that of the table's latest one.
    pub(crate) fn lost_ms(known: Option<&Self>, in_table_ms: Option<i64>) -> Option<i64> {
        let is_unknown = |started_ms: &i64| known.is_none_or(|it| *started_ms > it.status.started_ms);
        in_table_ms.filter(is_unknown).or(known.and_then(|it| it.lost_ms))
    }

    pub(crate) fn is_running(&self) -> bool {
        self.status.state == ErasureState::Running
    }

    /// Whether it is running with these keys, in this order.
    pub(crate) fn has_keys(&self, keys: &[Vec<Vec<u8>>]) -> bool {
        self.digests == digests(self.salt, keys)
    }

    pub(crate) fn key_set(&self) -> KeySet {
        let mut indexes = HashMap::<_, Vec<_>>::new();
        for (index, forms) in self.digests.iter().enumerate() {
            forms.iter().for_each(|form| indexes.entry(*form).or_default().push(index));
        }
        KeySet { salt: self.salt, indexes }
    }

    pub(crate) fn set_cut(&mut self, cut: Option<i64>, remains: Vec<String>) {
        self.cut = cut;
        self.status.remains = remains;
    }

    /// Ends it, and forgets its keys.
    pub(crate) fn finish(&mut self, rows: u64, remains: &[String]) {
        self.status.rows = rows;
        self.status.remains.extend_from_slice(remains);
        self.status.state = if self.status.remains.is_empty() { ErasureState::Done } else { ErasureState::Incomplete };
        self.salt = Uuid::nil();
        self.digests.clear();
    }

    /// Changes the stored erasure. Fails unless that is this one, and is still running.
    pub(crate) async fn amend(&self, job: &Job, change: impl Fn(&mut Self)) -> Result<(), Halt> {
        let key = Self::key(&job.definition);
        let update = job.node.state.update(|transaction| {
            job.confirm(transaction)?;
            let stored = transaction.get::<Self>(&key)?.filter(|it| it.is_running() && it.salt == self.salt);
            let old = stored.ok_or_else(|| Halt::wait("another node has ended the erasure", "wait a moment"))?;
            let mut new = old.clone();
            change(&mut new);
            if new != old {
                transaction.put(&key, &new);
            }
            Ok(())
        });
        update.await
    }
}

impl KeySet {
    /// The indexes of the keys that have this form.
    pub(crate) fn find(&self, form: &[u8]) -> Option<&[usize]> {
        self.indexes.get(&digest(self.salt, form)).map(Vec::as_slice)
    }
}

fn digests(salt: Uuid, keys: &[Vec<Vec<u8>>]) -> Vec<Vec<u128>> {
    keys.iter().map(|forms| forms.iter().map(|form| digest(salt, form)).collect()).collect()
}

fn digest(salt: Uuid, form: &[u8]) -> u128 {
    let mut context = Context::new(&SHA256);
    context.update(salt.as_bytes());
    context.update(form);
    u128::from_be_bytes(*context.finish().as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_finds_its_keys_without_holding_them_and_forgets_them_at_the_end() {
        let keys = [vec![b"ann@x".to_vec(), b"same".to_vec()], vec![b"same".to_vec()]];
        let stored = serde_json::to_string(&Erasure::new(None, &Definition::sample("a", "b"), &keys, 7)).unwrap();
        assert!(!stored.contains("ann@x"));
        let mut erasure: Erasure = serde_json::from_str(&stored).unwrap();
        let set = erasure.key_set();
        assert_eq!([set.find(b"ann@x"), set.find(b"same"), set.find(b"bob")], [Some(&[0][..]), Some(&[0, 1]), None]);
        assert!(erasure.has_keys(&keys) && !erasure.has_keys(&keys[1..]));

        erasure.set_cut(Some(3), vec!["A file stays.".to_owned()]);
        erasure.finish(2, &[]);
        assert_eq!(erasure.status.state, ErasureState::Incomplete);
        assert!(erasure.digests.is_empty() && erasure.salt.is_nil());
    }
}
