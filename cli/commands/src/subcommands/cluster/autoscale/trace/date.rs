//! Dates as spreadsheets write them: `2026/03/02 08:00`, `3/2/26 8:00 AM`, `02.03.2026 08:00`, `2 Mar 2026`.
//!
//! Each is rewritten for [`timestamp::parse`], which knows the calendar and the offsets.

use clap::ValueEnum;

use weir_admin::text::timestamp;

const MONTHS: [&str; 12] = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const WEEKDAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum DateOrder {
    /// 31/12/2026
    DayFirst,
    /// 12/31/2026
    MonthFirst,
}

pub(super) fn is_date(text: &str) -> bool {
    parse(text, DateOrder::DayFirst).or_else(|| parse(text, DateOrder::MonthFirst)).is_some()
}

/// Whether a date says its offset from UTC.
pub(super) fn has_zone(text: &str) -> bool {
    text.split_once(':').is_some_and(|(_, rest)| rest.to_lowercase().contains(['z', '+', '-', 'u', 'g']))
}

/// Milliseconds since 1970. The order counts only if the date begins with the numbers of the day and the month.
pub(super) fn parse(text: &str, order: DateOrder) -> Option<i64> {
    timestamp::parse(text).or_else(|| {
        let text = text.to_lowercase();
        let Some((before_colon, _)) = text.split_once(':') else { return timestamp::parse(&day(&text, order)?) };
        let (date, time) = text.split_at(before_colon.trim_end_matches(|it: char| it.is_ascii_digit()).len());
        timestamp::parse(&format!("{}T{}", day(date.trim_end_matches('t'), order)?, time_of_day(time)?))
    })
}

/// The milliseconds of a time without a date: `8:00`, `25:30:15`, `1:00 PM`.
pub(super) fn elapsed_ms(text: &str) -> Option<i64> {
    let time = time_of_day(&text.to_lowercase())?;
    let (hours, rest) = time.split_once(':')?;
    Some(i64::from(hours.parse::<u16>().ok()?) * 3_600_000 + timestamp::parse(&format!("1970-01-01T00:{rest}"))?)
}

/// `2026-03-02`.
fn day(text: &str, order: DateOrder) -> Option<String> {
    let position = |names: &[&str], part: &str| names.iter().position(|name| part.starts_with(name));
    let month_named = |part: &str| position(&MONTHS, part).map(|index| index + 1);
    let parts = text.split(|it: char| !it.is_alphanumeric());
    let parts: Vec<&str> = parts.filter(|part| !part.is_empty() && position(&WEEKDAYS, part).is_none()).collect();
    let [first, second, third] = parts[..] else { return None };
    let (year, month, day) = if first.len() == 4 && month_named(first).is_none() {
        (first, second, third)
    } else if month_named(first).is_some() || (order == DateOrder::MonthFirst && month_named(second).is_none()) {
        (third, first, second)
    } else {
        (third, second, first)
    };
    let century = if year.len() == 2 { "20" } else { "" };
    Some(format!("{century}{year}-{:02}-{day:0>2}", month_named(month).or_else(|| month.parse().ok())?))
}

/// `20:00:00+01:00`, from `8:00:00 pm +01:00`.
fn time_of_day(text: &str) -> Option<String> {
    let text = text.replace(char::is_whitespace, "").replace("utc", "").replace("gmt", "").replace(',', ".");
    let (hour, rest) = text.split_once(':')?;
    let hour = match hour.parse::<u16>().ok()? {
        hour @ 1..=12 if rest.contains("am") => hour % 12,
        hour @ 1..=12 if rest.contains("pm") => hour % 12 + 12,
        hour => return Some(format!("{hour:02}:{rest}")),
    };
    Some(format!("{hour:02}:{}", rest.replace("am", "").replace("pm", "")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_read_in_its_usual_spellings() {
        let noon = timestamp::parse("2026-03-02T12:00Z");
        let texts = [
            "2026/03/02 12:00:00",
            "2026-03-02 13:00:00 +0100",
            "2026-03-02 12:00:00,000 UTC",
            "2026-3-2T12:00",
            "2/3/26 12:00 PM",
            "02.03.2026, 12:00",
            "02-Mar-26 12:00",
            "March 2, 2026 1:00\u{202f}PM +01:00",
            "Mon, 02 Mar 2026 12:00:00 GMT",
        ];
        for text in texts {
            assert_eq!(parse(text, DateOrder::DayFirst), noon, "{text}");
        }
        assert_eq!(parse("3/2/2026 12:00 AM", DateOrder::MonthFirst), timestamp::parse("2026-03-02"));
        for text in ["", "12:00", "13/13/2026", "2026-03-02 12:00 CET", "2026-03-02 13:00 AM", "1.234.567", "1,000,000"]
        {
            assert!(!is_date(text), "{text}");
        }
    }
}
