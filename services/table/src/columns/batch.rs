//! The rows of one data file.

use std::collections::HashMap;

use bytes::Bytes;

use super::levels::Levels;
use super::{Cells, Column, Values};
use crate::types::{Leaf, Physical, Primitive};

/// Rows of one period of time. They know their columns by source, and get ids from the schema that they are written with.
pub struct Batch {
    period: Option<i32>,
    root: Filled,
}

/// A field to which no more values are added.
#[derive(Default)]
pub(crate) struct Filled {
    cells: Cells,
    /// The bytes of `cells`, which columns share.
    data: Bytes,
    children: HashMap<String, Filled>,
}

impl Batch {
    pub(crate) fn new(period: Option<i32>, root: Filled) -> Self {
        Self { period, root }
    }

    /// The period under which its rows were added.
    pub fn period(&self) -> Option<i32> {
        self.period
    }

    /// The number of rows.
    pub fn rows(&self) -> usize {
        self.root.cells.count() as usize
    }

    /// The values of a leaf of a schema that [holds](crate::types::Schema::union) these rows. Leaves that the rows do
    /// not know are null.
    pub fn column(&self, leaf: &Leaf<'_>) -> Column {
        let absent = Filled::default();
        let mut levels = Levels::new(self.rows());
        let mut filled = &self.root;
        for field in &leaf.path {
            filled = filled.children.get(field.source()).unwrap_or(&absent);
            if !field.required {
                levels.enter_optional(&filled.cells);
            }
            if field.kind.is_repeated() {
                levels.enter_repeated(&filled.cells);
            }
        }
        Column {
            values: filled.values(leaf.primitive),
            definitions: levels.definitions,
            repetitions: levels.repetitions,
        }
    }
}

impl Filled {
    pub(crate) fn new(mut cells: Cells, children: HashMap<String, Self>) -> Self {
        Self { data: std::mem::take(&mut cells.data).into(), cells, children }
    }

    fn values(&self, primitive: Primitive) -> Values {
        let is_decimal = matches!(primitive, Primitive::Decimal { .. });
        let decimals = self.data.as_chunks::<16>().0.iter();
        let words = self.cells.words.iter();
        match primitive.physical() {
            Physical::Int if is_decimal => Values::Int(decimals.map(|it| i128::from_be_bytes(*it) as i32).collect()),
            Physical::Long if is_decimal => Values::Long(decimals.map(|it| i128::from_be_bytes(*it) as i64).collect()),
            Physical::Fixed(length) if is_decimal => {
                Values::Fixed { data: decimals.flat_map(|it| &it[it.len() - length..]).copied().collect(), length }
            }
            Physical::Boolean => Values::Boolean(words.map(|word| *word != 0).collect()),
            Physical::Int => Values::Int(words.map(|word| *word as i32).collect()),
            Physical::Long => Values::Long(self.cells.words.clone()),
            Physical::Float => Values::Float(words.map(|word| f64::from_bits(*word as u64) as f32).collect()),
            Physical::Double => Values::Double(words.map(|word| f64::from_bits(*word as u64)).collect()),
            Physical::Bytes => Values::Bytes { data: self.data.clone(), ends: self.cells.ends.clone() },
            Physical::Fixed(length) => Values::Fixed { data: self.data.clone(), length },
        }
    }
}
