//! The records of the topic that a redrive with `--from-topic` treats as letters. The table then skips those that it has.

use std::sync::Arc;

use weir_client::OffsetSpec;
use weir_client::host::Caller;

use crate::halt::Halt;
use crate::job::{Definition, Node, Redrive};
use crate::source::scan::Log;

/// Adds the records that the table has passed, from the first of `since_ms` or later on. Returns the number of offsets.
pub(crate) async fn add_rescan(
    node: &Arc<Node>,
    definition: &Definition,
    caller: &dyn Caller,
    since_ms: i64,
    redrive: &mut Redrive,
) -> Result<u64, Halt> {
    let log = Log::of_delivery(node, definition, caller).await?;
    let start = if since_ms > 0 { OffsetSpec::Timestamp(since_ms) } else { OffsetSpec::Earliest };
    for (partition, start) in log.offsets(start).await? {
        let end = redrive.until.offsets.get(&partition).min(log.ends.get(&partition)).copied().unwrap_or(0);
        if (0..end).contains(&start) {
            redrive.rescan.insert(partition, start..end);
            redrive.partitions.insert(partition);
            redrive.letters = None;
        }
    }
    Ok(redrive.rescan.values().map(|range| range.end.abs_diff(range.start)).sum())
}
