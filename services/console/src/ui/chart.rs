//! Lines over time. The drawing stretches with the page, so its labels are HTML. `charts.js` adds the ticks of the time axis,
//! because only the browser knows the width and the time zone.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Html, Output, ToHtml, html};
use weir_client::timestamp;
use weir_protocol::ordered::Ordered;

use super::axis::{Axis, Unit};
use super::{Zoom, figures, text};

/// The most moments that a chart shows. Beyond that, each stands for the least and the greatest of several.
const MAX_MOMENTS: usize = 120;
/// The most lines, and the number of their colours.
pub(crate) const MAX_LINES: usize = 8;
/// The most lines that have an area below them.
const MAX_AREAS: usize = 2;
/// The most values of a line that are marked by dots.
const MAX_DOTS: usize = 20;
/// The width and the height of the drawing's coordinates.
const SIZE: f64 = 1000.0;

/// A chart. Several stand in a `div.charts`.
pub(crate) struct Chart {
    title: &'static str,
    unit: Unit,
    lines: Vec<(String, BTreeMap<i64, f64>)>,
    omitted_lines: usize,
    /// `None` if the chart cannot be zoomed.
    zoom: Option<Zoom>,
    clock: Clock,
    /// The times at which the values are lower bounds.
    incomplete: BTreeSet<i64>,
}

/// The way in which a chart names its times.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Clock {
    /// In the reader's zone.
    Reader,
    Utc,
    /// As they are. A query may have moved them to any zone.
    Zoneless,
    Dates,
}

/// The extremes of a line's values at one moment, in their order. Both are NaN at a gap, and `None` is no value.
type Extremes = Option<[f64; 2]>;

impl Chart {
    pub(crate) fn new(title: &'static str, unit: Unit) -> Self {
        Self {
            title,
            unit,
            lines: Vec::new(),
            omitted_lines: 0,
            zoom: None,
            clock: Clock::Reader,
            incomplete: BTreeSet::new(),
        }
    }

    /// Lets the user zoom. The page must offer [`Zoom::control`].
    pub(crate) fn zoomed(self, zoom: Zoom) -> Self {
        Self { zoom: Some(zoom), ..self }
    }

    /// Keeps the times as a query has grouped them. `type_name` is DuckDB's type of their column.
    pub(crate) fn with_times_of(self, type_name: &str) -> Self {
        let clock = match type_name {
            "DATE" => Clock::Dates,
            "TIMESTAMP WITH TIME ZONE" => Clock::Utc,
            _ => Clock::Zoneless,
        };
        Self { clock, ..self }
    }

    /// Marks the values at these times as lower bounds. They are dashed, and no line joins them to the others.
    pub(crate) fn incomplete_at(self, incomplete: BTreeSet<i64>) -> Self {
        Self { incomplete, ..self }
    }

    /// Adds values by their times in milliseconds. A line has a gap at a NaN.
    pub(crate) fn line(mut self, label: &str, points: impl IntoIterator<Item = (i64, f64)>) -> Self {
        if self.lines.len() < MAX_LINES {
            self.lines.push((text::plain(label), points.into_iter().into_map()));
        } else {
            self.omitted_lines += 1;
        }
        self
    }

    /// The times of all values within the zoom, in order.
    fn all_times(&self) -> Vec<i64> {
        let times = self.lines.iter().flat_map(|(_, points)| points.keys().copied());
        Vec::from_iter(times.filter(|time| self.zoom.unwrap_or_default().contains(*time)).into_set())
    }

    /// The first time that each moment stands for, if any stands for several.
    fn starts(&self, moments: &[i64]) -> Option<String> {
        let times = self.all_times();
        let runs = times.split_inclusive(|time| moments.binary_search(time).is_ok());
        (times.len() > moments.len()).then(|| listed(runs.map(|run| run[0].to_string())))
    }

    fn time_label(&self, time_ms: i64) -> String {
        let label = timestamp::format(time_ms);
        if matches!(self.clock, Clock::Reader | Clock::Utc) { label } else { label.replace('Z', "") }
    }

    /// The moments, and the extremes of each line at each.
    fn columns(&self) -> (Vec<i64>, Vec<Vec<Extremes>>) {
        let times = self.all_times();
        let runs = match times[..] {
            [first, .., last] if times.len() > MAX_MOMENTS => {
                let width = last.abs_diff(first) / MAX_MOMENTS as u64 + 1;
                Vec::from_iter(times.chunk_by(|one, next| one.abs_diff(first) / width == next.abs_diff(first) / width))
            }
            _ => Vec::from_iter(times.chunks(1)),
        };
        let values = |(_, points): &(String, BTreeMap<i64, f64>)| {
            runs.iter().map(|run| extremes(points.range(run[0]..=run[run.len() - 1]).map(|(_, it)| *it))).collect()
        };
        (runs.iter().map(|run| run[run.len() - 1]).collect(), self.lines.iter().map(values).collect())
    }

    fn show(&self, time: i64, extremes: Extremes) -> String {
        let [one, other] = extremes.unwrap_or([f64::NAN; 2]);
        let [least, greatest] = [one.min(other), one.max(other)].map(|value| self.unit.show(value));
        let bound = if self.incomplete.contains(&time) && !one.is_nan() { "≥ " } else { "" };
        if least == greatest { format!("{bound}{least}") } else { format!("{bound}{least} to {greatest}") }
    }

    /// Each line's colour, label and last value.
    fn legend(&self, times: &[i64], lines: &[Vec<Extremes>]) -> Html {
        html! {
            @for (index, ((label, points), values)) in self.lines.iter().zip(lines).enumerate() {
                @let last = points.iter().rfind(|(time, _)| self.zoom.unwrap_or_default().contains(**time));
                span.key.{ "line" (index) } {
                    bdi { (label) } " "
                    b data-values=(listed(times.iter().zip(values).map(|(time, it)| self.show(*time, *it)))) {
                        (last.map_or_else(|| self.unit.show(f64::NAN), |(time, value)| self.show(*time, Some([*value; 2]))))
                    }
                }
            }
            @if self.omitted_lines > 0 { span { (figures::counted(self.omitted_lines, "more line")) " not drawn" } }
        }
    }

    fn drawing(&self, times: &[i64], lines: &[Vec<Extremes>]) -> Html {
        let first = times[0];
        let last = times[times.len() - 1];
        let x = |time: &i64| (time.abs_diff(first) as f64 / last.abs_diff(first).max(1) as f64 * SIZE) as i32;
        let xs = Vec::from_iter(times.iter().map(x));
        let axis = Axis::around(self.unit, lines.iter().flatten().flatten().flatten().copied());
        let labels = axis.labels();
        let part = |values: &[Extremes], is_incomplete: bool| {
            let is_in_part = times.iter().map(|time| self.incomplete.contains(time) == is_incomplete);
            Vec::from_iter(
                values
                    .iter()
                    .zip(is_in_part)
                    .map(|(it, is_in_part)| if is_in_part { *it } else { Some([f64::NAN; 2]) }),
            )
        };
        html! {
            div.y { @for label in &labels { span { (label) } } }
            svg viewBox={ "0 0 " (SIZE) " " (SIZE) } preserveAspectRatio="none" aria-hidden="true" {
                @for tick in 0..labels.len() {
                    @let y = (SIZE * tick as f64 / (labels.len() - 1) as f64).round();
                    line.grid x2=(SIZE) y1=(y) y2=(y) {}
                }
                @for (index, values) in lines.iter().enumerate() {
                    g.{ "line" (index) } {
                        (strokes(&xs, &part(values, false), &axis, lines.len() <= MAX_AREAS))
                        @if !self.incomplete.is_empty() { g.incomplete { (strokes(&xs, &part(values, true), &axis, false)) } }
                    }
                }
                rect.selection height=(SIZE) {}
                line.pointer y2=(SIZE) {}
            }
            div.x { span { (self.time_label(first)) } span { (self.time_label(last)) } }
        }
    }
}

impl ToHtml for Chart {
    fn append_html_to(&self, output: &mut Output) {
        let (times, lines) = self.columns();
        output.push(html! {
            figure.chart data-times=(listed(times.iter().map(i64::to_string))) data-zooms[self.zoom.is_some()]
                data-starts=[self.starts(&times)] data-utc[self.clock != Clock::Reader]
                data-zoneless[self.clock == Clock::Zoneless] data-dates[self.clock == Clock::Dates] {
                figcaption {
                    @if !self.title.is_empty() { strong { (self.title) } }
                    span.moment {}
                    (self.legend(&times, &lines))
                }
                @if times.len() > 1 || (times.len() == 1 && self.unit == Unit::Number) {
                    (self.drawing(&times, &lines))
                } @else if self.zoom.is_some_and(Zoom::is_set) {
                    p.waiting { "The zoomed range has too few values for a line." }
                } @else {
                    p.waiting { "The line begins with the next samples." }
                }
            }
        });
    }
}

fn extremes(mut values: impl Iterator<Item = f64> + Clone) -> Extremes {
    values.clone().next()?;
    let least = values.clone().fold(f64::NAN, f64::min);
    let greatest = values.clone().fold(f64::NAN, f64::max);
    let rises = values.find(|it| *it == least || *it == greatest) == Some(least);
    Some(if rises { [least, greatest] } else { [greatest, least] })
}

/// A line for each run of values between gaps.
fn strokes(xs: &[i32], values: &[Extremes], axis: &Axis, has_area: bool) -> Html {
    let y = |value: f64| (SIZE - axis.share(value) * SIZE).round();
    let points = xs.iter().zip(values).flat_map(|(x, both)| both.iter().flatten().map(move |value| (*x, y(*value))));
    let mut points = Vec::from_iter(points);
    points.dedup();
    html! {
        @for run in points.split(|(_, y)| !y.is_finite()).filter(|run| !run.is_empty()) {
            @let path = String::from_iter(run.iter().map(|(x, y)| format!(" {x} {y}")));
            @if has_area { path.area d={ "M" (path) "V" (SIZE) "H" (run[0].0) } {} }
            path d={ "M" (path) "h0" } {}
            @if points.len() <= MAX_DOTS || run.len() == 1 { path.dots d={ @for (x, y) in run { "M" (x) " " (y) "h0" } } {} }
        }
    }
}

/// One text for each moment, as `charts.js` reads them.
fn listed(texts: impl Iterator<Item = String>) -> String {
    Vec::from_iter(texts).join("|")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_is_thinned_and_keeps_its_peak_and_its_dip() {
        let value = |time| [(4321, 7.0), (8765, -3.0)].into_iter().find(|it| it.0 == time).map_or(1.0, |it| it.1);
        let (times, lines) = Chart::new("", Unit::Number).line("", (0..10_000).map(|it| (it, value(it)))).columns();
        assert!(times.len() <= MAX_MOMENTS);
        assert!(lines[0].contains(&Some([1.0, 7.0])) && lines[0].contains(&Some([1.0, -3.0])));
    }

    #[test]
    fn a_nan_is_a_gap_and_a_moment_of_another_line_is_none() {
        let values = [Some(1.0), None, Some(2.0), Some(f64::NAN), Some(2.0)].map(|it| it.map(|value| [value; 2]));
        let drawn =
            strokes(&[0, 1, 2, 3, 4], &values, &Axis::around(Unit::Count, [2.0].into_iter()), true).into_string();
        assert!(drawn.contains(r#""M 0 500 2 0h0""#) && drawn.contains(r#""M 4 0h0""#), "{drawn}");
    }
}
