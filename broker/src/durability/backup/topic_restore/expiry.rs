//! Checks that retention would not delete the restored records again at once.
//!
//! A topic with a retention has aged since its backup, so its oldest records usually go. That is only reported. A larger
//! share stops the restore: the retention is then probably the cause of the loss.

use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Folder, Manifest, Step, Walk};
use weir_controller::record::BucketPointer;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::Offset;
use weir_protocol::records::{NO_TIMESTAMP, batches};
use weir_storage::config::LogConfig;

use super::Restorer;
use super::error::RestoreError;
use crate::durability::tiering::decide::Expiry;
use crate::durability::tiering::is_lost;

/// A restore goes on if at most one in so many offsets expires.
const TOLERATED_SHARE: u64 = 10;

/// A log as it would be after the restore.
pub(super) struct Planned {
    pub(super) pointer: BucketPointer,
    pub(super) manifest: Manifest,
    /// The offset after the restored records.
    pub(super) restored_end: Offset,
}

impl Planned {
    /// The number of restored offsets below `offset`.
    fn restored_before(&self, offset: Offset) -> u64 {
        u64::try_from(offset.min(self.restored_end) - self.pointer.start.offset).unwrap_or(0)
    }
}

impl Restorer {
    /// Returns the number of restored offsets that retention will delete.
    pub(super) async fn check_retention(
        &self,
        config: &LogConfig,
        logs: &[Planned],
        is_in_place: bool,
    ) -> Result<u64, RestoreError> {
        let restored: u64 = logs.iter().map(|log| log.restored_before(log.restored_end)).sum();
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
                    let oldest_ms = (ms >= 0).then(|| now_ms().saturating_sub(ms));
                    manifest.entries = self.as_segments(manifest.entries, config, oldest_ms).await?;
                }
                let expiry = Expiry::new(log.pointer, ms, bytes, 0, now_ms()).over(&manifest);
                expiring += log.restored_before(self.first_kept(manifest, expiry).await?);
            }
            if expiring > restored / TOLERATED_SHARE {
                return Err(RestoreError::Retention { key, value, expiring, restored, is_in_place });
            }
            most = most.max(expiring);
        }
        Ok(most)
    }

    async fn first_kept(&self, manifest: Manifest, mut expiry: Expiry<'static>) -> Result<Offset, BucketError> {
        let mut walk = Walk::new(manifest.entries);
        loop {
            match walk.step(|entry| expiry.keeps(entry)) {
                Step::Page(page) => match self.page(page).await {
                    Err(error) if is_lost(&error) => return Ok(page.start),
                    entries => walk.enter(entries?),
                },
                Step::Part(part) => return Ok(part.start),
                Step::End => return Ok(expiry.pointer().end.offset),
            }
        }
    }

    /// Joins the entries of copies as a replica puts them into segments, which expire whole. A head has no times, so with
    /// `oldest_ms` the copies are read, up to the first that is not older.
    async fn as_segments(
        &self,
        copies: Vec<Entry>,
        config: &LogConfig,
        mut oldest_ms: Option<i64>,
    ) -> Result<Vec<Entry>, BucketError> {
        let mut segments = Vec::<Entry>::new();
        let mut first_ms = i64::MAX;
        for mut copy in copies {
            copy.newest_ms = if oldest_ms.is_some() { self.newest_ms(&copy).await? } else { i64::MAX };
            let is_in_time = oldest_ms.is_none() || copy.newest_ms.saturating_sub(first_ms) <= config.segment_ms;
            oldest_ms.take_if(|oldest_ms| copy.newest_ms >= *oldest_ms);
            match segments
                .last_mut()
                .filter(|it| is_in_time && it.bytes + copy.bytes <= u64::from(config.segment_bytes))
            {
                Some(segment) => {
                    segment.end = copy.end;
                    segment.bytes += copy.bytes;
                    segment.newest_ms = segment.newest_ms.max(copy.newest_ms);
                }
                None => {
                    first_ms = copy.newest_ms;
                    segments.push(copy);
                }
            }
        }
        Ok(segments)
    }

    async fn newest_ms(&self, copy: &Entry) -> Result<i64, BucketError> {
        let bytes = match self.get(Folder::Copies, copy.at).await {
            Err(error) if is_lost(&error) => Default::default(),
            bytes => bytes?,
        };
        let newest_ms = batches(&bytes).map_while(Result::ok).map(|(header, _)| header.max_timestamp).max();
        Ok(newest_ms.filter(|ms| *ms != NO_TIMESTAMP).unwrap_or(i64::MAX))
    }
}
