//! The time by which `--at` chooses a backup.

use weir_admin::log_position::LogPosition;
use weir_client::timestamp;

/// A time or an age, in milliseconds since 1970.
pub fn parse(text: &str) -> Result<i64, String> {
    match text.parse() {
        Ok(LogPosition::At(time_ms)) => timestamp::check_past(time_ms),
        _ => Err("write a time such as 2026-01-02T03:04:05Z, or an age such as 2h".to_owned()),
    }
}
