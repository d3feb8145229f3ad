//! A few rows of one column of a row group, as the table's current schema types them. Other rows are skipped.

use parquet::basic::Type as Stored;
use parquet::data_type::{
    BoolType, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType, Int32Type, Int64Type,
};

use super::{ParquetError, Projection};
use crate::columns::{Column, Values};
use crate::types::{Leaf, Physical};

/// The most bytes of the selected values. Positions in a column have 32 bits.
const MAX_BYTES: usize = 1 << 30;

struct Selection<'a> {
    group: &'a Projection,
    place: usize,
    positions: &'a [u64],
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
}

impl Projection {
    /// The rows at these ascending positions of the file, from the column at `place`. `None` if the file lacks the leaf, or
    /// has it in a form that is not supported.
    pub(crate) fn select(
        &self,
        place: usize,
        leaf: &Leaf<'_>,
        positions: &[u64],
    ) -> Result<Option<Column>, ParquetError> {
        let levels = [leaf.max_definition(), leaf.max_repetition()];
        let Some(stored) = self.stored(place).filter(|it| [it.max_def_level(), it.max_rep_level()] == levels) else {
            return Ok(None);
        };
        let mut rows = Selection { group: self, place, positions, definitions: Vec::new(), repetitions: Vec::new() };
        let mut data = Vec::new();
        let mut append = |bytes: &[u8]| {
            if data.len() <= MAX_BYTES {
                data.extend_from_slice(bytes);
            }
            data.len() as u32
        };
        let values = match (stored.physical_type(), leaf.primitive.physical()) {
            (Stored::BOOLEAN, Physical::Boolean) => Values::Boolean(rows.read::<BoolType, _>(|it| it)?),
            (Stored::INT32, Physical::Int) => Values::Int(rows.read::<Int32Type, _>(|it| it)?),
            (Stored::INT32, Physical::Long) => Values::Long(rows.read::<Int32Type, _>(i64::from)?),
            (Stored::INT64, Physical::Long) => Values::Long(rows.read::<Int64Type, _>(|it| it)?),
            (Stored::FLOAT, Physical::Float) => Values::Float(rows.read::<FloatType, _>(|it| it)?),
            (Stored::FLOAT, Physical::Double) => Values::Double(rows.read::<FloatType, _>(f64::from)?),
            (Stored::DOUBLE, Physical::Double) => Values::Double(rows.read::<DoubleType, _>(|it| it)?),
            (Stored::BYTE_ARRAY, Physical::Bytes) => {
                let ends = rows.read::<ByteArrayType, _>(|it| append(it.data()))?;
                Values::Bytes { data: data.into(), ends }
            }
            (Stored::FIXED_LEN_BYTE_ARRAY, Physical::Fixed(length)) if stored.type_length() as usize == length => {
                rows.read::<FixedLenByteArrayType, _>(|it| append(it.data()))?;
                Values::Fixed { data: data.into(), length }
            }
            _ => return Ok(None),
        };
        if matches!(&values, Values::Bytes { data, .. } | Values::Fixed { data, .. } if data.len() > MAX_BYTES) {
            return Ok(None);
        }
        Ok(Some(Column { values, definitions: rows.definitions, repetitions: rows.repetitions }))
    }
}

impl Selection<'_> {
    /// Reads the levels, and returns what `convert` makes of each value. A value keeps its page alive until it is converted.
    fn read<T: DataType, V>(&mut self, mut convert: impl FnMut(T::T) -> V) -> Result<Vec<V>, ParquetError> {
        let mut reader = self.group.reader::<T>(self.place)?;
        let mut next = self.group.positions().start;
        let mut values = Vec::new();
        let mut converted = Vec::new();
        for position in self.positions {
            let distance = (position - next) as usize;
            if reader.skip_records(distance)? != distance
                || reader.read_records(1, Some(&mut self.definitions), Some(&mut self.repetitions), &mut values)?.0 != 1
            {
                return Err(ParquetError::Damaged);
            }
            converted.extend(values.drain(..).map(&mut convert));
            next = position + 1;
        }
        Ok(converted)
    }
}
