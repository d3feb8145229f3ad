//! The places in the bucket that may hold lost records: the heads of backups, and the data objects' tables of contents.
//! Each is read when it is first needed, and once for any number of losses.

use std::ops::Range;

use ahash::{AHashMap, AHashSet};
use futures_util::stream::{self, StreamExt};
use weir_broker::durability::tiering::{copy_key, is_of_object};
use weir_broker::partition::PartitionKey;
use weir_bucket::BucketError;
use weir_bucket::layout::{Contained, Entry, Folder, HEADER_BYTES, contents_range, decode_contents};
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::ids::Offset;

use super::lineage::{Lineage, Origin};
use super::objects::{Objects, unless_lost};
use crate::backup::head::{Head, HeadName, Saved};

/// The most backups of one generation that are searched.
const MAX_HEADS: usize = 16;

/// The most tables of contents that are read at a time, and the most parts.
const PARALLEL_CONTENTS: usize = 32;
const PARALLEL_PARTS: usize = 4;

/// A search of more data objects than this leaves out those that are older than the records before the loss.
const MAX_UNBOUNDED_OBJECTS: usize = 10_000;

/// The number of parts that end after a loss and are read all the same, because they may begin within it.
const LATER_PARTS: usize = 4;

/// A part in a table of contents.
#[derive(Clone, Copy)]
struct Listed {
    object: ObjectId,
    part: Contained,
    /// The position at which its index has ended at the latest.
    limit: u32,
}

pub(crate) struct Sources<'a> {
    pub(crate) objects: &'a Objects<'a>,
    pub(super) lineage: Lineage,
    /// The partitions of which anything is remembered.
    wanted: AHashSet<PartitionKey>,
    /// The newest first.
    heads: Option<Vec<HeadName>>,
    saved: Vec<AHashMap<PartitionKey, Saved>>,
    /// The data objects whose contents have not been read, sorted.
    unread: Option<Vec<ObjectId>>,
    parts: AHashMap<PartitionKey, Vec<Listed>>,
}

impl<'a> Sources<'a> {
    pub(crate) fn new(objects: &'a Objects<'a>, lineage: Lineage, wanted: AHashSet<PartitionKey>) -> Self {
        let wanted = wanted.into_iter().flat_map(|key| [key, copy_key(key)]).collect();
        Self { objects, lineage, wanted, heads: None, saved: Vec::new(), unread: None, parts: AHashMap::new() }
    }

    /// The number of backups to search.
    pub(crate) async fn backups(&mut self) -> Result<usize, BucketError> {
        if self.heads.is_none() {
            let all = self.objects.heads().await?;
            let related: Vec<_> = all.into_iter().rev().filter(|it| self.lineage.has(*it)).collect();
            let generations = related.chunk_by(|one, other| one.generation == other.generation);
            self.heads = Some(generations.flat_map(|heads| heads.iter().take(MAX_HEADS)).copied().collect());
        }
        Ok(self.heads.as_ref().map_or(0, Vec::len))
    }

    /// A partition in one of the [backups](Self::backups), of which the newest has the number 0.
    pub(crate) async fn saved(&mut self, number: usize, key: PartitionKey) -> Result<Option<Saved>, BucketError> {
        while self.saved.len() <= number {
            let Some(name) = self.heads.as_ref().and_then(|heads| heads.get(self.saved.len()).copied()) else {
                return Ok(None);
            };
            self.saved.push(match self.objects.head(name).await {
                Ok(Head { image, partitions, .. }) => {
                    let wanted = partitions.into_iter().filter(|saved| self.wanted.contains(&saved.key()));
                    wanted.map(|saved| (saved.key(), self.lineage.without_dropped(name, &image, saved))).collect()
                }
                Err(error) if is_of_object(&error) => AHashMap::new(),
                Err(error) => return Err(error),
            });
        }
        Ok(self.saved[number].get(&key).cloned())
    }

    /// The end of a partition's uploads in the backup from which the cluster was restored, or in the last readable one before.
    async fn restored_end(&mut self, key: PartitionKey) -> Result<Offset, BucketError> {
        for number in 0..self.backups().await? {
            if self.heads.as_ref().is_some_and(|heads| self.lineage.is_before_restore(heads[number]))
                && let Some(saved) = self.saved(number, key).await?
            {
                return Ok(saved.pointer.map_or(Offset::NONE, |pointer| pointer.end.offset));
            }
        }
        Ok(Offset::NONE)
    }

    /// The parts with records among `offsets` that any data object of this history holds, committed or not. The records before
    /// these offsets are in an object with the sweep number `since_sweep`. `precedes_branch` says that the other
    /// history is known to have the same records at these offsets.
    pub(crate) async fn parts(
        &mut self,
        key: PartitionKey,
        offsets: Range<Offset>,
        since_sweep: u32,
        precedes_branch: bool,
    ) -> Result<Vec<Entry>, BucketError> {
        self.read_contents(since_sweep).await?;
        let mut listed: Vec<Listed> = self.parts.get(&key).cloned().unwrap_or_default();
        let has_branch = listed.iter().any(|it| matches!(self.lineage.origin(it.object.sweep), Origin::AtBranch));
        let restored_end = if has_branch { self.restored_end(key).await? } else { Offset::NONE };
        listed.retain(|it| {
            let is_own = match self.lineage.origin(it.object.sweep) {
                Origin::Own => true,
                Origin::AtBranch => precedes_branch || it.part.end <= restored_end,
                Origin::AfterBranch => precedes_branch,
                Origin::Foreign => false,
            };
            is_own && it.part.end > offsets.start
        });
        listed.sort_unstable_by_key(|it| (it.part.end, it.object, it.part.position));
        listed.truncate(listed.partition_point(|it| it.part.end <= offsets.end) + LATER_PARTS);
        let reads: Vec<_> = listed.into_iter().map(|listed| recover(self.objects, listed)).collect();
        let mut reads = stream::iter(reads).buffered(PARALLEL_PARTS);
        let mut parts = Vec::new();
        while let Some(read) = reads.next().await {
            parts.extend(unless_lost(read)?.ok().filter(|part| part.start < offsets.end && !part.is_hole()));
        }
        Ok(parts)
    }

    /// The end of this history's records in one of the [parts](Self::parts).
    pub(crate) async fn own_end(&self, key: PartitionKey, entry: &Entry) -> Result<Offset, BucketError> {
        if self.lineage.dropped(key.0).is_empty() {
            return Ok(entry.end);
        }
        let part = unless_lost(self.objects.part(entry).await)?;
        Ok(part.map_or(entry.start, |part| self.lineage.end_before_drills(key, &part)))
    }

    async fn read_contents(&mut self, since_sweep: u32) -> Result<(), BucketError> {
        let mut unread = match self.unread.take() {
            Some(unread) => unread,
            None => self.objects.list_data().await?,
        };
        let is_bounded = unread.len() > MAX_UNBOUNDED_OBJECTS;
        let skipped =
            if is_bounded { unread.partition_point(|it| it.sweep < since_sweep.saturating_sub(1)) } else { 0 };
        let objects = self.objects;
        let reads: Vec<_> = unread.split_off(skipped).into_iter().map(|object| contents(objects, object)).collect();
        let mut reads = stream::iter(reads).buffered(PARALLEL_CONTENTS);
        while let Some(read) = reads.next().await {
            let listed = match read {
                Err(error) if is_of_object(&error) => continue,
                read => read?,
            };
            for listed in listed {
                let key = (listed.part.topic_id, listed.part.partition);
                if self.wanted.contains(&key) {
                    self.parts.entry(key).or_default().push(listed);
                }
            }
        }
        self.unread = Some(unread);
        Ok(())
    }
}

async fn contents(objects: &Objects<'_>, object: ObjectId) -> Result<Vec<Listed>, BucketError> {
    let header = objects.get(Folder::Data, Extent { object, position: 0, length: HEADER_BYTES }).await?;
    let range = contents_range(&header).map_err(|error| objects.in_data(object, error))?;
    let at = Extent { object, position: range.start as u32, length: (range.end - range.start) as u32 };
    let bytes = objects.get(Folder::Data, at).await?;
    let contents = decode_contents(&bytes).map_err(|error| objects.in_data(object, error))?;
    let limits = contents.iter().skip(1).map(|next| next.position).chain([at.position]);
    let listed = contents.iter().zip(limits).map(|(&part, limit)| Listed { object, part, limit });
    Ok(listed.filter(|it| it.part.level == 0).collect())
}

async fn recover(objects: &Objects<'_>, Listed { object, part, limit }: Listed) -> Result<Entry, BucketError> {
    let at = Extent { object, position: part.position, length: limit.saturating_sub(part.position) };
    let bytes = objects.get(Folder::Data, at).await?;
    Entry::recovered(object, &part, &bytes).map_err(|error| objects.in_data(object, error))
}
