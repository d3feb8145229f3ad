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

use super::Value;

const TAG_ASSIGNMENT_EPOCHS: u32 = 0;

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

/// The progress of a member towards its target.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum MemberState {
    /// It has the whole target of its epoch.
    #[default]
    Stable = 0,
    /// It has to give up partitions, and keeps its epoch until it has.
    Unrevoked = 1,
    /// It waits for partitions that other members still have.
    Unreleased = 2,
}

/// The partitions that a member has.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CurrentAssignment {
    /// The member's epoch.
    pub epoch: i32,
    /// Its epoch before the last change, which it still has if the answer was lost.
    pub previous_epoch: i32,
    /// Its progress.
    pub state: MemberState,
    /// The partitions that it may read.
    pub assigned: HeldPartitions,
    /// The partitions that it was told to give up, and may still read.
    pub revoking: HeldPartitions,
}

impl Default for CurrentAssignment {
    /// The assignment of a member that joins.
    fn default() -> Self {
        let (assigned, revoking) = (HeldPartitions::new(), HeldPartitions::new());
        Self { epoch: 0, previous_epoch: -1, state: MemberState::Stable, assigned, revoking }
    }
}

impl CurrentAssignment {
    /// The partitions that no other member may get.
    pub fn held(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.assigned.keys().chain(self.revoking.keys()).copied()
    }
}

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
        out.array(TopicIdPartition::by_topic(self.iter().copied()), |out, (topic, indexes)| {
            out.uuid(&topic);
            out.array(indexes, Writer::i32);
            out.no_tags();
        });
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
        let state = match reader.i8()? {
            0 => MemberState::Stable,
            2 => MemberState::Unreleased,
            // A state of a later release is left only when the member reports its partitions, like this one.
            _ => MemberState::Unrevoked,
        };
        let (assigned, revoking) = (read_held(reader, epoch.max(0))?, read_held(reader, epoch.max(0))?);
        reader.skip_tags().map(|()| Self { epoch, previous_epoch, state, assigned, revoking })
    }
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
fn read_held(reader: &mut Reader<'_>, default_epoch: i32) -> Result<HeldPartitions, ReadError> {
    let mut held = HeldPartitions::new();
    reader.array_or_empty(|reader| {
        let (topic, indexes) = (reader.uuid()?, reader.array_or_empty(Reader::i32)?);
        let mut epochs = Vec::new();
        reader.tags(|tag, field| {
            if tag == TAG_ASSIGNMENT_EPOCHS {
                epochs = field.array_or_empty(Reader::i32)?;
            }
            Ok(())
        })?;
        if epochs.len() != indexes.len() {
            epochs = vec![default_epoch; indexes.len()];
        }
        held.extend(indexes.into_iter().map(|index| TopicIdPartition { topic, index }).zip(epochs));
        Ok(())
    })?;
    Ok(held)
}
