//! Iceberg's position delete files. Each of ours names the rows of one data file.

use parquet::data_type::{ByteArray, ByteArrayType, Int64Type};

use super::{Codec, ColumnStats, ParquetError, Projection, RowSet, Written, output};
use crate::types::{Field, Primitive, Schema, Type};

/// The field id of the data file's URL.
pub(crate) const DELETED_FILE_ID: i32 = 2_147_483_546;
/// The field id of the row's position in that file.
pub const DELETED_POSITION_ID: i32 = 2_147_483_545;
const ROWS_PER_STEP: usize = 4096;

/// Writes the file that deletes `rows` of the data file at `url`.
pub fn write_deletes(url: &str, rows: &RowSet) -> Result<Written, ParquetError> {
    let field = |id, name, primitive| Field { required: true, ..Field::optional(id, name, Type::Primitive(primitive)) };
    let fields = vec![
        field(DELETED_FILE_ID, "file_path", Primitive::String),
        field(DELETED_POSITION_ID, "pos", Primitive::Long),
    ];
    let schema = Schema { fields, ..Schema::default() };
    let mut output = output::begin(&schema, Codec::Zstd)?;
    let mut group = output.next_row_group()?;
    let count = rows.len() as usize;
    let steps = (0..count).step_by(ROWS_PER_STEP).map(|start| ROWS_PER_STEP.min(count - start));

    let mut column = group.next_column()?.expect("the schema has the URL");
    let urls = vec![ByteArray::from(url); ROWS_PER_STEP.min(count)];
    for step in steps.clone() {
        column.typed::<ByteArrayType>().write_batch(&urls[..step], None, None)?;
    }
    column.close()?;

    let mut column = group.next_column()?.expect("the schema has the position");
    let mut positions = rows.iter().map(u64::cast_signed);
    for step in steps {
        column.typed::<Int64Type>().write_batch(&Vec::from_iter(positions.by_ref().take(step)), None, None)?;
    }
    column.close()?;
    let size_bytes = group.close()?.column(0).compressed_size() as u64;

    let mut written = output::finish(output, &schema)?;
    // Engines find the data file by equal bounds, so these are not shortened.
    let bound = Some(Vec::from(url));
    let stats =
        ColumnStats { size_bytes, values: rows.len(), nulls: 0, nans: None, lower: bound.clone(), upper: bound };
    written.columns.insert(DELETED_FILE_ID, stats);
    Ok(written)
}

/// Adds the rows that a row group deletes from a data file of `file_rows` rows. `group` has [`DELETED_POSITION_ID`].
pub fn read_deletes(group: &Projection, file_rows: u64, deleted: &mut RowSet) -> Result<(), ParquetError> {
    let mut positions = group.cursor::<Int64Type>(0)?;
    for rows in group.steps(ROWS_PER_STEP) {
        for position in positions.read(rows)? {
            let row = position.ok_or(ParquetError::Unfit(DELETED_POSITION_ID))?.cast_unsigned();
            if row < file_rows {
                deleted.insert(row);
            }
        }
    }
    Ok(())
}
