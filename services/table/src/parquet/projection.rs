//! A few outermost columns of a file of any writer, read by ranges: first the footer, then the chunks of one row group.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parquet::column::reader::ColumnReaderImpl;
use parquet::data_type::{ByteArray, ByteArrayType, DataType, Int32Type, Int64Type};
use parquet::errors::ParquetError as LibraryError;
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData, ParquetMetaDataReader, RowGroupMetaData};
use parquet::file::reader::{ChunkReader, Length};
use parquet::file::serialized_reader::SerializedPageReader;
use parquet::schema::types::ColumnDescriptor;

use super::ParquetError;

/// The footer's length and the magic bytes, with which a file ends.
const TRAILER_BYTES: usize = 8;
const ROWS_PER_VISIT: usize = 4096;

/// The metadata of a file.
pub struct Footer(ParquetMetaData);

impl Footer {
    /// The number of bytes at the end of a file that [`Self::parse`] needs. `tail` has at least the last eight.
    pub fn length(tail: &[u8]) -> Result<u64, ParquetError> {
        let length = tail.strip_suffix(b"PAR1").and_then(<[u8]>::last_chunk).ok_or(ParquetError::Damaged)?;
        Ok(u64::from(u32::from_le_bytes(*length)) + TRAILER_BYTES as u64)
    }

    /// Reads the end of a file.
    pub fn parse(tail: &[u8]) -> Result<Self, ParquetError> {
        let start = tail.len().checked_sub(Self::length(tail)? as usize).ok_or(ParquetError::Damaged)?;
        Ok(Self(ParquetMetaDataReader::decode_metadata(&tail[start..tail.len() - TRAILER_BYTES])?))
    }

    /// The columns with these field ids, in each row group. A column that the file lacks is null.
    pub fn project(&self, ids: &[Option<i32>]) -> Result<Vec<Projection>, ParquetError> {
        let mut next_row = 0_u64;
        let project = |group: &RowGroupMetaData| {
            let first_row = next_row;
            next_row = next_row.saturating_add_signed(group.num_rows());
            let find = |id: &Option<i32>| group.columns().iter().find(|it| id.is_some() && id_of(it) == *id);
            Ok(Projection {
                first_row,
                rows: group.num_rows().try_into().map_err(|_| ParquetError::Damaged)?,
                has_ids: group.columns().iter().any(|column| id_of(column).is_some()),
                chunks: ids.iter().map(|id| find(id).map(Chunk::of).transpose()).collect::<Result<_, _>>()?,
            })
        };
        self.0.row_groups().iter().map(project).collect()
    }
}

/// Some columns of one row group.
pub struct Projection {
    first_row: u64,
    rows: usize,
    /// Whether the file has field ids. Without them, engines find its columns by name.
    has_ids: bool,
    chunks: Vec<Option<Chunk>>,
}

#[derive(Clone)]
struct Chunk {
    metadata: ColumnChunkMetaData,
    range: Range<u64>,
    bytes: Bytes,
}

impl Projection {
    /// The positions of its rows in the file.
    pub fn positions(&self) -> Range<u64> {
        self.first_row..self.first_row.saturating_add(self.rows as u64)
    }

    /// The parts of the file that it needs.
    pub fn ranges(&self) -> Vec<Range<u64>> {
        self.chunks.iter().flatten().map(|chunk| chunk.range.clone()).collect()
    }

    /// Takes the content of those parts.
    pub fn fill(&mut self, parts: Vec<Bytes>) {
        self.chunks.iter_mut().flatten().zip(parts).for_each(|(chunk, bytes)| chunk.bytes = bytes);
    }

    /// Calls `visit` for each row of the first column, which has strings.
    pub fn visit_texts(&self, visit: &mut dyn FnMut(Option<&[u8]>)) -> Result<(), ParquetError> {
        self.visit::<ByteArrayType>(|text| visit(text.map(ByteArray::data)))
    }

    /// The same for a column of 64-bit integers or times.
    pub fn visit_numbers(&self, visit: &mut dyn FnMut(Option<i64>)) -> Result<(), ParquetError> {
        self.visit::<Int64Type>(|number| visit(number.copied()))
    }

    /// Calls `visit` for each row that has a partition and an offset in the first two columns. The third has its time.
    pub fn visit_places(&self, visit: &mut dyn FnMut(i32, i64, Option<i64>)) -> Result<(), ParquetError> {
        let mut partitions =
            if self.has_ids { self.cursor::<Int32Type>(0)? } else { return Err(ParquetError::Foreign) };
        let mut offsets = self.cursor::<Int64Type>(1)?;
        let mut times = self.cursor::<Int64Type>(2)?;
        for rows in self.steps(ROWS_PER_VISIT) {
            for ((partition, offset), time) in partitions.read(rows)?.zip(offsets.read(rows)?).zip(times.read(rows)?) {
                if let Some((&partition, &offset)) = partition.zip(offset) {
                    visit(partition, offset, time.copied());
                }
            }
        }
        Ok(())
    }

    fn visit<T: DataType>(&self, mut visit: impl FnMut(Option<&T::T>)) -> Result<(), ParquetError> {
        let mut cursor = if self.has_ids { self.cursor::<T>(0)? } else { return Err(ParquetError::Foreign) };
        self.steps(ROWS_PER_VISIT).try_for_each(|rows| cursor.read(rows).map(|values| values.for_each(&mut visit)))
    }

    /// Divides its rows into steps of at most `most`.
    pub(crate) fn steps(&self, most: usize) -> impl Iterator<Item = usize> {
        (0..self.rows).step_by(most).map(move |start| most.min(self.rows - start))
    }

    /// Begins to read the column at this place of the projection.
    pub(crate) fn cursor<T: DataType>(&self, place: usize) -> Result<Cursor<T>, ParquetError> {
        let mut cursor = Cursor { reader: None, defined: 1, values: Vec::new(), definitions: Vec::new() };
        if let Some(Chunk { metadata, .. }) = &self.chunks[place] {
            let column = metadata.column_descr();
            if column.physical_type() != T::get_physical_type() || column.max_rep_level() > 0 {
                return Err(ParquetError::Unfit(id_of(metadata).unwrap_or_default()));
            }
            cursor.defined = column.max_def_level();
            cursor.reader = Some(self.reader(place)?);
        }
        Ok(cursor)
    }

    /// The stored form of the column at this place, if the file has it.
    pub(super) fn stored(&self, place: usize) -> Option<&ColumnDescriptor> {
        Some(self.chunks[place].as_ref()?.metadata.column_descr())
    }

    /// The reader of a column that is stored with the physical type `T`.
    pub(super) fn reader<T: DataType>(&self, place: usize) -> Result<ColumnReaderImpl<T>, ParquetError> {
        let chunk = self.chunks[place].as_ref().expect("the caller has found the column");
        let pages = SerializedPageReader::new(Arc::new(chunk.clone()), &chunk.metadata, self.rows, None)?;
        Ok(ColumnReaderImpl::new(chunk.metadata.column_descr_ptr(), Box::new(pages)))
    }
}

/// The values of one column, a few at a time.
pub(crate) struct Cursor<T: DataType> {
    reader: Option<ColumnReaderImpl<T>>,
    /// The definition level of a value that is not null.
    defined: i16,
    values: Vec<T::T>,
    definitions: Vec<i16>,
}

impl<T: DataType> Cursor<T> {
    /// Returns exactly `rows` values.
    pub(crate) fn read(&mut self, rows: usize) -> Result<impl Iterator<Item = Option<&T::T>>, ParquetError> {
        self.values.clear();
        self.definitions.clear();
        if let Some(reader) = &mut self.reader
            && reader.read_records(rows, Some(&mut self.definitions), None, &mut self.values)?.0 != rows
        {
            return Err(ParquetError::Damaged);
        }
        // A file leaves out levels that can only be 0.
        self.definitions.resize(rows, 0);
        let defined = self.defined;
        let mut values = self.values.iter();
        Ok(self.definitions.iter().map(move |level| if *level == defined { values.next() } else { None }))
    }
}

impl Chunk {
    fn of(metadata: &ColumnChunkMetaData) -> Result<Self, ParquetError> {
        let start = metadata.dictionary_page_offset().unwrap_or(metadata.data_page_offset());
        let [Ok(start), Ok(length)] = [start, metadata.compressed_size()].map(u64::try_from) else {
            return Err(ParquetError::Damaged);
        };
        Ok(Self { metadata: metadata.clone(), range: start..start + length, bytes: Bytes::new() })
    }

    fn within(&self, place: u64) -> Result<u64, LibraryError> {
        place.checked_sub(self.range.start).ok_or_else(|| LibraryError::EOF("a page is outside its column".to_owned()))
    }
}

impl Length for Chunk {
    fn len(&self) -> u64 {
        self.range.end
    }
}

impl ChunkReader for Chunk {
    type T = <Bytes as ChunkReader>::T;

    fn get_read(&self, start: u64) -> Result<Self::T, LibraryError> {
        self.bytes.get_read(self.within(start)?)
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes, LibraryError> {
        self.bytes.get_bytes(self.within(start)?, length)
    }
}

fn id_of(chunk: &ColumnChunkMetaData) -> Option<i32> {
    let info = chunk.column_descr().self_type().get_basic_info();
    info.has_id().then(|| info.id())
}
