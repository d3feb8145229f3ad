//! The time of a row, and its partition.

use std::ops::Range;

use time::{Duration, OffsetDateTime};

/// The years 1 to 9999 in milliseconds since 1970. Some readers fail on a time outside them.
const READABLE_MS: Range<i64> = -62_135_596_800_000..253_402_300_800_000;
const NO_TIMESTAMP: i64 = -1;
const HOUR_MICROS: i64 = 3_600_000_000;

/// The value of `_timestamp`. It is null if the record has no time, or one outside the years 1 to 9999.
pub fn timestamp_micros(timestamp_ms: i64) -> Option<i64> {
    (timestamp_ms != NO_TIMESTAMP && READABLE_MS.contains(&timestamp_ms)).then(|| timestamp_ms * 1000)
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
