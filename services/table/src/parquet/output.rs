//! A file that is being written, and its encodings.
//!
//! Pages are those of Parquet 1, plain or with a dictionary, since every engine reads these on its fast path.

use std::collections::BTreeMap;

use bytes::Bytes;
use parquet::basic::Compression;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::SchemaDescriptor;

use super::deletes::{DELETED_FILE_ID, DELETED_POSITION_ID};
use super::{ColumnStats, ParquetError, checksum, footer, schema, stats};
use crate::types::{Physical, Schema, names};

/// A column whose distinct values exceed this goes on without a dictionary, which spares the hashing of unique values.
const MAX_DICTIONARY_BYTES: usize = 128 * 1024;

pub(super) type Output = SerializedFileWriter<Vec<u8>>;

/// The compression of pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Codec {
    /// None.
    None,
    /// Gzip.
    Gzip,
    /// Zstandard, at its first level.
    Zstd,
}

/// A finished file.
pub struct Written {
    /// Its content.
    pub bytes: Bytes,
    /// The number of its rows.
    pub rows: u64,
    /// The statistics of the leaves outside lists and maps, by field id.
    pub columns: BTreeMap<i32, ColumnStats>,
    /// The start of each row group.
    pub split_offsets: Vec<u64>,
}

pub(super) fn begin(schema: &Schema, codec: Codec) -> Result<Output, ParquetError> {
    let mut properties = WriterProperties::builder()
        .set_compression(match codec {
            Codec::None => Compression::UNCOMPRESSED,
            Codec::Gzip => Compression::GZIP(Default::default()),
            Codec::Zstd => Compression::ZSTD(Default::default()),
        })
        .set_dictionary_page_size_limit(MAX_DICTIONARY_BYTES)
        .set_statistics_enabled(EnabledStatistics::Chunk)
        .set_offset_index_disabled(true)
        .set_key_value_metadata(Some(vec![checksum::blank()]));
    let message = schema::message(schema)?;
    let columns = SchemaDescriptor::new(message.clone());
    for (leaf, column) in schema.leaves().iter().zip(columns.columns()) {
        let is_unique = [names::OFFSET, names::TIMESTAMP, names::VALUE].contains(&leaf.path[0].source())
            || leaf.id == DELETED_POSITION_ID;
        // Java's writer of Parquet 1 gives values of fixed length no dictionary, so readers may not expect one.
        if is_unique || matches!(leaf.primitive.physical(), Physical::Fixed(_)) {
            properties = properties.set_column_dictionary_enabled(column.path().clone(), false);
        }
        // Bounds take two comparisons for each value. No engine filters by the leaves in lists and maps, and the URLs in a
        // delete file are all equal.
        if leaf.id == DELETED_FILE_ID || leaf.path.iter().any(|field| field.kind.is_repeated()) {
            properties = properties.set_column_statistics_enabled(column.path().clone(), EnabledStatistics::None);
        }
    }
    Ok(Output::new(Vec::new(), message, properties.build().into())?)
}

pub(super) fn finish(mut output: Output, schema: &Schema) -> Result<Written, ParquetError> {
    let groups = output.flushed_row_groups();
    let rows = groups.iter().map(|group| group.num_rows() as u64).sum();
    let split_offsets = groups.iter().filter_map(|group| group.file_offset()).map(i64::unsigned_abs).collect();
    let columns = stats::of_file(schema, groups);
    let metadata = output.finish()?;
    let mut bytes = std::mem::take(output.inner_mut());
    footer::correct(&mut bytes, metadata, schema)?;
    checksum::fill_in(&mut bytes);
    bytes.shrink_to_fit();
    Ok(Written { bytes: bytes.into(), rows, columns, split_offsets })
}
