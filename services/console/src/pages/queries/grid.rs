//! An answer as a table and as CSV. Values stay as DuckDB has written them.

use std::io::{self, Write};

use maud::{Html, html};
use weir_admin::records::csv::{self, Cells};

use crate::sql::{Answer, ColumnKind};
use crate::ui::{figures, text};

const MAX_SHOWN_ROWS: usize = 500;
const MAX_SHOWN_COLUMNS: usize = 100;
const MAX_CELL_BYTES: usize = 400;
/// The size from which a table takes no further row.
const MAX_TABLE_BYTES: usize = 32 << 10;

/// `label` names the table for a screen reader.
pub(super) fn table(answer: &Answer, label: &str) -> Html {
    let columns = &answer.columns[..answer.columns.len().min(MAX_SHOWN_COLUMNS)];
    let classes = Vec::from_iter(columns.iter().map(|it| (it.kind() == ColumnKind::Number).then_some("number")));
    let mut rows = Vec::new();
    let mut bytes = 0;
    for values in answer.rows.iter().take(MAX_SHOWN_ROWS) {
        if bytes >= MAX_TABLE_BYTES {
            break;
        }
        let row = html! { tr { @for (value, class) in values.iter().zip(&classes) { td class=[class] { (cell(value.as_deref())) } } } };
        let row = row.into_string();
        bytes += row.len();
        rows.push(Html::from_already_escaped(row));
    }
    html! {
        div.table.rows tabindex="0" role="group" aria-label=(text::plain(label)) {
            table {
                thead {
                    tr {
                        @for (column, class) in columns.iter().zip(&classes) {
                            th class=[class] { (text::name(&column.name)) " " small { (text::plain(&column.type_name)) } }
                        }
                    }
                }
                tbody { @for row in &rows { (row) } }
            }
            @if rows.is_empty() { p.muted { "No rows." } }
        }
        @if rows.len() < answer.rows.len() {
            small { "The table shows " (figures::count(rows.len())) " of " (figures::counted(answer.rows.len(), "row")) ". The CSV file has all of these." }
        }
        @if columns.len() < answer.columns.len() {
            small { "The table shows " (columns.len()) " of " (figures::counted(answer.columns.len(), "column")) ". The CSV file has all." }
        }
    }
}

pub(super) fn cell(value: Option<&str>) -> Html {
    html! { @if let Some(value) = value { (text::line(value.as_bytes(), MAX_CELL_BYTES)) } @else { i.muted { "NULL" } } }
}

/// NULL is an empty cell without quotes.
pub(super) fn write_csv(out: &mut impl Write, answer: &Answer) -> io::Result<()> {
    // Without the byte order mark, Excel does not take a file for UTF-8.
    out.write_all("\u{feff}".as_bytes())?;
    write_row(out, answer.columns.iter().map(|column| Some(column.name.as_str())))?;
    answer.rows.iter().try_for_each(|row| write_row(out, row.iter().map(Option::as_deref)))
}

fn write_row<'a>(out: &mut impl Write, values: impl Iterator<Item = Option<&'a str>>) -> io::Result<()> {
    for (index, value) in values.enumerate() {
        if index > 0 {
            out.write_all(b",")?;
        }
        if let Some(value) = value {
            csv::cell(out, value.as_bytes(), Cells::Safe)?;
        }
    }
    out.write_all(b"\r\n")
}
