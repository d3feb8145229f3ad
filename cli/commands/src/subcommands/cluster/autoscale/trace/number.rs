//! Numbers with either decimal mark and with thousands separators: `1,234.5`, `1.234,5`, `1 234,5`, `1,25E+07`.

use clap::ValueEnum;

use super::fault::Fault;
use super::table::{Column, Table};

/// What tools write for a missing value, in lower case.
const GAPS: [&str; 12] = ["", "-", "nan", "na", "n/a", "#n/a", "#nv", "<na>", "null", "none", "undefined", "no data"];
/// Thousands separators that are never a decimal mark. The last is a no-break space of another code page.
const SEPARATORS: [char; 7] = [' ', '\u{a0}', '\u{202f}', '\'', '’', '_', char::REPLACEMENT_CHARACTER];

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum DecimalMark {
    /// 1,234.5
    Point,
    /// 1.234,5
    Comma,
}

/// Reads the numbers of one table.
pub(super) struct Numbers<'a> {
    table: &'a Table,
    /// The mark for a number that has two readings.
    mark: Option<DecimalMark>,
}

impl<'a> Numbers<'a> {
    /// Takes the decimal mark from the option, or else from the cells that have only one reading.
    pub(super) fn new(table: &'a Table, columns: &[&Column], option: Option<DecimalMark>) -> Self {
        let cells = columns.iter().flat_map(|column| &column.cells);
        let mut shown = cells.filter_map(|cell| match readings(split(cell).0) {
            [Some(_), None] => Some(DecimalMark::Point),
            [None, Some(_)] => Some(DecimalMark::Comma),
            _ => None,
        });
        Self { table, mark: option.or_else(|| shown.next().filter(|first| shown.all(|mark| mark == *first))) }
    }

    /// The number that a cell begins with, and the text after it; `None` if there is no number.
    pub(super) fn read<'c>(&self, column: &'c Column, row: usize) -> Result<Option<(f64, &'c str)>, Fault> {
        let (digits, rest) = split(&column.cells[row]);
        let number = match (readings(digits), self.mark) {
            ([Some(point), Some(comma)], None) if point != comma => {
                let is_settled = self.table.has_decimal_point && digits.contains('.');
                Some(
                    is_settled
                        .then_some(point)
                        .ok_or_else(|| Fault::DecimalMark { cell: self.table.cell(column, row) })?,
                )
            }
            ([point, comma], Some(DecimalMark::Comma)) => comma.or(point),
            ([point, comma], _) => point.or(comma),
        };
        Ok(number.map(|number| (number, rest)))
    }
}

pub(super) fn is_gap(cell: &str) -> bool {
    GAPS.iter().any(|gap| gap.eq_ignore_ascii_case(cell))
}

/// Whether a cell begins with a number, in either notation, and has no digit after that.
pub(super) fn is_number(cell: &str) -> bool {
    let (digits, rest) = split(cell.trim_start_matches('-'));
    readings(digits) != [None, None] && !rest.contains(|it: char| it.is_ascii_digit())
}

/// Splits `12.5 MB/s` before its unit.
fn split(cell: &str) -> (&str, &str) {
    let is_numeric = |it: char| it.is_ascii_digit() || ".,+-eE".contains(it) || SEPARATORS.contains(&it);
    let digits = cell[..cell.find(|it| !is_numeric(it)).unwrap_or(cell.len())].trim_end_matches(SEPARATORS);
    (digits, cell[digits.len()..].trim_start_matches(SEPARATORS))
}

/// The number with a decimal point, and with a decimal comma.
fn readings(digits: &str) -> [Option<f64>; 2] {
    [parse(digits, '.', ','), parse(digits, ',', '.')]
}

fn parse(digits: &str, mark: char, separator: char) -> Option<f64> {
    let (whole, fraction) = digits.split_once(mark).unwrap_or((digits, ""));
    let mut groups = whole.split(|it| it == separator || SEPARATORS.contains(&it));
    let first = groups.next()?;
    let may_lead = (1..=3).contains(&first.len()) && !first.starts_with('0');
    let mut plain = first.to_owned();
    for group in groups {
        if !may_lead || group.len() != 3 || !group.bytes().all(|it| it.is_ascii_digit()) {
            return None;
        }
        plain.push_str(group);
    }
    if !fraction.is_empty() {
        plain.extend([".", fraction]);
    }
    plain.parse().ok().filter(|it: &f64| it.is_finite() && *it >= 0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_has_two_readings_only_if_its_mark_may_separate_thousands() {
        let cases = [
            ("950,000", [Some(950_000.0), Some(950.0)]),
            ("1.250", [Some(1.25), Some(1250.0)]),
            ("0.250", [Some(0.25), None]),
            ("1234,500", [None, Some(1234.5)]),
            ("1,234,567.5", [Some(1_234_567.5), None]),
            ("1.234,5", [None, Some(1234.5)]),
            ("1\u{a0}234,5", [None, Some(1234.5)]),
            ("1'234", [Some(1234.0); 2]),
            ("1,25E+07", [None, Some(1.25e7)]),
            ("1.5e3", [Some(1500.0), None]),
        ];
        for (text, expected) in cases {
            assert_eq!(readings(text), expected, "{text}");
        }
        for text in ["", ".", "-1", "1,2,3", "12 34", "1e999", "2026-03-02", "02.03.2026"] {
            assert_eq!(readings(text), [None; 2], "{text}");
        }
    }
}
