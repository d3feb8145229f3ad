//! The subscriptions and assignments that classic consumers embed in JoinGroup and SyncGroup (Kafka's
//! `ConsumerProtocol`).
//!
//! ```text
//! subscription: version i16  topics [string]  user_data bytes?
//!               v1: owned [topic string  partitions [i32]]   v2: generation i32   v3: rack string?
//! assignment:   version i16  assigned [topic string  partitions [i32]]  user_data bytes?
//! ```
//!
//! Later versions only add fields at the end. The bytes are a client's own: anything malformed means "not known".

use std::collections::BTreeSet;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;
use weir_protocol::ordered::Ordered;

/// The latest version of both.
const LATEST_VERSION: i16 = 3;

/// Partitions by the name of their topic.
pub(crate) type NamedPartitions = Vec<(StrBytes, Vec<i32>)>;

/// The topics of one subscription, read as version 0; `None` if the bytes are not a consumer's subscription.
pub(crate) fn subscribed_topics(metadata: &Bytes) -> Option<BTreeSet<StrBytes>> {
    let mut reader = Reader::classic(metadata);
    reader.version("Subscription", i16::MAX, i16::MAX).ok()?;
    let topics = reader.array_or_empty(|reader| reader.str_bytes("Subscription.topics")).ok()?;
    // A valid subscription also contains the user data, which may be null.
    reader.i32().ok().map(|_| topics.into_iter().into_set())
}

/// A classic consumer's subscription.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct EmbeddedSubscription {
    /// The version, which the member's assignment must have too.
    pub(crate) version: i16,
    pub(crate) topics: Vec<StrBytes>,
    /// The partitions that the member still reads.
    pub(crate) owned: NamedPartitions,
    pub(crate) rack: Option<StrBytes>,
}

impl EmbeddedSubscription {
    pub(crate) fn decode(metadata: &Bytes) -> Result<Self, ReadError> {
        let mut reader = Reader::classic(metadata);
        let version = reader.version("Subscription", i16::MAX, i16::MAX)?.min(LATEST_VERSION);
        let topics = reader.array_or_empty(|reader| reader.str_bytes("Subscription.topics"))?;
        reader.nullable_bytes()?;
        let owned = if version >= 1 { named_partitions(&mut reader)? } else { Vec::new() };
        if version >= 2 {
            reader.i32()?;
        }
        let rack = if version >= 3 { reader.nullable_str_bytes("Subscription.rackId")? } else { None };
        Ok(Self { version, topics, owned, rack: rack.filter(|rack| !rack.is_empty()) })
    }
}

/// A classic consumer's assignment.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct EmbeddedAssignment {
    pub(crate) partitions: NamedPartitions,
    /// Whether the assignor added data of its own.
    pub(crate) has_user_data: bool,
}

impl EmbeddedAssignment {
    /// Reads an assignment. A member that has none yet has no bytes.
    pub(crate) fn decode(assignment: &Bytes) -> Result<Self, ReadError> {
        if assignment.is_empty() {
            return Ok(Self::default());
        }
        let mut reader = Reader::classic(assignment);
        reader.version("Assignment", i16::MAX, i16::MAX)?;
        let partitions = named_partitions(&mut reader)?;
        Ok(Self { partitions, has_user_data: reader.nullable_bytes()?.is_some_and(|data| !data.is_empty()) })
    }

    /// The bytes of an assignment without user data.
    pub(crate) fn encode(version: i16, partitions: &NamedPartitions) -> Bytes {
        let mut out = Writer::classic(Vec::new());
        out.i16(version);
        out.array(partitions, |out, (topic, indexes)| {
            out.string(topic);
            out.array(indexes.iter().copied(), Writer::i32);
        });
        out.length(None);
        out.freeze()
    }
}

fn named_partitions(reader: &mut Reader<'_>) -> Result<NamedPartitions, ReadError> {
    reader.array_or_empty(|reader| Ok((reader.str_bytes("TopicPartition.topic")?, reader.array_or_empty(Reader::i32)?)))
}
