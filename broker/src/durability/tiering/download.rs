//! Fills a replica of a restored cluster whose topic is not tiered. Its pointer names the copies of a backup, and each
//! replica appends all of them before it serves. The pointer is removed soon after.

use std::sync::Arc;

use futures_util::stream::{self, StreamExt};
use weir_bucket::layout::Entry;
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::Extent;

use super::loader::Asker;
use super::{Tiering, is_lost, on_disk};
use crate::partition::Partition;

/// The most copies of one replica that are in memory at a time.
const PARALLEL_COPIES: usize = 2;

/// Appends the copies that the log lacks. Ends early if the replica no longer waits for them.
pub(super) async fn download(
    tiering: &Tiering,
    partition: &Arc<Partition>,
    pointer: BucketPointer,
    manifest: Extent,
) -> Result<(), String> {
    let (loader, Some(log)) = (&tiering.loader, partition.opened_log().map(|log| Arc::clone(&log))) else {
        return Ok(());
    };
    let manifest = loader.until_loaded(|| loader.manifest(partition.key(), manifest, Asker::TASK)).await;
    if manifest.as_ref().is_err_and(is_lost) {
        tiering.findings.suspect(partition.key(), pointer.start.offset..pointer.end.offset);
    }
    let mut entries = manifest.map_err(|error| error.to_string())?.entries;
    entries.retain(|entry| entry.end > log.log_end_offset());
    let copies: Vec<_> = entries.iter().map(|entry| loader.copy(entry.at)).collect();
    let mut copies = stream::iter(copies).buffered(PARALLEL_COPIES);
    for entry in &entries {
        let batches = copies.next().await.expect("a read for each copy").map_err(|error| {
            if is_lost(&error) {
                tiering.findings.suspect(partition.key(), entry.start..entry.end);
            }
            error.to_string()
        })?;
        let partition = partition.clone();
        let log = log.clone();
        let Entry { start, end, newest_ms, .. } = *entry;
        let append = move || {
            let appended = partition.append_from_backup(pointer.start.offset, &batches);
            let goes_on = appended.map_err(|error| error.message.unwrap_or_default())?;
            if goes_on {
                log.set_arrival(start..end, newest_ms);
            }
            log.write_back(batches.len() as u64).map(|()| goes_on).map_err(|error| error.to_string())
        };
        if !on_disk(append).await.unwrap_or(Ok(false))? {
            return Ok(());
        }
    }
    tiering.forget_damage();
    // Where a topic asks for flushes, only flushed records count.
    let flushed = on_disk(move || log.flush(log.log_end_offset())).await;
    flushed.transpose().map(drop).map_err(|error| error.to_string())
}
