//! Checks that retention would not delete the restored records again at once.
//!
//! A topic with a retention has aged since its backup, so its oldest records usually go. That is only reported. A larger
//! share stops the restore: the retention is then probably the cause of the loss.

use weir_broker::durability::tiering::decide::Expiry;
use weir_broker::durability::tiering::is_lost;
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Manifest, Step, Walk};
use weir_controller::record::BucketPointer;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::Offset;
use weir_storage::config::LogConfig;

use super::Restorer;
use super::error::RestoreError;

/// A restore goes on if at most one in so many offsets expires.
const TOLERATED_SHARE: u64 = 10;

/// A log as it would be after the restore.
pub(super) struct Planned {
    pub(super) pointer: BucketPointer,
    pub(super) manifest: Manifest,
}

impl Planned {
    /// The number of restored offsets below `offset`.
    fn restored_before(&self, offset: Offset) -> u64 {
        u64::try_from(offset.min(self.pointer.end.offset) - self.pointer.start.offset).unwrap_or(0)
    }
}

impl Restorer {
    /// Returns the number of restored offsets that retention will delete.
    pub(super) async fn check_retention(&self, config: &LogConfig, logs: &[Planned]) -> Result<u64, RestoreError> {
        let restored: u64 = logs.iter().map(|log| log.restored_before(log.pointer.end.offset)).sum();
        let limits = [
            ("retention.ms", config.retention_ms, (config.retention_ms, -1)),
            ("retention.bytes", config.retention_bytes, (-1, config.retention_bytes)),
        ];
        let mut most = 0;
        for (key, value, (ms, bytes)) in limits {
            if !config.cleanup.delete || value < 0 {
                continue;
            }
            let mut expiring = 0;
            for log in logs {
                let mut manifest = log.manifest.clone();
                if config.local_retention.is_none() {
                    manifest.entries = as_segments(manifest.entries, config);
                }
                let expiry = Expiry::new(log.pointer, ms, bytes, 0, now_ms()).over(&manifest);
                expiring += log.restored_before(self.first_kept(manifest, expiry).await?);
            }
            if expiring > restored / TOLERATED_SHARE {
                return Err(RestoreError::Retention { key, value, expiring, restored });
            }
            most = most.max(expiring);
        }
        Ok(most)
    }

    async fn first_kept(&self, manifest: Manifest, mut expiry: Expiry<'static>) -> Result<Offset, BucketError> {
        let mut walk = Walk::new(manifest.entries);
        loop {
            match walk.step(|entry| expiry.keeps(entry)) {
                Step::Page(page) => match self.objects().page(&page).await {
                    Err(error) if is_lost(&error) => return Ok(page.start),
                    entries => walk.enter(entries?),
                },
                Step::Part(part) => return Ok(part.start),
                Step::End => return Ok(expiry.pointer().end.offset),
            }
        }
    }
}

/// Joins the entries of a copy as a replica puts them into segments, which expire whole. A page counts as one part, so more may
/// expire.
fn as_segments(entries: Vec<Entry>, config: &LogConfig) -> Vec<Entry> {
    let mut segments = Vec::<Entry>::new();
    for entry in entries {
        match segments.last_mut().filter(|it| it.bytes + entry.bytes <= u64::from(config.segment_bytes)) {
            Some(segment) => {
                segment.end = entry.end;
                segment.bytes += entry.bytes;
                segment.newest_ms = segment.newest_ms.max(entry.newest_ms);
            }
            None => segments.push(Entry { level: 0, ..entry }),
        }
    }
    segments
}
