//! Reads parts of many logs, and stores them again in about one object.

use std::sync::atomic::Ordering;
use std::time::Duration;

use ahash::AHashMap;
use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use tokio::time::{Instant, sleep_until};
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Folder, Part};
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::Extent;

use super::{MIN_ROUND, Round};
use crate::durability::tiering::loader::Asker;
use crate::durability::tiering::splice::{Edit, SpliceError};
use crate::durability::tiering::windows::SMALL_BYTES;
use crate::durability::tiering::{OBJECT_BYTES, Tiering, is_of_object, on_disk};
use crate::partition::PartitionKey;

/// The number of parts at which a batch is closed.
const BATCH_PARTS: usize = 25_000;

/// The most parts that are read at a time.
const PARALLEL_READS: usize = 32;

/// The parts of one log to store again.
pub(super) struct Move {
    pub(super) key: PartitionKey,
    pub(super) pointer: BucketPointer,
    /// Each run becomes one part, as far as its content allows that.
    pub(super) runs: Vec<Vec<Entry>>,
    /// Parts that stay, but whose pages are written again.
    pub(super) under_pages: Vec<Entry>,
    /// Whether a part is also copied if it stays as it is.
    pub(super) must_move: bool,
}

#[derive(Default)]
pub(super) struct Batch {
    moves: Vec<Move>,
    pub(super) bytes: u64,
    pub(super) parts: usize,
}

impl Batch {
    pub(super) fn add(&mut self, more: Move) {
        self.bytes += more.runs.iter().flatten().map(|part| part.bytes).sum::<u64>();
        self.parts += more.runs.iter().map(Vec::len).sum::<usize>();
        self.moves.push(more);
    }
}

impl Round<'_> {
    /// Whether a batch of this size takes no more parts.
    pub(super) fn is_full(&self, bytes: u64, parts: usize) -> bool {
        bytes >= self.rate().clamp(1, OBJECT_BYTES.into()) || parts >= BATCH_PARTS
    }

    /// Stores a batch, and waits for as long as the rate demands. Returns the logs that were not changed as planned.
    pub(super) async fn store(&mut self, batch: Batch) -> Result<Vec<PartitionKey>, SpliceError> {
        let Batch { moves, bytes, .. } = batch;
        if moves.is_empty() {
            return Ok(Vec::new());
        }
        let tiering = self.tiering;
        let time = Duration::from_secs_f64(bytes as f64 / self.rate().max(1) as f64);
        let end = Instant::now() + time.min(tiering.settings.sweep_interval.max(MIN_ROUND));
        let read = read_all(tiering, &moves).await?;
        let edits = on_disk(move || moves.into_iter().filter_map(|it| it.into_edit(&read)).collect::<Vec<_>>());
        let edits = edits.await.unwrap_or_default();
        self.sources.extend(edits.iter().flat_map(|edit| &edit.expected).map(|part| part.at.object));
        let size = |edit: &Edit| edit.parts.iter().map(|part| part.batches().len() as u64).sum::<u64>();
        let planned: Vec<_> = edits.iter().map(|edit| (edit.key, size(edit))).collect();
        let mut failed = Vec::new();
        for ((key, bytes), outcome) in planned.into_iter().zip(tiering.splice(edits).await) {
            match outcome {
                Ok(_) => {
                    tiering.figures.rewritten_bytes.fetch_add(bytes, Ordering::Relaxed);
                }
                Err(SpliceError::Store(error)) if !is_of_object(&error) => return Err(error.into()),
                Err(error) => {
                    tracing::debug!(topic = %key.0, partition = %key.1, %error, "parts were not rewritten");
                    failed.push(key);
                }
            }
        }
        sleep_until(end).await;
        Ok(failed)
    }
}

/// The bytes of all parts that are neither missing nor damaged.
async fn read_all(tiering: &Tiering, moves: &[Move]) -> Result<AHashMap<Extent, Bytes>, BucketError> {
    let mut extents: Vec<_> = moves.iter().flat_map(|it| &it.runs).flatten().map(Entry::whole_extent).collect();
    // Small parts of one object then share a request.
    extents.sort_unstable();
    extents.dedup();
    let reads: Vec<_> = extents.into_iter().map(|at| async move { (at, read(tiering, at).await) }).collect();
    let mut reads = stream::iter(reads).buffer_unordered(PARALLEL_READS);
    let mut all = AHashMap::new();
    while let Some((at, bytes)) = reads.next().await {
        match bytes {
            Ok(bytes) => drop(all.insert(at, bytes)),
            Err(error) if is_of_object(&error) => tracing::debug!(%error, "a part is not rewritten"),
            Err(error) => return Err(error),
        }
    }
    Ok(all)
}

async fn read(tiering: &Tiering, at: Extent) -> Result<Bytes, BucketError> {
    let loader = &tiering.upkeep;
    if at.length > SMALL_BYTES {
        return loader.store.get_range(&loader.store.name(Folder::Data, at.object), at.range()).await;
    }
    let bytes = loader.until_loaded(|| loader.bytes(Folder::Data, at, Asker::TASK)).await;
    loader.spend(at);
    bytes
}

impl Move {
    /// `None` if nothing would change.
    fn into_edit(self, read: &AHashMap<Extent, Bytes>) -> Option<Edit> {
        let mut edit = Edit::new(self.key, self.pointer);
        for run in &self.runs {
            let stored = |entry: &Entry| {
                let part = Part::stored(entry, read.get(&entry.whole_extent())?);
                let part = part
                    .inspect_err(|error| tracing::warn!(object = %entry.at.object, %error, "a part is not rewritten"));
                Some((*entry, part.ok()?.without_batches_before(self.pointer.start.offset)))
            };
            let parts: Vec<_> = run.iter().filter_map(stored).collect();
            for merged in parts.chunk_by(|(_, one), (_, next)| one.merges_with(next)) {
                if self.must_move || merged.len() > 1 || merged[0].1.start > merged[0].0.start {
                    edit.expected.extend(merged.iter().map(|(entry, _)| *entry));
                    edit.parts.extend(Part::merged(&merged.iter().map(|(_, part)| part.clone()).collect::<Vec<_>>()));
                }
            }
        }
        for part in self.under_pages {
            if !edit.expected.contains(&part) {
                edit.expected.push(part);
                edit.entries.push(part);
            }
        }
        (!edit.expected.is_empty()).then_some(edit)
    }
}
