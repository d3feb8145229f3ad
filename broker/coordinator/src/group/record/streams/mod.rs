//! The records of a streams group (KIP-1071).
//!
//! ```text
//!  type  Kafka's name                           value
//!    17  StreamsGroupMetadata                   epoch i32  metadata_hash i64
//!                                               tags: { 0: validated_topology_epoch i32, 1: configs pairs, 10000: cause string }
//!    19  StreamsGroupMemberMetadata             see `subscription`
//!    20  StreamsGroupTargetAssignmentMetadata   as in a consumer group
//!    21  StreamsGroupTargetAssignmentMember     see `tasks`
//!    22  StreamsGroupCurrentMemberAssignment    see `tasks`
//!    23  StreamsGroupTopology                   see `topology`
//! 10002  none: Kafka leaves it to a plug-in     the topology's description, see `description`
//!
//! pairs: [key string  value string  tags]
//! ```

mod description;
mod subscription;
mod tasks;
mod topology;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::{StrBytes, TopicName};
use weir_protocol::ordered::Ordered;

pub use description::Description;
pub use subscription::StreamsSubscription;
pub use tasks::{Role, Task, Tasks};
pub use topology::{Topology, named_topics};

use super::epochs::{Codec, Format, GroupRecord, TAG_CAUSE};
use super::{CurrentAssignment, GroupEpoch, TargetEpoch};
use crate::group::streams::Streams;

const TOPOLOGY: Codec<Arc<Topology>> = Codec::of(23);
const DESCRIPTION: Codec<Description> = Codec::of(10_002);

const TAG_VALIDATED_TOPOLOGY_EPOCH: u32 = 0;
const TAG_CONFIGS: u32 = 1;

/// One part of a streams group.
pub type StreamsRecord = GroupRecord<Streams>;

/// A part that only streams groups have; `None` is a tombstone.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum TopologyRecord {
    /// The topology.
    Topology(Option<Arc<Topology>>),
    /// Its description (KIP-1331).
    Description(Option<Description>),
}

impl Format for Streams {
    const GROUP_EPOCH: Codec<GroupEpoch> =
        Codec { key_type: 17, name: "StreamsGroupMetadataValue", put: put_epoch, read: read_epoch };
    const SUBSCRIPTION: Codec<StreamsSubscription> = Codec::of(19);
    const TARGET_EPOCH: Codec<TargetEpoch> = Codec::of(20);
    const TARGET: Codec<Tasks> = Codec::of(21);
    const CURRENT: Codec<CurrentAssignment<Task>> = Codec::of(22);
    const OWN_TYPES: &[i16] = &[TOPOLOGY.key_type, DESCRIPTION.key_type];

    fn own_key(record: &TopologyRecord) -> (i16, Option<&str>) {
        match record {
            TopologyRecord::Topology(_) => (TOPOLOGY.key_type, None),
            TopologyRecord::Description(_) => (DESCRIPTION.key_type, None),
        }
    }

    fn own_value(record: &TopologyRecord) -> Option<Bytes> {
        match record {
            TopologyRecord::Topology(value) => TOPOLOGY.encode(value),
            TopologyRecord::Description(value) => DESCRIPTION.encode(value),
        }
    }

    fn decode_own(
        key_type: i16,
        _: &mut Reader<'_>,
        value: Option<Bytes>,
    ) -> Result<Option<TopologyRecord>, ReadError> {
        Ok(Some(if key_type == TOPOLOGY.key_type {
            TopologyRecord::Topology(TOPOLOGY.decode(value)?)
        } else {
            TopologyRecord::Description(DESCRIPTION.decode(value)?)
        }))
    }
}

fn put_epoch(value: &GroupEpoch, out: &mut Writer) {
    out.i32(value.epoch);
    out.i64(value.metadata_hash);
    out.tags()
        .with(TAG_VALIDATED_TOPOLOGY_EPOCH, value.basis.validated_topology_epoch, Writer::i32)
        .with(TAG_CONFIGS, Some(&value.basis.configs).filter(|configs| !configs.is_empty()), put_pairs)
        .with(TAG_CAUSE, value.cause.as_deref(), Writer::string);
}

fn read_epoch(reader: &mut Reader<'_>) -> Result<GroupEpoch, ReadError> {
    let mut value = GroupEpoch { epoch: reader.i32()?, metadata_hash: reader.i64()?, ..GroupEpoch::default() };
    reader.tags(|tag, field| {
        match tag {
            TAG_VALIDATED_TOPOLOGY_EPOCH => value.basis.validated_topology_epoch = Some(field.i32()?),
            TAG_CONFIGS => value.basis.configs = read_pairs(field)?,
            TAG_CAUSE => value.cause = field.nullable_str_bytes("StreamsGroupMetadataValue.cause")?,
            _ => {}
        }
        Ok(())
    })?;
    Ok(value)
}

fn put_pairs<'a>(
    out: &mut Writer,
    pairs: impl IntoIterator<Item = (&'a StrBytes, &'a StrBytes), IntoIter: ExactSizeIterator>,
) {
    out.array(pairs, |out, (key, value)| {
        out.string(key);
        out.string(value);
        out.no_tags();
    });
}

fn read_pairs(reader: &mut Reader<'_>) -> Result<BTreeMap<StrBytes, StrBytes>, ReadError> {
    let pairs = reader.array_or_empty(|reader| {
        let pair = (reader.str_bytes("KeyValue.key")?, reader.str_bytes("KeyValue.value")?);
        reader.skip_tags().map(|()| pair)
    })?;
    Ok(pairs.into_iter().into_map())
}

fn read_strings(reader: &mut Reader<'_>) -> Result<Vec<StrBytes>, ReadError> {
    reader.array_or_empty(|reader| reader.str_bytes("a name in a topology"))
}

fn put_topics(out: &mut Writer, names: &[TopicName]) {
    out.array(names, |out, name| out.string(name));
}

fn read_topics(reader: &mut Reader<'_>) -> Result<Vec<TopicName>, ReadError> {
    Ok(read_strings(reader)?.into_iter().map(TopicName).collect())
}
