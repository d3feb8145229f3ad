//! Finds the offsets that groups had committed, in a backup's copy of `__consumer_offsets`.
//!
//! It follows the coordinator's replay for these records alone: an offset of a transaction counts from its commit marker
//! on, and the later record wins.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use weir_broker::durability::tiering::{is_lost, on_disk};
use weir_bucket::BucketError;
use weir_client::host::DELIVERY_GROUP_PREFIX;
use weir_controller::image::MetadataImage;
use weir_controller::record::BackupId;
use weir_coordinator::group::{CoordinatorRecord, OffsetCommitValue};
use weir_coordinator::{CONSUMER_OFFSETS, LogRecord};
use weir_private::topic_restore::{Committed, GroupOffsets, OffsetsOfGroup};
use weir_protocol::ids::TopicId;
use weir_protocol::records::{EndTransactionMarker, Record, RecordIter, batches};

use super::Restorer;
use super::error::RestoreError;
use crate::backup::head::{Head, Saved};
use crate::backup::lost::copy::parts_of_copy;
use crate::backup::lost::lineage::Lineage;
use crate::backup::lost::loss::{Cause, Loss, Piece};

/// The most partitions that are read at a time, each with one part in memory.
const PARALLEL_PARTITIONS: usize = 8;

/// The most decompressed bytes of a batch.
const MAX_BATCH_BYTES: usize = 64 << 20;

/// For each group, topic and partition, the offset of the record and its value.
type Commits = BTreeMap<(String, String, i32), (i64, OffsetCommitValue)>;

/// The offsets that are looked for.
#[derive(Clone, Default)]
struct Wanted {
    group: Option<String>,
    topic: Option<String>,
}

/// The wanted offsets in one partition of `__consumer_offsets`.
#[derive(Default)]
struct Replay {
    wanted: Wanted,
    committed: Commits,
    /// The commits of open transactions, by producer id.
    pending: BTreeMap<i64, Commits>,
}

/// The wanted offsets of a backup, by group and topic.
#[derive(Default)]
struct Found {
    offsets: BTreeMap<(String, String), Vec<Committed>>,
    /// The errors of the partitions of `__consumer_offsets` whose copy is lost.
    lost: Vec<BucketError>,
}

impl Restorer {
    /// The offsets of all groups in the backup from which a topic was restored.
    pub(super) async fn group_offsets(&self, topic: &str) -> Result<GroupOffsets, RestoreError> {
        let image = self.node.image();
        let origin = image.topic_id(topic).and_then(|topic_id| image.bucket().origin(topic_id));
        let Some((origin, &former)) = origin.and_then(|origin| Some((origin, origin.ancestors.first()?))) else {
            return Ok(GroupOffsets::default());
        };
        let head = match self.read_head(origin.backup.into()).await {
            Err(RestoreError::Store(error)) if is_lost(&error) => Err(RestoreError::BackupGone(origin.backup.cut_ms)),
            head => head,
        }?;
        if head.image.topic_id(&origin.name) != Some(former) {
            return Ok(GroupOffsets::default());
        }
        let found = self.find(&head, &Wanted { group: None, topic: Some(origin.name.to_string()) }).await?;
        let groups = found.offsets.into_iter().map(|((group, _), offsets)| (group, offsets)).collect();
        Ok(GroupOffsets { groups, hidden: 0, unreadable_partitions: found.lost.len() })
    }

    /// The offsets of one group in the newest backup up to `at_ms`.
    pub(super) async fn offsets_of_group(&self, group: &str, at_ms: i64) -> Result<OffsetsOfGroup, RestoreError> {
        let (backup, head) = self.heads(Some(at_ms)).await?.next().await?.ok_or(RestoreError::NoBackup)?;
        let image = self.node.image();
        // The records of another history have the same offsets.
        if !Lineage::of(&image).has(backup.into()) {
            return Err(RestoreError::OtherHistory(backup.cut_ms));
        }
        let mut found = self.find(&head, &Wanted { group: Some(group.to_owned()), topic: None }).await?;
        let topics = found.offsets.into_iter().map(|((_, topic), offsets)| (topic, offsets));
        let topics: Vec<_> = topics.filter(|(topic, _)| is_continued((backup, &head.image), &image, topic)).collect();
        if topics.is_empty() {
            return Err(found.lost.pop().map_or(RestoreError::NoOffsets(backup.cut_ms), RestoreError::Store));
        }
        Ok(OffsetsOfGroup { backup_ms: backup.cut_ms, topics })
    }

    async fn find(&self, head: &Head, wanted: &Wanted) -> Result<Found, BucketError> {
        let offsets_id = head.image.topic_id(CONSUMER_OFFSETS.name);
        let saved = head.partitions.iter().filter(|saved| Some(saved.topic_id) == offsets_id);
        let replays: Vec<_> = saved.map(|saved| self.replay(saved, wanted)).collect();
        let replays: Vec<_> = stream::iter(replays).buffered(PARALLEL_PARTITIONS).collect().await;
        let mut found = Found::default();
        let mut known = BTreeMap::new();
        for commits in replays {
            let commits = match commits {
                Err(error) if is_lost(&error) => {
                    found.lost.push(error);
                    continue;
                }
                commits => commits?,
            };
            for ((group, name, partition), (_, value)) in commits {
                let Some(topic) = head.image.topic_by_name(&name).filter(|it| is_of(&value, it.id)) else { continue };
                let count = topic.partition_count() as i32;
                // That of the group's last partition stays.
                known.insert((group.clone(), name.clone()), value.known_partitions.unwrap_or(count)..count);
                let committed = Committed { partition, offset: value.offset, metadata: value.metadata.to_string() };
                found.offsets.entry((group, name)).or_default().push(committed);
            }
        }
        // The partitions that were added under a group begin at 0, as its coordinator would have said.
        for (offsets, added) in found.offsets.values_mut().zip(known.into_values()) {
            let first_added = added.start.max(offsets.last().map_or(0, |last| last.partition + 1));
            let at_start = |partition| Committed { partition, offset: 0, metadata: String::new() };
            offsets.extend((first_added..added.end).map(at_start));
        }
        Ok(found)
    }

    async fn replay(&self, saved: &Saved, wanted: &Wanted) -> Result<Commits, BucketError> {
        let objects = self.objects();
        let mut replay = Replay { wanted: wanted.clone(), ..Replay::default() };
        for piece in parts_of_copy(&objects, saved).await? {
            let bytes = match piece {
                Piece::Lost(Loss { cause: Cause::Listing(error), .. }) => return Err(error),
                piece => objects.batches(&piece.to_entry()).await?,
            };
            replay = on_disk(move || replay.after(&bytes)).await.unwrap_or_default();
        }
        Ok(replay.committed)
    }
}

fn is_of(value: &OffsetCommitValue, topic_id: TopicId) -> bool {
    value.topic_id.is_nil() || value.topic_id == topic_id
}

/// Whether the topic of this name is that of a backup, or was restored from that backup or a later one.
fn is_continued((backup, then): (BackupId, &MetadataImage), now: &MetadataImage, name: &str) -> bool {
    let Some((former, present)) = then.topic_id(name).zip(now.topic_id(name)) else { return false };
    let origin = now.bucket().origin(present);
    former == present
        || origin.is_some_and(|origin| origin.ancestors.first() == Some(&former) && backup <= origin.backup)
}

impl Replay {
    /// A record that cannot be read is skipped, as in a coordinator's load.
    fn after(mut self, bytes: &Bytes) -> Self {
        for (header, batch) in batches(bytes).map_while(Result::ok) {
            let Ok(records) = RecordIter::new(bytes.slice_ref(batch), MAX_BATCH_BYTES) else { continue };
            for record in records.map_while(Result::ok) {
                if header.is_control() {
                    self.end_transaction(header.producer_id, &record);
                } else {
                    self.commit(header.is_transactional().then_some(header.producer_id), record);
                }
            }
        }
        self
    }

    fn commit(&mut self, producer_id: Option<i64>, record: Record) {
        let Ok(CoordinatorRecord::OffsetCommit { key, value }) = CoordinatorRecord::decode(record.key, record.value)
        else {
            return;
        };
        let Wanted { group, topic } = &self.wanted;
        let is_wanted = group.as_ref().is_none_or(|group| **group == *key.group)
            && topic.as_ref().is_none_or(|topic| topic == key.topic.as_str());
        // A delivery goes by its own positions.
        if !is_wanted || key.group.starts_with(DELIVERY_GROUP_PREFIX) {
            return;
        }
        let place = (key.group.to_string(), key.topic.to_string(), key.partition);
        match value {
            Some(value) => {
                let commits = producer_id.map_or(&mut self.committed, |id| self.pending.entry(id).or_default());
                commits.insert(place, (record.offset, value));
            }
            None => {
                for commits in self.pending.values_mut().chain([&mut self.committed]) {
                    commits.remove(&place);
                }
            }
        }
    }

    fn end_transaction(&mut self, producer_id: i64, record: &Record) {
        let Ok(marker) = EndTransactionMarker::decode(record.key.as_deref(), record.value.as_deref()) else { return };
        let pending = self.pending.remove(&producer_id).filter(|_| marker.committed);
        for (place, commit) in pending.into_iter().flatten() {
            if self.committed.get(&place).is_none_or(|plain| plain.0 < commit.0) {
                self.committed.insert(place, commit);
            }
        }
    }
}
