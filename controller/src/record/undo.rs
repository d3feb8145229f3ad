//! The records of changes that can be undone. Weir's own, from `weir.undo.version` 1 on.
//!
//! ```text
//! UndoRecord   int64 id   bool has change   [ bytes: the change as JSON   bytes: its former records, as in `change.rs` ]
//! ```

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use weir_private::undo::{Actor, ChangeId, GroupOffset};
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicId};

use super::{MetadataRecord, PartitionRecord, RecordBody, WEIR_RECORD_TYPES_START, change};
use crate::retention::Retention;

/// A change that has deleted something, and that can be undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoableChange {
    /// Its number. No other change of the cluster has had it.
    pub id: ChangeId,
    /// The client that made it.
    pub by: Actor,
    /// Its time.
    pub at_ms: i64,
    /// The time at which it becomes final.
    pub until_ms: i64,
    /// The thing that it deleted.
    pub loss: Loss,
    /// The records that describe that thing as it was. None of them is an [`UndoRecord`].
    #[serde(skip)]
    pub former: Vec<MetadataRecord>,
}

/// The thing that a change has deleted. `Returned` and `Outcome` only serve the transactions in deleted topics, and are not listed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Loss {
    /// A topic. The former records are its settings, its partitions and its link.
    Topic {
        /// Its id.
        topic_id: TopicId,
        /// Its name.
        name: Arc<str>,
        /// The first id of the producers that cannot have written to it.
        next_producer_id: ProducerId,
    },
    /// The deletion of a topic that is back. The change keeps its number.
    Returned {
        /// The id of the topic.
        topic_id: TopicId,
        /// Its name at the deletion.
        name: Arc<str>,
        /// The first id of the producers that cannot have written to it before.
        next_producer_id: ProducerId,
        /// The leader epoch of each partition at the deletion.
        epochs: BTreeMap<PartitionIndex, LeaderEpoch>,
    },
    /// The end of a transaction whose markers cannot reach a deleted topic.
    Outcome {
        /// Its producer.
        producer_id: ProducerId,
        /// The newest deletion of a topic with a name that it has.
        deletion: ChangeId,
        /// Whether it is committed rather than aborted.
        committed: bool,
    },
    /// The first records of partitions.
    Records {
        /// Their topic.
        topic_id: TopicId,
        /// The hidden offsets of each partition.
        ranges: BTreeMap<PartitionIndex, Range<Offset>>,
        /// The number of offsets that `ranges` have lost, because a replica has removed their records.
        removed: u64,
        /// The change of a retention or of the clock by which they have expired. `None` for a trim.
        part_of: Option<ChangeId>,
    },
    /// A retention that kept more. The former records are settings.
    Retention {
        /// The topic; `None` for the defaults.
        topic_id: Option<TopicId>,
        /// The retention before the change.
        before: Retention,
    },
    /// The time that the clock of a lone broker has skipped.
    Time {
        /// Its length.
        skipped_ms: i64,
    },
    /// The offsets of a group.
    Offsets {
        /// The group.
        group: Arc<str>,
        /// Whether they were replaced, and not deleted.
        is_reset: bool,
        /// The offsets as they were. None once that is undone: the change then only notes that the group has its members' offsets.
        offsets: Vec<GroupOffset>,
    },
    /// The ACLs, credentials, access keys and quotas in the former records.
    Access,
}

impl PartitionRecord {
    /// The replicas that had every committed record.
    pub fn complete_replicas(&self) -> impl Iterator<Item = BrokerId> {
        self.isr.iter().chain(self.eligible_leader_replicas.iter().chain(&self.last_known_elr).flatten()).copied()
    }
}

impl UndoableChange {
    /// The topic that it concerns, if it concerns one.
    pub fn topic_id(&self) -> Option<TopicId> {
        match self.loss {
            Loss::Topic { topic_id, .. } | Loss::Returned { topic_id, .. } | Loss::Records { topic_id, .. } => {
                Some(topic_id)
            }
            Loss::Retention { topic_id, .. } => topic_id,
            Loss::Time { .. } | Loss::Offsets { .. } | Loss::Access | Loss::Outcome { .. } => None,
        }
    }

    /// Whether an operator can undo or purge it.
    pub fn is_listed(&self) -> bool {
        match &self.loss {
            Loss::Offsets { offsets, .. } => !offsets.is_empty(),
            Loss::Returned { .. } | Loss::Outcome { .. } => false,
            _ => self.part_of().is_none(),
        }
    }

    /// For the deletion of a topic, undone or not: the name that the topic had, and the first id of later producers.
    pub(crate) fn deleted(&self) -> Option<(&Arc<str>, ProducerId)> {
        match &self.loss {
            Loss::Topic { name, next_producer_id, .. } | Loss::Returned { name, next_producer_id, .. } => {
                Some((name, *next_producer_id))
            }
            _ => None,
        }
    }

    /// The change that it is a part of.
    pub fn part_of(&self) -> Option<ChangeId> {
        if let Loss::Records { part_of, .. } = self.loss { part_of } else { None }
    }

    /// The offsets that it hides in a partition of its topic. They are none once a replica has removed their records.
    pub fn hidden_in(&self, partition: PartitionIndex) -> Option<&Range<Offset>> {
        if let Loss::Records { ranges, .. } = &self.loss { ranges.get(&partition) } else { None }
    }
}

/// A change can be undone from here on, or has grown, or has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoRecord {
    /// The number of the change.
    pub id: ChangeId,
    /// The change; `None` once it is undone or final.
    pub change: Option<Arc<UndoableChange>>,
}

impl From<UndoableChange> for MetadataRecord {
    fn from(change: UndoableChange) -> Self {
        UndoRecord { id: change.id, change: Some(Arc::new(change)) }.into()
    }
}

impl RecordBody for UndoRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START + 10;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.i64(self.id.cast_signed());
        out.bool(self.change.is_some());
        if let Some(change) = &self.change {
            write_json(out, change);
            out.bytes(&change::encode_nested(&change.former));
        }
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let id = input.i64()?.cast_unsigned();
        let mut record = Self { id, change: None };
        if input.bool()? {
            let change = read_json(input, "UndoRecord.change")?;
            let field = "UndoRecord.former";
            let former = change::decode_nested(input.bytes(field)?, Self::TYPE);
            let former = former.map_err(|_| ReadError::Value { field, value: id.cast_signed() })?;
            record.change = Some(Arc::new(UndoableChange { id, former, ..change }));
        }
        input.skip_tags()?;
        Ok(record)
    }
}

/// The start of a log as clients see it, where that is above the stored one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VisibleStart {
    /// The first offset that clients can read.
    pub offset: Offset,
    /// The leader epoch in which it was set. It hides no record of a later epoch: an unclean election may give new records the
    /// offsets of hidden ones.
    pub epoch: LeaderEpoch,
}

/// A partition has another visible start. The record ends with its topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VisibleStartRecord {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The start from here on.
    pub start: VisibleStart,
}

impl RecordBody for VisibleStartRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START + 11;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.uuid(&self.topic_id);
        out.i32(self.partition.get());
        out.i64(self.start.offset.get());
        out.i32(self.start.epoch.get());
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self {
            topic_id: input.uuid()?,
            partition: PartitionIndex(input.i32()?),
            start: VisibleStart { offset: Offset(input.i64()?), epoch: LeaderEpoch(input.i32()?) },
        };
        input.skip_tags()?;
        Ok(record)
    }
}

/// The default retention by the settings with which a broker was started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaticRetentionRecord {
    /// The broker.
    pub broker: BrokerId,
    /// Its retention; `None` once it has left the cluster.
    pub retention: Option<Retention>,
}

impl RecordBody for StaticRetentionRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START + 12;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.i32(self.broker.get());
        write_json(out, &self.retention);
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let broker = BrokerId(input.i32()?);
        let retention = read_json(input, "StaticRetentionRecord.retention")?;
        input.skip_tags()?;
        Ok(Self { broker, retention })
    }
}

fn write_json(out: &mut Writer, value: &impl Serialize) {
    out.bytes(&serde_json::to_vec(value).expect("the keys of its maps are numbers"));
}

fn read_json<T: DeserializeOwned>(input: &mut Reader<'_>, field: &'static str) -> Result<T, ReadError> {
    serde_json::from_slice(input.bytes(field)?)
        .map_err(|error| ReadError::Value { field, value: error.column() as i64 })
}
