//! The passes of the cleaner, in words. Pure.

use std::time::Duration;

use weir_private::log_cleaning::{CleaningPass, NextPass};

use crate::text::quantity::rough_duration;

/// A pass can also make a log a little larger: the headers of some batches stay without their records.
pub fn saved(pass: CleaningPass) -> u64 {
    pass.bytes_before.saturating_sub(pass.bytes_after)
}

/// The pass that comes first.
pub fn soonest<'a>(passes: impl Iterator<Item = &'a NextPass>) -> Option<&'a NextPass> {
    passes.min_by_key(|next| match next {
        NextPass::Running => (0, 0),
        NextPass::Due => (1, 0),
        NextPass::At { at_ms } => (2, *at_ms),
        NextPass::AfterBytes { bytes } => (3, i64::try_from(*bytes).unwrap_or(i64::MAX)),
        NextPass::Blocked { .. } => (4, 0),
        NextPass::Never | NextPass::Unknown => (5, 0),
    })
}

/// Says when a pass comes. `size` writes a number of bytes.
pub fn in_words(next: &NextPass, now_ms: i64, size: fn(u64) -> String) -> String {
    match next {
        NextPass::Never | NextPass::Unknown => "-".to_owned(),
        NextPass::Due => "now".to_owned(),
        NextPass::Running => "running".to_owned(),
        NextPass::At { at_ms } => format!("within {}", rough_duration(between(now_ms, *at_ms))),
        NextPass::AfterBytes { bytes } => format!("after {} more", size(*bytes)),
        NextPass::Blocked { reason } => format!("blocked: {reason}"),
    }
}

/// The time from one moment to a later one. The clocks of two machines may disagree about which is later.
pub fn between(earlier_ms: i64, later_ms: i64) -> Duration {
    Duration::from_millis(later_ms.saturating_sub(earlier_ms).max(0).unsigned_abs())
}
