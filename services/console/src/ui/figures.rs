//! Numbers, sizes and times for people. Counts are exact. Times are in UTC, until `time.js` moves them to the reader's zone.

use std::fmt::Display;
use std::time::Duration;

use maud::{Html, ToHtml, html};
use weir_admin::text::quantity::rough_duration;
use weir_client::timestamp;
use weir_protocol::clock;

/// The content of a cell that has no value.
pub(crate) const NONE: &str = "–";

/// A value, or the sign for an unknown one.
pub(crate) fn or_none(value: Option<impl ToHtml>) -> Html {
    html! { @if let Some(value) = value { (value) } @else { (NONE) } }
}

/// An integer as `1,234,567`. Offsets and ids are written without it, so that they can be copied.
pub(crate) fn count(integer: impl Display) -> String {
    let mut text = integer.to_string();
    let first = usize::from(text.starts_with('-'));
    for at in (first + 1..=text.len()).rev().step_by(3).skip(1) {
        text.insert(at, ',');
    }
    text
}

/// `1 topic`, `2 topics`.
pub(crate) fn counted(integer: impl Display, noun: &str) -> String {
    let count = count(integer);
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

/// The unit below a count of offsets.
pub(crate) fn offset_unit(count: Option<u64>) -> &'static str {
    if count == Some(1) { "offset" } else { "offsets" }
}

/// `12.3k`, or `<0.1` for a positive number that would round to 0.
pub(crate) fn rough(number: f64) -> String {
    if number > 0.0 && number < 0.05 {
        return "<0.1".to_owned();
    }
    scaled(number, ["", "k", "M", "G", "T", "P"])
}

/// `1,234.57`: all digits before the point, two after it, and more to make six.
pub(crate) fn decimal(number: f64) -> String {
    let magnitude = if number == 0.0 { 0 } else { number.abs().log10().floor() as i32 };
    if !(-6..15).contains(&magnitude) {
        return format!("{number:.3e}");
    }
    let digits = format!("{:.*}", (5 - magnitude).max(2) as usize, number + 0.0);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits.as_str(), ""));
    let fraction = fraction.trim_end_matches('0');
    format!("{}{}{fraction}", count(whole), if fraction.is_empty() { "" } else { "." })
}

/// `12.3 MB`.
pub(crate) fn bytes(bytes: u64) -> String {
    scaled(bytes as f64, [" B", " kB", " MB", " GB", " TB", " PB"])
}

/// `12.3 MB/s`.
pub(crate) fn byte_rate(per_second: f64) -> String {
    bytes(per_second.ceil() as u64) + "/s"
}

fn scaled(mut number: f64, [mut unit, larger @ ..]: [&str; 6]) -> String {
    for next in larger {
        if number.abs() >= 999.5 {
            (number, unit) = (number / 1000.0, next);
        }
    }
    let steps = if number.abs() < 100.0 { 10.0 } else { 1.0 };
    // The sum of no numbers is -0, and adding 0 drops that sign.
    format!("{}{unit}", (number * steps).round() / steps + 0.0)
}

/// `250ms`, `2h 3m`.
pub(crate) fn span(ms: i64) -> String {
    if (1..1000).contains(&ms) { format!("{ms}ms") } else { rough_duration(Duration::from_millis(ms.max(0) as u64)) }
}

/// `2026-01-02 03:04:05.678`.
pub(crate) fn time(timestamp_ms: i64) -> Html {
    let exact = timestamp::format(timestamp_ms);
    html! { time.exact datetime=(exact) title=(exact) { (exact.trim_end_matches('Z').replace('T', " ")) } }
}

/// `2h 3m ago`, with the time under the pointer.
pub(crate) fn ago(timestamp_ms: i64) -> Html {
    if timestamp_ms < 0 {
        return html! { span.muted { "unknown" } };
    }
    let (exact, age_ms) = (timestamp::format(timestamp_ms), clock::now_ms().saturating_sub(timestamp_ms));
    let words = match age_ms {
        // The clocks of two machines differ a little.
        -60_000..1000 => "now".to_owned(),
        1000.. => format!("{} ago", span(age_ms)),
        _ => format!("in {}", span(age_ms.saturating_neg())),
    };
    html! { time datetime=(exact) title=(exact) { (words) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_exact_and_sizes_have_three_digits() {
        assert_eq!([0, -999, 1000, i64::MAX].map(count), ["0", "-999", "1,000", "9,223,372,036,854,775,807"]);
        assert_eq!([0, 999, 12_345, 999_600].map(bytes), ["0 B", "999 B", "12.3 kB", "1 MB"]);
        assert_eq!([-0.0, 0.049, 0.05, 0.25, 123_456.0].map(rough), ["0", "<0.1", "0.1", "0.3", "123k"]);
        assert_eq!(
            [-0.0, -0.00125, 1234.567, 7e6, 1e300].map(decimal),
            ["0", "-0.00125", "1,234.57", "7,000,000", "1.000e300"]
        );
    }
}
