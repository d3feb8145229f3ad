//! Drops the records of a failover drill from a copy, in the bucket and on its leader's disk.
//!
//! Nothing else moves a pointer's end back. The new manifest lists whole parts of the old one, so no record is uploaded, and
//! the link fetches the beginning of the last part again. The sweep deletes the dropped parts once no backup needs them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{sleep, timeout};
use weir_bucket::layout::{Entry, Folder, Manifest};
use weir_controller::decide::PointerChange;
use weir_controller::record::{BucketPointer, PointerEnd, PointerStart};
use weir_protocol::bucket::Extent;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::batches;

use super::loader::{Asker, Miss};
use super::{Tiering, on_disk, pack_manifests, pointer_move, start_at};
use crate::partition::{Partition, PartitionError};

/// The time for the store's answers, and for the new pointer to reach the partition.
const PATIENCE: Duration = Duration::from_secs(20);
const POINTER_INTERVAL: Duration = Duration::from_millis(5);

/// The records that a copy keeps when it is truncated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kept {
    /// The records before this offset. It may be somewhat fewer.
    Before(Offset),
    /// None, and the next one is copied to this offset.
    Nothing(Offset),
}

impl Tiering {
    /// Shortens a tiered copy that this broker leads in `leader_epoch`. The source starts at `source_start`. The pointer
    /// moves first, so a call after a failure finishes the work.
    pub async fn cut_back(
        self: &Arc<Self>,
        partition: &Arc<Partition>,
        leader_epoch: LeaderEpoch,
        kept: Kept,
        source_start: Offset,
    ) -> Result<(), PartitionError> {
        let (tiering, partition) = (self.clone(), partition.clone());
        let cut = self.runtime.spawn(async move {
            // An upload in between would bring the records back.
            let _paused = tiering.pause_uploads().await;
            let moved = timeout(PATIENCE, tiering.move_back(&partition, leader_epoch, kept, source_start)).await;
            moved.unwrap_or_else(|_| Err(failed("the bucket does not answer")))?;
            on_disk(move || cut_disk(&partition, leader_epoch, kept))
                .await
                .unwrap_or_else(|| Err(failed("the broker stops")))
        });
        cut.await.unwrap_or_else(|_| Err(failed("the broker stops")))
    }

    async fn move_back(
        &self,
        partition: &Partition,
        leader_epoch: LeaderEpoch,
        kept: Kept,
        source_start: Offset,
    ) -> Result<(), PartitionError> {
        let Some(before) = partition.pointer() else { return Ok(()) };
        let after = match kept {
            Kept::Nothing(at) => empty(before, at),
            Kept::Before(at) => self.shortened(partition, before, at, source_start).await?,
        };
        if after == before {
            return Ok(());
        }
        let change = pointer_move(partition, leader_epoch, PointerChange::CutBack { before, after });
        self.move_pointers(vec![change]).await.pop().expect("an outcome for each move").map_err(failed)?;
        while partition.pointer().is_some_and(|pointer| pointer.end != after.end) {
            sleep(POINTER_INTERVAL).await;
        }
        Ok(())
    }

    /// The pointer to the whole parts before `at`, whose manifest it writes.
    async fn shortened(
        &self,
        partition: &Partition,
        before: BucketPointer,
        at: Offset,
        source_start: Offset,
    ) -> Result<BucketPointer, PartitionError> {
        let Some(place) = before.end.manifest.filter(|_| !before.is_empty()) else { return Ok(before) };
        let loader = &self.upkeep;
        let manifest =
            loader.until_loaded(|| loader.manifest(partition.key(), place, Asker::TASK)).await.map_err(failed)?;
        let entries = loader.until_loaded(|| self.kept_entries(&manifest.entries, at)).await.map_err(failed)?;
        let end = entries.last().map_or(before.start.offset, |last| last.end);
        if end >= before.end.offset {
            return Ok(before);
        }
        // The link could not fetch the rest of the last part if the source has deleted it.
        let is_overtaken = end < source_start && source_start <= at;
        if is_overtaken || end <= before.start.offset {
            return Ok(empty(before, if is_overtaken { source_start } else { before.start.offset }));
        }
        debug_assert!(end <= at, "the pointer would keep records of the drill");
        let epoch = loader.until_loaded(|| self.last_epoch(&entries, end)).await.map_err(failed)?;
        let dropped_bytes = manifest.bytes();
        // The link brings the producers back with their next batches.
        let manifest = Manifest { entries, producers: Bytes::new(), ..manifest };
        let bytes = before.end.bytes.saturating_sub(dropped_bytes - manifest.bytes()).max(before.start.bytes);
        if !self.store.is_own() {
            return Err(failed("this broker may not write to the bucket"));
        }
        let (objects, places) =
            pack_manifests(self.node.image().bucket().state().sweep, [manifest.encode()].into_iter());
        for (object, content) in objects {
            self.store.put(&self.store.name(Folder::Manifests, object), content).await.map_err(failed)?;
        }
        let newest_ms = manifest.newest_ms();
        Ok(BucketPointer {
            end: PointerEnd { offset: end, epoch, bytes, newest_ms, manifest: places.first().copied() },
            ..before
        })
    }

    /// The entries before `at`, and before the transactions that were aborted from there on: their parts call them aborted,
    /// and the source may have committed them.
    fn kept_entries(&self, entries: &[Entry], at: Offset) -> Result<Vec<Entry>, Miss> {
        let loader = &self.upkeep;
        let mut end = entries.last().map_or(at, |last| last.end.min(at));
        let last = loader.path(entries, end)?.pop();
        if let Some(hole) = last.filter(|part| part.is_hole()) {
            // A restore has left it, and the source has its records.
            end = hole.start;
        } else if let Some(part) = last.filter(|part| !part.is_flagged()) {
            let aborted = loader.index(&part, Asker::TASK)?.aborted;
            end = aborted.iter().filter(|it| it.last_offset >= at).map(|it| it.first_offset).fold(end, Ord::min);
        }
        entries_before(entries, end, |page| loader.page(page, Asker::TASK))
    }

    /// The leader epoch of the last batch of `entries`, which end at `end`.
    fn last_epoch(&self, entries: &[Entry], end: Offset) -> Result<LeaderEpoch, Miss> {
        let loader = &self.upkeep;
        let Some(part) = loader.path(entries, end)?.pop() else { return Ok(LeaderEpoch::NONE) };
        if part.is_hole() || part.is_flagged() {
            return Ok(part.first_epoch);
        }
        let length = loader.index(&part, Asker::TASK)?.chunks.last().map_or(0, |chunk| chunk.length);
        let chunk = Extent { position: part.at.position + part.at.length.saturating_sub(length), length, ..part.at };
        let chunk = loader.bytes(Folder::Data, chunk, Asker::TASK)?;
        let last = batches(&chunk).map_while(Result::ok).last();
        Ok(last.map_or(part.first_epoch, |(header, _)| LeaderEpoch(header.partition_leader_epoch)))
    }
}

/// Makes the leader's disk continue the pointer, without the dropped records.
fn cut_disk(partition: &Partition, leader_epoch: LeaderEpoch, kept: Kept) -> Result<(), PartitionError> {
    weir_storage::hold_point::reach("rewind-before-disk");
    let local_start = partition.log()?.log_start_offset();
    let uploaded_end = partition.pointer().map_or(local_start, |pointer| pointer.end.offset);
    match kept {
        Kept::Before(at) if local_start <= uploaded_end.min(at) => partition.cut_copy(leader_epoch, at),
        Kept::Before(_) => partition.restart_copy(leader_epoch, uploaded_end),
        Kept::Nothing(at) => partition.restart_copy(leader_epoch, at),
    }
}

/// The parts and whole pages that end by `end`.
fn entries_before<E>(
    entries: &[Entry],
    end: Offset,
    mut read_page: impl FnMut(&Entry) -> Result<Vec<Entry>, E>,
) -> Result<Vec<Entry>, E> {
    let mut kept = Vec::new();
    let mut level = entries.to_vec();
    loop {
        kept.extend(level.iter().filter(|entry| entry.end <= end));
        match level.iter().find(|entry| entry.level > 0 && entry.start < end && end < entry.end) {
            Some(page) => level = read_page(page)?,
            None => return Ok(kept),
        }
    }
}

/// A pointer to no record, at `at`.
fn empty(before: BucketPointer, at: Offset) -> BucketPointer {
    let bytes = before.end.bytes;
    let end = PointerEnd { offset: at, epoch: LeaderEpoch::NONE, bytes, newest_ms: i64::MIN, manifest: None };
    BucketPointer { start: PointerStart { bytes, ..start_at(at, LeaderEpoch::NONE) }, end }
}

fn failed(cause: impl std::fmt::Display) -> PartitionError {
    PartitionError::new(ErrorCode::KafkaStorageError, format!("the drill's records cannot be dropped: {cause}"))
}

#[cfg(test)]
mod tests {
    use weir_protocol::bucket::ObjectId;

    use super::*;

    fn entry(level: u8, start: i64, end: i64) -> Entry {
        let at = Extent { object: ObjectId { sweep: 0, random: 1 }, position: 0, length: 1 };
        let (start, end) = (Offset(start), Offset(end));
        Entry {
            level,
            start,
            end,
            first_epoch: LeaderEpoch(0),
            max_timestamp: 0,
            newest_ms: 0,
            bytes: 1,
            at,
            index_length: 0,
        }
    }

    #[test]
    fn only_the_pages_across_the_end_are_opened_and_no_part_is_split() {
        let halves = |page: &Entry| {
            let (start, end) = (page.start.get(), page.end.get());
            Ok::<_, ()>(vec![
                entry(page.level - 1, start, (start + end) / 2),
                entry(page.level - 1, (start + end) / 2, end),
            ])
        };
        let before = |end| entries_before(&[entry(2, 0, 40), entry(0, 40, 50)], Offset(end), halves).unwrap();
        assert_eq!(before(45), [entry(2, 0, 40)]);
        assert_eq!(before(35), [entry(1, 0, 20), entry(0, 20, 30)]);
        assert_eq!(before(20), [entry(1, 0, 20)]);
        assert_eq!(before(9), []);
    }
}
