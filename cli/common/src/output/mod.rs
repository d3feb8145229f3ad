//! The output of commands: tables and lines for people, JSON for programs.
//!
//! Answers go to standard output, remarks to standard error, so that a pipe carries answers alone. Field names of JSON
//! are stable: fields may be added, but never renamed or removed.
//!
//! Control characters are escaped, except in JSON, which has an escape of its own, and in the records of `consume`.

pub mod checked;
pub mod deletions;

use std::io::{self, Write};

use clap::ValueEnum;
use comfy_table::presets::NOTHING;
use comfy_table::{CellAlignment, Table};
use serde::Serialize;
use unicode_width::UnicodeWidthStr;

use crate::error::CommandError;
use crate::terminal::{self, progress, secrets};

/// The reader of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// For people.
    Table,
    /// For programs.
    Json,
}

/// A column: its heading, and whether it holds numbers.
#[derive(Clone, Copy, Debug)]
pub struct Column {
    heading: &'static str,
    alignment: CellAlignment,
}

/// A column of words.
pub const fn words(heading: &'static str) -> Column {
    Column { heading, alignment: CellAlignment::Left }
}

/// A column of numbers, which line up at their ends.
pub const fn numbers(heading: &'static str) -> Column {
    Column { heading, alignment: CellAlignment::Right }
}

/// Lays out rows under headings, without rules and trailing blanks, so that both people and programs such as `cut` can
/// read them. A terminal that is too narrow for the table gets each row as a block of its own instead.
pub fn table<const N: usize>(columns: [Column; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let rows: Vec<_> = rows.into_iter().map(|row| row.map(|cell| terminal::escaped(&cell, &[]))).collect();
    let table = lines(&columns, &rows);
    match terminal::columns() {
        Some(available) if !rows.is_empty() && table.lines().any(|line| line.width() > available) => {
            blocks(&columns, &rows)
        }
        _ => match table.split_once('\n') {
            Some((headings, rows)) => format!("{}\n{rows}", terminal::heading(headings)),
            None => terminal::heading(&table),
        },
    }
}

/// A line of headings, and one for each row.
fn lines<const N: usize>(columns: &[Column; N], rows: &[[String; N]]) -> String {
    let mut table = Table::new();
    table.load_style(NOTHING);
    table.set_header(columns.map(|column| column.heading));
    table.add_rows(rows);
    for (index, column) in columns.iter().enumerate() {
        if let Some(laid_out) = table.column_mut(index) {
            laid_out.set_padding((0, 2));
            laid_out.set_cell_alignment(column.alignment);
        }
    }
    table.trim_fmt()
}

/// A block for each row, with a line for each cell that is not empty.
fn blocks<const N: usize>(columns: &[Column; N], rows: &[[String; N]]) -> String {
    let width = columns.iter().map(|column| column.heading.len()).max().unwrap_or(0);
    let line = |(column, cell): (&Column, &String)| {
        format!("{}  {cell}", terminal::heading(&format!("{:width$}", column.heading)))
    };
    let block = |row: &[String; N]| {
        let cells = columns.iter().zip(row).filter(|(_, cell)| !cell.is_empty());
        cells.map(line).collect::<Vec<_>>().join("\n")
    };
    rows.iter().map(block).collect::<Vec<_>>().join("\n\n")
}

/// Prints a line or several.
pub fn print(text: &str) -> Result<(), CommandError> {
    write(&terminal::escaped_lines(text))
}

/// Prints one JSON document.
pub fn print_json(value: &impl Serialize) -> Result<(), CommandError> {
    write(&serde_json::to_string_pretty(value).map_err(|error| CommandError::Output(error.into()))?)
}

fn write(text: &str) -> Result<(), CommandError> {
    let mut out = io::stdout().lock();
    unless_reader_left(writeln!(out, "{text}").and_then(|()| out.flush()))
}

/// A reader that has left (`| head -1`) neither keeps a command from its work nor hides how that ended.
pub fn unless_reader_left(written: io::Result<()>) -> Result<(), CommandError> {
    match written {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written.map_err(CommandError::Output),
    }
}

/// Prints progress to standard error. A closed standard error is no failure.
pub fn remark(text: &str) {
    let _ = progress::without_bars(|| writeln!(io::stderr(), "{}", terminal::escaped_lines(&secrets::hidden(text))));
}

/// Says that something was done.
pub fn done(format: Format, sentence: &str) -> Result<(), CommandError> {
    match format {
        Format::Json => print_json(&serde_json::json!({ "done": sentence })),
        Format::Table => print(sentence),
    }
}

/// Numbers with commas between, or a dash for none.
pub fn joined(ids: &[i32]) -> String {
    match ids {
        [] => "-".to_owned(),
        _ => ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(","),
    }
}

/// A number, or a dash for none.
pub fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// A key or a value for a terminal.
pub fn record_text(bytes: Option<&[u8]>) -> String {
    let Some(bytes) = bytes else { return "(null)".to_owned() };
    let is_plain = |text: &&str| !text.contains(|it: char| it.is_control() && it != '\n' && it != '\t');
    str::from_utf8(bytes).ok().filter(is_plain).map_or_else(|| "(binary)".to_owned(), str::to_owned)
}

/// A text of a user for a table's cell: on one line, and short.
pub fn shortened(cell: String) -> String {
    const MAX_CHARS: usize = 60;
    let mut cell = cell.replace(char::is_control, " ");
    if let Some((end, _)) = cell.char_indices().nth(MAX_CHARS) {
        cell.replace_range(end.., "...");
    }
    cell
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_line_up_without_trailing_blanks() {
        let rows = [["a", "1"], ["long-name", "100"]].map(|row| row.map(str::to_owned));
        let expected = "NAME       COUNT\na              1\nlong-name    100";
        assert_eq!(table([words("NAME"), numbers("COUNT")], rows), expected);
    }

    #[test]
    fn a_row_can_be_a_block() {
        let rows = [["orders", "1"], ["greetings", ""]].map(|row| row.map(str::to_owned));
        let expected = "NAME    orders\nLEADER  1\n\nNAME    greetings";
        assert_eq!(blocks(&[words("NAME"), numbers("LEADER")], &rows), expected);
    }

    #[test]
    fn a_name_stays_in_its_row() {
        let rows = [["a\n\u{1b}[31mb".to_owned()]];
        assert_eq!(table([words("GROUP")], rows), "GROUP\na\\n\\u{1b}[31mb");
    }

    #[test]
    fn nothing_is_a_dash() {
        assert_eq!([joined(&[]), joined(&[1, 2]), or_dash(None::<i32>), or_dash(Some(3))], ["-", "1,2", "-", "3"]);
    }
}
