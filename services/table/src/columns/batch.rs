//! The rows of one data file.

use std::collections::HashMap;

use bytes::Bytes;
use weir_os::budget;

use super::levels::Levels;
use super::{Cells, Column, Values};
use crate::types::{Leaf, Physical, Primitive};

/// The rows of one file. They know their columns by source, and get ids from the schema that they are written with.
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

/// The destination of a slot in a split.
#[derive(Clone, Copy)]
struct Place {
    part: u16,
    slot: u32,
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

    /// Divides the rows into `parts` batches, some of which may be empty. `owners` has the part of each row. The values
    /// are copied and freed one column at a time.
    pub(crate) fn split(self, owners: &[u16], parts: usize) -> Vec<Self> {
        let mut counts = vec![0; parts];
        let place = |part: &u16| {
            counts[usize::from(*part)] += 1;
            Place { part: *part, slot: counts[usize::from(*part)] - 1 }
        };
        let places: Vec<_> = owners.iter().map(place).collect();
        self.root.split(&places, parts).into_iter().map(|root| Self { period: self.period, root }).collect()
    }

    /// The values of a leaf of a schema that [holds](crate::types::Schema::union) these rows. Leaves that the rows do
    /// not know are null.
    pub fn column(&self, leaf: &Leaf<'_>) -> Column {
        let absent = Filled::default();
        let mut levels = Levels::new(self.rows());
        let mut filled = &self.root;
        for field in &leaf.path {
            budget::give_way();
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

    /// `places` has the destination of each of its slots.
    fn split(self, places: &[Place], parts: usize) -> Vec<Self> {
        let Self { cells, data, children } = self;
        let mut split: Vec<_> = (0..parts).map(|_| Cells::default()).collect();
        let mut inner = Vec::new();
        for (index, slot) in (0..).zip(cells.runs().flatten()) {
            let Place { part, slot } = places[slot];
            let to = &mut split[usize::from(part)];
            if let Some(word) = cells.words.get(index as usize) {
                to.fill_word(slot, *word);
            } else if cells.ends.is_empty() {
                inner.push(Place { part, slot: to.count() });
                to.fill(slot);
            } else if data.is_empty() {
                // Strings that are all empty are stored like lists without items.
                to.fill_list(slot);
                for _ in cells.span(index) {
                    inner.push(Place { part, slot: to.inner_slots() });
                    to.add_item();
                }
            } else {
                let span = cells.span(index);
                to.fill_bytes(slot, &data[span.start as usize..span.end as usize]);
            }
        }
        drop((cells, data));
        let mut split: Vec<_> = split.into_iter().map(|cells| Self::new(cells, HashMap::new())).collect();
        for (source, child) in children {
            for (parent, child) in split.iter_mut().zip(child.split(&inner, parts)) {
                if child.cells.count() > 0 {
                    parent.children.insert(source.clone(), child);
                }
            }
        }
        split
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
