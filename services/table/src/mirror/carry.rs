//! Completes the updates that leave fields unchanged, with the values of their keys' previous rows.
//!
//! The commit's first data file has such rows with their placeholders, and deletes them. The complete rows go into further
//! files of bounded size, since the values can be far larger than the records. Values are copied by column, so they keep
//! their masks. PostgreSQL never leaves out a null: a previous row without the value does not know it, and the update fails.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::take;

use weir_json::Json;

use super::changes::{Changes, Origin};
use super::lineage::{Lineage, Place, RowOrigin, Update};
use crate::columns::{Batch, ByRow, Column, Values};
use crate::parquet::{self, Codec, ParquetError, Projection, Written};
use crate::types::{Leaf, Schema, names};

/// Some rows of the carried columns and of `_rest`, by the ids of their leaves. A leaf that is missing is null.
type Donor = HashMap<i32, ByRow>;
/// The index of a donor, and a row of it.
type Cell = (usize, usize);

/// The index of the donor that has the commit's own batch.
const BATCH: usize = 0;

/// The completion of one commit's updates.
pub struct Carry {
    schema: Schema,
    changes: Changes,
    batch: Batch,
    max_bytes: usize,
    /// The unchanged field that each leaf belongs to, by the leaf's id.
    fields: HashMap<i32, String>,
    rest_id: Option<i32>,
    /// The updates that need a stored row.
    waiting: BTreeMap<Place, Update>,
    donors: Vec<Donor>,
    /// The rows of the next file.
    complete: Vec<Complete>,
    written: Vec<Written>,
    failed: Vec<(Origin, String)>,
}

struct Complete {
    change: usize,
    /// Its row in the batch.
    row: usize,
    cells: Vec<(String, Cell)>,
}

impl Carry {
    /// `batch` has been written. All partitions have been read up to `horizon_micros`. A file ends at `max_bytes` of values.
    pub fn new(lineage: Lineage, schema: Schema, batch: Batch, horizon_micros: i64, max_bytes: usize) -> Self {
        let updates = lineage.updates(horizon_micros);
        let unchanged: BTreeSet<_> = updates.iter().flat_map(|it| &it.fields).map(|(field, _)| field).collect();
        let leaves = schema.leaves();
        let mut fields = HashMap::new();
        for field in unchanged {
            let source = names::outer_source(field);
            let Some(column) = schema.fields.iter().find(|column| column.source() == source) else { continue };
            let own = leaves.iter().filter(|it| it.path[0].id == column.id || it.path[0].is_predecessor_of(column));
            fields.extend(own.map(|leaf| (leaf.id, field.clone())));
        }
        let mut carry = Self {
            rest_id: schema.id_of(names::REST_SOURCE),
            schema,
            changes: lineage.changes,
            batch,
            max_bytes,
            fields,
            waiting: BTreeMap::new(),
            donors: Vec::new(),
            complete: Vec::new(),
            written: Vec::new(),
            failed: Vec::new(),
        };
        let own = carry.leaves().iter().map(|leaf| (leaf.id, ByRow::new(carry.batch.column(leaf), leaf))).collect();
        carry.donors.push(own);
        for update in updates {
            match update
                .fields
                .iter()
                .find_map(|it| if let RowOrigin::Stored(place) = it.1 { Some(place) } else { None })
            {
                Some(place) => drop(carry.waiting.insert(place, update)),
                None => carry.accept(update, None),
            }
        }
        carry
    }

    /// The ids of the columns that [`Self::read`] needs.
    pub fn columns(&self) -> Vec<Option<i32>> {
        self.leaves().iter().map(|leaf| Some(leaf.id)).collect()
    }

    /// The positions of the rows that it needs from the data file with this number.
    pub fn positions(&self, file: usize) -> BTreeSet<u64> {
        self.waiting.range((file, 0)..(file + 1, 0)).map(|((_, position), _)| *position).collect()
    }

    /// Takes the values from a row group of that file.
    pub fn read(&mut self, file: usize, group: &Projection) -> Result<(), ParquetError> {
        let rows = group.positions();
        let updates: Vec<_> = self.waiting.extract_if((file, rows.start)..(file, rows.end), |_, _| true).collect();
        let positions: Vec<_> = updates.iter().map(|((_, position), _)| *position).collect();
        let mut donor = Donor::new();
        let mut place = 0;
        for leaves in self.leaves().chunk_by(|one, other| one.path[0].id == other.path[0].id) {
            let mut columns = Vec::new();
            for leaf in leaves {
                columns.push(group.select(place, leaf, &positions)?.map(|it| (leaf.id, ByRow::new(it, leaf))));
                place += 1;
            }
            // The leaves of one column must agree on its nulls, so the column is taken as a whole or not at all.
            donor.extend(columns.into_iter().collect::<Option<Vec<_>>>().unwrap_or_default());
        }
        self.donors.push(donor);
        for (row, (_, update)) in updates.into_iter().enumerate() {
            self.accept(update, Some((self.donors.len() - 1, row)));
        }
        let held_bytes: usize = self.donors[BATCH + 1..].iter().flat_map(Donor::values).map(ByRow::size_bytes).sum();
        if held_bytes >= self.max_bytes { self.write() } else { Ok(()) }
    }

    /// Writes the rows that are complete as the commit's next data file.
    pub fn write(&mut self) -> Result<(), ParquetError> {
        let rows = take(&mut self.complete);
        if !rows.is_empty() {
            let changes: Vec<_> = rows.iter().map(|it| &self.changes.list[it.change]).collect();
            let mut column_of =
                |leaf: &Leaf<'_>| self.changes.column(&changes, leaf).unwrap_or_else(|| self.column(&rows, leaf));
            let written = parquet::write_columns(&self.schema, Codec::Zstd, &mut column_of)?;
            self.written.push(written);
        }
        for Complete { change, .. } in rows {
            self.changes.unchanged.remove(&change);
            self.changes.list[change].row = Some(self.changes.rows);
            self.changes.rows += 1;
        }
        self.donors.truncate(BATCH + 1);
        Ok(())
    }

    /// Hands out the files that are written, in their order.
    pub fn take_files(&mut self) -> Vec<Written> {
        take(&mut self.written)
    }

    /// Returns the changes, and the updates that have failed, each with a field whose value is unknown. An update without a
    /// complete row has become a delete.
    pub fn finish(mut self) -> (Changes, Vec<(Origin, String)>) {
        take(&mut self.waiting).into_values().for_each(|update| self.accept(update, None));
        for change in take(&mut self.changes.unchanged).into_keys() {
            self.changes.list[change].row = None;
        }
        (self.changes, self.failed)
    }

    fn leaves(&self) -> Vec<Leaf<'_>> {
        let mut leaves = self.schema.leaves();
        leaves.retain(|leaf| self.fields.contains_key(&leaf.id) || Some(leaf.id) == self.rest_id);
        leaves
    }

    /// `stored` has the values of the key's row in the table.
    fn accept(&mut self, Update { change, fields }: Update, stored: Option<Cell>) {
        let mut cells = Vec::new();
        for (field, source) in fields {
            let cell = match source {
                RowOrigin::Batch(row) => Some((BATCH, row)),
                RowOrigin::Stored(_) => stored,
                RowOrigin::Unknown => None,
            };
            match cell.filter(|cell| self.has_value(*cell, &field)) {
                Some(cell) => cells.push((field, cell)),
                None => return self.failed.push((self.changes.list[change].origin, field)),
            }
        }
        let row = self.changes.list[change].row.expect("only an upsert leaves fields unchanged") as usize;
        self.complete.push(Complete { change, row, cells });
    }

    fn has_value(&self, (donor, row): Cell, field: &str) -> bool {
        let is_of_field = |id: &i32| self.fields.get(id).is_some_and(|it| it == field);
        self.donors[donor].iter().any(|(id, column)| is_of_field(id) && !column.is_null(row))
            || self.rest((donor, row)).any(|(name, _)| is_named(name, field))
    }

    fn column(&self, rows: &[Complete], leaf: &Leaf<'_>) -> Column {
        if Some(leaf.id) == self.rest_id {
            let texts: Vec<_> = rows.iter().map(|row| self.joined_rest(row)).collect();
            let values = Values::of_bytes(texts.iter().flatten().map(String::as_bytes));
            let definitions = texts.iter().map(|text| text.is_some().into()).collect();
            return Column { values, definitions, repetitions: Vec::new() };
        }
        let own = ByRow::new(self.batch.column(leaf), leaf);
        let field = self.fields.get(&leaf.id);
        let source = |row: &Complete| match row.cells.iter().find(|(name, _)| Some(name) == field) {
            Some((_, (donor, row))) => Some((self.donors[*donor].get(&leaf.id)?, *row)),
            None => Some((&own, row.row)),
        };
        ByRow::gather(leaf, &Vec::from_iter(rows.iter().map(source)))
    }

    /// The `_rest` of a row, in which the unchanged fields are those of their previous rows.
    fn joined_rest(&self, Complete { row, cells, .. }: &Complete) -> Option<String> {
        let own = self.rest((BATCH, *row)).filter(|(name, _)| !cells.iter().any(|(field, _)| is_named(*name, field)));
        let carried =
            cells.iter().flat_map(|(field, cell)| self.rest(*cell).filter(|(name, _)| is_named(*name, field)));
        let members: Vec<_> =
            own.chain(carried).map(|(name, value)| format!("{}:{}", name.text(), value.text())).collect();
        (!members.is_empty()).then(|| format!("{{{}}}", members.join(",")))
    }

    /// The members of a row's `_rest`.
    fn rest(&self, (donor, row): Cell) -> impl Iterator<Item = (Json<'_>, Json<'_>)> {
        let column = self.rest_id.and_then(|id| self.donors[donor].get(&id));
        column.and_then(|column| Json::parse(column.bytes(row).next()?)).into_iter().flat_map(Json::members)
    }
}

fn is_named(name: Json<'_>, field: &str) -> bool {
    name.as_str().is_some_and(|name| name == field)
}
