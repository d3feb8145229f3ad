//! The meaning of a value whose JSON does not tell it: a date that is a count of days, or a decimal that is base64.

use std::fmt;

use weir_client::timestamp;
use weir_json::Json;
use weir_schema::Logical;
use weir_table::rows::{Encoding, days_of, decimal, nanos_of};

use crate::filter::comparison::{Comparison, Scalar};
use crate::filter::order::{Bound, DAY_NS, MILLISECOND_NS, SECOND_NS, duration_ns, time_of_day_ns};

/// A value of a logical type.
pub enum Meaning {
    /// A number of JSON.
    Decimal(String),
    /// Seconds, as a number of JSON.
    Duration(String),
    /// Nanoseconds from 1970 to its start.
    Date(i128),
    /// Nanoseconds since midnight.
    TimeOfDay(i128),
    /// Nanoseconds since 1970 in UTC.
    Timestamp(i128),
    /// Nanoseconds since 1970 on a local clock.
    LocalTimestamp(i128),
}

impl Meaning {
    /// `None` if `json` is no value of that type, or tells its meaning itself.
    pub(super) fn of(json: Json<'_>, logical: Logical, encoding: Encoding) -> Option<Self> {
        let count = json.text().parse::<i64>().ok();
        let in_ns = |count: i64, unit_ns: i64| i128::from(count) * i128::from(unit_ns);
        Some(match logical {
            Logical::Decimal { scale, .. } => Self::Decimal(decimal(json, scale, encoding)?),
            Logical::Date => Self::Date(i128::from(count.or_else(|| days_of(json))?) * DAY_NS),
            Logical::Time(unit_ns) => Self::TimeOfDay(in_ns(count.or_else(|| nanos_of(json))?, unit_ns)),
            Logical::Timestamp(unit_ns) => Self::Timestamp(in_ns(count?, unit_ns)),
            Logical::LocalTimestamp(unit_ns) => Self::LocalTimestamp(in_ns(count?, unit_ns)),
            Logical::ZonedTimestamp => return None,
        })
    }

    /// Whether `text` may be a part of a written decimal, date or time.
    pub(super) fn may_contain(text: &[u8]) -> bool {
        text.iter().all(|byte| byte.is_ascii_digit() || b"-+.: TZtz".contains(byte))
    }

    /// Its milliseconds since 1970, if it is a timestamp in UTC.
    pub fn timestamp_ms(&self) -> Option<i64> {
        if let Self::Timestamp(time_ns) = self { Some(in_ms(*time_ns)) } else { None }
    }

    /// Judges it. `stored` is its JSON, which a comparison may spell too.
    pub(super) fn meets(&self, comparison: &Comparison, stored: Option<&Scalar<'_>>) -> bool {
        let is_as_stored = || comparison.accepts(stored);
        match (self, comparison) {
            (_, Comparison::Incomparable(kinds)) => !kinds.iter().any(|it| self.meets(it, stored)),
            // Base64 may look like another number.
            (Self::Decimal(_), Comparison::Equals(Scalar::Text(text))) => {
                is_as_stored() && text.parse::<f64>().is_err()
            }
            (Self::Decimal(number), _) => comparison.accepts(Some(&Scalar::Word(number.into()))),
            (Self::Duration(_), Comparison::Equals(Scalar::Text(text))) => {
                duration_ns(text).is_some_and(|wanted_ns| duration_ns(&self.to_string()) == Some(wanted_ns))
            }
            (Self::Duration(seconds), _) => is_as_stored() || comparison.accepts(Some(&Scalar::Word(seconds.into()))),
            (Self::TimeOfDay(ns), Comparison::Equals(Scalar::Text(text))) => time_of_day_ns(text) == Some(*ns),
            (Self::TimeOfDay(ns), Comparison::Ordered(sides, Bound::TimeOfDay(bound_ns))) => {
                sides.contains(&ns.cmp(bound_ns))
            }
            (Self::TimeOfDay(_), Comparison::Ordered(_, Bound::Time { .. })) => false,
            (Self::Date(ns) | Self::Timestamp(ns) | Self::LocalTimestamp(ns), Comparison::Ordered(sides, bound)) => {
                bound.side_of_time(*ns).map_or_else(is_as_stored, |side| sides.contains(&side))
            }
            (Self::Date(_), Comparison::Equals(Scalar::Text(text))) => *text == self.to_string(),
            (_, Comparison::Resembles(like)) => is_as_stored() || self.spellings().iter().any(|it| like.matches(it)),
            _ => is_as_stored(),
        }
    }

    /// Its text as the console shows it, and as RFC 3339 has it.
    pub(super) fn spellings(&self) -> [String; 2] {
        let shown = self.to_string();
        [shown.replace(' ', "T") + self.timestamp_ms().map_or("", |_| "Z"), shown]
    }
}

impl fmt::Display for Meaning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let wall_clock = |time_ns| timestamp::format(in_ms(time_ns)).trim_end_matches('Z').replace('T', " ");
        match self {
            Self::Decimal(number) => f.write_str(number),
            Self::Duration(seconds) => write!(f, "{seconds}s"),
            Self::Date(ns) => f.write_str(wall_clock(*ns).trim_end_matches(" 00:00:00.000")),
            Self::Timestamp(ns) | Self::LocalTimestamp(ns) => f.write_str(&wall_clock(*ns)),
            // MySQL's `TIME` may be negative, or longer than a day.
            Self::TimeOfDay(ns) => {
                let sign = if *ns < 0 { "-" } else { "" };
                let seconds = ns.abs() / SECOND_NS;
                let fraction = format!(".{:09}", ns.abs() % SECOND_NS);
                let fraction = fraction.trim_end_matches("000").trim_end_matches('.');
                write!(f, "{sign}{:02}:{:02}:{:02}{fraction}", seconds / 3600, seconds / 60 % 60, seconds % 60)
            }
        }
    }
}

fn in_ms(time_ns: i128) -> i64 {
    time_ns.div_euclid(MILLISECOND_NS).clamp(i64::MIN.into(), i64::MAX.into()) as i64
}
