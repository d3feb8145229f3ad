//! The text of a file's cells, whatever its format: a column of times, and columns of values beside it.

use csv::StringRecord;

/// The most characters of a cell that a message shows.
const MAX_SHOWN: usize = 40;

/// Columns of equal length.
#[derive(Debug, Default)]
pub(super) struct Table {
    pub(super) time: Column,
    pub(super) columns: Vec<Column>,
    /// The line of each row in the file. Empty for JSON.
    pub(super) lines: Vec<u64>,
    /// Whether the format makes `1.234` a fraction, as JSON and commas between the cells do.
    pub(super) has_decimal_point: bool,
    /// Whether the values are one of CloudWatch's statistics.
    pub(super) is_cloudwatch: bool,
}

#[derive(Debug, Default)]
pub(super) struct Column {
    /// Empty if the file has none.
    pub(super) heading: String,
    /// The position in the file, from 1.
    pub(super) number: usize,
    /// The cells from top to bottom, in one allocation.
    pub(super) cells: StringRecord,
}

impl Table {
    /// A table for one series, without samples.
    pub(super) fn of_series(heading: String) -> Self {
        let time = Column { heading: "time".to_owned(), ..Column::default() };
        let columns = vec![Column { heading, number: 2, ..Column::default() }];
        Self { time, columns, has_decimal_point: true, ..Self::default() }
    }

    /// Adds a sample to a table for one series.
    pub(super) fn push(&mut self, time: &str, value: &str) {
        self.time.cells.push_field(time);
        self.columns[0].cells.push_field(value);
    }

    /// `line 3`, or `sample 3` in JSON.
    pub(super) fn row(&self, row: usize) -> String {
        self.lines.get(row).map_or_else(|| format!("sample {}", row + 1), |line| format!("line {line}"))
    }

    /// The place and the text of a cell: `line 3, column 2 (in): "12 apples"`.
    pub(super) fn cell(&self, column: &Column, row: usize) -> String {
        let text: String = column.cells[row].chars().take(MAX_SHOWN).collect();
        let place = if self.lines.is_empty() || column.heading.is_empty() {
            column.name()
        } else {
            format!("column {} ({})", column.number, column.heading)
        };
        format!("{}, {place}: \"{text}\"", self.row(row))
    }
}

impl Column {
    /// The heading, or else `column 2`.
    pub(super) fn name(&self) -> String {
        if self.heading.is_empty() { format!("column {}", self.number) } else { self.heading.clone() }
    }

    pub(super) fn first(&self) -> &str {
        self.cells.get(0).unwrap_or_default()
    }
}
