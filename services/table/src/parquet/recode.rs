//! Appends a column of a stored row group to a new one, in the table's current schema, a few pages at a time.

use std::convert::identity;
use std::ops::Range;
use std::sync::Arc;

use parquet::column::reader::{ColumnReader as Reader, ColumnReaderImpl};
use parquet::column::writer::{ColumnWriter as Writer, ColumnWriterImpl};
use parquet::data_type::{DataType, FixedLenByteArray};
use parquet::errors::Result;
use parquet::file::reader::RowGroupReader;
use parquet::schema::types::ColumnDescriptor;
use weir_os::budget;

use super::input::Origin;
use super::schema::unscaled;
use super::{ParquetError, RowSet};

const ROWS_PER_STEP: usize = 2048;

/// The rows of a stored row group that are copied.
pub(super) struct Kept {
    pub(super) count: usize,
    /// The position of the group's first row in its file.
    first_row: u64,
    /// The removed rows of the file, if the group has any.
    removed: Option<Arc<RowSet>>,
}

impl Kept {
    pub(super) fn of(rows: Range<u64>, removed: &Arc<RowSet>) -> Self {
        let all = (rows.end - rows.start) as usize;
        let count = if removed.is_empty() { all } else { rows.clone().filter(|row| !removed.contains(*row)).count() };
        Self { count, first_row: rows.start, removed: (count < all).then(|| removed.clone()) }
    }

    pub(super) fn is_all(&self) -> bool {
        self.removed.is_none()
    }
}

/// The stored column that is read.
struct StoredColumn<'a> {
    origin: &'a Origin,
    kept: &'a Kept,
    /// Its definition level of a value that is not null.
    defined: i16,
}

/// `wanted` describes the column of `writer`.
pub(super) fn append(
    group: &dyn RowGroupReader,
    origin: Option<&Origin>,
    kept: &Kept,
    wanted: &ColumnDescriptor,
    writer: &mut Writer<'_>,
) -> Result<(), ParquetError> {
    let Some(origin) = origin else {
        let (rows, levels) = (kept.count, [0; ROWS_PER_STEP]);
        let mut steps = (0..rows).step_by(ROWS_PER_STEP).map(|start| &levels[..ROWS_PER_STEP.min(rows - start)]);
        return Ok(steps.try_for_each(|levels| write_nulls(writer, levels, levels))?);
    };
    let reader = group.get_column_reader(origin.column)?;
    let stored = group.metadata().column(origin.column).column_descr();
    let source = &StoredColumn { origin, kept, defined: stored.max_def_level() };
    if !origin.has_values {
        return Ok(append_levels(reader, source, writer)?);
    }
    let unfit = || ParquetError::Unfit(wanted.self_type().get_basic_info().id());
    let is_same =
        stored.logical_type_ref() == wanted.logical_type_ref() && stored.type_length() == wanted.type_length();
    let has_more_digits =
        (1..wanted.type_precision()).contains(&stored.type_precision()) && stored.type_scale() == wanted.type_scale();
    if !is_same && !has_more_digits {
        return Err(unfit());
    }
    let decimal = |digits: i128| -> FixedLenByteArray {
        digits.to_be_bytes()[size_of::<i128>() - wanted.type_length() as usize..].to_vec().into()
    };
    Ok(match (reader, writer) {
        (Reader::BoolColumnReader(from), Writer::BoolColumnWriter(to)) => copy(from, source, to, identity),
        (Reader::Int32ColumnReader(from), Writer::Int32ColumnWriter(to)) => copy(from, source, to, identity),
        (Reader::Int32ColumnReader(from), Writer::Int64ColumnWriter(to)) => copy(from, source, to, i64::from),
        (Reader::Int64ColumnReader(from), Writer::Int64ColumnWriter(to)) => copy(from, source, to, identity),
        (Reader::FloatColumnReader(from), Writer::FloatColumnWriter(to)) => copy(from, source, to, identity),
        (Reader::FloatColumnReader(from), Writer::DoubleColumnWriter(to)) => copy(from, source, to, f64::from),
        (Reader::DoubleColumnReader(from), Writer::DoubleColumnWriter(to)) => copy(from, source, to, identity),
        (Reader::ByteArrayColumnReader(from), Writer::ByteArrayColumnWriter(to)) => copy(from, source, to, identity),
        (reader, Writer::FixedLenByteArrayColumnWriter(to)) => match reader {
            Reader::FixedLenByteArrayColumnReader(from) if is_same => copy(from, source, to, identity),
            Reader::FixedLenByteArrayColumnReader(from) => copy(from, source, to, |it| decimal(unscaled(it.data()))),
            Reader::Int32ColumnReader(from) => copy(from, source, to, |digits| decimal(digits.into())),
            Reader::Int64ColumnReader(from) => copy(from, source, to, |digits| decimal(digits.into())),
            _ => return Err(unfit()),
        },
        _ => return Err(unfit()),
    }?)
}

fn copy<S: DataType, T: DataType>(
    from: ColumnReaderImpl<S>,
    source: &StoredColumn<'_>,
    to: &mut ColumnWriterImpl<'_, T>,
    widen: impl Fn(S::T) -> T::T,
) -> Result<()> {
    read(from, source, |values, definitions, repetitions| {
        let values: Vec<_> = values.into_iter().map(&widen).collect();
        to.write_batch(&values, Some(definitions), Some(repetitions)).map(drop)
    })
}

fn append_levels(reader: Reader, source: &StoredColumn<'_>, to: &mut Writer<'_>) -> Result<()> {
    fn typed<S: DataType>(from: ColumnReaderImpl<S>, source: &StoredColumn<'_>, to: &mut Writer<'_>) -> Result<()> {
        read(from, source, |_, definitions, repetitions| write_nulls(to, definitions, repetitions))
    }
    match reader {
        Reader::BoolColumnReader(from) => typed(from, source, to),
        Reader::Int32ColumnReader(from) => typed(from, source, to),
        Reader::Int64ColumnReader(from) => typed(from, source, to),
        Reader::Int96ColumnReader(from) => typed(from, source, to),
        Reader::FloatColumnReader(from) => typed(from, source, to),
        Reader::DoubleColumnReader(from) => typed(from, source, to),
        Reader::ByteArrayColumnReader(from) => typed(from, source, to),
        Reader::FixedLenByteArrayColumnReader(from) => typed(from, source, to),
    }
}

/// Hands whole rows to `take`: their values, and their translated definition and repetition levels.
fn read<S: DataType>(
    mut from: ColumnReaderImpl<S>,
    source: &StoredColumn<'_>,
    mut take: impl FnMut(Vec<S::T>, &[i16], &[i16]) -> Result<()>,
) -> Result<()> {
    let mut next_row = source.kept.first_row;
    loop {
        let (mut values, mut definitions, mut repetitions) = (Vec::new(), Vec::new(), Vec::new());
        let (_, _, levels) =
            from.read_records(ROWS_PER_STEP, Some(&mut definitions), Some(&mut repetitions), &mut values)?;
        if levels == 0 {
            return Ok(());
        }
        // A file leaves out levels that can only be 0.
        definitions.resize(levels, 0);
        repetitions.resize(levels, 0);
        if let Some(removed) = &source.kept.removed {
            let mut are_kept = Vec::with_capacity(levels);
            for level in &repetitions {
                if *level == 0 {
                    next_row += 1;
                }
                are_kept.push(!removed.contains(next_row - 1));
            }
            let mut of_values = definitions.iter().zip(&are_kept).filter(|(level, _)| **level == source.defined);
            values.retain(|_| of_values.next().is_some_and(|(_, is_kept)| *is_kept));
            for levels in [&mut definitions, &mut repetitions] {
                let mut of_levels = are_kept.iter();
                levels.retain(|_| of_levels.next() == Some(&true));
            }
        }
        budget::give_way();
        source.origin.translate(&mut definitions, &mut repetitions);
        take(values, &definitions, &repetitions)?;
    }
}

fn write_nulls(writer: &mut Writer<'_>, definitions: &[i16], repetitions: &[i16]) -> Result<()> {
    let (definitions, repetitions) = (Some(definitions), Some(repetitions));
    match writer {
        Writer::BoolColumnWriter(to) => to.write_batch(&[], definitions, repetitions),
        Writer::Int32ColumnWriter(to) => to.write_batch(&[], definitions, repetitions),
        Writer::Int64ColumnWriter(to) => to.write_batch(&[], definitions, repetitions),
        Writer::Int96ColumnWriter(_) => unreachable!("no type of Iceberg is written as INT96"),
        Writer::FloatColumnWriter(to) => to.write_batch(&[], definitions, repetitions),
        Writer::DoubleColumnWriter(to) => to.write_batch(&[], definitions, repetitions),
        Writer::ByteArrayColumnWriter(to) => to.write_batch(&[], definitions, repetitions),
        Writer::FixedLenByteArrayColumnWriter(to) => to.write_batch(&[], definitions, repetitions),
    }
    .map(drop)
}
