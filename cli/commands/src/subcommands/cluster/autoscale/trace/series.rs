//! Turns a column into rates in the order of their times. The column may hold rates, a counter, or sums over periods.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::ValueEnum;

use super::direction::Direction;
use super::fault::Fault;
use super::heading::Heading;
use super::number::{self, Numbers};
use super::summary::Notes;
use super::table::{Column, Table};
use super::unit::{self, Unit};
use super::{Source, times};

/// A column that keeps rising to this many bytes is more likely a counter than a load.
const LEAST_COUNTER_BYTES: f64 = 1e10;
/// The rises that set a counter apart from chance, and the rises for each of its resets.
const COUNTER_RISES: usize = 5;
/// Amazon MSK reports a rate once a minute, so the Sum of a minute is its Average.
const CLOUDWATCH_SAMPLE_S: u64 = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Values {
    /// Bytes a second.
    Rates,
    /// Bytes since a start.
    Counters,
    /// Bytes in each period.
    Sums,
}

/// The rates of one column.
#[derive(Debug)]
pub(super) struct Series {
    pub(super) path: PathBuf,
    pub(super) name: String,
    pub(super) direction: Direction,
    /// The units that the column was read in.
    pub(super) units: BTreeSet<String>,
    /// Never empty. No two samples have the same second.
    pub(super) samples: Vec<Sample>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) time_s: u64,
    pub(super) value: f64,
}

/// The cells of a column, in bytes.
#[derive(Default)]
struct Cells {
    samples: Vec<Sample>,
    units: BTreeSet<String>,
    /// Whether a unit names a time.
    is_rate: bool,
}

/// Reads some columns of a table. A column without values yields no series.
pub(super) fn read(
    source: &Source,
    path: &Path,
    table: &Table,
    used: &[(&Column, Direction)],
    notes: &mut Notes,
) -> Result<Vec<Series>, Fault> {
    let columns: Vec<&Column> = used.iter().map(|(column, _)| *column).chain([&table.time]).collect();
    let numbers = Numbers::new(table, &columns, source.decimal);
    let times = times::read(source, table, &numbers, notes)?;
    let mut rows: Vec<(usize, u64)> = times.into_iter().enumerate().collect();
    if !rows.is_sorted_by_key(|(_, time_s)| *time_s) {
        notes.add("the samples were sorted by their times");
        rows.sort_by_key(|(_, time_s)| *time_s);
    }
    let mut series = Vec::new();
    for &(column, direction) in used {
        let cells = cells(source, table, column, &rows, &numbers, notes)?;
        let values = source.values.map_or_else(|| kind(table, column, &cells, notes), Ok)?;
        let samples = rates(cells.samples, values, column, notes);
        if samples.is_empty() {
            notes.about("left out, as without values", column.name());
        } else {
            series.push(Series { path: path.to_owned(), name: column.name(), direction, units: cells.units, samples });
        }
    }
    Ok(series)
}

/// The usual time from one sample to the next: the median. It is 1 for a single sample.
pub(super) fn step_s(times_s: impl Iterator<Item = u64> + Clone) -> u64 {
    let mut steps: Vec<u64> = times_s.clone().zip(times_s.skip(1)).map(|(earlier, later)| later - earlier).collect();
    steps.sort_unstable();
    steps.get(steps.len().saturating_sub(1) / 2).copied().unwrap_or(1)
}

fn cells(
    source: &Source,
    table: &Table,
    column: &Column,
    rows: &[(usize, u64)],
    numbers: &Numbers<'_>,
    notes: &mut Notes,
) -> Result<Cells, Fault> {
    let given = source.unit.clone().or_else(|| Unit::of_heading(&Heading::new(&column.heading)));
    let mut cells = Cells::default();
    let mut last_row = 0;
    for &(row, time_s) in rows.iter().filter(|(row, _)| !number::is_gap(&column.cells[*row])) {
        let no_rate = || Fault::Rate { cell: table.cell(column, row) };
        let (number, suffix) = numbers.read(column, row)?.ok_or_else(no_rate)?;
        let (number, unit) = match unit::multiple(suffix) {
            Some(multiple) => (number * multiple, given.clone().ok_or_else(|| Fault::Unit(column.name()))?),
            None => (number, Unit::of_cell(suffix).ok_or_else(no_rate)?),
        };
        if cells.samples.last().is_none_or(|last| last.time_s < time_s) {
            cells.samples.push(Sample { time_s, value: number * unit.factor });
        } else if table.columns.iter().all(|it| it.cells[row] == it.cells[last_row]) {
            notes.add("a repeated line counts once");
        } else {
            return Err(Fault::Repeated { cell: table.cell(&table.time, row), earlier: table.row(last_row) });
        }
        cells.is_rate |= unit.is_rate;
        if number > 0.0 || cells.units.is_empty() {
            cells.units.insert(if unit.is_rate { unit.name } else { format!("{}/s", unit.name) });
        }
        last_row = row;
    }
    if !cells.samples.is_empty() && column.cells.iter().any(number::is_gap) {
        notes.about("cells without a value are gaps", column.name());
    }
    Ok(cells)
}

/// What the values of a column are, by its heading and their course.
fn kind(table: &Table, column: &Column, cells: &Cells, notes: &mut Notes) -> Result<Values, Fault> {
    let heading = Heading::new(&column.heading);
    let is_rate = cells.is_rate || heading.is_rate();
    if table.is_cloudwatch {
        let step_s = step_s(cells.samples.iter().map(|it| it.time_s));
        let is_average = heading.has("average avg maximum max") && !heading.has("sum");
        return match (is_rate, heading.has("sum")) {
            (true, _) if is_average || step_s == CLOUDWATCH_SAMPLE_S || cells.samples.len() < 2 => Ok(Values::Rates),
            (false, true) => Ok(Values::Sums),
            _ => Err(Fault::Statistic(column.name())),
        };
    }
    let rises = cells.samples.windows(2).filter(|pair| pair[0].value < pair[1].value).count();
    let falls = cells.samples.windows(2).filter(|pair| pair[0].value > pair[1].value).count();
    let keeps_rising = rises > falls * COUNTER_RISES;
    let is_huge = cells.samples.iter().any(|it| it.value >= LEAST_COUNTER_BYTES);
    let is_sure = is_huge || heading.has_labels() || rises >= COUNTER_RISES;
    // The name of a counter may stand above its rate, and `in_total` may be that of all brokers: the values must agree.
    if heading.is_counter() && !cells.is_rate {
        if is_sure && (keeps_rising || (falls == 0 && heading.has_labels())) {
            return Ok(Values::Counters);
        }
        if keeps_rising || is_huge || heading.has_labels() {
            return Err(Fault::Counter(column.name()));
        }
        notes.about("taken as rates, because they do not keep rising (--values)", column.name());
    } else if heading.has("increase") {
        return Err(Fault::Statistic(column.name()));
    } else if keeps_rising && (!is_rate || heading.is_counter()) {
        if is_huge || (heading.has_labels() && rises >= COUNTER_RISES) || heading.has("counter cumulative") {
            return Err(Fault::Counter(column.name()));
        }
        if rises >= COUNTER_RISES {
            notes.about("taken as rates, although they keep rising (--values)", column.name());
        }
    }
    Ok(Values::Rates)
}

fn rates(mut samples: Vec<Sample>, values: Values, column: &Column, notes: &mut Notes) -> Vec<Sample> {
    match values {
        Values::Rates => samples,
        Values::Sums => {
            notes.about("taken as bytes in each period (--values)", column.name());
            let step_s = step_s(samples.iter().map(|it| it.time_s));
            samples.iter_mut().for_each(|it| it.value /= step_s as f64);
            samples
        }
        Values::Counters => {
            notes.about("taken as counters (--values)", column.name());
            let rate = |pair: &[Sample]| {
                // A counter that falls has begun again at zero.
                let bytes = if pair[1].value < pair[0].value { pair[1].value } else { pair[1].value - pair[0].value };
                Sample { time_s: pair[0].time_s, value: bytes / (pair[1].time_s - pair[0].time_s) as f64 }
            };
            let mut rates: Vec<Sample> = samples.windows(2).map(rate).collect();
            let end = rates.last().zip(samples.last()).map(|(rate, last)| Sample { time_s: last.time_s, ..*rate });
            rates.extend(end);
            rates
        }
    }
}
