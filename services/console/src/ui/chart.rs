//! Lines over time. The drawing stretches with the page, so its labels are HTML.

use std::collections::BTreeMap;

use maud::{Markup, Render, html};
use weir_client::timestamp;
use weir_protocol::ordered::Ordered;

use super::{figures, text};

/// The most moments that a chart shows. Beyond that, each stands for the greatest of several.
const MAX_MOMENTS: usize = 120;
/// The most lines, and the number of their colours.
const MAX_LINES: usize = 6;
/// The width and the height of the drawing's coordinates.
const SIZE: f64 = 1000.0;

/// The unit of a chart's values.
#[derive(Clone, Copy)]
pub(crate) enum Unit {
    Count,
    PerSecond,
    Bytes,
    BytesPerSecond,
    Seconds,
}

impl Unit {
    /// The end of the axis for values up to `greatest`.
    fn top_above(self, greatest: f64) -> f64 {
        let scales: &[f64] = if matches!(self, Self::Seconds) { &[86_400.0, 3600.0, 60.0] } else { &[] };
        let scale = scales.iter().copied().find(|scale| greatest > *scale).unwrap_or(1.0);
        round_up(greatest / scale) * scale
    }

    fn show(self, value: f64) -> String {
        match self {
            Self::Count => figures::rough(value),
            Self::PerSecond => figures::rough(value) + "/s",
            Self::Bytes => figures::bytes(value as u64),
            Self::BytesPerSecond => figures::byte_rate(value),
            Self::Seconds => figures::span((value * 1000.0) as i64),
        }
    }
}

/// A chart. Several stand in a `div.charts`.
pub(crate) struct Chart {
    title: &'static str,
    unit: Unit,
    lines: Vec<(String, BTreeMap<i64, f64>)>,
}

impl Chart {
    pub(crate) fn new(title: &'static str, unit: Unit) -> Self {
        Self { title, unit, lines: Vec::new() }
    }

    /// Adds values by their times in milliseconds. A line has a gap at a NaN, and where only other lines have a value.
    pub(crate) fn line(mut self, label: &str, points: impl IntoIterator<Item = (i64, f64)>) -> Self {
        if self.lines.len() < MAX_LINES {
            self.lines.push((text::plain(label), points.into_iter().into_map()));
        }
        self
    }

    /// The moments, and the value of each line at each.
    fn columns(&self) -> (Vec<i64>, Vec<Vec<f64>>) {
        let times = self.lines.iter().flat_map(|(_, points)| points.keys().copied()).into_set();
        let times = Vec::from_iter(times);
        let runs = || times.chunks(times.len().div_ceil(MAX_MOMENTS).max(1));
        let values = |(_, points): &(String, BTreeMap<i64, f64>)| {
            runs().map(|run| run.iter().filter_map(|time| points.get(time).copied()).fold(f64::NAN, f64::max)).collect()
        };
        (runs().map(|run| run[run.len() - 1]).collect(), self.lines.iter().map(values).collect())
    }

    fn show(&self, value: f64) -> String {
        if value.is_nan() { figures::NONE.to_owned() } else { self.unit.show(value) }
    }
}

impl Render for Chart {
    fn render(&self) -> Markup {
        let (times, lines) = self.columns();
        let top = self.unit.top_above(lines.iter().flatten().copied().fold(2.0, f64::max));
        html! {
            figure.chart {
                figcaption {
                    strong { (self.title) }
                    span.moment data-values=(listed(times.iter().map(|time| clock(*time)))) {}
                    @for (index, ((label, points), values)) in self.lines.iter().zip(&lines).enumerate() {
                        span.key.{ "line" (index) } {
                            (label) " "
                            b data-values=(listed(values.iter().map(|value| self.show(*value)))) {
                                (self.show(points.values().next_back().copied().unwrap_or(f64::NAN)))
                            }
                        }
                    }
                }
                @if let [first, .., last] = times[..] {
                    @let span_ms = (last - first) as f64;
                    @let xs = Vec::from_iter(times.iter().map(|it| ((it - first) as f64 / span_ms * SIZE) as i32));
                    div.y { @for value in [top, top / 2.0, 0.0] { span { (self.show(value)) } } }
                    svg viewBox={ "0 0 " (SIZE) " " (SIZE) } preserveAspectRatio="none" aria-hidden="true"
                        data-values=(listed(xs.iter().map(i32::to_string))) {
                        @for y in [0.0, SIZE / 2.0, SIZE] { line.grid x2=(SIZE) y1=(y) y2=(y) {} }
                        @for (index, values) in lines.iter().enumerate() {
                            g.{ "line" (index) } { (strokes(&xs, values, top)) }
                        }
                        line.pointer y2=(SIZE) {}
                    }
                    div.x {
                        span { (clock(first)) } span { (clock(first.midpoint(last))) } span { (clock(last)) " UTC" }
                    }
                } @else {
                    p.waiting { "The line begins with the next samples." }
                }
            }
        }
    }
}

/// A line with the area below it, for each run of values between gaps.
fn strokes(xs: &[i32], values: &[f64], top: f64) -> Markup {
    let points = Vec::from_iter(xs.iter().zip(values).map(|(x, value)| (x, (SIZE - value / top * SIZE).round())));
    html! {
        @for run in points.split(|(_, y)| y.is_nan()).filter(|run| !run.is_empty()) {
            @let path = String::from_iter(run.iter().map(|(x, y)| format!(" {x} {y}")));
            path.area d={ "M" (path) "V" (SIZE) "H" (run[0].0) } {}
            path d={ "M" (path) "h0" } {}
        }
    }
}

/// The next number whose half is round too.
fn round_up(value: f64) -> f64 {
    let magnitude = 10_f64.powf(value.log10().floor());
    [1.0, 2.0, 4.0, 6.0, 8.0].into_iter().map(|it| it * magnitude).find(|top| *top >= value).unwrap_or(10.0 * magnitude)
}

/// `03:04:05`.
fn clock(time_ms: i64) -> String {
    timestamp::format(time_ms).split(['T', '.']).nth(1).unwrap_or_default().to_owned()
}

/// One text for each moment, as `charts.js` reads them.
fn listed(texts: impl Iterator<Item = String>) -> String {
    Vec::from_iter(texts).join("|")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_is_thinned_and_keeps_its_peak() {
        let points = (0..10_000).map(|time| (time, if time == 4321 { 7.0 } else { 1.0 }));
        let (times, lines) = Chart::new("", Unit::Count).line("", points).columns();
        assert!(times.len() <= MAX_MOMENTS && lines[0].contains(&7.0));
    }

    #[test]
    fn a_missing_value_is_a_gap_and_not_a_zero() {
        let drawn = strokes(&[0, 1, 2, 3], &[1.0, 2.0, f64::NAN, 2.0], 2.0).0;
        assert!(drawn.contains(r#""M 0 500 1 0h0""#) && drawn.contains(r#""M 3 0h0""#), "{drawn}");
    }
}
