//! The time of a row, and its partition.

use std::ops::RangeInclusive;

use time::{Duration, OffsetDateTime};

pub(crate) const DAY_MICROS: i64 = 24 * HOUR_MICROS;
/// The years 1 to 9999, in days and in microseconds since 1970. Some readers fail on a time outside them.
pub(crate) const READABLE_DAYS: RangeInclusive<i64> = -719_162..=2_932_896;
pub(crate) const READABLE_MICROS: RangeInclusive<i64> =
    *READABLE_DAYS.start() * DAY_MICROS..=(*READABLE_DAYS.end() + 1) * DAY_MICROS - 1;
const NO_TIMESTAMP: i64 = -1;
const HOUR_MICROS: i64 = 3_600_000_000;

/// The value of `_timestamp`. It is null if the record has no time, or one outside the years 1 to 9999.
pub fn timestamp_micros(timestamp_ms: i64) -> Option<i64> {
    timestamp_ms.checked_mul(1000).filter(|micros| timestamp_ms != NO_TIMESTAMP && READABLE_MICROS.contains(micros))
}

/// One of Iceberg's transforms of a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Period {
    /// `hour`.
    Hour,
    /// `day`.
    Day,
    /// `month`.
    Month,
    /// `year`.
    Year,
}

impl Period {
    /// The periods from 1970 to a result of [`timestamp_micros`], rounded down.
    pub fn of(self, micros: i64) -> i32 {
        let months = || {
            let time = OffsetDateTime::UNIX_EPOCH.saturating_add(Duration::microseconds(micros));
            (time.year() - 1970) * 12 + i32::from(u8::from(time.month())) - 1
        };
        match self {
            Self::Hour => micros.div_euclid(HOUR_MICROS) as i32,
            Self::Day => micros.div_euclid(24 * HOUR_MICROS) as i32,
            Self::Month => months(),
            Self::Year => months().div_euclid(12),
        }
    }
}
