//! The result of a range query: the JSON of `/api/v1/query_range`, and both outputs of `promtool query range`.
//!
//! Each series becomes a table with the heading `name{label="value"}`.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::fault::Fault;
use super::summary::Notes;
use super::table::Table;

#[derive(Deserialize)]
struct Response {
    data: Option<Data>,
    error: Option<String>,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct Data {
    result: Vec<Stream>,
}

#[derive(Deserialize)]
struct Stream {
    metric: BTreeMap<String, String>,
    values: Vec<(f64, String)>,
}

pub(super) fn response(text: &str, notes: &mut Notes) -> Result<Vec<Table>, Fault> {
    let Response { data, error, warnings } = serde_json::from_str(text)?;
    let data = data.ok_or_else(|| Fault::Export(error.unwrap_or_else(|| "missing field `data`".to_owned())))?;
    warnings.into_iter().for_each(|warning| notes.about("Prometheus warned", warning));
    Ok(data.result.into_iter().map(table).collect())
}

pub(super) fn promtool_json(text: &str) -> Result<Vec<Table>, Fault> {
    Ok(serde_json::from_str::<Vec<Stream>>(text)?.into_iter().map(table).collect())
}

/// Reads a line `name{labels} =>` for each series, and below it a line `value @[time]` for each sample.
pub(super) fn promtool_text(text: &str) -> Result<Vec<Table>, Fault> {
    let mut tables: Vec<Table> = Vec::new();
    for (line, number) in text.lines().map(str::trim).zip(1..).filter(|(line, _)| !line.is_empty()) {
        let sample = line.strip_suffix(']').and_then(|line| line.split_once(" @["));
        if let Some(name) = line.strip_suffix("=>").map(str::trim) {
            tables.push(Table::of_series(if name.contains('{') { name.to_owned() } else { format!("{name}{{}}") }));
        } else if let (Some((value, time)), Some(table)) = (sample, tables.last_mut()) {
            table.push(time, value);
            table.lines.push(number);
        } else {
            return Err(Fault::Export(format!("line {number} is neither a series nor a sample")));
        }
    }
    Ok(tables)
}

fn table(Stream { mut metric, values }: Stream) -> Table {
    let name = metric.remove("__name__").unwrap_or_default();
    let labels: Vec<_> = metric.iter().map(|(label, value)| format!("{label}=\"{value}\"")).collect();
    let mut table = Table::of_series(format!("{name}{{{}}}", labels.join(", ")));
    values.iter().for_each(|(time, value)| table.push(&time.to_string(), value));
    table
}
