//! Finds the rows in a column, and puts a column together from the rows of others.

use std::ops::Range;

use super::{Column, Values};
use crate::types::{Leaf, Physical};

/// A column with the start of each row.
pub(crate) struct ByRow {
    column: Column,
    /// The first level and the first value of each row, and those after the last row.
    starts: Vec<[u32; 2]>,
}

impl ByRow {
    pub(crate) fn new(column: Column, leaf: &Leaf<'_>) -> Self {
        let defined = leaf.max_definition();
        let mut starts = Vec::new();
        let mut values = 0;
        for (index, definition) in column.definitions.iter().enumerate() {
            if column.repetitions.get(index).is_none_or(|level| *level == 0) {
                starts.push([index as u32, values]);
            }
            values += u32::from(*definition == defined);
        }
        starts.push([column.definitions.len() as u32, values]);
        Self { column, starts }
    }

    /// An estimate of its memory.
    pub(crate) fn size_bytes(&self) -> usize {
        let data_bytes = match &self.column.values {
            Values::Bytes { data, .. } | Values::Fixed { data, .. } => data.len(),
            _ => 0,
        };
        data_bytes + self.column.definitions.len() * (size_of::<i64>() + 2 * size_of::<i16>())
    }

    /// Whether the outermost field of its leaf is null in this row.
    pub(crate) fn is_null(&self, row: usize) -> bool {
        self.column.definitions[self.levels(row).start] == 0
    }

    /// The values of a row, if they are strings or bytes.
    pub(crate) fn bytes(&self, row: usize) -> impl Iterator<Item = &[u8]> {
        self.values(row).filter_map(|index| match &self.column.values {
            Values::Bytes { data, ends } => {
                Some(&data[index.checked_sub(1).map_or(0, |before| ends[before]) as usize..ends[index] as usize])
            }
            Values::Fixed { data, length } => Some(&data[index * length..][..*length]),
            _ => None,
        })
    }

    /// The column of `leaf` with these rows of its other columns. `None` is a null.
    pub(crate) fn gather(leaf: &Leaf<'_>, rows: &[Option<(&Self, usize)>]) -> Column {
        let mut definitions = Vec::new();
        let mut repetitions = Vec::new();
        for row in rows {
            definitions
                .extend_from_slice(row.map_or(&[0][..], |(from, row)| &from.column.definitions[from.levels(row)]));
            if leaf.max_repetition() > 0 {
                repetitions
                    .extend_from_slice(row.map_or(&[0][..], |(from, row)| &from.column.repetitions[from.levels(row)]));
            }
        }
        macro_rules! numbers {
            ($kind:ident) => {{
                let mut gathered = Vec::new();
                for (from, row) in rows.iter().flatten() {
                    let Values::$kind(all) = &from.column.values else { unreachable!("the columns are of one leaf") };
                    gathered.extend_from_slice(&all[from.values(*row)]);
                }
                Values::$kind(gathered)
            }};
        }
        let bytes = rows.iter().flatten().flat_map(|(from, row)| from.bytes(*row));
        let values = match leaf.primitive.physical() {
            Physical::Boolean => numbers!(Boolean),
            Physical::Int => numbers!(Int),
            Physical::Long => numbers!(Long),
            Physical::Float => numbers!(Float),
            Physical::Double => numbers!(Double),
            Physical::Bytes => Values::of_bytes(bytes),
            Physical::Fixed(length) => Values::Fixed { data: bytes.flatten().copied().collect(), length },
        };
        Column { values, definitions, repetitions }
    }

    fn levels(&self, row: usize) -> Range<usize> {
        self.starts[row][0] as usize..self.starts[row + 1][0] as usize
    }

    fn values(&self, row: usize) -> Range<usize> {
        self.starts[row][1] as usize..self.starts[row + 1][1] as usize
    }
}

impl Values {
    /// Copies of strings or bytes.
    pub(crate) fn of_bytes<'a>(values: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut data = Vec::new();
        let mut ends = Vec::new();
        for value in values {
            data.extend_from_slice(value);
            ends.push(data.len() as u32);
        }
        Self::Bytes { data: data.into(), ends }
    }
}
