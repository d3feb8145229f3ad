//! From rows in memory to a file of one row group. Only one column at a time has its levels in memory.

use parquet::column::writer::ColumnWriterImpl;
use parquet::data_type::{
    BoolType, ByteArray, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType, Int32Type, Int64Type,
};
use parquet::file::writer::SerializedColumnWriter;
use weir_os::budget;

use super::{Codec, ParquetError, Written, output};
use crate::columns::{Batch, Column, Values};
use crate::types::{Leaf, Schema};

/// The levels that are handed over at once, in one slice of the [`budget`].
/// The library wants 32 bytes for each string, however short.
const LEVELS_PER_STEP: usize = 1024;

/// Writes `batch` with the columns and ids of a schema that [holds](Schema::union) its rows.
pub fn write(schema: &Schema, batch: &Batch, codec: Codec) -> Result<Written, ParquetError> {
    write_columns(schema, codec, &mut |leaf| batch.column(leaf))
}

pub(crate) fn write_columns(
    schema: &Schema,
    codec: Codec,
    column_of: &mut dyn FnMut(&Leaf<'_>) -> Column,
) -> Result<Written, ParquetError> {
    let mut output = output::begin(schema, codec)?;
    let mut group = output.next_row_group()?;
    for leaf in schema.leaves() {
        let mut writer = group.next_column()?.expect("each leaf has a column");
        write_column(&mut writer, &column_of(&leaf))?;
        writer.close()?;
    }
    group.close()?;
    output::finish(output, schema)
}

fn write_column(writer: &mut SerializedColumnWriter<'_>, column: &Column) -> parquet::errors::Result<()> {
    match &column.values {
        Values::Boolean(values) => in_steps(writer.typed::<BoolType>(), column, values.iter().copied()),
        Values::Int(values) => in_steps(writer.typed::<Int32Type>(), column, values.iter().copied()),
        Values::Long(values) => in_steps(writer.typed::<Int64Type>(), column, values.iter().copied()),
        Values::Float(values) => in_steps(writer.typed::<FloatType>(), column, values.iter().copied()),
        Values::Double(values) => in_steps(writer.typed::<DoubleType>(), column, values.iter().copied()),
        Values::Bytes { data, ends } => {
            let spans = [0].iter().chain(ends).zip(ends).map(|(start, end)| *start as usize..*end as usize);
            in_steps(writer.typed::<ByteArrayType>(), column, spans.map(|span| data.slice(span).into()))
        }
        Values::Fixed { data, length } => {
            let values = data.chunks(*length).map(|value| ByteArray::from(data.slice_ref(value)).into());
            in_steps(writer.typed::<FixedLenByteArrayType>(), column, values)
        }
    }
}

fn in_steps<T: DataType>(
    writer: &mut ColumnWriterImpl<'_, T>,
    Column { definitions, repetitions, .. }: &Column,
    mut values: impl Iterator<Item = T::T>,
) -> parquet::errors::Result<()> {
    let defined = writer.get_descriptor().max_def_level();
    let (mut start, mut step) = (0, Vec::new());
    while start < definitions.len() {
        budget::give_way();
        let mut end = definitions.len().min(start + LEVELS_PER_STEP);
        // A step holds whole rows.
        end += repetitions.iter().skip(end).take_while(|level| **level > 0).count();
        let levels = &definitions[start..end];
        step.clear();
        step.extend(values.by_ref().take(levels.iter().filter(|level| **level == defined).count()));
        writer.write_batch(&step, Some(levels), repetitions.get(start..end))?;
        start = end;
    }
    Ok(())
}
