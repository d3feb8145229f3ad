//! Corrects the values that DuckDB's shell prints invalidly or ambiguously.

use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};

/// DuckDB's words for the numbers that JSON lacks.
const NOT_FINITE: [&str; 3] = ["NaN", "Infinity", "-Infinity"];

/// The change to DuckDB's output.
pub(super) enum Correction {
    /// NaN and the infinities become strings.
    Json,
    /// DuckDB prints NULL as the random word in `null`, which becomes an empty cell. An empty string gets quotes.
    Csv { null: String },
}

impl Correction {
    /// Holds one line at a time.
    pub(super) fn copy(&self, from: impl Read, to: impl Write) -> io::Result<()> {
        let (mut from, mut to) = (BufReader::new(from), BufWriter::new(to));
        let mut line = Vec::new();
        let mut is_quoted = false;
        while from.read_until(b'\n', &mut line)? > 0 {
            match self {
                Self::Json if line.starts_with(b"{\"") || line.starts_with(b"[{\"") => json_row(&line, &mut to)?,
                Self::Json => to.write_all(&line)?,
                Self::Csv { null } => csv_line(&line, null.as_bytes(), &mut is_quoted, &mut to)?,
            }
            line.clear();
            if from.buffer().is_empty() {
                to.flush()?;
            }
        }
        to.flush()
    }
}

fn json_row(row: &[u8], to: &mut impl Write) -> io::Result<()> {
    let (mut written, mut place, mut is_quoted) = (0_usize, 0_usize, false);
    while let Some(&byte) = row.get(place) {
        is_quoted ^= byte == b'"';
        if !is_quoted && let Some(word) = NOT_FINITE.iter().find(|word| row[place..].starts_with(word.as_bytes())) {
            to.write_all(&row[written..place])?;
            write!(to, "\"{word}\"")?;
            place += word.len();
            written = place;
        } else {
            place += if byte == b'\\' { 2 } else { 1 };
        }
    }
    to.write_all(&row[written..])
}

/// A quoted cell may span several lines.
fn csv_line(line: &[u8], null: &[u8], is_quoted: &mut bool, to: &mut impl Write) -> io::Result<()> {
    for piece in line.split_inclusive(|byte| *byte == b',') {
        let after_null = piece.strip_prefix(null);
        if !*is_quoted && matches!(piece, b"," | b"\n" | b"\r\n") {
            to.write_all(b"\"\"")?;
        }
        to.write_all(after_null.unwrap_or(piece))?;
        piece.iter().for_each(|byte| *is_quoted ^= *byte == b'"');
    }
    Ok(())
}
