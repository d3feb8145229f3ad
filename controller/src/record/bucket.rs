//! The records of the bucket: what each partition has there, and the state that all share. Weir's own.

use serde::{Deserialize, Serialize};
use weir_protocol::bucket::Extent;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};

use super::{RecordBody, WEIR_RECORD_TYPES_START};

/// The offsets of a partition that are in the bucket, and the manifest that lists their parts.
///
/// Only the end of a failover drill moves the end back, and lets the records between them change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketPointer {
    /// Moved by retention and DeleteRecords.
    pub start: PointerStart,
    /// Moved by uploads.
    pub end: PointerEnd,
}

/// The start of a log, the bucket included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PointerStart {
    /// The log start offset.
    pub offset: Offset,
    /// The leader epoch of its record, -1 if that is unknown.
    pub epoch: LeaderEpoch,
    /// The size of all parts that were ever uploaded and have expired.
    pub bytes: u64,
    /// The time from which the retention of the first part counts, or [`PointerStart::UNKNOWN_MS`].
    pub oldest_ms: i64,
}

/// The end of a log's uploaded records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PointerEnd {
    /// The offset after the last uploaded record.
    pub offset: Offset,
    /// The leader epoch of that record, -1 without a manifest.
    pub epoch: LeaderEpoch,
    /// The size of all parts that were ever uploaded.
    pub bytes: u64,
    /// The time from which the retention of the newest part counts.
    pub newest_ms: i64,
    /// The manifest; `None` if the log start has passed the uploaded records.
    pub manifest: Option<Extent>,
}

impl PointerStart {
    /// `oldest_ms` until retention has looked at the manifest.
    pub const UNKNOWN_MS: i64 = i64::MIN;
}

impl BucketPointer {
    /// The size of the parts that have not expired.
    pub fn size_bytes(&self) -> u64 {
        self.end.bytes.saturating_sub(self.start.bytes)
    }

    /// Whether it covers no offset.
    pub fn is_empty(&self) -> bool {
        self.start.offset >= self.end.offset
    }

    /// Writes its fields.
    pub fn write(&self, out: &mut Writer) {
        let Self { start, end } = self;
        out.i64(start.offset.get());
        out.i32(start.epoch.get());
        out.i64(start.bytes.cast_signed());
        out.i64(start.oldest_ms);
        out.i64(end.offset.get());
        out.i32(end.epoch.get());
        out.i64(end.bytes.cast_signed());
        out.i64(end.newest_ms);
        out.bool(end.manifest.is_some());
        if let Some(manifest) = &end.manifest {
            manifest.write(out);
        }
    }

    /// Reads what [`Self::write`] wrote.
    pub fn read(input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let start = PointerStart {
            offset: Offset(input.i64()?),
            epoch: LeaderEpoch(input.i32()?),
            bytes: input.i64()?.cast_unsigned(),
            oldest_ms: input.i64()?,
        };
        let end = PointerEnd {
            offset: Offset(input.i64()?),
            epoch: LeaderEpoch(input.i32()?),
            bytes: input.i64()?.cast_unsigned(),
            newest_ms: input.i64()?,
            manifest: if input.bool()? { Some(Extent::read(input)?) } else { None },
        };
        Ok(Self { start, end })
    }
}

/// A partition has another pointer, or none any more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketPointerRecord {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The pointer from here on.
    pub pointer: Option<BucketPointer>,
}

impl RecordBody for BucketPointerRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START + 4;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.uuid(&self.topic_id);
        out.i32(self.partition.get());
        out.bool(self.pointer.is_some());
        if let Some(pointer) = &self.pointer {
            pointer.write(out);
        }
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let (topic_id, partition) = (input.uuid()?, PartitionIndex(input.i32()?));
        let pointer = if input.bool()? { Some(BucketPointer::read(input)?) } else { None };
        input.skip_tags()?;
        Ok(Self { topic_id, partition, pointer })
    }
}

/// The state of the bucket that belongs to no partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BucketStateRecord {
    /// The sweep number. Objects of this number and of the one before can be committed.
    pub sweep: u32,
    /// Tells the clusters of one id apart: [`Self::ordinal`] in the upper half, and a random lower half. It is 0 until the
    /// cluster's first backup.
    pub generation: u64,
    /// The progress of a restore.
    pub restore: RestoreStage,
}

/// The progress of a restore. No client is served while one is under way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RestoreStage {
    /// None is under way.
    #[default]
    None,
    /// The cluster has its generation.
    Begun,
    /// It has the settings and users of a backup, and waits for its topics.
    Chosen {
        /// The time of that backup's cut.
        cut_ms: i64,
    },
}

impl BucketStateRecord {
    /// A generation that follows `earlier`.
    pub fn generation_after(earlier: u64, random: u32) -> u64 {
        (((earlier >> u32::BITS) + 1) << u32::BITS) | u64::from(random)
    }

    /// The place of the generation: 1 for a cluster that was never restored, and more after each restore.
    pub fn ordinal(&self) -> u32 {
        (self.generation >> u32::BITS) as u32
    }

    /// Whether a pointer may still come to name an object of this sweep number.
    pub fn accepts(&self, sweep: u32) -> bool {
        sweep >= self.sweep.saturating_sub(1)
    }
}

impl RecordBody for BucketStateRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START + 5;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.i32(self.sweep.cast_signed());
        out.i64(self.generation.cast_signed());
        out.i64(match self.restore {
            RestoreStage::None => -1,
            RestoreStage::Begun => -2,
            RestoreStage::Chosen { cut_ms } => cut_ms,
        });
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let (sweep, generation) = (input.i32()?.cast_unsigned(), input.i64()?.cast_unsigned());
        let restore = match input.i64()? {
            -1 => RestoreStage::None,
            -2 => RestoreStage::Begun,
            cut_ms => RestoreStage::Chosen { cut_ms },
        };
        input.skip_tags()?;
        Ok(Self { sweep, generation, restore })
    }
}
