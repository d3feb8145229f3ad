//! Corrects the library's footer where it is right by the specification, and wrong in a common reader.
//!
//! - The library gives floats `IEEE_754_TOTAL_ORDER`, with which older readers in Rust reject the whole file. They get the
//!   order of their type instead. Bounds in that order say nothing of NaN, so a chunk with one has none.
//! - Iceberg's Java library compares UUIDs as signed numbers, and would skip their rows. They have no bounds.

use parquet::file::metadata::{ParquetMetaData, ParquetMetaDataWriter};
use parquet::file::statistics::Statistics;

use super::ParquetError;
use crate::types::{Primitive, Schema};

/// A file ends with the length of its footer and `PAR1`.
const TAIL_BYTES: usize = 8;
/// The union `ColumnOrder` in Thrift's compact protocol: the header of its field, and two ends of structs.
const TYPE_DEFINED_ORDER: [u8; 3] = [0x1C, 0, 0];
const TOTAL_ORDER: [u8; 3] = [0x2C, 0, 0];

/// `metadata` is the present footer of `file`.
pub(super) fn correct(file: &mut Vec<u8>, metadata: ParquetMetaData, schema: &Schema) -> Result<(), ParquetError> {
    let leaves = schema.leaves();
    let mut metadata = metadata.into_builder();
    let mut groups = metadata.take_row_groups();
    let mut has_changed = false;
    for (chunk, leaf) in groups.iter_mut().flat_map(|group| group.columns_mut().iter_mut().zip(&leaves)) {
        let misleads = |stats: &Statistics| leaf.primitive == Primitive::Uuid || stats.nan_count_opt() > Some(0);
        if chunk.statistics().is_some_and(misleads) {
            *chunk = chunk.clone().into_builder().clear_statistics().build()?;
            has_changed = true;
        }
    }
    if has_changed {
        let tail = file.len() - TAIL_BYTES;
        let length = file[tail..].first_chunk().expect("the tail has a length");
        file.truncate(tail - u32::from_le_bytes(*length) as usize);
        ParquetMetaDataWriter::new(&mut *file, &metadata.set_row_groups(groups).build()).finish()?;
    }

    // The list of orders is the footer's last field, before the byte that ends it.
    let end = file.len() - TAIL_BYTES - 1;
    for order in file[..end].as_rchunks_mut().1.iter_mut().rev().take(leaves.len()) {
        assert!([TYPE_DEFINED_ORDER, TOTAL_ORDER].contains(order), "the footer ends with the orders of its columns");
        *order = TYPE_DEFINED_ORDER;
    }
    Ok(())
}
