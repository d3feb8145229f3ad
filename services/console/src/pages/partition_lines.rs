//! A line for each of the largest partitions. The parts of a line come from the brokers that had the partition in turn.

use std::collections::BTreeMap;

use maud::{Html, ToHtml};
use weir_private::history::History;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use crate::ui::{Chart, MAX_LINES, parts};

type Points = BTreeMap<i64, f64>;

pub(super) fn draw(chart: Chart, answers: &BTreeMap<BrokerId, History>) -> Html {
    let mut lines = BTreeMap::<&TopicPartition, Points>::new();
    for series in answers.values().flat_map(|it| &it.partitions).filter(|it| !it.points.is_empty()) {
        lines.entry(&series.partition).or_default().extend(series.points.iter().copied());
    }
    if lines.is_empty() {
        return parts::empty("No lines yet", "They begin a few samples after the first traffic or lag.", "");
    }
    let has_one_topic = lines.keys().map(|it| &it.topic).into_set().len() == 1;
    let peak = |points: &Points| points.values().copied().fold(0.0, f64::max);
    let mut lines = Vec::from_iter(lines);
    lines.sort_by(|(_, one), (_, other)| peak(other).total_cmp(&peak(one)));
    // In the order of their names, so that a line keeps its colour when it passes another.
    let lines = lines.into_iter().take(MAX_LINES).into_map();

    let sampled = answers.values().flat_map(|it| &it.samples).map(|it| it.time_ms);
    let times = lines.values().flat_map(|it| it.keys().copied()).chain(sampled).into_set();
    let draw_line = |chart: Chart, (partition, points): (&TopicPartition, Points)| {
        let label = if has_one_topic { format!("partition {}", partition.partition) } else { partition.to_string() };
        chart.line(&label, times.iter().map(|time_ms| (*time_ms, points.get(time_ms).copied().unwrap_or(f64::NAN))))
    };
    lines.into_iter().fold(chart, draw_line).to_html()
}
