//! The log cleaner: its speed, its memory with many keys, its effect on producers, and what it leaves of
//! `__consumer_offsets`.

pub(super) mod beside_load;
mod codec_floor;
pub(super) mod committed_offsets;
pub(super) mod dirty_log;
pub(super) mod many_keys;
pub(super) mod speed;

/// Lets a pass begin at once, so that the time until it ends is that of the pass.
const LOOK_OFTEN: &str = "log.cleaner.backoff.ms=50";
/// Otherwise a topic that is switched to `compact` waits a day.
const NO_UNDO: &str = "undo.retention.ms=0";
