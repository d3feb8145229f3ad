//! The decisions: from the state and a request to records and an answer. Pure.
//!
//! | file | owns |
//! |---|---|
//! | `survey` | the part of the state that a request with a schema depends on |
//! | `candidate` | that schema, parsed; the version that has it already |
//! | `annotations` | its metadata and rule set |
//! | `compatibility` | its comparison with earlier versions |
//! | `register` | its id and version |
//! | `delete` | soft and hard deletes |
//! | `configure` | configs and modes |
//!
//! The records of a decision give the same state whether or not the log is compacted.

mod annotations;
mod candidate;
mod compatibility;
pub(super) mod configure;
pub(super) mod delete;
pub(super) mod register;
mod survey;

use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) use candidate::{Candidate, Parser};
pub(super) use compatibility::in_words;
pub(super) use survey::{Proposal, Survey};

use super::state::{Entry, Fact, Key, Mode, Record, State};
use super::{errors, names};
use crate::web::Refusal;

/// The outcome of a decision. The answer holds once the records are in the log.
pub(super) struct Change<T> {
    pub(super) records: Vec<Record>,
    /// The line for the audit log.
    pub(super) summary: String,
    pub(super) answer: T,
}

impl<T> Change<T> {
    fn new(answer: T, summary: String) -> Self {
        Self { records: Vec::new(), summary, answer }
    }

    /// An answer for which nothing is written.
    pub(super) fn none(answer: T) -> Self {
        Self::new(answer, String::new())
    }

    /// Of two texts with one id the first in the log wins. If the winner's record is rewritten or removed, compaction makes
    /// the loser the first. So a change of a stored version begins by removing all losers from the log.
    pub(super) fn without_losers(mut self, state: &State) -> Self {
        let is_stored = |key| matches!(key, Key::Schema(subject, version) if state.entry(&subject, version).is_some());
        if !self.records.iter().any(|record| is_stored(record.fact.key())) {
            return self;
        }
        let own = std::mem::take(&mut self.records);
        for (subject, version) in state.losers() {
            let context = names::context_of(subject);
            self = self.with(Fact::HighestId(context.into(), state.highest_id(context)));
            self = self.without(state, Key::Schema(subject.clone(), *version));
            if let Some(entry) = state.entry(subject, *version) {
                self = self.with(Fact::Schema(Entry::clone(entry)));
            }
        }
        self.records.extend(own);
        self
    }

    fn with(mut self, fact: Fact) -> Self {
        self.records.push(fact.into());
        self
    }

    /// Adds a tombstone for each spelling of `key`.
    fn without(mut self, state: &State, key: Key) -> Self {
        let tombstone = Record::from(Fact::Tombstone(key.clone()));
        let spelt = state.spellings(&key).iter().map(|it| Record { spelling: Some(it.clone()), ..tombstone.clone() });
        self.records.extend(spelt);
        self.records.push(tombstone);
        self
    }

    /// Deletes versions for good. Compaction will remove their ids from the log, so the highest one gets a record.
    fn without_versions<'a>(mut self, state: &State, entries: impl IntoIterator<Item = &'a Arc<Entry>>) -> Self {
        let mut contexts = BTreeSet::new();
        for entry in entries {
            if contexts.insert(entry.context()) {
                self = self.with(Fact::HighestId(entry.context().into(), state.highest_id(entry.context())));
            }
            self = self.without(state, Key::Schema(entry.subject.clone(), entry.version));
        }
        self
    }
}

fn check_writable(scope: &str, mode: Mode) -> Result<(), Refusal> {
    if matches!(mode, Mode::ReadWrite | Mode::Import) {
        return Ok(());
    }
    let name = if scope == names::GLOBAL { "The registry".to_owned() } else { format!("Subject {scope}") };
    Err(errors::not_permitted(format!("{name} is in read-only mode")))
}
