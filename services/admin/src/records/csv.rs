//! A record as a row of CSV (RFC 4180).
//!
//! Null is an empty cell without quotes, and bytes that are not UTF-8 are `base64:...`.
//! So only a [line of JSON](super::line) keeps a record exactly.

use std::borrow::Cow;
use std::io::{self, Write};

use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

use super::line::headers_as_json;
use crate::text::{base64, timestamp};

/// The first row. Without the byte order mark, Excel does not take a file for UTF-8.
pub const HEADING: &str = "\u{feff}topic,partition,offset,timestamp,key,value,headers\r\n";

/// The signs other than the comma at which a spreadsheet may end a cell.
const SEPARATORS: [char; 4] = [';', '\t', '\n', '\r'];

/// The treatment of texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cells {
    /// A text that a spreadsheet would run as a formula gets an apostrophe before it.
    Safe,
    /// Every text stays as it is.
    Exact,
}

/// Whether [`HEADING`] has this name.
pub fn is_fixed_column(name: &str) -> bool {
    HEADING.split(|letter: char| !letter.is_ascii_alphabetic()).any(|fixed| fixed == name)
}

/// Writes [`HEADING`] with further columns.
pub fn write_heading(out: &mut impl Write, further: &[String]) -> io::Result<()> {
    out.write_all(HEADING.trim_end().as_bytes())?;
    end_row(out, further.iter().map(|name| Some(name.as_bytes())), Cells::Safe)
}

/// Writes one row, with the cells of `further` columns and its end.
pub fn write(
    out: &mut impl Write,
    partition: &TopicPartition,
    record: &Record,
    further: &[Option<Vec<u8>>],
    cells: Cells,
) -> io::Result<()> {
    let time = if record.timestamp < 0 { String::new() } else { timestamp::format(record.timestamp) };
    cell(out, partition.topic.as_bytes(), cells)?;
    write!(out, ",{},{},{time}", partition.partition, record.offset)?;
    let headers = headers_as_json(&record.headers);
    let fixed = [record.key.as_deref(), record.value.as_deref(), Some(headers.as_bytes())];
    end_row(out, fixed.into_iter().chain(further.iter().map(Option::as_deref)), cells)
}

fn end_row<'a>(out: &mut impl Write, rest: impl Iterator<Item = Option<&'a [u8]>>, cells: Cells) -> io::Result<()> {
    for bytes in rest {
        out.write_all(b",")?;
        bytes.map_or(Ok(()), |bytes| cell(out, bytes, cells))?;
    }
    out.write_all(b"\r\n")
}

/// Writes one cell that is not null.
pub fn cell(out: &mut impl Write, bytes: &[u8], cells: Cells) -> io::Result<()> {
    let text = str::from_utf8(bytes).map_or_else(|_| format!("base64:{}", base64::encode(bytes)).into(), Cow::from);
    let text = if cells == Cells::Safe { defused(&text).into() } else { text };
    write!(out, "\"{}\"", text.replace('"', "\"\""))
}

/// The text with an apostrophe before each formula. A spreadsheet that splits at another sign than the comma does not see
/// the quotes around a cell, so it may begin a cell after any such sign, and a row after any line break.
fn defused(text: &str) -> String {
    let mut defused = String::with_capacity(text.len());
    for (index, piece) in text.split_inclusive(SEPARATORS).enumerate() {
        // A spreadsheet that keeps the cell whole may skip a tab or a line break before a formula.
        let hides_formula = index == 0 && piece.trim().is_empty() && is_formula(text);
        if hides_formula || is_formula(piece.trim_end_matches(SEPARATORS)) {
            defused.push('\'');
        }
        defused.push_str(piece);
    }
    defused
}

fn is_formula(text: &str) -> bool {
    let start = text.trim_start_matches(|letter: char| letter.is_whitespace() || letter.is_control() || letter == '"');
    let is_number = text.trim_start().trim_end_matches([',', ']', '}']).parse().is_ok_and(f64::is_finite);
    start.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) && !is_number
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_formula_is_known_behind_blanks_and_a_negative_number_is_none() {
        assert!(["=1+1", "+A1", "-1-1", "@SUM(A1)", "\t=1", "\0 =1", "＝1", "-inf"].into_iter().all(is_formula));
        assert!(!["", "-12.5", "a=1"].into_iter().any(is_formula));
    }

    #[test]
    fn a_formula_is_defused_wherever_a_cell_may_begin() {
        assert_eq!(defused("=1;=2;a=3\t@4\n-5;\"+6"), "'=1;'=2;a=3\t'@4\n-5;'\"+6");
    }
}
