//! The row groups of a merged file. Small ones wait, still compressed, until they make up a large one. A large one stays
//! as it is, and its unchanged columns are copied without decoding. So a merge does not keep the order of the rows.

use std::mem;
use std::sync::Arc;

use bytes::Bytes;
use parquet::column::writer::ColumnCloseResult;
use parquet::file::metadata::{ColumnChunkMetaData, RowGroupMetaData};
use parquet::file::reader::FileReader;

use super::input::Input;
use super::output::{self, Output};
use super::recode::{self, Kept};
use super::{Codec, ParquetError, RowSet, Written};
use crate::types::Schema;

/// A row group is full with this many rows, or this many bytes before compression. With half of either it is large.
const FULL_ROWS: i64 = 512 * 1024;
const FULL_BYTES: i64 = 32 * 1024 * 1024;
/// The memory of waiting files at which they are written, even if their row group is not full.
const MAX_WAITING_BYTES: usize = 16 * 1024 * 1024;

/// Joins files that Weir has written. Beside its output and the newest input, it holds up to 16 MiB of earlier inputs.
pub struct Merge {
    schema: Schema,
    output: Output,
    waiting: Waiting,
}

#[derive(Default)]
struct Waiting {
    groups: Vec<Group>,
    rows: i64,
    plain_bytes: i64,
    held_bytes: usize,
}

struct Group {
    input: Arc<Input>,
    index: usize,
    kept: Kept,
}

impl Merge {
    /// `schema` must be at least as new as each input: a column that it lacks counts as dropped.
    pub fn new(schema: &Schema) -> Result<Self, ParquetError> {
        Ok(Self { schema: schema.clone(), output: output::begin(schema, Codec::Zstd)?, waiting: Waiting::default() })
    }

    /// Makes room for an output of about this size, so that it is not copied again and again while it grows.
    pub fn reserve(&mut self, bytes: usize) {
        self.output.inner_mut().reserve(bytes + bytes / 8);
    }

    /// Adds the rows of a file. After an error the merge must be dropped.
    pub fn add(&mut self, file: Bytes) -> Result<(), ParquetError> {
        self.add_without(file, RowSet::default())
    }

    /// The same without the `removed` rows. Only the row groups that have such a row must be decoded.
    pub fn add_without(&mut self, file: Bytes, removed: RowSet) -> Result<(), ParquetError> {
        let input = Arc::new(Input::open(file)?);
        let removed = Arc::new(removed);
        let mut first_row = 0;
        let mut is_held = false;
        for (index, metadata) in input.reader.metadata().row_groups().iter().enumerate() {
            let kept = Kept::of(first_row..first_row + metadata.num_rows() as u64, &removed);
            first_row += metadata.num_rows() as u64;
            if kept.count == 0 {
                continue;
            }
            let rows = kept.count as i64;
            let plain_bytes =
                (i128::from(metadata.total_byte_size()) * i128::from(rows) / i128::from(metadata.num_rows())) as i64;
            let group = Group { input: input.clone(), index, kept };
            if rows >= FULL_ROWS / 2 || plain_bytes >= FULL_BYTES / 2 {
                self.write_group(&[group])?;
                continue;
            }
            self.waiting.groups.push(group);
            self.waiting.rows += rows;
            self.waiting.plain_bytes += plain_bytes;
            is_held = self.waiting.rows < FULL_ROWS && self.waiting.plain_bytes < FULL_BYTES;
            if !is_held {
                self.write_waiting()?;
            }
        }
        if is_held {
            self.waiting.held_bytes += input.size_bytes();
        }
        if self.waiting.held_bytes > MAX_WAITING_BYTES { self.write_waiting() } else { Ok(()) }
    }

    /// Ends the file.
    pub fn finish(mut self) -> Result<Written, ParquetError> {
        self.write_waiting()?;
        output::finish(self.output, &self.schema)
    }

    fn write_waiting(&mut self) -> Result<(), ParquetError> {
        let groups = mem::take(&mut self.waiting).groups;
        if groups.is_empty() { Ok(()) } else { self.write_group(&groups) }
    }

    fn write_group(&mut self, groups: &[Group]) -> Result<(), ParquetError> {
        let readers = groups.iter().map(|group| group.input.reader.get_row_group(group.index));
        let readers = readers.collect::<Result<Vec<_>, _>>()?;
        let columns = self.output.schema_descr().columns().to_vec();
        let mut merged = self.output.next_row_group()?;
        for (leaf, wanted) in self.schema.leaves().iter().zip(columns) {
            if let ([group], [reader]) = (groups, &readers[..])
                && group.kept.is_all()
                && let Some(origin) = group.input.origin(leaf)?
                && let chunk = reader.metadata().column(origin.column)
                && *chunk.column_descr() == *wanted
                // `footer` takes the statistics from some chunks, but the manifest needs them.
                && (chunk.statistics().is_some() || wanted.max_rep_level() > 0)
            {
                merged.append_column(&group.input.bytes, unchanged(reader.metadata(), chunk))?;
                continue;
            }
            let mut writer = merged.next_column()?.expect("each leaf has a column");
            for (group, reader) in groups.iter().zip(&readers) {
                recode::append(&**reader, group.input.origin(leaf)?.as_ref(), &group.kept, &wanted, writer.untyped())?;
            }
            writer.close()?;
        }
        merged.close()?;
        Ok(())
    }
}

fn unchanged(group: &RowGroupMetaData, chunk: &ColumnChunkMetaData) -> ColumnCloseResult {
    ColumnCloseResult {
        bytes_written: chunk.compressed_size() as u64,
        rows_written: group.num_rows() as u64,
        metadata: chunk.clone(),
        bloom_filter: None,
        column_index: None,
        offset_index: None,
    }
}
