//! The JSON of `aws cloudwatch get-metric-data` and `get-metric-statistics`. The console's CSV is read by `delimited`.

use std::collections::BTreeMap;

use serde::Deserialize;
use weir_json::tree::Tree;

use super::fault::Fault;
use super::heading::Heading;
use super::summary::Notes;
use super::table::Table;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct MetricData {
    metric_data_results: Vec<MetricDataResult>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct MetricDataResult {
    id: String,
    label: Option<String>,
    timestamps: Vec<Tree>,
    values: Vec<f64>,
    status_code: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct MetricStatistics {
    label: String,
    datapoints: Vec<BTreeMap<String, Tree>>,
}

pub(super) fn metric_data(text: &str, notes: &mut Notes) -> Result<Vec<Table>, Fault> {
    let mut tables = Vec::new();
    for result in serde_json::from_str::<MetricData>(text)?.metric_data_results {
        let heading = result.label.map_or_else(|| result.id.clone(), |label| format!("{label} ({})", result.id));
        if result.timestamps.len() != result.values.len() {
            return Err(Fault::Export(format!("{heading} has not as many values as timestamps")));
        }
        note_status(result.status_code.as_deref().unwrap_or_default(), &heading, notes);
        let mut table = Table { is_cloudwatch: true, ..Table::of_series(heading) };
        result
            .timestamps
            .iter()
            .zip(result.values)
            .for_each(|(time, value)| table.push(&cell(time), &value.to_string()));
        tables.push(table);
    }
    Ok(tables)
}

/// Reads the statistic that is nearest to the load: the average of a rate, or the sum of bytes.
pub(super) fn metric_statistics(text: &str, notes: &mut Notes) -> Result<Vec<Table>, Fault> {
    let MetricStatistics { label, datapoints } = serde_json::from_str(text)?;
    let first = datapoints.first().ok_or(Fault::Short)?;
    let field = |point: &BTreeMap<String, Tree>, name: &str| point.get(name).map(cell).unwrap_or_default();
    let unit = field(first, "Unit");
    let is_rate = Heading::new(&format!("{label} {unit}")).is_rate();
    let preferred = if is_rate { ["Average", "Maximum", "Sum"] } else { ["Sum", "Average", "Maximum"] };
    let mut present = preferred.into_iter().filter(|statistic| first.contains_key(*statistic));
    let statistic = present.next().ok_or_else(|| Fault::Export("it has no Average, Maximum or Sum".to_owned()))?;
    present.for_each(|other| notes.about("left out, as a further statistic", other.to_owned()));
    let mut table = Table { is_cloudwatch: true, ..Table::of_series(format!("{label} {statistic} ({unit})")) };
    datapoints.iter().for_each(|point| table.push(&field(point, "Timestamp"), &field(point, statistic)));
    Ok(vec![table])
}

/// Notes a `StatusCode` which says that samples are missing.
pub(super) fn note_status(status: &str, heading: &str, notes: &mut Notes) {
    if !matches!(status, "" | "Complete") {
        notes.about("CloudWatch did not return all samples", heading.to_owned());
    }
}

fn cell(value: &Tree) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
