//! The values that all groups with epochs store. Each kind has its own bytes for them, except for the target's epoch:
//!
//! ```text
//! target epoch: epoch i32  tags: { 0: timestamp i64 }
//! ```

use std::collections::BTreeMap;

use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;

use super::TopicIdPartition;
use super::epochs::Value;

/// The epoch of a group without records. Members cannot have a lower one: 0 stands for a member that joins.
const FIRST_EPOCH: i32 = 1;

const TAG_TIMESTAMP: u32 = 0;

/// A group's epoch, which grows with every change that needs a new assignment.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct GroupEpoch {
    /// The epoch.
    pub epoch: i32,
    /// A hash of the subscribed topics, their ids and their partition counts.
    pub metadata_hash: i64,
    /// The change that began the epoch, in words.
    pub cause: Option<StrBytes>,
    /// Further inputs of the assignor, which only streams groups have.
    pub basis: AssignmentBasis,
}

/// The inputs of a streams group's assignor, beside its members and topics.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct AssignmentBasis {
    /// The topology's epoch, if the topics fit it.
    pub validated_topology_epoch: Option<i32>,
    /// The settings of the assignor, under Kafka's names.
    pub configs: BTreeMap<StrBytes, StrBytes>,
}

/// The group epoch for which the members' targets were computed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TargetEpoch {
    /// The epoch.
    pub epoch: i32,
    /// Wall-clock time of the computation, or at which the last member left; 0 if the next one need not wait.
    pub timestamp_ms: i64,
}

/// The progress of a member towards its target.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum MemberState {
    /// It has the whole target of its epoch.
    #[default]
    Stable = 0,
    /// It has to give up units, and keeps its epoch until it has.
    Unrevoked = 1,
    /// It waits for units that other members still have.
    Unreleased = 2,
}

/// The units that a member has: partitions or tasks, each with the epoch in which it got it (KIP-1251).
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CurrentAssignment<U = TopicIdPartition> {
    /// The member's epoch.
    pub epoch: i32,
    /// Its epoch before the last change, which it still has if the answer was lost.
    pub previous_epoch: i32,
    /// Its progress.
    pub state: MemberState,
    /// The units that it may work on.
    pub assigned: BTreeMap<U, i32>,
    /// The units that it was told to give up, and may still work on.
    pub revoking: BTreeMap<U, i32>,
}

impl MemberState {
    pub(super) fn numbered(number: i8) -> Self {
        match number {
            0 => Self::Stable,
            2 => Self::Unreleased,
            // A state of a later release is left only when the member reports its units, like this one.
            _ => Self::Unrevoked,
        }
    }
}

impl Default for GroupEpoch {
    fn default() -> Self {
        Self { epoch: FIRST_EPOCH, metadata_hash: 0, cause: None, basis: AssignmentBasis::default() }
    }
}

impl Default for TargetEpoch {
    fn default() -> Self {
        Self { epoch: FIRST_EPOCH, timestamp_ms: 0 }
    }
}

impl<U> Default for CurrentAssignment<U> {
    /// The assignment of a member that joins.
    fn default() -> Self {
        let (assigned, revoking) = (BTreeMap::new(), BTreeMap::new());
        Self { epoch: 0, previous_epoch: -1, state: MemberState::Stable, assigned, revoking }
    }
}

impl<U: Clone + Ord> CurrentAssignment<U> {
    /// The units that the member may be working on.
    pub fn held(&self) -> impl Iterator<Item = U> {
        self.assigned.keys().chain(self.revoking.keys()).cloned()
    }

    /// The epoch in which the member got a unit that it holds.
    pub(crate) fn held_since(&self, unit: &U) -> Option<i32> {
        self.assigned.get(unit).or_else(|| self.revoking.get(unit)).copied()
    }
}

impl Value for TargetEpoch {
    const NAME: &'static str = "GroupTargetAssignmentMetadataValue";

    fn put(&self, out: &mut Writer) {
        out.i32(self.epoch);
        out.tags().with(TAG_TIMESTAMP, Some(self.timestamp_ms).filter(|at| *at != 0), Writer::i64);
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let mut value = Self { epoch: reader.i32()?, timestamp_ms: 0 };
        reader.tags(|tag, field| {
            if tag == TAG_TIMESTAMP {
                value.timestamp_ms = field.i64()?;
            }
            Ok(())
        })?;
        Ok(value)
    }
}
