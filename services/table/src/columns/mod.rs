//! Values in memory, and their levels in Parquet.
//!
//! | file | owns |
//! |---|---|
//! | `cells` | the values of one field while rows are added |
//! | `batch` | the rows of one data file |
//! | `levels` | definition and repetition levels |
//! | `by_row` | a column that is put together from the rows of other columns |
//!
//! A null is not stored, so a wide and sparse table costs only its values, and a new column needs no filling. Levels are
//! computed when a file is written, for one column at a time.

mod batch;
mod by_row;
mod cells;
mod levels;

use bytes::Bytes;

pub use self::batch::Batch;
pub(crate) use self::batch::Filled;
pub(crate) use self::by_row::ByRow;
pub(crate) use self::cells::Cells;

/// One leaf of a [`Batch`], as Parquet's column writers take it.
#[derive(Debug, PartialEq)]
pub struct Column {
    /// The values that are not null.
    pub values: Values,
    /// A definition level for each value, each null and each empty list.
    pub definitions: Vec<i16>,
    /// As many repetition levels; none if the leaf is in no list or map.
    pub repetitions: Vec<i16>,
}

/// Values in their [physical type](crate::types::Primitive::physical).
#[derive(Debug, PartialEq)]
pub enum Values {
    /// `BOOLEAN`.
    Boolean(Vec<bool>),
    /// `INT32`.
    Int(Vec<i32>),
    /// `INT64`.
    Long(Vec<i64>),
    /// `FLOAT`.
    Float(Vec<f32>),
    /// `DOUBLE`.
    Double(Vec<f64>),
    /// `BYTE_ARRAY`.
    Bytes {
        /// All values, one after the other.
        data: Bytes,
        /// The end of each in `data`.
        ends: Vec<u32>,
    },
    /// `FIXED_LEN_BYTE_ARRAY`. A decimal is big endian.
    Fixed {
        /// All values, one after the other.
        data: Bytes,
        /// The bytes of each.
        length: usize,
    },
}
