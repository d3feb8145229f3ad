//! From records to columns. The mapping of types is a format: docs/reference/columns.md states it, and `tests/golden.rs` holds it.
//!
//! | file | owns |
//! |---|---|
//! | `tree` | the columns by their sources, and their limits |
//! | `row` | one row while it is added or taken back |
//! | `ours` | the columns for position, time, key and headers |
//! | `rest`, `misfits` | the values that fit no column; their counts |
//! | `scanner`, `literals`, `times`, `json` | JSON, and the inference of its columns |
//! | `trial` | the choice of a new column's type by most of its first values |
//! | `wider` | the types with which a query reads its records again |
//! | `plan`, `plans`, `typed` | the columns of a schema; the values of Avro and Protobuf |
//! | `wrappers`, `payload` | the schemas and the values of Kafka Connect's JSON |
//! | `convert` | logical types, and values for a column of another type |
//! | `value` | the choice between schema, JSON and bytes |
//!
//! A bad record leaves no value and no column behind. Rows know no ids of columns: a catalog gives those later.
//!
//! These parts of the format are not in the manual:
//!
//! - `_timestamp` is null if the record has no time, or a time outside the years 1 to 9999.
//! - With `auto`, broken JSON that begins with `{"` is a bad record, unless the table has held only bytes.
//! - If an object has a key twice, the last counts, but `_rest` may still have the first.
//! - The comment of `_offset` has the version of the mapping. Version 1 had no such comment, and gave Kafka Connect's
//!   wrapper the columns `schema`, a string of JSON, and `payload`. A table that has them keeps filling them.
//! - A record or message without fields is a struct with the boolean `_present`. A type that can only be null has no
//!   column.
//! - Avro: the fields of a union are named by their types.
//! - Protobuf: fields have their declared names, a wrapper such as `Int32Value` is its content, and an enum is its name
//!   or else its number.
//! - JSON Schema: properties that the schema lacks are inferred, and a `date-time` without an offset is UTC. Values are
//!   checked against their columns, not against the schema.
//! - A column that another engine has added is filled by the field of exactly that name, and is made optional.

mod convert;
mod json;
mod literals;
mod misfits;
mod ours;
mod payload;
mod plan;
mod plans;
mod rest;
mod row;
mod scanner;
#[cfg(test)]
mod tests;
mod times;
mod tree;
mod trial;
mod typed;
mod value;
mod wider;
mod wrappers;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

pub use self::convert::{Encoding, days_of, decimal, nanos_of};
pub use self::json::MAX_INNER_FIELDS;
pub use self::misfits::Fit;
use weir_os::budget;

use self::misfits::Misfits;
use self::ours::Ours;
pub(crate) use self::ours::readable;
use self::row::{Bypass, Row, Scratch};
use self::tree::{Kind, Node, ROW, Tree};
pub use self::tree::{MAX_COLUMNS, MAX_DEPTH};
use self::trial::Trial;
pub use self::value::Mode;
use self::value::{Meaning, ValueReader};
use crate::columns::{Batch, Cells, Filled};
pub use crate::entry::BadRecord;
use crate::entry::Entry;
use crate::mask::Mask;
use crate::types::{Declared, Schema, names};

/// Positions in a column have 32 bits.
const MAX_BYTES: usize = 3 << 30;

/// Records that wait to be written, as columns.
pub struct Rows {
    tree: Tree,
    /// The nodes for the table's own columns.
    adopted: Range<usize>,
    mask: Mask,
    ours: Ours,
    values: ValueReader,
    scratch: Scratch,
    /// For each period, the cells of each node that existed at its latest row.
    batches: BTreeMap<Option<i32>, Vec<Cells>>,
    rows: usize,
    value_bytes: usize,
    misfits: Misfits,
    trial: Option<Trial>,
    /// The size of the records that trials have read again.
    reread_bytes: usize,
}

impl Rows {
    /// Starts with the columns of `table`.
    pub fn new(table: &Schema, mask: &Mask, mode: Mode) -> Self {
        let mut tree = Tree::new();
        let ours = Ours::new(&mut tree);
        let first = tree.mark().nodes;
        table.fields.iter().for_each(|field| tree.adopt(ROW, field, None));
        let adopted = first..tree.mark().nodes;
        Self {
            values: ValueReader::new(table, mode, mask, &mut tree),
            tree,
            adopted,
            mask: mask.with_columns(&table.fields),
            ours,
            scratch: Scratch::default(),
            batches: BTreeMap::new(),
            rows: 0,
            value_bytes: 0,
            misfits: Misfits::default(),
            trial: None,
            reread_bytes: 0,
        }
    }

    /// Gives new columns the types that the user has declared. [`Declared::applied_to`] changes those of the table.
    pub fn with_types(mut self, declared: &Declared) -> Self {
        self.tree.declare(declared);
        self
    }

    /// Makes the rows those of a mirror: of a [change event](Entry::is_event), only the fields of `after` become columns.
    pub fn of_mirror(mut self) -> Self {
        self.tree.is_mirror = true;
        self
    }

    /// Adds the columns of a schema, as its first record would.
    pub fn declare(&mut self, schema: &Arc<weir_schema::Schema>, message: &[u32]) -> Result<(), BadRecord> {
        let mark = self.tree.mark();
        let outcome = self.values.declare(schema, message, &mut self.tree, &self.mask);
        self.values.settle(outcome.is_ok());
        self.trial = None;
        outcome.inspect_err(|_| self.tree.go_back(mark))
    }

    /// Adds a row to the batch of `period`. The thread needs [`weir_schema::limits::STACK_BYTES`].
    ///
    /// The caller bounds the periods, and writes the rows before they have 3 GiB.
    pub fn push_in(&mut self, period: Option<i32>, partition: i32, entry: &Entry) -> Result<(), BadRecord> {
        budget::give_way();
        assert!(self.value_bytes < MAX_BYTES, "the rows were not written in time");
        let mark = self.tree.mark();
        let value_bytes = self.value_bytes;
        self.add(period, partition, entry, entry.size_bytes())?;
        if self.trial.is_some() || !self.scratch.misfits.is_empty() || self.tree.mark().nodes > mark.nodes {
            self.review(mark, value_bytes, period, partition, entry);
        }
        Ok(())
    }

    /// Adds a row whose limit follows from `record_bytes`. A reading that fails is repeated if it knows a remedy.
    #[inline]
    fn add(
        &mut self,
        period: Option<i32>,
        partition: i32,
        entry: &Entry,
        record_bytes: usize,
    ) -> Result<(), BadRecord> {
        let cells = self.batches.entry(period).or_default();
        let mut bypass = Bypass::Nothing;
        let outcome = loop {
            let mut row = Row::begin(&mut self.tree, cells, &mut self.scratch, record_bytes, bypass);
            let outcome = self.ours.fill(&mut row, partition, entry, &self.mask);
            let outcome = match outcome.and_then(|()| self.values.read(&mut row, entry, &self.mask)) {
                Ok(Meaning::Delete) => self.ours.mark_deleted(&mut row),
                other => other.map(drop),
            };
            let outcome = row.end(outcome);
            self.values.settle(outcome.is_ok());
            if outcome.is_ok() || self.scratch.remedy <= bypass {
                break outcome;
            }
            bypass = self.scratch.remedy;
        };
        if cells[ROW].count() == 0 {
            self.batches.remove(&period);
        }
        self.value_bytes += outcome?;
        self.rows += 1;
        Ok(())
    }

    /// How well the values of each field have fitted its column, by the field's path. A path that ends in `*` stands for
    /// the values that have no column.
    pub fn fits(&self) -> BTreeMap<String, Fit> {
        self.misfits.fits(&self.tree, |node| self.stored(node))
    }

    /// The number of rows whose value is in the column `_value`.
    pub fn byte_values(&self) -> u64 {
        self.tree.child(ROW, names::VALUE).map_or(0, |node| self.stored(node))
    }

    /// The number of values in a column.
    fn stored(&self, node: usize) -> u64 {
        self.batches.values().filter_map(|cells| cells.get(node)).map(|cells| u64::from(cells.count())).sum()
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        self.rows
    }

    /// Whether there is no row.
    pub fn is_empty(&self) -> bool {
        self.rows == 0
    }

    /// The memory that is in use. One small record can add 16 MiB, so a caller with a budget looks after each.
    /// Not counted are up to 2 MiB of records that are held while new columns get their types.
    pub fn size_bytes(&self) -> usize {
        let node_bytes = 2 * size_of::<Node>() + self.batches.len() * size_of::<Cells>();
        self.value_bytes + self.tree.mark().nodes * node_bytes + self.values.size_bytes()
    }

    /// The number of batches.
    pub fn periods(&self) -> usize {
        self.batches.len()
    }

    /// Whether a field got no column, because of their number, its depth or the length of its name.
    pub fn has_met_limit(&self) -> bool {
        self.tree.has_met_limit
    }

    /// Whether this period has a batch.
    pub fn has_period(&self, period: Option<i32>) -> bool {
        self.batches.contains_key(&period)
    }

    /// The columns that are ours, new, filled or missed, as the schema of a new table. The table's other columns are left out, so
    /// that one that is dropped meanwhile does not come back.
    pub fn schema(&self) -> Schema {
        let mut is_needed = vec![false; self.tree.mark().nodes];
        let mut has_misfits = is_needed.clone();
        for node in (ROW + 1..is_needed.len()).rev() {
            // The items of a list or map have no comment of their own.
            let parent = self.tree[node].parent;
            has_misfits[node] |= self.misfits.has_kept(node);
            has_misfits[parent] |= has_misfits[node] && self.tree[parent].kind != Kind::Struct;
            let is_filled = |cells: &Vec<Cells>| cells.get(node).is_some_and(|cells| cells.count() > 0);
            is_needed[node] |=
                !self.adopted.contains(&node) || has_misfits[node] || self.batches.values().any(is_filled);
            is_needed[parent] |= is_needed[node];
        }
        let needed = Schema { fields: self.tree.fields(ROW, &is_needed, &has_misfits, false), ..Schema::default() };
        Schema::default().union(&needed, 0).expect("a schema without columns conflicts with none")
    }

    /// The batches, in the order of their periods. None is empty.
    pub fn finish(self) -> Vec<Batch> {
        let batches = self.batches.into_iter();
        batches.map(|(period, mut cells)| Batch::new(period, filled(&self.tree, &mut cells, ROW))).collect()
    }
}

fn filled(tree: &Tree, cells: &mut [Cells], node: usize) -> Filled {
    let mut children = tree[node].children.clone();
    children.retain(|&child| cells.get(child).is_some_and(|cells| cells.count() > 0));
    let children = children.iter().map(|&child| (tree[child].source.clone(), filled(tree, cells, child))).collect();
    Filled::new(std::mem::take(&mut cells[node]), children)
}
