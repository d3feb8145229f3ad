//! CSV and its relatives: finds the separator, the headings and the column of times.
//!
//! ```text
//! sep=;                      for Excel
//! Traffic in March           a title
//! ;time;in;out               the headings, here with the index column of pandas
//! ;s;MB/s;MB/s               units
//! 0;3600;12,5;25             samples
//! ```
//!
//! All but the samples may be missing.

use csv::{ReaderBuilder, StringRecord};

use super::fault::Fault;
use super::heading::Heading;
use super::summary::Notes;
use super::table::{Column, Table};
use super::unit::Unit;
use super::{cloudwatch, date, number};

/// The rows in which the separator and the first sample are looked for.
const MAX_TOP_ROWS: usize = 1000;
const MAX_COLUMNS: usize = 10_000;
const MAX_CELLS: usize = 30_000_000;

/// A line that is not empty, with trimmed cells.
struct Row {
    line: u64,
    cells: StringRecord,
}

impl Row {
    fn filled(&self) -> impl Iterator<Item = &str> {
        self.cells.iter().filter(|cell| !cell.is_empty())
    }

    fn get(&self, index: usize) -> &str {
        self.cells.get(index).unwrap_or_default()
    }
}

pub(super) fn read(text: &str, notes: &mut Notes) -> Result<Table, Fault> {
    let separator = separator(text);
    let mut rows = rows(text, separator).filter(|row| !row.get(0).starts_with("sep="));
    let mut top: Vec<Row> = rows.by_ref().take(MAX_TOP_ROWS).collect();
    let samples = top.split_off(first_sample(&top).ok_or(Fault::Short)?);
    let width = samples.iter().map(|row| row.cells.len()).fold(3, usize::max);
    let mut table = Table { has_decimal_point: separator == b',', ..Table::default() };
    let headings = headings(&top, &mut table, notes).unwrap_or_else(|| vec![String::new(); width]);
    if headings.len() > MAX_COLUMNS {
        return Err(Fault::Large(format!("{MAX_COLUMNS} columns")));
    }
    let mut columns: Vec<Column> = headings
        .into_iter()
        .zip(1..)
        .map(|(heading, number)| Column { heading, number, ..Column::default() })
        .collect();
    // Files that were joined repeat their headings.
    let is_heading = |row: &Row| top.last().is_some_and(|heading| heading.cells == row.cells);
    let mut widest = 0;
    for row in samples.into_iter().chain(rows).filter(|row| !is_heading(row)) {
        if row.cells.iter().skip(columns.len()).any(|cell| !cell.is_empty()) {
            return Err(Fault::Wide(row.line));
        }
        if table.lines.len() * columns.len() > MAX_CELLS {
            return Err(Fault::Large(format!("{MAX_CELLS} cells")));
        }
        table.lines.push(row.line);
        widest = widest.max(row.cells.len());
        // A line of a time and one rate says that nothing is consumed.
        let absent = if row.cells.len() == 2 && columns.len() == 3 { "0" } else { "" };
        columns.iter_mut().for_each(|it| it.cells.push_field(row.cells.get(it.number - 1).unwrap_or(absent)));
    }
    columns.truncate(widest);
    columns.retain(|column| !column.heading.is_empty() || column.cells.iter().any(|cell| !cell.is_empty()));
    table.time = take_times(&mut columns, notes)?;
    Ok(Table { columns, ..table })
}

/// The first separator that splits two lines. A comma comes last, because it may be a part of numbers.
fn separator(text: &str) -> u8 {
    let splits = |it: &u8| rows(text, *it).take(MAX_TOP_ROWS).filter(|row| row.filled().count() > 1).count() > 1;
    b";\t|".iter().copied().find(splits).unwrap_or(b',')
}

fn rows(text: &str, separator: u8) -> impl Iterator<Item = Row> {
    let mut reader =
        ReaderBuilder::new().has_headers(false).flexible(true).delimiter(separator).from_reader(text.as_bytes());
    let mut record = StringRecord::new();
    let rows = std::iter::from_fn(move || {
        // Valid UTF-8 in memory, in rows of any length, cannot fail.
        reader.read_record(&mut record).ok().filter(|has_row| *has_row)?;
        let cells = record.iter().map(|cell| cell.trim().trim_matches('"').trim()).collect();
        Some(Row { line: reader.position().line() - 1, cells })
    });
    rows.filter(|row| row.filled().next().is_some())
}

/// The index of the first row below the title and the headings.
fn first_sample(rows: &[Row]) -> Option<usize> {
    let is_figure = |cell: &str| cell.trim_start_matches('-').starts_with(|it: char| it.is_ascii_digit());
    let has_cells = |row: &Row| row.filled().count() > 1;
    let names_time = |row: &Row| has_cells(row) && row.filled().any(|cell| Heading::new(cell).is_time());
    (0..rows.len()).find(|&index| {
        let (row, above) = (&rows[index], rows[..index].last());
        let begins_with_figure = row.filled().next().is_some_and(is_figure);
        let has_value = row.filled().skip(1).any(number::is_number);
        (begins_with_figure && (has_cells(row) || above.is_some_and(has_cells)))
            || (has_value && row.filled().any(date::is_date))
            || (has_value && above.is_some_and(names_time) && !names_time(row))
    })
}

/// The heading of each column, from the rows above the samples.
fn headings(top: &[Row], table: &mut Table, notes: &mut Notes) -> Option<Vec<String>> {
    let named = |name: &str| top.iter().find(|row| row.get(0) == name);
    if let (Some(labels), Some(statuses)) = (named("Label"), named("StatusCode")) {
        table.is_cloudwatch = true;
        let full_labels = named("Full label").unwrap_or(labels);
        let heading = |index| match (labels.get(index), full_labels.get(index)) {
            (label, full) if full.contains(label) => full.to_owned(),
            (label, full) => format!("{label} {full}").trim().to_owned(),
        };
        (1..labels.cells.len()).for_each(|index| cloudwatch::note_status(statuses.get(index), &heading(index), notes));
        return Some(["time".to_owned()].into_iter().chain((1..labels.cells.len()).map(heading)).collect());
    }
    let is_unit = |cell: &str| number::is_gap(cell) || Unit::parse(cell.trim_matches(['(', ')', '[', ']'])).is_some();
    let is_comment = |row: &Row| row.get(0).starts_with("# ") && !Heading::new(row.get(0)).is_time();
    let mut candidates = top.iter().filter(|it| !is_comment(it) && (it.filled().count() > 1 || it.get(0).is_empty()));
    let last = candidates.next_back();
    let (names, units) = match candidates.next_back() {
        Some(names) if last.is_some_and(|row| row.cells.iter().skip(1).all(is_unit)) => (Some(names), last),
        _ => (last, None),
    };
    let is_used = |row: &&Row| [names, units].iter().flatten().any(|used| used.line == row.line);
    top.iter()
        .filter(|row| !is_used(row))
        .for_each(|it| notes.about("left out, as a title", format!("line {}", it.line)));
    let heading = |(index, name)| format!("{name} {}", units.map_or("", |row| row.get(index))).trim().to_owned();
    Some(names?.cells.iter().enumerate().map(heading).collect())
}

/// Removes the column of times, and an index before it. A date and a time of day in two columns become one.
fn take_times(columns: &mut Vec<Column>, notes: &mut Notes) -> Result<Column, Fault> {
    if is_index(columns) {
        notes.about("left out, as an index", columns.remove(0).name());
    }
    let is_named = |it: &Column| Heading::new(&it.heading).is_time();
    let is_unnamed = |it: &Column| Heading::new(&it.heading).direction().is_none();
    let index = (columns.iter().position(|it| date::is_date(it.first())))
        .or_else(|| columns.iter().position(is_named))
        .or_else(|| columns.first().filter(|it| is_unnamed(it)).map(|_| 0));
    let index = index.ok_or(Fault::NoTimes)?;
    let mut time = columns.remove(index);
    if !time.first().contains(':') && columns.get(index).is_some_and(|it| date::elapsed_ms(it.first()).is_some()) {
        let clock = columns.remove(index);
        time.cells = time.cells.iter().zip(&clock.cells).map(|(date, clock)| format!("{date} {clock}")).collect();
    }
    Ok(time)
}

/// Whether the first column numbers the rows, as pandas and R do.
fn is_index(columns: &[Column]) -> bool {
    let [first, second, _, ..] = columns else { return false };
    let counts = first.cells.iter().map(|cell| cell.parse::<u32>().ok().map(u64::from));
    let is_counting = counts.is_sorted_by(|a, b| a.is_some_and(|a| Some(a + 1) == *b));
    if second.heading.is_empty() {
        let seconds_since_1970 = second.cells.iter().map(|it| it.parse::<u64>().ok().filter(|it| *it > 1_500_000_000));
        is_counting && seconds_since_1970.is_sorted_by(|a, b| a.is_some() && a < b)
    } else {
        // The index of a filtered frame has holes.
        let is_beside_times = Heading::new(&second.heading).is_time() && first.first().parse::<u32>().is_ok();
        (is_counting || is_beside_times) && matches!(&*first.heading.to_lowercase(), "" | "unnamed: 0" | "index" | "#")
    }
}
