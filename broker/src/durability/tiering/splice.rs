//! Changes the parts of logs in the bucket: writes new parts, the pages above them and new manifests, and swaps the pointers.
//!
//! Any broker may do this. A swap fails if an upload or a trim came between, and is then made again from the new manifest;
//! the parts are written only once. Whatever fails leaves only objects that nothing names.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use tokio::time::sleep;
use weir_bucket::BucketError;
use weir_bucket::layout::{DataObject, Entry, Folder, Manifest, Misfit, Part, Walk, splice};
use weir_controller::decide::{ApiError, PointerChange, PointerMove};
use weir_controller::record::{BucketPointer, PointerEnd, PointerStart};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::loader::{Asker, Loader, Miss};
use super::{OBJECT_BYTES, Tiering, is_lost, new_object_id, pack_manifests};
use crate::partition::PartitionKey;

/// The most swaps of one pointer for one change.
pub const MAX_SWAPS: u32 = 8;

/// Delay before the second swap, in which this broker learns the new pointer. It grows with each attempt.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// The most manifests that are read at a time.
const PARALLEL_MANIFESTS: usize = 32;

/// A change of one log in the bucket. Without parts and entries, it only writes the manifest again.
#[derive(Clone, Debug)]
pub(crate) struct Edit {
    pub(crate) key: PartitionKey,
    /// The pointer from which the change was made.
    pub(crate) pointer: BucketPointer,
    /// Parts to write. With `entries`, they take the place of all parts with their offsets, and must not begin within one. They
    /// may also continue the log at its end.
    pub(crate) parts: Vec<Part>,
    /// Parts and pages that are in the bucket already. The caller sees to it that the sweep spares them meanwhile.
    pub(crate) entries: Vec<Entry>,
    /// The change is dropped if the log no longer has one of these entries, unless that has expired.
    pub(crate) expected: Vec<Entry>,
}

impl Edit {
    /// A change of nothing.
    pub(crate) fn new(key: PartitionKey, pointer: BucketPointer) -> Self {
        let (parts, entries, expected) = Default::default();
        Self { key, pointer, parts, entries, expected }
    }
}

/// The reason why a log was not changed.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum SpliceError {
    #[error(transparent)]
    Store(#[from] BucketError),
    #[error("this broker may not write to the bucket")]
    NotOwn,
    #[error("the partition's records in the bucket have changed meanwhile")]
    Changed,
    #[error("the new parts do not fit the manifest at offset {0}")]
    Misfit(Offset),
    /// After a timeout, the change may have been made all the same.
    #[error("{0}")]
    Controller(ApiError),
}

/// An edit whose parts are written, and among its entries.
struct Pending {
    edit: Edit,
    /// The leader epoch of the last record of the new parts.
    end_epoch: LeaderEpoch,
    /// The swap that was tried last.
    tried: Option<BucketPointer>,
    outcome: Result<BucketPointer, SpliceError>,
}

/// A swap that lacks only the place of its manifest.
struct Swap {
    before: BucketPointer,
    after: BucketPointer,
    manifest: Manifest,
}

impl Tiering {
    /// Carries out edits of different partitions, and returns the new pointer of each. It pauses this broker's uploads for
    /// the swaps, so the caller must not have paused them. Runs on [`Self::runtime`].
    pub(crate) async fn splice(&self, edits: Vec<Edit>) -> Vec<Result<BucketPointer, SpliceError>> {
        let count = edits.len();
        let sweep = self.node.image().bucket().state().sweep;
        let mut all = match self.put_new_parts(sweep, edits).await {
            Ok(all) => all,
            Err(error) => return vec![Err(error); count],
        };
        let mut open: Vec<_> = (0..count).collect();
        for attempt in 0..MAX_SWAPS {
            if open.is_empty() {
                break;
            }
            sleep(RETRY_DELAY * attempt).await;
            match self.swap_pointers(sweep, &mut all, &open).await {
                Ok(again) => open = again,
                Err(error) => open.drain(..).for_each(|number| all[number].outcome = Err(error.clone())),
            }
        }
        all.into_iter().map(|pending| pending.outcome).collect()
    }

    async fn put_new_parts(&self, sweep: u32, edits: Vec<Edit>) -> Result<Vec<Pending>, SpliceError> {
        let mut object = DataObject::new(new_object_id(sweep));
        let mut all = Vec::new();
        for mut edit in edits {
            let last = edit.parts.iter().max_by_key(|part| part.end);
            let end_epoch = last.map_or(edit.pointer.end.epoch, |part| part.last_epoch);
            for part in std::mem::take(&mut edit.parts) {
                if object.size() >= OBJECT_BYTES {
                    self.put_spliced(std::mem::replace(&mut object, DataObject::new(new_object_id(sweep)))).await?;
                }
                edit.entries.push(object.add_part(edit.key.0, edit.key.1, part));
            }
            edit.entries.sort_unstable_by_key(|entry| entry.start);
            all.push(Pending { edit, end_epoch, tried: None, outcome: Err(SpliceError::Changed) });
        }
        self.put_spliced(object).await?;
        Ok(all)
    }

    async fn put_spliced(&self, object: DataObject) -> Result<(), SpliceError> {
        if !self.store.is_own() {
            return Err(SpliceError::NotOwn);
        }
        if !object.is_empty() {
            self.store.put(&self.store.name(Folder::Data, object.id()), object.finish()).await?;
        }
        Ok(())
    }

    /// Makes one attempt for each edit in `open`, and returns those that need another.
    async fn swap_pointers(&self, sweep: u32, all: &mut [Pending], open: &[usize]) -> Result<Vec<usize>, SpliceError> {
        let has_copies = open.iter().any(|number| self.copy(all[*number].edit.key).is_some());
        let _held = if has_copies { Some(self.hold_copies().await) } else { None };
        // This reads the pages, so that uploads are paused only for the writes.
        self.prepare(all, open).await;
        let _paused = self.pause_uploads().await;
        let mut pages = DataObject::new(new_object_id(sweep));
        let mut swaps = Vec::new();
        for (number, prepared) in open.iter().copied().zip(self.prepare(all, open).await) {
            match prepared {
                Ok(Prepared::Swap(mut swap)) => {
                    pages.add_pages(&mut swap.manifest);
                    swaps.push((number, swap));
                }
                Ok(Prepared::Done(pointer)) => all[number].outcome = Ok(pointer),
                Err(error) => all[number].outcome = Err(error),
            }
        }
        self.put_spliced(pages).await?;
        let (objects, places) = pack_manifests(sweep, swaps.iter().map(|(_, swap)| swap.manifest.encode()));
        for (object, content) in objects {
            self.store.put(&self.store.name(Folder::Manifests, object), content).await?;
        }
        let mut moves = Vec::new();
        let mut asked = Vec::new();
        for ((number, mut swap), at) in swaps.into_iter().zip(places) {
            swap.after.end.manifest = Some(at);
            let Swap { before, after, .. } = *swap;
            let pending = &mut all[number];
            pending.tried = Some(after);
            if self.swap_copy(pending.edit.key, before, after) {
                pending.outcome = Ok(after);
                continue;
            }
            let (topic_id, partition) = pending.edit.key;
            let change = PointerChange::Replace { before: Some(before), after };
            moves.push(PointerMove { topic_id, partition, leader_epoch: LeaderEpoch::NONE, change });
            asked.push((number, after));
        }
        let mut again = Vec::new();
        for ((number, after), outcome) in asked.into_iter().zip(self.move_pointers(moves).await) {
            again.extend(outcome.as_ref().is_err_and(is_worth_another_swap).then_some(number));
            all[number].outcome = outcome.map(|()| after).map_err(SpliceError::Controller);
        }
        Ok(again)
    }

    async fn prepare(&self, all: &[Pending], open: &[usize]) -> Vec<Result<Prepared, SpliceError>> {
        let prepared = open.iter().map(|number| {
            let pending = &all[*number];
            pending.prepare(&self.upkeep, self.log(pending.edit.key))
        });
        stream::iter(prepared.collect::<Vec<_>>()).buffered(PARALLEL_MANIFESTS).collect().await
    }
}

/// Whether a swap that has failed may succeed from the current pointer: that had moved, or the controller did not answer.
pub fn is_worth_another_swap(error: &ApiError) -> bool {
    matches!(error.code, ErrorCode::InvalidUpdateVersion | ErrorCode::RequestTimedOut)
}

enum Prepared {
    Swap(Box<Swap>),
    /// An earlier attempt has succeeded although its answer was lost.
    Done(BucketPointer),
}

impl Pending {
    async fn prepare(&self, loader: &Arc<Loader>, pointer: Option<BucketPointer>) -> Result<Prepared, SpliceError> {
        let edit = &self.edit;
        let before = pointer.ok_or(SpliceError::Changed)?;
        if self.tried.is_some_and(|tried| tried.end.manifest == before.end.manifest) {
            return Ok(Prepared::Done(before));
        }
        let end = edit.entries.last().map_or(edit.pointer.end.offset, |last| last.end);
        if end > edit.pointer.end.offset && before.end.offset != edit.pointer.end.offset {
            return Err(SpliceError::Changed);
        }
        let mut start = before.start;
        let mut manifest = self.manifest(loader, before).await?;
        if before.end.manifest != edit.pointer.end.manifest {
            for entry in edit.expected.iter().filter(|entry| entry.end > before.start.offset) {
                let path = loader.until_loaded(|| loader.path(&manifest.entries, entry.end)).await?;
                path.iter().any(|it| it.at == entry.at).then_some(()).ok_or(SpliceError::Changed)?;
            }
        }
        let spliced = loader.until_loaded(|| {
            match splice(&manifest.entries, start.offset, &edit.entries, |page| loader.page(page, Asker::TASK)) {
                Ok(entries) => Ok(Ok(entries)),
                Err(Misfit::At(offset)) => Ok(Err(SpliceError::Misfit(offset))),
                Err(Misfit::Unread(miss)) => Err(miss),
            }
        });
        manifest.entries = spliced.await??;
        let last = manifest.entries.last().map_or(start.offset, |last| last.end);
        if last < before.end.offset {
            return Err(SpliceError::Misfit(last));
        }

        let expired = loader.until_loaded(|| expired_bytes(loader, &manifest, start.offset)).await;
        let size = manifest.bytes().saturating_sub(expired.unwrap_or(0));
        let bytes = before.end.bytes.max(size);
        start.bytes = bytes - size;
        if edit.entries.first().is_some_and(|first| first.start <= start.offset) {
            start.oldest_ms = PointerStart::UNKNOWN_MS;
        }
        let epoch = if last > before.end.offset { self.end_epoch } else { before.end.epoch };
        let newest_ms = manifest.newest_ms().max(before.end.newest_ms);
        let end = PointerEnd { offset: last, epoch, bytes, newest_ms, manifest: None };
        Ok(Prepared::Swap(Box::new(Swap { before, after: BucketPointer { start, end }, manifest })))
    }

    /// A lost manifest counts as empty if there are new entries. They then fit only if they cover the whole log.
    async fn manifest(&self, loader: &Arc<Loader>, pointer: BucketPointer) -> Result<Manifest, BucketError> {
        let Edit { key, entries, .. } = &self.edit;
        let Some(at) = pointer.end.manifest else { return Ok(Manifest::new(key.0, key.1)) };
        match loader.until_loaded(|| loader.manifest(*key, at, Asker::TASK)).await {
            Err(error) if is_lost(&error) && !entries.is_empty() => Ok(Manifest::new(key.0, key.1)),
            loaded => loaded,
        }
    }
}

/// The size of the parts that a manifest lists before `start`.
fn expired_bytes(loader: &Arc<Loader>, manifest: &Manifest, start: Offset) -> Result<u64, Miss> {
    let mut bytes = 0;
    loader.next_part(&mut Walk::new(manifest.entries.clone()), Asker::TASK, |entry| {
        bytes += if entry.end <= start { entry.bytes } else { 0 };
        entry.end > start
    })?;
    Ok(bytes)
}
