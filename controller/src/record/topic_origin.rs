//! The origin of a topic that was restored from a backup. Weir's own, from `weir.bucket.version` 2 on.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{LeaderEpoch, TopicId};

use super::{BackupId, RecordBody, WEIR_RECORD_TYPES_START, write_uuids};

/// The last restore of a topic, and the topics whose records it has inherited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicOrigin {
    /// The former ids of its records, the latest first. The tables of contents of its older objects name these. Empty if
    /// only a trim was undone.
    pub ancestors: Vec<TopicId>,
    /// Its name in the backup.
    pub name: Arc<str>,
    /// The backup.
    pub backup: BackupId,
    /// Batches of lower leader epochs were written to an ancestor; -1 without one.
    pub first_own_epoch: LeaderEpoch,
    /// The number of the last backup that the cluster had announced before the restore.
    pub after_number: u32,
}

/// A topic was restored from a backup. The record ends with its topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicOriginRecord {
    /// The topic.
    pub topic_id: TopicId,
    /// Its origin from here on.
    pub origin: Arc<TopicOrigin>,
}

impl RecordBody for TopicOriginRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START + 9;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.uuid(&self.topic_id);
        write_uuids(out, &self.origin.ancestors);
        out.string(&self.origin.name);
        BackupId::write(out, &self.origin.backup);
        out.i32(self.origin.first_own_epoch.get());
        out.i32(self.origin.after_number.cast_signed());
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let topic_id = input.uuid()?;
        let origin = TopicOrigin {
            ancestors: input.array("TopicOriginRecord.ancestors", |input| input.uuid())?,
            name: input.string("TopicOriginRecord.name")?,
            backup: BackupId::read(input)?,
            first_own_epoch: LeaderEpoch(input.i32()?),
            after_number: input.i32()?.cast_unsigned(),
        };
        input.skip_tags()?;
        Ok(Self { topic_id, origin: Arc::new(origin) })
    }
}
