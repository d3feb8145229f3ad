//! A committed offset: `OffsetCommitKey` (types 0 and 1) and `OffsetCommitValue` v0–v4.
//!
//! ```text
//! key:    type i16 (1)  group string  topic string  partition i32
//! v4:     version i16 (4)  offset i64  leader_epoch i32  metadata compact string  commit_timestamp i64
//!         tags: { 0: topic_id uuid, absent when zero;
//!                 Weir's own: 10000: empty, present if a link has copied it; 10001: known_partitions i32 }
//! v3:     version i16 (3)  offset i64  leader_epoch i32  metadata string  commit_timestamp i64
//! v1:     version i16 (1)  offset i64  metadata string  commit_timestamp i64  expire_timestamp i64
//! v0, v2: version i16      offset i64  metadata string  commit_timestamp i64
//! ```
//!
//! As Kafka 4.3 does, v1 is written when the request set a retention time, and v4 otherwise. A request's metadata may
//! be long, but `offset.metadata.max.bytes` bounds it.

use bytes::Bytes;
use uuid::Uuid;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;

use crate::group::ids::GroupId;

/// The key of a committed offset: group, topic and partition.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OffsetCommitKey {
    /// The group.
    pub group: GroupId,
    /// The topic's name.
    pub topic: StrBytes,
    /// The partition.
    pub partition: i32,
}

/// A committed offset with its metadata.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OffsetCommitValue {
    /// The next offset to consume.
    pub offset: i64,
    /// The leader epoch of the last consumed record, -1 if unknown.
    pub leader_epoch: i32,
    /// The metadata that the consumer attached to the commit.
    pub metadata: StrBytes,
    /// Wall-clock time of the commit.
    pub commit_timestamp_ms: i64,
    /// Expiration time, if the request set one; otherwise the broker's retention decides.
    pub expire_timestamp_ms: Option<i64>,
    /// The topic's id; zero if the client did not know it.
    pub topic_id: Uuid,
    /// Whether a link has copied it from another cluster.
    pub is_copied: bool,
    /// The number of the topic's partitions that the group knew. It begins later ones at offset 0.
    pub known_partitions: Option<i32>,
}

const LATEST_VERSION: i16 = 4;
const TAG_TOPIC_ID: u32 = 0;
const TAG_COPIED: u32 = 10_000;
const TAG_KNOWN_PARTITIONS: u32 = 10_001;

impl OffsetCommitKey {
    /// The key's type, which leads its bytes.
    pub const TYPE: i16 = 1;
    /// The key type that older brokers wrote, with the same layout.
    pub const LEGACY_TYPE: i16 = 0;

    pub(super) fn size_bytes(&self) -> usize {
        2 + 2 + self.group.len() + 2 + self.topic.len() + 4
    }

    pub(super) fn encode(&self) -> Bytes {
        let mut out = Writer::classic(Vec::with_capacity(self.size_bytes()));
        out.i16(Self::TYPE);
        out.string(&self.group);
        out.string(&self.topic);
        out.i32(self.partition);
        out.freeze()
    }

    /// Reads the fields after the type.
    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(OffsetCommitKey {
            group: reader.string("OffsetCommitKey.group")?,
            topic: reader.str_bytes("OffsetCommitKey.topic")?,
            partition: reader.i32()?,
        })
    }
}

impl OffsetCommitValue {
    pub(super) fn size_bound_bytes(&self) -> usize {
        2 + 8 + 4 + 3 + self.metadata.len() + 8 + 19 + 3 + 7
    }

    pub(super) fn encode(&self) -> Bytes {
        let buffer = Vec::with_capacity(self.size_bound_bytes());
        match self.expire_timestamp_ms {
            Some(expire_timestamp_ms) => {
                let mut out = Writer::classic(buffer);
                out.i16(1);
                out.i64(self.offset);
                out.string(&self.metadata);
                out.i64(self.commit_timestamp_ms);
                out.i64(expire_timestamp_ms);
                out.freeze()
            }
            None => {
                let mut out = Writer::flexible(buffer);
                out.i16(LATEST_VERSION);
                out.i64(self.offset);
                out.i32(self.leader_epoch);
                out.string(&self.metadata);
                out.i64(self.commit_timestamp_ms);
                out.tags()
                    .with(TAG_TOPIC_ID, Some(&self.topic_id).filter(|id| !id.is_nil()), Writer::uuid)
                    .with(TAG_COPIED, self.is_copied.then_some(()), |_, ()| {})
                    .with(TAG_KNOWN_PARTITIONS, self.known_partitions, Writer::i32);
                out.freeze()
            }
        }
    }

    pub(super) fn decode(bytes: Bytes) -> Result<Self, ReadError> {
        let mut reader = Reader::classic(&bytes);
        let version = reader.version("OffsetCommitValue", LATEST_VERSION, 4)?;
        let offset = reader.i64()?;
        let leader_epoch = if version >= 3 { reader.i32()? } else { -1 };
        let metadata = reader.str_bytes("OffsetCommitValue.metadata")?;
        let commit_timestamp_ms = reader.i64()?;
        let expire_timestamp_ms = if version == 1 { Some(reader.i64()?).filter(|at| *at != -1) } else { None };
        let (mut topic_id, mut is_copied) = (Uuid::nil(), false);
        let mut known_partitions = None;
        reader.tags(|tag, field| {
            if tag == TAG_TOPIC_ID {
                topic_id = field.uuid()?;
            } else if tag == TAG_KNOWN_PARTITIONS {
                known_partitions = Some(field.i32()?).filter(|known| *known >= 0);
            }
            is_copied |= tag == TAG_COPIED;
            Ok(())
        })?;
        Ok(OffsetCommitValue {
            offset,
            leader_epoch,
            metadata,
            commit_timestamp_ms,
            expire_timestamp_ms,
            topic_id,
            is_copied,
            known_partitions,
        })
    }
}
