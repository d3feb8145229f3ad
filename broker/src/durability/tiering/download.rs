//! Fills a replica of a restored topic that is not tiered. Its pointer names the parts of a backup's copy, and each replica
//! appends all of them before it serves. The pointer is removed soon after.

use std::ops::Range;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt};
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Step, Walk};
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::Extent;
use weir_protocol::ids::Offset;

use super::loader::Asker;
use super::{Tiering, is_lost, on_disk};
use crate::partition::Partition;

/// The most parts of one replica that are in memory at a time.
const PARALLEL_PARTS: usize = 2;

/// Appends the parts that the log lacks. Ends early if the replica no longer waits for them.
pub(super) async fn download(
    tiering: &Tiering,
    partition: &Arc<Partition>,
    pointer: BucketPointer,
    manifest: Extent,
) -> Result<(), String> {
    let (loader, Some(log)) = (&tiering.loader, partition.opened_log().map(|log| Arc::clone(&log))) else {
        return Ok(());
    };
    let failed = |offsets: Range<Offset>, error: BucketError| {
        if is_lost(&error) {
            tiering.findings.suspect(partition.key(), offsets);
        }
        error.to_string()
    };
    let manifest = loader.until_loaded(|| loader.manifest(partition.key(), manifest, Asker::TASK)).await;
    let manifest = manifest.map_err(|error| failed(pointer.start.offset..pointer.end.offset, error))?;
    let from = log.log_end_offset().max(pointer.start.offset);
    let mut walk = Walk::new(manifest.entries);
    let mut parts = Vec::new();
    loop {
        match walk.step(|entry| entry.end > from) {
            Step::Part(part) => parts.push(part),
            Step::Page(page) => {
                let entries = loader.until_loaded(|| loader.page(&page, Asker::TASK)).await;
                walk.enter(entries.map_err(|error| failed(page.start..page.end, error))?);
            }
            Step::End => break,
        }
    }
    if let Some(lost) = parts.iter().find(|part| part.is_placeholder()) {
        tiering.findings.suspect(partition.key(), lost.start..lost.end);
        return Err("the manifest of its backup is lost".to_owned());
    }
    let mut reads = stream::iter(parts.clone()).map(|part| loader.copy(part)).buffered(PARALLEL_PARTS);
    for Entry { start, end, newest_ms, .. } in parts {
        let batches = reads.next().await.expect("a read for each part").map_err(|error| failed(start..end, error))?;
        let partition = partition.clone();
        let log = log.clone();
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
