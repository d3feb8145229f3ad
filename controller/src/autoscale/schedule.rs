//! Floors for times of the week, in UTC.
//!
//! ```text
//! mon-fri 08:00-18:00=4,sat 22:00-02:00=2,03:00-04:00=6
//! ```
//!
//! An entry without days holds every day. One that ends before it begins goes on into the next day. Where entries
//! overlap, the highest floor holds.

use std::str::FromStr;

const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
const MINUTES_PER_DAY: i64 = 24 * 60;
const MINUTES_PER_WEEK: i64 = 7 * MINUTES_PER_DAY;
/// 1 January 1970 was a Thursday.
const FIRST_DAY: i64 = 3;

/// The entries of a schedule.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Schedule(Vec<Span>);

/// An entry on one day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Span {
    /// Minutes since Monday, 00:00.
    start: i64,
    minutes: i64,
    floor: usize,
}

/// An entry that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("\"{0}\" is not of the form [DAY[-DAY]] HH:MM-HH:MM=BROKERS, as in mon-fri 08:00-18:00=4")]
pub struct ScheduleError(String);

impl Schedule {
    /// The floor at a time in milliseconds since 1970; 0 outside of all entries.
    pub fn floor_at(&self, time_ms: i64) -> usize {
        let minute = time_ms.div_euclid(60_000) + FIRST_DAY * MINUTES_PER_DAY;
        let holding = self.0.iter().filter(|span| (minute - span.start).rem_euclid(MINUTES_PER_WEEK) < span.minutes);
        holding.map(|span| span.floor).max().unwrap_or(0)
    }
}

impl FromStr for Schedule {
    type Err = ScheduleError;

    fn from_str(text: &str) -> Result<Self, ScheduleError> {
        let mut spans = Vec::new();
        for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
            spans.extend(spans_of(entry).ok_or_else(|| ScheduleError(entry.to_owned()))?);
        }
        Ok(Self(spans))
    }
}

fn spans_of(entry: &str) -> Option<Vec<Span>> {
    let (when, floor) = entry.split_once('=')?;
    let floor = floor.trim().parse().ok()?;
    let (days, hours) = when.trim().rsplit_once(char::is_whitespace).unwrap_or(("mon-sun", when.trim()));
    let (first, last) = days.split_once('-').unwrap_or((days, days));
    let (first, last) = (day(first)?, day(last)?);
    let (from, to) = hours.split_once('-')?;
    let (from, to) = (minute(from).filter(|from| *from < MINUTES_PER_DAY)?, minute(to)?);
    let minutes = if to > from { to - from } else { to + MINUTES_PER_DAY - from };
    let span = |later| Span { start: (first + later) * MINUTES_PER_DAY + from, minutes, floor };
    Some((0..=(last - first).rem_euclid(7)).map(span).collect())
}

fn day(name: &str) -> Option<i64> {
    DAYS.iter().zip(0..).find(|(day, _)| day.eq_ignore_ascii_case(name.trim())).map(|(_, number)| number)
}

fn minute(time: &str) -> Option<i64> {
    let (hour, minute) = time.split_once(':')?;
    let (hour, minute) = (i64::from(hour.parse::<u8>().ok()?), i64::from(minute.parse::<u8>().ok()?));
    Some(hour * 60 + minute).filter(|of_day| minute < 60 && *of_day <= MINUTES_PER_DAY)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Monday, 5 January 1970.
    const MONDAY_MS: i64 = 4 * 86_400_000;

    fn floors<const N: usize>(schedule: &str, times: [(i64, i64, i64); N]) -> [usize; N] {
        let schedule: Schedule = schedule.parse().unwrap();
        times.map(|(day, hour, minute)| schedule.floor_at(MONDAY_MS + ((day * 24 + hour) * 60 + minute) * 60_000))
    }

    #[test]
    fn an_entry_holds_from_its_first_minute_until_before_its_last_on_its_days() {
        let times = [(0, 7, 59), (0, 8, 0), (4, 17, 59), (4, 18, 0), (5, 12, 0), (7, 12, 0)];
        assert_eq!(floors("Mon-Fri 8:00-18:00 = 4", times), [0, 4, 4, 0, 0, 4]);
    }

    #[test]
    fn an_entry_goes_on_over_midnight_and_over_the_end_of_the_week() {
        assert_eq!(floors("sun 22:00-02:00=2", [(6, 1, 0), (6, 23, 0), (0, 1, 59), (0, 2, 0)]), [0, 2, 2, 0]);
        assert_eq!(floors("sat-mon 00:00-24:00=2", [(4, 23, 59), (5, 0, 0), (0, 23, 59), (1, 0, 0)]), [0, 2, 2, 0]);
    }

    #[test]
    fn the_highest_of_overlapping_entries_holds() {
        assert_eq!(floors("00:00-12:00=2, tue 03:00-04:00=6,", [(1, 3, 30), (2, 3, 30)]), [6, 2]);
    }

    #[test]
    fn an_entry_that_cannot_be_read_is_named() {
        for entry in
            ["mon", "8-18=4", "08:00-18:00", "08:00-24:01=1", "08:60-09:00=1", "may 08:00-09:00=1", "1:0-2:0=-1"]
        {
            let text = format!("01:00-02:00=1,{entry}");
            assert_eq!(text.parse::<Schedule>(), Err(ScheduleError(entry.to_owned())));
        }
    }
}
