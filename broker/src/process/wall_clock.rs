//! Times of the wall clock in messages.

use std::time::{Duration, UNIX_EPOCH};

/// The last second that RFC 3339 can write.
const LATEST_MS: i64 = 253_402_300_799_000;

/// Writes a time in milliseconds since 1970, to the second and in UTC.
pub(crate) fn rfc3339(ms: i64) -> String {
    let since = Duration::from_millis(ms.clamp(0, LATEST_MS).unsigned_abs());
    humantime::format_rfc3339_seconds(UNIX_EPOCH + since).to_string()
}
