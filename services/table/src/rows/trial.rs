//! Chooses the type of a new column by most of its first values, and not by the very first.
//!
//! The record that makes an inferred column begins a trial, which holds copies of that record and the next ones. If
//! another type turns out to be better, their rows are taken back and read again. The rows keep their order.
//! A column of whole numbers that meets a fraction becomes a double also after its trial, as long as no file has it.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;

use super::misfits::{Misfit, Misfits};
use super::tree::{Kind, Mark, Origin, ROW};
use super::{Rows, literals, row};
use crate::columns::Cells;
use crate::entry::Entry;
use crate::types::Primitive;

/// The most memory in the records of a trial.
const MAX_TRIAL_BYTES: usize = 2 << 20;
/// The most bytes that one buffer of rows reads again.
const MAX_REREAD_BYTES: usize = 32 << 20;
/// The most changes of one column's type in a trial.
const MAX_CHANGES: usize = 4;
const LONG: Kind = Kind::Primitive(Primitive::Long);
const DOUBLE: Kind = Kind::Primitive(Primitive::Double);

pub(super) struct Trial {
    /// The state before its first record.
    mark: Mark,
    rows: usize,
    value_bytes: usize,
    misfits: Misfits,
    /// The records with their periods and partitions.
    records: Vec<(Option<i32>, i32, Entry)>,
    size_bytes: usize,
    changes: HashMap<Vec<String>, usize>,
}

impl Rows {
    /// Counts the misfits of the latest row, which began at `mark` and `value_bytes`, and acts on them.
    #[cold]
    pub(super) fn review(
        &mut self,
        mark: Mark,
        value_bytes: usize,
        period: Option<i32>,
        partition: i32,
        entry: &Entry,
    ) {
        let is_inferred = |node: usize| self.tree[node].origin == Origin::Inferred;
        let doubted = self.scratch.misfits.iter().filter_map(|misfit| match *misfit {
            Misfit::Kept { node, found } | Misfit::AsText { node, found } => is_inferred(node).then_some((node, found)),
            Misfit::Empty { .. } | Misfit::NoColumn { .. } => None,
        });
        let has_doubt = doubted.clone().next().is_some();
        let needs_trial = (mark.nodes..self.tree.mark().nodes).any(is_inferred)
            || doubted.into_iter().any(|(node, found)| self.tree[node].kind == LONG && found == DOUBLE);

        let size_bytes = entry.size_bytes();
        let may_go_on = size_bytes <= MAX_TRIAL_BYTES && self.reread_bytes < MAX_REREAD_BYTES;
        let mut trial = self.trial.take().filter(|trial| may_go_on && trial.size_bytes + size_bytes <= MAX_TRIAL_BYTES);
        if trial.is_none() && needs_trial && may_go_on {
            let misfits = self.misfits.clone();
            trial = Some(Trial {
                mark,
                rows: self.rows - 1,
                value_bytes,
                misfits,
                records: Vec::new(),
                size_bytes: 0,
                changes: HashMap::new(),
            });
        }
        self.count_misfits();
        let Some(mut trial) = trial else { return };
        trial.records.push((period, partition, copied(entry)));
        trial.size_bytes += size_bytes;
        while has_doubt && self.reread_bytes < MAX_REREAD_BYTES {
            let earlier = self.tree.preferred.clone();
            if !self.choose_types(&mut trial) {
                break;
            }
            if !self.read_again(&trial) {
                // A part that was kept unread has turned out to be broken.
                self.tree.preferred = earlier;
                assert!(self.read_again(&trial), "these records were read with these types before");
                return;
            }
        }
        self.trial = Some(trial);
    }

    fn count_misfits(&mut self) {
        self.scratch.misfits.iter().for_each(|misfit| self.misfits.add(*misfit));
    }

    /// Returns whether a column is to have another type.
    fn choose_types(&mut self, trial: &mut Trial) -> bool {
        let mut is_changed = false;
        for node in self.misfits.nodes() {
            let has = self.tree[node].kind;
            if self.tree[node].origin != Origin::Inferred {
                continue;
            }
            let wider = self.misfits.numbers(node).filter(|_| has == LONG);
            let wider = wider.filter(|wider| *wider != DOUBLE || self.are_doubles(node));
            if node < trial.mark.nodes {
                if wider == Some(DOUBLE) {
                    self.words(node).for_each(|word| *word = (*word as f64).to_bits() as i64);
                    self.tree.settle(node, DOUBLE);
                    is_changed = true;
                } else if has == LONG && self.misfits.numbers(node) == Some(DOUBLE) {
                    self.tree.settle(node, LONG);
                }
            } else if let Some(better) =
                self.misfits.majority(node, self.stored(node)).or(wider).filter(|it| *it != has)
            {
                let lineage = self.tree.lineage(node);
                let changes = trial.changes.entry(lineage.clone()).or_default();
                if *changes < MAX_CHANGES {
                    *changes += 1;
                    self.tree.preferred.insert(lineage, better);
                    is_changed = true;
                }
            }
        }
        is_changed
    }

    /// Whether doubles can hold all values of a column of longs.
    fn are_doubles(&mut self, node: usize) -> bool {
        self.words(node).all(|word| literals::exact_double((*word).into()).is_some())
    }

    fn words(&mut self, node: usize) -> impl Iterator<Item = &mut i64> {
        self.batches.values_mut().filter_map(move |cells| cells.get_mut(node)).flat_map(Cells::words_mut)
    }

    /// Replaces the rows of the trial. Returns false if a record has failed, after which only another call may follow.
    fn read_again(&mut self, trial: &Trial) -> bool {
        let mut taken_back = BTreeMap::<_, u32>::new();
        let added = &trial.records[..self.rows - trial.rows];
        added.iter().for_each(|(period, ..)| *taken_back.entry(*period).or_default() += 1);
        for (period, rows) in taken_back {
            let cells = self.batches.get_mut(&period).expect("each row has a batch");
            cells.resize_with(self.tree.mark().nodes, Cells::default);
            let slot = cells[ROW].count() - rows;
            row::truncate(&self.tree, cells, ROW, slot);
        }
        self.tree.go_back(trial.mark);
        self.values.unbind();
        self.rows = trial.rows;
        self.value_bytes = trial.value_bytes;
        self.misfits = trial.misfits.clone();
        self.reread_bytes += trial.size_bytes;
        trial.records.iter().all(|(period, partition, entry)| {
            // A row that was within its limit must not fail for a few more bytes.
            self.add(*period, *partition, entry, entry.size_bytes() + MAX_TRIAL_BYTES)
                .inspect(|()| self.count_misfits())
                .is_ok()
        })
    }
}

/// A copy that does not keep the buffer of a whole fetch alive.
fn copied(entry: &Entry) -> Entry {
    let mut copy = entry.clone();
    let headers = copy.record.headers.iter_mut().flat_map(|(name, value)| std::iter::once(name).chain(value));
    for bytes in headers.chain(&mut copy.record.key).chain(&mut copy.record.value) {
        *bytes = Bytes::copy_from_slice(bytes);
    }
    copy
}
