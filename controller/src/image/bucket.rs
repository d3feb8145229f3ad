//! The part of the image that tells what is in the bucket.
//!
//! A topic's pointers end once its deletion is final, and with its tiering: the sweep then finds that nothing names its objects.

use imbl::OrdMap;
use weir_protocol::ids::{LeaderEpoch, PartitionIndex, TopicId};

use super::origins::Origins;
use super::{MetadataImage, ReplayError, ResourceConfigs};
use crate::record::{
    BackupsRecord, BucketPointer, BucketPointerRecord, BucketStateRecord, ConfigRecord, ConfigResourceType,
    MetadataRecord,
};

/// The feature whose level 1 allows the records of the bucket. The cluster finalizes it once a broker has a bucket.
pub const BUCKET_VERSION_FEATURE: &str = "weir.bucket.version";

/// The level of that feature from which backups are announced and kept, objects are rewritten, and topics can be restored.
pub const BUCKET_VERSION_WITH_HISTORY: i16 = 2;

/// The feature whose level 1 lets records travel between zones through the bucket. The cluster finalizes it once a topic
/// asks for that.
pub const RELAY_VERSION_FEATURE: &str = "weir.relay.version";

/// Whether the settings of a topic have `replication.path=bucket`. A topic never inherits it from the brokers.
pub fn asks_for_relay(configs: &ResourceConfigs) -> bool {
    configs.get("replication.path").is_some_and(|path| path.trim() == "bucket")
}

/// The key that makes a topic tiered.
const REMOTE_STORAGE_ENABLE: &str = "remote.storage.enable";

type Key = (TopicId, PartitionIndex);

/// The pointers of all partitions, and the state that they share.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BucketImage {
    pub(super) state: BucketStateRecord,
    pub(super) backups: BackupsRecord,
    pub(super) origins: Origins,
    pointers: OrdMap<Key, BucketPointer>,
}

impl BucketImage {
    /// The state that belongs to no partition.
    pub fn state(&self) -> BucketStateRecord {
        self.state
    }

    /// The backups that the cluster knows as its own.
    pub fn backups(&self) -> &BackupsRecord {
        &self.backups
    }

    /// 0 for a cluster that was never restored. Each restore raises it, and a reclaim does not.
    pub fn restores(&self) -> u32 {
        self.state.ordinal().saturating_sub(self.backups.reclaimed).saturating_sub(1)
    }

    /// The pointer of a partition.
    pub fn pointer(&self, topic_id: TopicId, partition: PartitionIndex) -> Option<&BucketPointer> {
        self.pointers.get(&(topic_id, partition))
    }

    /// All pointers, by topic id and partition.
    pub fn pointers(&self) -> impl Iterator<Item = (Key, &BucketPointer)> {
        self.pointers.iter().map(|(key, pointer)| (*key, pointer))
    }

    /// The same image with further pointers, which the metadata do not have.
    pub fn with_pointers(mut self, pointers: impl IntoIterator<Item = (Key, BucketPointer)>) -> Self {
        self.pointers.extend(pointers);
        self
    }

    /// The partitions of a topic that have a pointer.
    pub(super) fn keys_of(&self, topic_id: TopicId) -> Vec<Key> {
        let all = (topic_id, PartitionIndex(0))..=(topic_id, PartitionIndex(i32::MAX));
        self.pointers.range(all).map(|(key, _)| *key).collect()
    }

    /// The partitions whose pointer differs in `other`.
    pub(super) fn differences<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = Key> + 'a {
        let keys = self.pointers.keys().chain(other.pointers.keys());
        keys.filter(|key| self.pointers.get(*key) != other.pointers.get(*key)).copied()
    }

    pub(super) fn forget(&mut self, topic_id: TopicId) {
        for key in self.keys_of(topic_id) {
            self.pointers.remove(&key);
        }
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        let state = (self.state != BucketStateRecord::default()).then(|| self.state.into());
        let backups = (self.backups != BackupsRecord::default()).then(|| self.backups.clone().into());
        state.into_iter().chain(backups).chain(self.origins.to_records()).chain(self.pointers().map(
            |((topic_id, partition), pointer)| {
                BucketPointerRecord { topic_id, partition, pointer: Some(*pointer) }.into()
            },
        ))
    }
}

impl MetadataImage {
    /// The pointers into the bucket, and its state.
    pub fn bucket(&self) -> &BucketImage {
        &self.bucket
    }

    /// Whether `weir.bucket.version` has reached [`BUCKET_VERSION_WITH_HISTORY`].
    pub fn has_backup_history(&self) -> bool {
        self.feature_level(BUCKET_VERSION_FEATURE) >= BUCKET_VERSION_WITH_HISTORY
    }

    /// Whether a topic's records travel through the bucket. Those of a link's copy do not before its promotion, because its
    /// leader may truncate it at any time.
    pub fn is_relayed(&self, topic: &str) -> bool {
        self.topic_configs(topic).is_some_and(|configs| asks_for_relay(configs))
            && self.topic_link(topic).is_none_or(|origin| origin.is_promoted())
    }

    /// Whether any topic has `replication.path=bucket`.
    pub fn has_relayed_topic(&self) -> bool {
        self.configured(ConfigResourceType::Topic).any(|(_, configs)| asks_for_relay(configs))
    }

    /// Whether a topic keeps its records in the bucket.
    pub fn is_tiered(&self, topic: &str) -> bool {
        self.topic_configs(topic).and_then(|set| set.get(REMOTE_STORAGE_ENABLE)).is_some_and(|value| is_true(value))
    }

    /// The leader epoch below which a topic's records are another topic's: a link has copied them, or a restore has inherited
    /// them. Their producers count for nothing here. -1 for any other topic.
    pub fn first_own_epoch(&self, topic_id: TopicId) -> LeaderEpoch {
        let linked = self.links().of_topic(topic_id).map(|link| link.first_own_epoch);
        linked.or_else(|| Some(self.bucket.origin(topic_id)?.first_own_epoch)).unwrap_or(LeaderEpoch::NONE)
    }

    /// The partitions that have a pointer although they are not tiered. Their replicas start from it after a restore.
    pub fn restored_pointers(&self) -> impl Iterator<Item = (TopicId, PartitionIndex)> {
        self.topics().filter(|topic| !self.is_tiered(&topic.name)).flat_map(|topic| self.bucket.keys_of(topic.id))
    }

    pub(super) fn put_pointer(&mut self, record: &BucketPointerRecord) -> Result<(), ReplayError> {
        let (topic_id, partition) = (record.topic_id, record.partition);
        if self.partition(topic_id, partition).is_none() && !self.undo.hides_topic(topic_id) {
            return Err(ReplayError::PointerWithoutPartition { topic_id, partition });
        }
        match record.pointer {
            Some(pointer) => self.bucket.pointers.insert((topic_id, partition), pointer),
            None => self.bucket.pointers.remove(&(topic_id, partition)),
        };
        Ok(())
    }

    /// The topic whose tiering `record` switches off or on. Either ends its pointers: those of a restore name no parts.
    pub(super) fn switched_by(&self, record: &ConfigRecord) -> Option<TopicId> {
        let is_switched = record.resource_type == ConfigResourceType::Topic
            && &*record.name == REMOTE_STORAGE_ENABLE
            && record.value.as_deref().is_some_and(is_true) != self.is_tiered(&record.resource_name);
        if is_switched { self.topic_id(&record.resource_name) } else { None }
    }
}

fn is_true(value: &str) -> bool {
    value.trim().eq_ignore_ascii_case("true")
}
