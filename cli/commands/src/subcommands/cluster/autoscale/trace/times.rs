//! Reads a column of times as a whole: dates, times without a date, or numbers. One cell often has two readings.

use std::ops::Range;

use clap::ValueEnum;

use super::Source;
use super::date::{self, DateOrder};
use super::fault::Fault;
use super::heading::Heading;
use super::number::Numbers;
use super::summary::Notes;
use super::table::Table;

/// The numbers that spreadsheets give the days of the years 2000 to 2099.
const SPREADSHEET_DAYS: Range<f64> = 36_526.0..73_051.0;
const SPREADSHEET_DAY_OF_1970: f64 = 25_569.0;
/// The first second of the year 10000.
const END_OF_TIME_S: f64 = 253_402_300_800.0;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum TimeUnit {
    Milliseconds,
    Seconds,
    Minutes,
    Hours,
    Days,
}

/// Each unit, the words for it in a heading, and its seconds.
const TIME_UNITS: [(TimeUnit, &str, f64); 5] = [
    (TimeUnit::Milliseconds, "ms millis milliseconds", 1e-3),
    (TimeUnit::Seconds, "s sec secs second seconds sekunden", 1.0),
    (TimeUnit::Minutes, "min mins minute minutes minuten", 60.0),
    (TimeUnit::Hours, "h hour hours stunde stunden", 3600.0),
    (TimeUnit::Days, "day days tag", 86_400.0),
];

/// The time of each row, in seconds since 1970 or since any start.
pub(super) fn read(
    source: &Source,
    table: &Table,
    numbers: &Numbers<'_>,
    notes: &mut Notes,
) -> Result<Vec<u64>, Fault> {
    let seconds = if date::elapsed_ms(table.time.first()).is_some() {
        let seconds = each_cell(table, date::elapsed_ms).map_err(|row| no_time(table, row))?;
        if let Some(row) = seconds.windows(2).position(|pair| pair[0] > pair[1]) {
            return Err(Fault::Midnight { cell: table.cell(&table.time, row + 1) });
        }
        seconds
    } else if date::is_date(table.time.first()) {
        if !table.time.cells.iter().all(date::has_zone) {
            notes.add("times without a zone are taken as UTC");
        }
        dates(table, source.dates, notes)?
    } else {
        from_numbers(table, numbers, source.time_unit, notes)?
    };
    let whole = |(row, it): (usize, f64)| {
        if (0.0..END_OF_TIME_S).contains(&it) { Ok(it.round() as u64) } else { Err(no_time(table, row)) }
    };
    seconds.into_iter().enumerate().map(whole).collect()
}

fn dates(table: &Table, order: Option<DateOrder>, notes: &mut Notes) -> Result<Vec<f64>, Fault> {
    let read = |order| each_cell(table, |cell| date::parse(cell, order));
    let has_dots = table.time.first().split(' ').next().is_some_and(|date| date.contains('.'));
    if let Some(order) = order.or(has_dots.then_some(DateOrder::DayFirst)) {
        return read(order).map_err(|row| no_time(table, row));
    }
    let (seconds, note) = match (read(DateOrder::DayFirst), read(DateOrder::MonthFirst)) {
        (Ok(seconds), Err(_)) | (Err(_), Ok(seconds)) => return Ok(seconds),
        (Err(one), Err(other)) => return Err(no_time(table, one.max(other))),
        (Ok(one), Ok(other)) if one == other => return Ok(one),
        // The wrong order makes a month of each step to the next day.
        (Ok(one), Ok(other)) if span(&one) < span(&other) => (one, "dates are taken as day first (--dates)"),
        (Ok(one), Ok(other)) if span(&one) > span(&other) => (other, "dates are taken as month first (--dates)"),
        _ => return Err(Fault::DateOrder { cell: table.cell(&table.time, 0) }),
    };
    notes.add(note);
    Ok(seconds)
}

fn from_numbers(
    table: &Table,
    numbers: &Numbers<'_>,
    option: Option<TimeUnit>,
    notes: &mut Notes,
) -> Result<Vec<f64>, Fault> {
    let read = |row| match numbers.read(&table.time, row)? {
        Some((number, "")) => Ok(number),
        _ => Err(no_time(table, row)),
    };
    let times = (0..table.time.cells.len()).map(read).collect::<Result<Vec<f64>, Fault>>()?;
    if option.is_none() && table.time.cells.iter().all(is_compact_date) {
        return Err(no_time(table, 0));
    }
    let least = times.iter().copied().fold(f64::INFINITY, f64::min);
    // The size of a time since 1970 tells nanoseconds, microseconds, milliseconds and seconds apart.
    let per_second = [1e9, 1e6, 1e3, 1.0].into_iter().find(|per_second| least >= 1e8 * per_second);
    if let (None, Some(per_second)) = (option, per_second) {
        return Ok(times.iter().map(|time| time / per_second).collect());
    }
    let heading = Heading::new(&table.time.heading);
    let named = TIME_UNITS.iter().find(|(_, words, _)| heading.has(words)).map(|(unit, ..)| *unit);
    let has_days = times.iter().all(|time| SPREADSHEET_DAYS.contains(time));
    let unit = match option.or(named) {
        Some(unit) => unit,
        None if !has_days || span(&times) > 366.0 => TimeUnit::Seconds,
        None if heading.has("date datum") || times.iter().any(|time| time.fract() != 0.0) => TimeUnit::Days,
        None if span(&times) > times.len().max(31) as f64 => TimeUnit::Seconds,
        None => return Err(Fault::TimeUnit { cell: table.cell(&table.time, 0) }),
    };
    let mut start = 0.0;
    if unit == TimeUnit::Days && has_days {
        notes.add("times are taken as a spreadsheet's numbers of days, in UTC (--time-unit)");
        start = SPREADSHEET_DAY_OF_1970;
    } else if option.or(named).is_none() {
        notes.add("times are taken as seconds (--time-unit)");
    }
    let (.., seconds) = TIME_UNITS[unit as usize];
    Ok(times.iter().map(|time| (time - start) * seconds).collect())
}

/// Whether digits such as `202603020800` are a date, which would pass for a time since 1970.
fn is_compact_date(cell: &str) -> bool {
    let fits = matches!(cell.len(), 8 | 12 | 14) && cell.starts_with("20") && cell.is_ascii();
    fits && date::is_date(&format!("{}-{}-{}", &cell[..4], &cell[4..6], &cell[6..8]))
}

/// The seconds of each cell, or the first row that `parse_ms` cannot read.
fn each_cell(table: &Table, parse_ms: impl Fn(&str) -> Option<i64>) -> Result<Vec<f64>, usize> {
    table.time.cells.iter().enumerate().map(|(row, cell)| Ok(parse_ms(cell).ok_or(row)? as f64 / 1000.0)).collect()
}

fn span(times: &[f64]) -> f64 {
    times.iter().copied().fold(f64::MIN, f64::max) - times.iter().copied().fold(f64::MAX, f64::min)
}

fn no_time(table: &Table, row: usize) -> Fault {
    Fault::Time { cell: table.cell(&table.time, row) }
}
