//! Finds the offsets that groups had committed for a topic, in a backup's copy of `__consumer_offsets`.
//!
//! It follows the coordinator's replay for these records alone: an offset of a transaction counts from its commit marker
//! on, and the later record wins.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use weir_broker::durability::tiering::{is_lost, on_disk};
use weir_bucket::BucketError;
use weir_bucket::layout::Folder;
use weir_client::host::DELIVERY_GROUP_PREFIX;
use weir_coordinator::group::{CoordinatorRecord, OffsetCommitValue};
use weir_coordinator::{CONSUMER_OFFSETS, LogRecord};
use weir_private::topic_restore::{Committed, GroupOffsets};
use weir_protocol::ids::TopicId;
use weir_protocol::records::{EndTransactionMarker, Record, RecordIter, batches};

use super::Restorer;
use super::error::RestoreError;
use crate::backup::head::Saved;

/// The most partitions that are read at a time, each with one copy in memory.
const PARALLEL_PARTITIONS: usize = 8;

/// The most decompressed bytes of a batch.
const MAX_BATCH_BYTES: usize = 64 << 20;

/// For each group and partition, the offset of the record and its value.
type Commits = BTreeMap<(String, i32), (i64, OffsetCommitValue)>;

/// The offsets of one topic in one partition of `__consumer_offsets`.
#[derive(Default)]
struct Replay {
    name: String,
    topic_id: TopicId,
    committed: Commits,
    /// The commits of open transactions, by producer id.
    pending: BTreeMap<i64, Commits>,
}

impl Restorer {
    /// The offsets of all groups. There are none unless the topic's last restore has created it.
    pub(super) async fn group_offsets(&self, topic: &str) -> Result<GroupOffsets, RestoreError> {
        let image = self.node.image();
        let origin = image.topic_id(topic).and_then(|topic_id| image.bucket().origin(topic_id));
        let Some((origin, &former)) = origin.and_then(|origin| Some((origin, origin.ancestors.first()?))) else {
            return Ok(GroupOffsets::default());
        };
        let head = self.head(origin.backup).await?.ok_or(RestoreError::BackupGone(origin.backup.cut_ms))?;
        let offsets_id =
            head.image.topic_id(CONSUMER_OFFSETS.name).filter(|_| head.image.topic_id(&origin.name) == Some(former));
        let saved = head.partitions.iter().filter(|saved| Some(saved.topic_id) == offsets_id);
        let replays: Vec<_> = saved.map(|saved| self.replay(saved, &origin.name, former)).collect();
        let replays: Vec<_> = stream::iter(replays).buffered(PARALLEL_PARTITIONS).collect().await;
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        let mut known = BTreeMap::new();
        let mut unreadable_partitions = 0;
        for commits in replays {
            if commits.as_ref().is_err_and(is_lost) {
                unreadable_partitions += 1;
                continue;
            }
            for ((group, partition), (_, value)) in commits? {
                // That of the group's last partition stays.
                known.insert(group.clone(), value.known_partitions);
                let committed = Committed { partition, offset: value.offset, metadata: value.metadata.to_string() };
                groups.entry(group).or_default().push(committed);
            }
        }
        // The partitions that were added under a group begin at 0, as its coordinator would have said.
        let count = head.image.topic(former).map_or(0, |topic| topic.partition_count() as i32);
        for (group, offsets) in &mut groups {
            let first_added = known[group].unwrap_or(count).max(offsets.last().map_or(0, |last| last.partition + 1));
            offsets.extend((first_added..count).map(|partition| Committed {
                partition,
                offset: 0,
                metadata: String::new(),
            }));
        }
        Ok(GroupOffsets { groups: groups.into_iter().collect(), hidden: 0, unreadable_partitions })
    }

    async fn replay(&self, saved: &Saved, name: &str, topic_id: TopicId) -> Result<Commits, BucketError> {
        let mut replay = Replay { name: name.to_owned(), topic_id, ..Replay::default() };
        for copy in &saved.copies {
            let bytes = self.get(Folder::Copies, copy.at).await?;
            replay = on_disk(move || replay.after(&bytes)).await.unwrap_or_default();
        }
        Ok(replay.committed)
    }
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
        // A delivery goes by its own positions.
        if key.topic.as_str() != self.name || key.group.starts_with(DELIVERY_GROUP_PREFIX) {
            return;
        }
        let place = (key.group.to_string(), key.partition);
        match value.filter(|value| value.topic_id.is_nil() || value.topic_id == self.topic_id) {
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
