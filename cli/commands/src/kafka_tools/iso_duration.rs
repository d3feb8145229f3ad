//! Durations of ISO 8601, such as `PT2H` or `P7D`, as Java's `Duration.parse` reads them.

use weir_admin::log_position::LogPosition;
use weir_admin::text::quantity;
use weir_protocol::clock;

/// The position in a log at this duration before now.
pub(super) fn ago(text: &str) -> Option<LogPosition> {
    let age_ms = i64::try_from(quantity::duration(&units(text)?).ok()?.as_millis()).unwrap_or(i64::MAX);
    // A negative number would have another meaning in ListOffsets.
    Some(LogPosition::At(clock::now_ms().saturating_sub(age_ms).max(0)))
}

/// The duration with the units of other commands: `P1DT2H` is `1d2h`.
fn units(text: &str) -> Option<String> {
    let text = text.to_lowercase();
    let (days, time) = text.split_once('t').unwrap_or((text.as_str(), ""));
    // Months have no fixed length. An M after the T stands for minutes.
    let days = days.strip_prefix('p').filter(|days| !days.contains('m'))?;
    Some(format!("{days}{time}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_those_of_iso_8601() {
        let cases = [("P7D", "7d"), ("PT90M", "90m"), ("P1DT2H30M5S", "1d2h30m5s"), ("pt0s", "0s"), ("PT0.5S", "0.5s")];
        for (text, expected) in cases {
            assert_eq!(units(text).as_deref(), Some(expected), "{text}");
            assert!(ago(text).is_some(), "{text}");
        }
        for text in ["", "P", "PT", "P1M", "2h", "PT5", "-PT2H"] {
            assert_eq!(ago(text), None, "{text}");
        }
    }
}
