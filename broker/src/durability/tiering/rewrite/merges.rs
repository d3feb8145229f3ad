//! Searches the logs, in rotation, for small parts to merge, and for a first part that holds trimmed records.

use std::sync::Arc;

use ahash::AHashMap;
use futures_util::future::join_all;
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Step, Walk};
use weir_controller::image::BucketImage;
use weir_controller::record::BucketPointer;
use weir_protocol::ids::Offset;

use super::Round;
use super::batch::{Batch, Move};
use super::plan::{Limits, MERGED_BYTES, may_merge};
use crate::durability::tiering::decide::is_settled;
use crate::durability::tiering::is_of_object;
use crate::durability::tiering::loader::{Asker, Loader};
use crate::durability::tiering::splice::SpliceError;
use crate::partition::PartitionKey;

/// The most logs that are searched after one sweep, and the most parts that are merged then.
const MAX_LOGS: usize = 2_500;
const MAX_PARTS: usize = 50_000;

/// The most logs that are searched at a time.
const PARALLEL_LOGS: usize = 16;

/// The most parts of one log in one search, and the most bytes of them that are merged.
const PARTS_OF_A_LOG: usize = 4_096;
const BYTES_OF_A_LOG: u64 = 2 * MERGED_BYTES;

/// Number of parts with which the next search begins again, so that new parts can join them.
const PARTS_AGAIN: usize = 32;

/// Number of sweeps after which a log is searched from its start again: older parts may span more time.
const SWEEPS_OF_A_SEARCH: u64 = 128;

/// The progress of the search in one log.
#[derive(Clone, Copy, Debug, Default)]
struct Cursor {
    /// The start of the log when its first part was looked at.
    start: Offset,
    /// The offset at which the next search begins.
    from: Offset,
    /// The end of the log, if the last search has left nothing to do before it.
    done: Option<Offset>,
}

#[derive(Default)]
pub(super) struct Merges {
    cursors: AHashMap<PartitionKey, Cursor>,
    /// The log that was searched last.
    last: Option<PartitionKey>,
}

impl Merges {
    /// Notes that a log has other parts from `offset` on.
    pub(super) fn look_again(&mut self, key: PartitionKey, offset: Offset) {
        if let Some(cursor) = self.cursors.get_mut(&key) {
            *cursor = Cursor { from: cursor.from.min(offset), done: None, ..*cursor };
        }
    }

    pub(super) async fn run(&mut self, round: &mut Round<'_>) -> Result<(), SpliceError> {
        let due = self.due(&round.tiering.logs());
        let mut due = due.chunks(PARALLEL_LOGS).peekable();
        let mut parts = 0;
        while due.peek().is_some() && parts < MAX_PARTS && round.may_continue() {
            let image = round.tiering.logs();
            let mut batch = Batch::default();
            while !round.is_full(batch.bytes, batch.parts)
                && round.may_continue()
                && let Some(keys) = due.next()
            {
                let mut searches = Vec::new();
                for &key in keys {
                    let Some((pointer, limits)) = round.log(&image, key) else { continue };
                    let search = Search { loader: &round.tiering.upkeep, image: &image, key, pointer, limits };
                    searches.push(search.run(self.cursors.get(&key).copied().unwrap_or_default()));
                }
                self.last = keys.last().copied();
                for found in join_all(searches).await {
                    let (found, cursor) = match found {
                        Err(error) if is_of_object(&error) => continue,
                        found => found?,
                    };
                    self.cursors.insert(found.key, cursor);
                    if !found.runs.is_empty() {
                        batch.add(found);
                    }
                }
            }
            parts += batch.parts;
            for key in round.store(batch).await.inspect_err(|_| self.cursors.clear())? {
                self.cursors.remove(&key);
            }
        }
        Ok(())
    }

    /// The logs that have changed since their last search, beginning after the one that was searched last.
    fn due(&mut self, image: &BucketImage) -> Vec<PartitionKey> {
        let sweep = u64::from(image.state().sweep);
        self.cursors.retain(|(topic, partition), _| {
            // The partitions of a topic share their objects, so they have the same turn.
            let has_its_turn = (topic.as_u128() as u64).wrapping_add(sweep).is_multiple_of(SWEEPS_OF_A_SEARCH);
            !has_its_turn && image.pointer(*topic, *partition).is_some()
        });
        let is_done = |key: &PartitionKey, pointer: &BucketPointer| {
            self.cursors
                .get(key)
                .is_some_and(|it| it.start == pointer.start.offset && it.done == Some(pointer.end.offset))
        };
        let due = image.pointers().filter(|(key, pointer)| !pointer.is_empty() && !is_done(key, pointer));
        let mut due: Vec<_> = due.map(|(key, _)| key).collect();
        let searched = due.partition_point(|key| Some(*key) <= self.last);
        due.rotate_left(searched);
        due.truncate(MAX_LOGS);
        due
    }
}

struct Search<'a> {
    loader: &'a Arc<Loader>,
    image: &'a BucketImage,
    key: PartitionKey,
    pointer: BucketPointer,
    limits: Limits,
}

impl Search<'_> {
    async fn run(self, cursor: Cursor) -> Result<(Move, Cursor), BucketError> {
        let Self { loader, image, key, pointer, limits } = self;
        let start = pointer.start.offset;
        let mut found = Move { key, pointer, runs: Vec::new(), under_pages: Vec::new(), must_move: false };
        let Some(at) = pointer.end.manifest else { return Ok((found, cursor)) };
        let entries = loader.until_loaded(|| loader.manifest(key, at, Asker::TASK)).await?.entries;
        if start != cursor.start {
            let path = loader.until_loaded(|| loader.path(&entries, start + 1)).await?;
            found.runs.extend(path.last().filter(|first| is_worth_cutting(first, start)).map(|first| vec![*first]));
        }
        let from = cursor.from.max(start);
        let mut parts = parts_from(loader, entries, from).await?;
        let is_whole = parts.len() < PARTS_OF_A_LOG;
        // A new part waits for its neighbours, and for the first examination of its object.
        let mut unfinished = parts.iter().find(|part| !is_settled(image, part.at.object)).map(|part| part.start);
        let mut starts: Vec<_> = parts.iter().map(|part| part.start).collect();
        parts.retain(|part| part.start >= start && is_settled(image, part.at.object) && !limits.expires_soon(part));
        let mut bytes = 0;
        for run in limits.merges(&parts) {
            if bytes >= BYTES_OF_A_LOG {
                unfinished = Some(unfinished.map_or(run[0].start, |offset| offset.min(run[0].start)));
                break;
            }
            bytes += run.iter().map(|part| part.bytes).sum::<u64>();
            starts.retain(|offset| *offset <= run[0].start || *offset >= run[run.len() - 1].end);
            found.runs.push(run.to_vec());
        }
        starts.retain(|offset| unfinished.is_none_or(|unfinished| *offset <= unfinished));
        let from = starts.get(starts.len().saturating_sub(PARTS_AGAIN)).copied().unwrap_or(pointer.end.offset);
        let done = (is_whole && unfinished.is_none()).then_some(pointer.end.offset);
        Ok((found, Cursor { start, from, done }))
    }
}

/// The first parts after `from`, without the pages of large ones.
async fn parts_from(loader: &Arc<Loader>, entries: Vec<Entry>, from: Offset) -> Result<Vec<Entry>, BucketError> {
    let mut walk = Walk::new(entries);
    let mut parts = Vec::new();
    while parts.len() < PARTS_OF_A_LOG {
        match walk.step(|entry| entry.end > from && may_merge(entry)) {
            Step::Part(part) => parts.push(part),
            Step::Page(page) => walk.enter(loader.until_loaded(|| loader.page(&page, Asker::TASK)).await?),
            Step::End => break,
        }
    }
    Ok(parts)
}

/// Whether to copy the first part of a log without its trimmed records. A merge must not keep those for longer.
fn is_worth_cutting(first: &Entry, start: Offset) -> bool {
    !first.is_flagged()
        && first.start < start
        && (first.bytes <= MERGED_BYTES || start - first.start > first.end - start)
}
