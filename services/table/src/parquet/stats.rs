//! Iceberg's statistics, from those in a footer. Engines skip files by them, so a bound may be loose but never wrong.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use parquet::file::metadata::{ColumnChunkMetaData, RowGroupMetaData};
use parquet::file::statistics::Statistics;

use super::schema::unscaled;
use crate::types::{Physical, Primitive, Schema};

/// The most characters or bytes of a bound, as in Java's library.
const MAX_BOUND_LENGTH: usize = 16;

/// The statistics of one column of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ColumnStats {
    /// Its stored size.
    pub size_bytes: u64,
    /// Its values, with nulls and NaNs.
    pub values: u64,
    /// Its nulls.
    pub nulls: u64,
    /// Its NaNs, if its type has them.
    pub nans: Option<u64>,
    /// A bound of the values other than null and NaN, in Iceberg's binary form (appendix D of the specification).
    pub lower: Option<Vec<u8>>,
    /// The other bound.
    pub upper: Option<Vec<u8>>,
}

/// The statistics by field id. No engine filters by the leaves in lists and maps, so they have none.
pub(super) fn of_file(schema: &Schema, groups: &[RowGroupMetaData]) -> BTreeMap<i32, ColumnStats> {
    let mut columns = BTreeMap::new();
    for (index, leaf) in schema.leaves().iter().enumerate() {
        if !leaf.path.iter().any(|field| field.kind.is_repeated()) {
            let stats = of_column(leaf.primitive, groups.iter().map(|group| group.column(index)));
            columns.extend(stats.map(|stats| (leaf.id, stats)));
        }
    }
    columns
}

fn of_column<'a>(primitive: Primitive, chunks: impl Iterator<Item = &'a ColumnChunkMetaData>) -> Option<ColumnStats> {
    let has_nan = matches!(primitive, Primitive::Float | Primitive::Double);
    let mut column = ColumnStats { nans: has_nan.then_some(0), ..ColumnStats::default() };
    let mut bounds = Vec::new();
    for chunk in chunks {
        let stats: &Statistics = chunk.statistics()?;
        let (values, nulls) = (chunk.num_values() as u64, stats.null_count_opt()?);
        let nans = if has_nan && values > nulls { stats.nan_count_opt()? } else { 0 };
        column.size_bytes += chunk.compressed_size() as u64;
        column.values += values;
        column.nulls += nulls;
        column.nans = column.nans.map(|sum| sum + nans);
        // Iceberg's Java library compares UUIDs as signed numbers, and would skip the file.
        if values > nulls + nans && primitive != Primitive::Uuid {
            bounds.extend([stats.min_bytes_opt()?, stats.max_bytes_opt()?]);
        }
    }
    bounds.sort_by(|one, other| compare(primitive, one, other));
    column.lower = bounds.first().and_then(|least| lower(primitive, least));
    column.upper = bounds.last().and_then(|greatest| upper(primitive, greatest));
    Some(column)
}

/// Compares two values in Parquet's plain encoding.
fn compare(primitive: Primitive, one: &[u8], other: &[u8]) -> Ordering {
    let numbers = || [one, other].map(|plain| number(primitive, plain));
    match (primitive, primitive.physical()) {
        (Primitive::Decimal { .. }, _) | (_, Physical::Int | Physical::Long) => {
            let [one, other] = numbers();
            one.cmp(&other)
        }
        (Primitive::Float, _) => {
            let [one, other] = numbers().map(|bits| f32::from_bits(bits as u32));
            one.total_cmp(&other)
        }
        (Primitive::Double, _) => {
            let [one, other] = numbers().map(|bits| f64::from_bits(bits as u64));
            one.total_cmp(&other)
        }
        _ => one.cmp(other),
    }
}

/// Only a decimal of fixed length is big endian.
fn number(primitive: Primitive, plain: &[u8]) -> i128 {
    match primitive.physical() {
        Physical::Fixed(_) => unscaled(plain),
        _ => unscaled(&Vec::from_iter(plain.iter().rev().copied())),
    }
}

fn lower(primitive: Primitive, plain: &[u8]) -> Option<Vec<u8>> {
    match primitive {
        Primitive::String => Some(String::from_iter(str::from_utf8(plain).ok()?.chars().take(MAX_BOUND_LENGTH)).into()),
        Primitive::Binary => Some(plain[..plain.len().min(MAX_BOUND_LENGTH)].to_vec()),
        Primitive::Fixed(length) if length as usize > MAX_BOUND_LENGTH => None,
        Primitive::Decimal { .. } => {
            let digits = number(primitive, plain);
            let spare_bits = digits.leading_zeros().max(digits.leading_ones()) - 1;
            Some(digits.to_be_bytes()[spare_bits as usize / 8..].to_vec())
        }
        _ => Some(plain.to_vec()),
    }
}

/// A shortened bound is rounded up. There is none if each of its characters is the highest.
fn upper(primitive: Primitive, plain: &[u8]) -> Option<Vec<u8>> {
    let start = lower(primitive, plain)?;
    match primitive {
        Primitive::String if start.len() < plain.len() => {
            let mut start = str::from_utf8(&start).ok()?.trim_end_matches(char::MAX).to_owned();
            let next = (start.pop()?..=char::MAX).nth(1)?;
            start.push(next);
            Some(start.into())
        }
        Primitive::Binary if start.len() < plain.len() => {
            let last = start.iter().rposition(|byte| *byte < u8::MAX)?;
            Some([&start[..last], &[start[last] + 1]].concat())
        }
        _ => Some(start),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortened_upper_bound_is_rounded_up() {
        let text = |end: &str| format!("{}{end}", "é".repeat(14)).into_bytes();
        for (end, expected) in [("ab", "ab"), ("abc", "ac"), ("a\u{10ffff}c", "b"), ("a\u{d7ff}c", "a\u{e000}")] {
            assert_eq!(upper(Primitive::String, &text(end)), Some(text(expected)));
        }
        assert_eq!(lower(Primitive::String, &text("abc")), Some(text("ab")));
        assert_eq!(upper(Primitive::String, "\u{10ffff}".repeat(17).as_bytes()), None);
        assert_eq!(upper(Primitive::Binary, &[&[7][..], &[255; 16]].concat()), Some(vec![8]));
        assert_eq!(upper(Primitive::Binary, &[255; 17]), None);
    }

    #[test]
    fn a_decimal_has_the_fewest_bytes_that_keep_its_sign() {
        let cases: [(i32, &[u8]); 5] = [(0, &[0]), (-1, &[255]), (128, &[0, 128]), (-128, &[128]), (-129, &[255, 127])];
        for (digits, expected) in cases {
            let bound = |precision, plain: &[u8]| lower(Primitive::Decimal { precision, scale: 2 }, plain).unwrap();
            assert_eq!(bound(9, &digits.to_le_bytes()), expected);
            assert_eq!(bound(38, &i128::from(digits).to_be_bytes()), expected);
        }
    }
}
