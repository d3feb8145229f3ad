//! The outcome of a redrive in numbers and words.

use std::collections::BTreeSet;

use serde::Serialize;
use weir_protocol::ids::TopicPartition;

use super::Way;
use super::append::Outgoing;
use crate::finding::counted;

/// The outcome of a run so far.
#[derive(Debug, Default, Serialize)]
pub struct Report {
    /// The name of the letters' owner.
    pub name: String,
    /// Whether nothing is changed.
    pub dry_run: bool,
    /// Letters whose records are delivered again, or would be.
    pub sent: usize,
    /// The part of `sent` that is appended to a topic, and not revived in a queue.
    pub appended: usize,
    /// The topics of all these records.
    pub topics: BTreeSet<String>,
    /// Letters of this owner that were skipped, because their records cannot be found.
    pub unsendable: usize,
    /// Records in the dead-letter topic that are no letters of this owner.
    pub foreign: usize,
    /// Letters that were skipped, because an earlier one stands for the same record.
    #[serde(skip_serializing_if = "is_zero")]
    pub repeated: usize,
    /// Letters that were skipped, because their key has a later record.
    #[serde(skip_serializing_if = "is_zero")]
    pub superseded: usize,
    /// Letters that the queue had revived already.
    #[serde(skip_serializing_if = "is_zero")]
    pub redriven_before: usize,
    /// Whether keys were not checked, because the user may not see if the topic is compacted.
    #[serde(skip)]
    pub(super) is_unchecked: bool,
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

impl Report {
    pub(super) fn new(name: &str, dry_run: bool) -> Self {
        Self { name: name.to_owned(), dry_run, ..Self::default() }
    }

    pub(super) fn add(&mut self, way: &Way) {
        match way {
            Way::Revive(target, _) => self.add_revived(target, 1),
            Way::Append(letter) => self.add_appended(letter),
        }
    }

    pub(super) fn add_revived(&mut self, target: &TopicPartition, count: usize) {
        self.sent += count;
        self.topics.extend((count > 0).then(|| target.topic.to_string()));
    }

    pub(super) fn add_appended(&mut self, letter: &Outgoing) {
        self.add_revived(&letter.target, 1);
        self.appended += 1;
    }

    /// Lines about the letters that were skipped or not checked.
    pub fn remarks(&self) -> Vec<String> {
        let skipped = |count, cause| (count > 0).then(|| format!("skipped {} {cause}", counted(count, "dead letter")));
        let unchecked =
            format!("keys were not checked for later records, which needs DescribeConfigs on {}", self.name);
        let remarks = [
            skipped(self.repeated, "whose record an earlier one stands for"),
            skipped(self.superseded, "whose key has a later record"),
            skipped(self.redriven_before, "that another run has redriven"),
            self.is_unchecked.then_some(unchecked),
        ];
        remarks.into_iter().flatten().collect()
    }
}
