//! The records of `__consumer_offsets`, byte for byte as Kafka writes them.
//!
//! A key starts with its type, a value with its version; an absent value is a tombstone. Types that this broker does
//! not implement are read as [`CoordinatorRecord::Unknown`]: replay
//! skips them, and the log keeps them. A *known* type that cannot be read is an error: a load sets the record aside and
//! logs it.

mod consumer;
mod embedded;
mod epoch_values;
mod epochs;
mod group_metadata;
mod offset_commit;
mod share;
mod share_state;
mod streams;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader};

pub use consumer::{
    ClassicMembership, ConsumerRecord, HeldPartitions, MemberSubscription, Partitions, ResolvedPattern,
    TopicIdPartition,
};
pub(crate) use embedded::{EmbeddedAssignment, EmbeddedSubscription, NamedPartitions, subscribed_topics};
pub use epoch_values::{AssignmentBasis, CurrentAssignment, GroupEpoch, MemberState, TargetEpoch};
pub use epochs::GroupRecord;
pub use group_metadata::{GroupMetadataValue, MemberMetadata};
pub use offset_commit::{OffsetCommitKey, OffsetCommitValue};
pub use share::ShareRecord;
pub use share_state::{ShareHead, ShareStateRecord};
pub use streams::{
    Description, Role, StreamsRecord, StreamsSubscription, Task, Tasks, Topology, TopologyRecord, named_topics,
};

use super::consumer::Consumer;
use super::ids::GroupId;
use super::share::Share;
use super::streams::Streams;
use crate::LogRecord;

/// One record of `__consumer_offsets`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum CoordinatorRecord {
    /// An offset was committed, or removed (`None`).
    OffsetCommit {
        /// The group, the topic and the partition.
        key: OffsetCommitKey,
        /// The offset; absent in a tombstone.
        value: Option<OffsetCommitValue>,
    },
    /// A classic group's generation was stored, or the group removed (`None`).
    GroupMetadata {
        /// The group.
        group: GroupId,
        /// The generation; absent in a tombstone.
        value: Option<GroupMetadataValue>,
    },
    /// A part of a consumer group (KIP-848) was stored or removed.
    Consumer {
        /// The group.
        group: GroupId,
        /// The part.
        record: Box<ConsumerRecord>,
    },
    /// A part of a share group (KIP-932) was stored or removed.
    Share {
        /// The group.
        group: GroupId,
        /// The part.
        record: Box<ShareRecord>,
    },
    /// A part of a streams group (KIP-1071) was stored or removed.
    Streams {
        /// The group.
        group: GroupId,
        /// The part.
        record: Box<StreamsRecord>,
    },
    /// A part of a share partition's state was stored or removed.
    ShareState {
        /// The group.
        group: GroupId,
        /// The partition.
        partition: TopicIdPartition,
        /// The part.
        record: ShareStateRecord,
    },
    /// A type that this broker does not know; it never writes one.
    Unknown {
        /// The key's type.
        key_type: i16,
    },
}

impl LogRecord for CoordinatorRecord {
    type Error = ReadError;

    fn encode_key(&self) -> Option<Bytes> {
        match self {
            CoordinatorRecord::OffsetCommit { key, .. } => Some(key.encode()),
            CoordinatorRecord::GroupMetadata { group, .. } => Some(group_metadata::encode_key(group)),
            CoordinatorRecord::Consumer { group, record } => Some(epochs::encode_key(group, record)),
            CoordinatorRecord::Share { group, record } => Some(epochs::encode_key(group, record)),
            CoordinatorRecord::Streams { group, record } => Some(epochs::encode_key(group, record)),
            CoordinatorRecord::ShareState { group, partition, record } => Some(record.encode_key(group, *partition)),
            CoordinatorRecord::Unknown { .. } => None,
        }
    }

    fn encode_value(&self) -> Option<Bytes> {
        match self {
            CoordinatorRecord::OffsetCommit { value, .. } => value.as_ref().map(OffsetCommitValue::encode),
            CoordinatorRecord::GroupMetadata { value, .. } => value.as_ref().map(GroupMetadataValue::encode),
            CoordinatorRecord::Consumer { record, .. } => epochs::encode_value(record),
            CoordinatorRecord::Share { record, .. } => epochs::encode_value(record),
            CoordinatorRecord::Streams { record, .. } => epochs::encode_value(record),
            CoordinatorRecord::ShareState { record, .. } => record.encode_value(),
            CoordinatorRecord::Unknown { .. } => None,
        }
    }

    fn size_bound_bytes(&self) -> usize {
        match self {
            CoordinatorRecord::OffsetCommit { key, value } => {
                key.size_bytes() + value.as_ref().map_or(0, OffsetCommitValue::size_bound_bytes)
            }
            CoordinatorRecord::GroupMetadata { group, value } => {
                group_metadata::key_size_bytes(group) + value.as_ref().map_or(0, GroupMetadataValue::size_bound_bytes)
            }
            CoordinatorRecord::Consumer { .. }
            | CoordinatorRecord::Share { .. }
            | CoordinatorRecord::Streams { .. } => {
                [self.encode_key(), self.encode_value()].iter().flatten().map(Bytes::len).sum()
            }
            CoordinatorRecord::ShareState { group, record, .. } => record.size_bound_bytes(group),
            CoordinatorRecord::Unknown { .. } => 0,
        }
    }

    fn decode(key: Option<Bytes>, value: Option<Bytes>) -> Result<Self, ReadError> {
        let key = key.ok_or(ReadError::Null { field: "the key" })?;
        let mut reader = Reader::classic(&key);
        match reader.i16()? {
            OffsetCommitKey::TYPE | OffsetCommitKey::LEGACY_TYPE => Ok(CoordinatorRecord::OffsetCommit {
                key: OffsetCommitKey::decode(&mut reader)?,
                value: value.map(OffsetCommitValue::decode).transpose()?,
            }),
            group_metadata::KEY_TYPE => Ok(CoordinatorRecord::GroupMetadata {
                group: group_metadata::decode_key(&mut reader)?,
                value: value.map(GroupMetadataValue::decode).transpose()?,
            }),
            key_type if ShareStateRecord::has_type(key_type) => {
                let (group, partition, record) = ShareStateRecord::decode(key_type, &mut reader, value)?;
                Ok(CoordinatorRecord::ShareState { group, partition, record })
            }
            key_type if epochs::has_type::<Consumer>(key_type) => {
                epochs::decode::<Consumer>(key_type, &mut reader, value)
            }
            key_type if epochs::has_type::<Share>(key_type) => epochs::decode::<Share>(key_type, &mut reader, value),
            key_type if epochs::has_type::<Streams>(key_type) => {
                epochs::decode::<Streams>(key_type, &mut reader, value)
            }
            key_type => Ok(CoordinatorRecord::Unknown { key_type }),
        }
    }

    fn unknown_type(&self) -> Option<i16> {
        match self {
            CoordinatorRecord::Unknown { key_type } => Some(*key_type),
            _ => None,
        }
    }
}

impl CoordinatorRecord {
    /// The tombstone of one committed offset.
    pub(crate) fn offset_tombstone(group: &GroupId, topic: &str, partition: i32) -> Self {
        let topic = weir_protocol::messages::StrBytes::from_string(topic.to_owned());
        CoordinatorRecord::OffsetCommit { key: OffsetCommitKey { group: group.clone(), topic, partition }, value: None }
    }
}

#[cfg(test)]
mod tests;
