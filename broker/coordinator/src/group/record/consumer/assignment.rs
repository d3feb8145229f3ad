//! The partitions that a member is to get, and those that it has.
//!
//! ```text
//! target:  [topic_id uuid  partitions [i32]  tags]  tags
//! current: epoch i32  previous_epoch i32  state i8  assigned held  revoking held  tags
//! held:    [topic_id uuid  partitions [i32]  tags: { 0: assignment_epochs [i32] }]
//! ```

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;
use weir_protocol::codec::{ReadError, Reader, Writer};

use crate::group::record::epochs::Value;
use crate::group::record::{CurrentAssignment, MemberState};

pub(in crate::group::record) const TAG_ASSIGNMENT_EPOCHS: u32 = 0;

/// A partition of the topic with this id.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct TopicIdPartition {
    /// The topic's id.
    pub topic: Uuid,
    /// The partition's index.
    pub index: i32,
}

/// A set of partitions.
pub type Partitions = BTreeSet<TopicIdPartition>;

/// Partitions, each with the epoch in which its member got it (KIP-1251).
pub type HeldPartitions = BTreeMap<TopicIdPartition, i32>;

impl TopicIdPartition {
    /// The indexes of sorted partitions, by topic.
    pub(crate) fn by_topic(partitions: impl IntoIterator<Item = Self>) -> Vec<(Uuid, Vec<i32>)> {
        let mut topics: Vec<(Uuid, Vec<i32>)> = Vec::new();
        for Self { topic, index } in partitions {
            match topics.last_mut() {
                Some((last, indexes)) if *last == topic => indexes.push(index),
                _ => topics.push((topic, vec![index])),
            }
        }
        topics
    }
}

impl Value for Partitions {
    const NAME: &'static str = "ConsumerGroupTargetAssignmentMemberValue";

    fn put(&self, out: &mut Writer) {
        put_partitions(out, self.iter().copied());
        out.no_tags();
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let partitions = read_held(reader, 0)?.into_keys().collect();
        reader.skip_tags().map(|()| partitions)
    }
}

impl Value for CurrentAssignment {
    const NAME: &'static str = "ConsumerGroupCurrentMemberAssignmentValue";

    fn put(&self, out: &mut Writer) {
        out.i32(self.epoch);
        out.i32(self.previous_epoch);
        out.i8(self.state as i8);
        put_held(out, &self.assigned);
        put_held(out, &self.revoking);
        out.no_tags();
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let (epoch, previous_epoch) = (reader.i32()?, reader.i32()?);
        let state = MemberState::numbered(reader.i8()?);
        let (assigned, revoking) = (read_held(reader, epoch.max(0))?, read_held(reader, epoch.max(0))?);
        reader.skip_tags().map(|()| Self { epoch, previous_epoch, state, assigned, revoking })
    }
}

/// Writes sorted partitions without epochs.
pub(in crate::group::record) fn put_partitions(out: &mut Writer, partitions: impl Iterator<Item = TopicIdPartition>) {
    out.array(TopicIdPartition::by_topic(partitions), |out, (topic, indexes)| {
        out.uuid(&topic);
        out.array(indexes, Writer::i32);
        out.no_tags();
    });
}

fn put_held(out: &mut Writer, held: &HeldPartitions) {
    out.array(TopicIdPartition::by_topic(held.keys().copied()), |out, (topic, indexes)| {
        out.uuid(&topic);
        out.array(indexes.iter().copied(), Writer::i32);
        let epochs = indexes.into_iter().map(|index| held[&TopicIdPartition { topic, index }]);
        let put_epochs = |out: &mut Writer, epochs| out.array(epochs, Writer::i32);
        out.tags().with(TAG_ASSIGNMENT_EPOCHS, Some(epochs), put_epochs);
    });
}

/// Reads partitions. Kafka before 4.3 stored no epochs with them; they get `default_epoch`.
pub(in crate::group::record) fn read_held(
    reader: &mut Reader<'_>,
    default_epoch: i32,
) -> Result<HeldPartitions, ReadError> {
    let mut held = HeldPartitions::new();
    reader.array_or_empty(|reader| {
        let topic = reader.uuid()?;
        held.extend(
            read_epochs(reader, default_epoch)?.map(|(index, epoch)| (TopicIdPartition { topic, index }, epoch)),
        );
        Ok(())
    })?;
    Ok(held)
}

/// Reads the indexes of partitions, and the tagged fields behind them. Returns each index with its epoch.
pub(in crate::group::record) fn read_epochs(
    reader: &mut Reader<'_>,
    default_epoch: i32,
) -> Result<impl Iterator<Item = (i32, i32)> + use<>, ReadError> {
    let (indexes, mut epochs) = (reader.array_or_empty(Reader::i32)?, Vec::new());
    reader.tags(|tag, field| {
        if tag == TAG_ASSIGNMENT_EPOCHS {
            epochs = field.array_or_empty(Reader::i32)?;
        }
        Ok(())
    })?;
    if epochs.len() != indexes.len() {
        epochs = vec![default_epoch; indexes.len()];
    }
    Ok(indexes.into_iter().zip(epochs))
}
