//! The records of the topic that a redrive with `--from-topic` treats as letters. The table then skips those that it has.

use std::sync::Arc;

use weir_client::host::Caller;
use weir_client::{Client, OffsetSpec};

use crate::api::FoundLetters;
use crate::halt::Halt;
use crate::job::{Definition, Node, Redrive};
use crate::source::scan::Log;

/// Adds the records that the table has passed, from the first of `since_ms` or later on.
/// No letter is missing then if the topic still has all records that the delivery has read.
pub(crate) async fn add_rescan(
    node: &Arc<Node>,
    definition: &Definition,
    caller: &dyn Caller,
    since_ms: i64,
    redrive: &mut Redrive,
    found: &mut FoundLetters,
) -> Result<(), Halt> {
    let log = Log::of_delivery(node, definition, Client::new(caller.client())).await?;
    let start = if since_ms > 0 { OffsetSpec::Timestamp(since_ms) } else { OffsetSpec::Earliest };
    for (partition, start) in log.offsets(start).await? {
        let end = redrive.until.offsets.get(&partition).min(log.ends.get(&partition)).copied().unwrap_or(0);
        if (0..end).contains(&start) {
            redrive.rescan.insert(partition, start..end);
            redrive.partitions.insert(partition);
            redrive.letters = None;
        }
    }
    redrive.rescan_since_ms = Some(since_ms);
    found.topic_offsets = redrive.rescan.values().map(|range| range.end.abs_diff(range.start)).sum();

    let is_covered = |(partition, end): (&i32, &i64)| {
        let start = definition.start_of(*partition).offset;
        start >= *end || redrive.rescan.get(partition).is_some_and(|it| it.start <= start && it.end == *end)
    };
    // The start of an earlier round is not known, and its log may have had other records.
    let has_all = definition.round == 0 && redrive.until.offsets.iter().all(is_covered);
    if found.missing > 0 && has_all && !node.is_compacted(&definition.topic).await? {
        found.missing = 0;
    }
    Ok(())
}
