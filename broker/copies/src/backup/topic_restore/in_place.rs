//! Undoes a trim: puts a backup's parts in front of those that a tiered topic has now, and lowers its start.
//!
//! ```text
//! backup    │ part │ part │ lower │ …
//! present                     │ upper │ part │ part │
//! after     │ part │ part │   seam    │ part │ part │
//! ```
//!
//! No replica changes its disk: the whole log starts where its pointer does. The *prefix*, up to the end of the seam, is
//! made once. Only its join with the present entries is repeated if an upload comes between.

use std::collections::BTreeMap;

use futures_util::stream::{self, StreamExt};
use weir_broker::durability::tiering::new_object_id;
use weir_broker::partition::PartitionKey;
use weir_bucket::layout::{DataObject, Entry, Folder, Manifest};
use weir_config::in_metadata::topic_config;
use weir_controller::decide::{EarlierStart, UndoTrimRequest};
use weir_controller::image::MetadataImage;
use weir_controller::record::{BucketPointer, BucketStateRecord, PointerEnd, PointerStart};
use weir_private::topic_restore::{Change, Offsets, RestoreTopic, Restored};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};

use super::error::{Obstacle, RestoreError};
use super::expiry::Planned;
use super::objects::{PARALLEL_MANIFESTS, Split};
use super::seam::{Loaded, seam};
use super::{Chosen, MAX_ATTEMPTS, Restorer, lost_in, restored};
use crate::backup::head::{Copied, Saved};

/// The most seams that are made at a time. Each holds two parts in memory.
const PARALLEL_SEAMS: usize = 4;

/// The most commits of the same prefixes.
const MAX_COMMITS: usize = 5;

/// The entries that go in front of a log.
struct Prefix {
    key: PartitionKey,
    /// The start of the log in the backup.
    start: PointerStart,
    /// The start for which it was made.
    trimmed_to: Offset,
    entries: Vec<Entry>,
    /// The offset after the entries, at which a present part must begin.
    end: Offset,
    /// The leader epoch of the last batch, if it has been read.
    end_epoch: LeaderEpoch,
}

impl Restorer {
    pub(super) async fn in_place(&self, asked: &RestoreTopic, chosen: &Chosen) -> Result<Restored, RestoreError> {
        if !asked.configs.is_empty() {
            return Err(RestoreError::ConfigsInPlace);
        }
        check_topic(&self.node.image(), chosen)?;
        let mut outcome = restored(Change::InPlace, chosen.backup);
        let mut done = BTreeMap::new();
        for _ in 0..MAX_ATTEMPTS {
            let state = self.node.image().bucket().state();
            let mut prefixes = self.prefixes(chosen, state).await?;
            prefixes.retain(|prefix| !done.contains_key(&prefix.key.1.get()));
            for _ in 0..MAX_COMMITS {
                if prefixes.is_empty() || !self.node.image().bucket().state().accepts(state.sweep) {
                    break;
                }
                let (before, logs) = self.join_all(&prefixes).await?;
                if done.is_empty() {
                    let config = topic_config(self.node.id(), &self.node.settings, &self.node.image(), &asked.name).log;
                    outcome.expiring_offsets = self.check_retention(&config, &logs, true).await?;
                }
                let moved = self.commit(chosen, &before, &logs, state.sweep).await?;
                for log in logs.iter().filter(|log| !moved.contains(&log.manifest.partition)) {
                    let (partition, start) = (log.manifest.partition.get(), log.pointer.start.offset.get());
                    done.insert(partition, Offsets { partition, start, end: log.restored_end.get() });
                    outcome.missing.extend(lost_in(&log.manifest, start..log.restored_end.get()));
                }
                prefixes.retain(|prefix| moved.contains(&prefix.key.1));
            }
            // Retention may raise a start again at once, so a partition that is done is not looked at again.
            if chosen.saved().all(|it| done.contains_key(&it.partition.get()) || self.trimmed(chosen, it).is_none()) {
                outcome.offsets = done.into_values().collect();
                outcome.missing.extend(missing(&self.node.image(), chosen));
                return Ok(outcome);
            }
        }
        Err(RestoreError::Overtaken)
    }

    /// The present pointer of a partition of which the backup has earlier records.
    fn trimmed(&self, chosen: &Chosen, saved: &Saved) -> Option<BucketPointer> {
        let held = chosen.held.offsets.get(&saved.partition).filter(|held| !held.is_empty())?;
        let pointer = self.node.image().bucket().pointer(saved.topic_id, saved.partition).copied();
        pointer.filter(|pointer| held.start < pointer.start.offset)
    }

    async fn prefixes(&self, chosen: &Chosen, state: BucketStateRecord) -> Result<Vec<Prefix>, RestoreError> {
        let mut present = BTreeMap::new();
        let mut needed = Vec::new();
        for saved in chosen.saved() {
            if let Some(pointer) = self.trimmed(chosen, saved) {
                needed.push(needed_before(saved, pointer.start.offset)?);
                present.insert(saved.partition, pointer);
            }
        }
        let pointers = self.pointers(chosen, &needed, chosen.held.topic_id, state).await?;
        let made = pointers.into_iter().map(|(key, former)| self.prefix(key, former, present[&key.1], state.sweep));
        let made: Vec<_> = made.collect();
        let made: Vec<_> = stream::iter(made).buffered(PARALLEL_SEAMS).collect().await;
        made.into_iter().collect()
    }

    async fn prefix(
        &self,
        key: PartitionKey,
        former: BucketPointer,
        present: BucketPointer,
        sweep: u32,
    ) -> Result<Prefix, RestoreError> {
        let trimmed_to = present.start.offset;
        let upper = self.split(self.manifest(key, present).await?.entries, trimmed_to).await?.part;
        let gap = Obstacle::Gap { partition: key.1, end: former.end.offset, start: trimmed_to };
        if former.is_empty() || former.end.offset < upper.map_or(trimmed_to, |upper| upper.start) {
            return Err(gap.into());
        }
        let mut manifest = self.manifest(key, former).await?;
        let last = trimmed_to.min(former.end.offset) + -1;
        let Split { before, part: lower, .. } = self.split(std::mem::take(&mut manifest.entries), last).await?;
        let lower = lower.ok_or(Obstacle::Mismatch(key.1))?;
        manifest.entries = before;
        let fits = match upper {
            Some(upper) => upper == lower || (lower.end == trimmed_to && upper.start == trimmed_to),
            None => lower.end == trimmed_to && lower.end == former.end.offset,
        };
        let (end, end_epoch) = if fits {
            manifest.entries.push(lower);
            (lower.end, if lower.end == former.end.offset { former.end.epoch } else { LeaderEpoch::NONE })
        } else {
            let upper = match upper {
                Some(upper) => Some(self.load(upper).await?),
                None => None,
            };
            let obstacle = if former.end.offset < trimmed_to { gap } else { Obstacle::Mismatch(key.1) };
            let part = seam(&self.load(lower).await?, upper.as_ref(), trimmed_to).ok_or(obstacle)?;
            let bounds = (part.end, part.last_epoch);
            let mut object = DataObject::new(new_object_id(sweep));
            object.append(&mut manifest, part);
            let name = self.tiering.store.name(Folder::Data, object.id());
            self.tiering.store.put(&name, object.finish()).await?;
            bounds
        };
        manifest.forget_before(former.start.offset);
        Ok(Prefix { key, start: former.start, trimmed_to, entries: manifest.entries, end, end_epoch })
    }

    async fn load(&self, entry: Entry) -> Result<Loaded, RestoreError> {
        let (batches, index) = self.part(entry).await?;
        Ok(Loaded { entry, batches, index })
    }

    /// The present pointers and the new logs of the prefixes that still fit.
    async fn join_all(&self, prefixes: &[Prefix]) -> Result<(Vec<BucketPointer>, Vec<Planned>), RestoreError> {
        let joins: Vec<_> = prefixes.iter().map(|prefix| self.join(prefix)).collect();
        let joins: Vec<_> = stream::iter(joins).buffered(PARALLEL_MANIFESTS).collect().await;
        let joins = joins.into_iter().collect::<Result<Vec<_>, _>>()?;
        Ok(joins.into_iter().flatten().unzip())
    }

    async fn join(&self, prefix: &Prefix) -> Result<Option<(BucketPointer, Planned)>, RestoreError> {
        let present = self.node.image().bucket().pointer(prefix.key.0, prefix.key.1).copied();
        let Some(present) = present.filter(|present| present.start.offset == prefix.trimmed_to) else {
            return Ok(None);
        };
        let mut manifest = self.manifest(prefix.key, present).await?;
        let Split { part, after, .. } = self.split(std::mem::take(&mut manifest.entries), prefix.end).await?;
        if part.is_some_and(|part| part.start != prefix.end) {
            return Ok(None);
        }
        manifest.entries = prefix.entries.iter().copied().chain(part).chain(after).collect();
        let pointer = joined_pointer(prefix, present, &manifest);
        Ok(Some((present, Planned { pointer, manifest, restored_end: prefix.trimmed_to })))
    }

    /// Returns the partitions whose pointer is no longer the one `before`.
    async fn commit(
        &self,
        chosen: &Chosen,
        before: &[BucketPointer],
        logs: &[Planned],
        sweep: u32,
    ) -> Result<Vec<PartitionIndex>, RestoreError> {
        let manifests = logs.iter().map(|log| log.manifest.encode()).collect();
        let places = self.put_manifests(sweep, manifests).await?;
        let mut moves = Vec::new();
        for ((log, &before), at) in logs.iter().zip(before).zip(places) {
            let after = BucketPointer { end: PointerEnd { manifest: Some(at), ..log.pointer.end }, ..log.pointer };
            moves.push(EarlierStart { partition: log.manifest.partition, before, after });
        }
        let request =
            UndoTrimRequest { topic_id: chosen.held.topic_id, backup: chosen.backup, moves, now_ms: now_ms() };
        self.submit(request).await?.map_err(RestoreError::Rejected)
    }
}

fn check_topic(image: &MetadataImage, chosen: &Chosen) -> Result<(), Obstacle> {
    let is_own_history = chosen.backup.generation == image.bucket().state().generation
        || image.bucket().backups().restored_from.is_some_and(|from| from.includes(chosen.backup));
    if !chosen.is_tiered() {
        Err(Obstacle::NotTiered)
    } else if image.links().of_topic(chosen.held.topic_id).is_some_and(|link| !link.is_promoted()) {
        Err(Obstacle::Linked)
    } else if is_own_history {
        Ok(())
    } else {
        Err(Obstacle::OtherGeneration)
    }
}

/// A partition of a backup as far as it is needed before `start`. No transaction is aborted: the log has the true outcome.
fn needed_before(saved: &Saved, start: Offset) -> Result<Saved, Obstacle> {
    let mut saved = saved.clone();
    if let Some(pointer) =
        saved.pointer.filter(|it| !it.is_empty() && (it.end.offset >= start || saved.copies.is_empty()))
    {
        return Ok(Saved { pointer: Some(pointer), ..Saved::empty(saved.key(), pointer.end.offset) });
    }
    let stable = saved.copies.last().into_iter().flat_map(Copied::open).map(|open| open.first_offset).min();
    if stable.is_some_and(|stable| stable < start) {
        return Err(Obstacle::OpenTransaction(saved.partition));
    }
    // No part is written with records whose outcome the backup lacks, because a repair could find it.
    saved.end = stable.unwrap_or(saved.end);
    let all = saved.copies.iter().flat_map(|copy| &copy.transactions);
    let aborted: Vec<_> = all.filter(|transaction| transaction.marker != Offset::NONE).copied().collect();
    saved.copies.retain(|copy| copy.start < saved.end);
    for copy in &mut saved.copies {
        copy.end = copy.end.min(saved.end);
        copy.transactions.clear();
    }
    if let Some(last) = saved.copies.last_mut() {
        last.transactions = aborted;
    }
    Ok(saved)
}

/// The pointer of `manifest`, without its place.
fn joined_pointer(prefix: &Prefix, present: BucketPointer, manifest: &Manifest) -> BucketPointer {
    // A trim beyond the uploaded records leaves a pointer without an epoch, maybe within a batch.
    let is_longer = present.end.offset < prefix.end || present.end.epoch == LeaderEpoch::NONE;
    let end = PointerEnd {
        offset: present.end.offset.max(prefix.end),
        epoch: if is_longer { prefix.end_epoch } else { present.end.epoch },
        bytes: present.end.bytes.max(manifest.bytes()),
        newest_ms: manifest.newest_ms(),
        manifest: None,
    };
    let start =
        PointerStart { bytes: end.bytes - manifest.bytes(), oldest_ms: PointerStart::UNKNOWN_MS, ..prefix.start };
    BucketPointer { start, end }
}

/// The offsets that were written after the backup and are gone, in partitions of which it has no record.
fn missing(image: &MetadataImage, chosen: &Chosen) -> Vec<Offsets> {
    let gone = chosen.held.offsets.iter().filter_map(|(partition, held)| {
        let start = image.bucket().pointer(chosen.held.topic_id, *partition)?.start.offset;
        (held.end < start).then(|| Offsets { partition: partition.get(), start: held.end.get(), end: start.get() })
    });
    gone.collect()
}
