//! An answer as lines, bars or numbers. The types of its columns decide their roles, and a chart names the rows that it lacks.

use std::collections::BTreeMap;

use maud::{Html, html};
use serde::{Deserialize, Serialize};
use weir_client::timestamp;
use weir_protocol::ordered::Ordered;

use super::{grid, pauses};
use crate::problem::Problem;
use crate::sql::{Answer, ColumnKind};
use crate::ui::{Chart, Unit, Zoom, figures, parts, text};
use crate::visit::Visit;

/// The most rows of a bar chart.
const MAX_BARS: usize = 25;
/// The most columns that a chart draws.
const MAX_SERIES: usize = 8;

/// The way in which an answer is shown. Its words are stored.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Shape {
    #[default]
    Table,
    Line,
    Bar,
    Number,
}

impl Shape {
    pub(super) const ALL: [Self; 4] = [Self::Table, Self::Line, Self::Bar, Self::Number];

    /// The field `chart`.
    pub(super) fn chosen(visit: &Visit) -> Result<Option<Self>, Problem> {
        visit.parsed("chart", |word| {
            Self::ALL.into_iter().find(|it| it.word() == word).ok_or("say table, line, bar or number")
        })
    }

    pub(super) fn word(self) -> &'static str {
        ["table", "line", "bar", "number"][self as usize]
    }

    pub(super) fn label(self) -> &'static str {
        ["Table", "Line", "Bar", "Number"][self as usize]
    }

    /// `label` names a table for a screen reader.
    pub(super) fn draw(self, answer: &Answer, label: &str, zoom: Zoom) -> Html {
        match self {
            Self::Table => grid::table(answer, label),
            _ if answer.rows.is_empty() => html! { p.empty { "No rows." } },
            Self::Line => lines(answer, zoom),
            Self::Bar => bars(answer),
            Self::Number => numbers(answer),
        }
    }
}

/// The indexes of the columns whose kinds are wanted.
fn columns_of(answer: &Answer, is_wanted: impl Fn(ColumnKind) -> bool) -> Vec<usize> {
    (0..answer.columns.len()).filter(|index| is_wanted(answer.columns[*index].kind())).collect()
}

/// NaN for NULL and for an infinity.
fn number(value: Option<&str>) -> f64 {
    value.and_then(|text| text.parse::<f64>().ok()).filter(|it| it.is_finite()).unwrap_or(f64::NAN)
}

/// A number for people. An integer or a decimal keeps all its digits.
fn figure(value: Option<&str>, type_name: &str) -> Html {
    let decimal = value.filter(|_| type_name.starts_with("DECIMAL")).and_then(|text| text.split_once('.'));
    html! {
        @if let Some(integer) = value.and_then(|text| text.parse::<i128>().ok()) {
            (figures::count(integer))
        } @else if let Some((whole, fraction)) = decimal {
            (figures::count(whole)) "." (fraction)
        } @else if number(value).is_nan() {
            (grid::cell(value))
        } @else {
            (figures::decimal(number(value)))
        }
    }
}

fn label_of(row: &[Option<String>], columns: &[usize]) -> String {
    Vec::from_iter(columns.iter().map(|index| row[*index].as_deref().unwrap_or("NULL"))).join(" · ")
}

/// Keeps the first [`MAX_SERIES`] of `columns`, and tells of the others.
fn limit(columns: &mut Vec<usize>) -> Html {
    let omitted = columns.len().saturating_sub(MAX_SERIES);
    columns.truncate(MAX_SERIES);
    html! { @if omitted > 0 { small { "The chart lacks " (figures::counted(omitted, "further column")) "." } } }
}

/// The first time is the axis. Each column of numbers is a line, for each value of the columns of text.
fn lines(answer: &Answer, zoom: Zoom) -> Html {
    let mut values = columns_of(answer, |kind| kind == ColumnKind::Number);
    let omission = limit(&mut values);
    let labels = columns_of(answer, |kind| matches!(kind, ColumnKind::Text | ColumnKind::Boolean));
    let Some(time) =
        columns_of(answer, |kind| kind == ColumnKind::Time).first().copied().filter(|_| !values.is_empty())
    else {
        let example = "Select a time, such as time_bucket(interval 1 minute, _timestamp), and a number. A column of text makes \
                       a line for each of its values.";
        return parts::empty("A line needs a time and a number", example, "");
    };
    let mut series = BTreeMap::<String, BTreeMap<i64, &[Option<String>]>>::new();
    for row in &answer.rows {
        if let Some(time_ms) = row[time].as_deref().and_then(timestamp::parse) {
            series.entry(label_of(row, &labels)).or_default().insert(time_ms, row);
        }
    }
    if series.is_empty() {
        return html! { p.empty { "No row has a time that can be drawn." } };
    }
    let omitted_rows = answer.rows.len() - series.values().map(BTreeMap::len).sum::<usize>();
    let mut chart = Chart::new("", Unit::Number).zoomed(zoom).with_times_of(&answer.columns[time].type_name);
    let step_ms = pauses::step_ms(&Vec::from_iter(series.values().flat_map(|rows| rows.keys().copied()).into_set()));
    let mut has_pauses = false;
    for (label, rows) in &series {
        let gaps = pauses::middles(&Vec::from_iter(rows.keys().copied()), step_ms);
        has_pauses |= !gaps.is_empty();
        for &column in &values {
            let name = &answer.columns[column].name;
            let label = match (labels.is_empty(), values.len()) {
                (true, _) => name.clone(),
                (_, 1) => label.clone(),
                _ => format!("{label} · {name}"),
            };
            let points = rows.iter().map(|(time_ms, row)| (*time_ms, number(row[column].as_deref())));
            chart = chart.line(&label, points.chain(gaps.iter().map(|time_ms| (*time_ms, f64::NAN))));
        }
    }
    html! {
        (chart)
        @if has_pauses { small { "Some times have no row. A line has a gap there, unless the pause is too short to draw." } }
        (omission)
        @if omitted_rows > 0 {
            small.cut {
                "The chart lacks " (figures::counted(omitted_rows, "row"))
                " without a time, or with the time of another row. Group by the time, and cast a number that names a line to text."
            }
        }
    }
}

/// Each row has a bar for each column of numbers, and the other columns as its label. Without any, the first is the label.
fn bars(answer: &Answer) -> Html {
    let mut values = columns_of(answer, |kind| kind == ColumnKind::Number);
    let mut labels = columns_of(answer, |kind| kind != ColumnKind::Number);
    if labels.is_empty() && values.len() > 1 {
        labels.push(values.remove(0));
    }
    if labels.is_empty() || values.is_empty() {
        return parts::empty(
            "Bars need a label and a number",
            "Select a column to group by, and a number such as count(*).",
            "",
        );
    }
    let omission = limit(&mut values);
    let rows = &answer.rows[..answer.rows.len().min(MAX_BARS)];
    let repeats_label = rows.iter().map(|row| label_of(row, &labels)).into_set().len() < rows.len();
    let numeric_label = Some(&answer.columns[labels[0]]).filter(|it| it.kind() == ColumnKind::Number);
    let all =
        Vec::from_iter(rows.iter().flat_map(|row| values.iter().map(move |column| number(row[*column].as_deref()))));
    let least = all.iter().copied().fold(0.0, f64::min);
    let range = all.iter().copied().fold(0.0, f64::max) - least;
    let percent = |length: f64| format!("{:.1}%", (length / range * 100.0).max(0.0));
    html! {
        figure.bars {
            figcaption {
                @for (index, column) in values.iter().enumerate() {
                    span.key.{ "line" (index) } { (text::name(&answer.columns[*column].name)) }
                }
            }
            dl {
                @for row in rows {
                    dt { (text::name(&label_of(row, &labels))) }
                    @for (index, column) in values.iter().enumerate() {
                        @let value = number(row[*column].as_deref());
                        dd.{ "line" (index) } {
                            svg aria-hidden="true" {
                                rect x=(percent(value.min(0.0) - least)) width=(percent(value.abs())) height="100%" rx="2" {}
                            }
                            span { (figure(row[*column].as_deref(), &answer.columns[*column].type_name)) }
                        }
                    }
                }
            }
        }
        (omission)
        @if let Some(column) = numeric_label {
            small { "The labels are " (text::name(&column.name)) ". Cast another number to text to make it the label." }
        } @else if repeats_label && values.len() > 1 {
            small { "Some rows have the same label. Cast a number that names a bar to text." }
        }
        @if rows.len() < answer.rows.len() {
            small.cut { "The chart shows the first " (rows.len()) " of " (figures::counted(answer.rows.len(), "row")) "." }
        }
    }
}

/// Each value of the first row.
fn numbers(answer: &Answer) -> Html {
    let mut columns = columns_of(answer, |_| true);
    let omission = limit(&mut columns);
    html! {
        dl.stats.numbers {
            @for index in columns {
                @let value = answer.rows[0][index].as_deref();
                div {
                    dt { (text::name(&answer.columns[index].name)) }
                    dd.figure {
                        @let column = &answer.columns[index];
                        @if column.kind() == ColumnKind::Number { (figure(value, &column.type_name)) }
                        @else { (grid::cell(value)) }
                    }
                }
            }
        }
        (omission)
        @if answer.rows.len() > 1 { small.cut { "This is the first of " (figures::counted(answer.rows.len(), "row")) "." } }
    }
}
