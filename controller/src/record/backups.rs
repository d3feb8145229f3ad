//! The backups that a cluster knows as its own. Weir's own, from `weir.bucket.version` 2 on.
//!
//! A backup is announced here before its head is written. So metadata that have gone back in time, and those of a copy of
//! the cluster, do not know the newest head in the bucket.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use weir_protocol::codec::{ReadError, Reader, Writer};

use super::{RecordBody, WEIR_RECORD_TYPES_START};

/// Identifies a backup. Later backups have greater ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BackupId {
    /// The generation of the cluster that made it.
    pub generation: u64,
    /// Above every number in the bucket when the backup began.
    pub number: u32,
    /// The time of the cut. The backup has every write that was acknowledged before it.
    pub cut_ms: i64,
}

impl BackupId {
    /// Writes its 20 bytes.
    pub fn write(out: &mut Writer, id: &Self) {
        out.i64(id.generation.cast_signed());
        out.i32(id.number.cast_signed());
        out.i64(id.cut_ms);
    }

    /// Reads what [`Self::write`] wrote.
    pub fn read(input: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(Self {
            generation: input.i64()?.cast_unsigned(),
            number: input.i32()?.cast_unsigned(),
            cut_ms: input.i64()?,
        })
    }
}

/// A backup from which a topic was restored. It is kept until the backups after that restore reach its objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BorrowedBackup {
    /// The backup.
    pub backup: BackupId,
    /// The time of the topic's restore.
    pub at_ms: i64,
}

/// The point in a former cluster's history from which a restored one goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredFrom {
    /// The generation of the backup.
    pub generation: u64,
    /// The time of its cut.
    pub cut_ms: i64,
}

impl RestoredFrom {
    /// Whether `backup` is the restored one, or an earlier one of the same cluster.
    pub fn includes(self, backup: BackupId) -> bool {
        backup.generation == self.generation && backup.cut_ms <= self.cut_ms
    }
}

/// The cluster's knowledge of its backups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupsRecord {
    /// The newest head that the cluster has found in the bucket and accepted.
    pub seen: Option<BackupId>,
    /// The last backups that were begun after that one, the oldest first. Any of them may have a head.
    pub announced: Vec<BackupId>,
    /// The backups that restored topics depend on.
    pub borrowed: Vec<BorrowedBackup>,
    /// The amount by which reclaims have raised the ordinal of the generation since the last restore.
    pub reclaimed: u32,
    /// Whether the cluster is a read-only restore, which writes nothing to the bucket.
    pub is_read_only: bool,
    /// The backup from which the cluster was restored.
    pub restored_from: Option<RestoredFrom>,
    /// For each of the last restores and reclaims, the sweep numbers of the objects that another history of this cluster may
    /// have written. The oldest are first.
    pub shared_sweeps: Vec<Range<u32>>,
}

/// The most ranges in [`BackupsRecord::shared_sweeps`].
const MAX_SHARED_SWEEPS: usize = 64;

impl BackupsRecord {
    /// Notes that the cluster's history has branched off at the sweep number `from`, and goes on at `to`.
    pub fn note_branch(&mut self, from: u32, to: u32) {
        // An upload may commit objects of the number before the present one.
        self.shared_sweeps.push(from.saturating_sub(1)..to);
        self.shared_sweeps.drain(..self.shared_sweeps.len().saturating_sub(MAX_SHARED_SWEEPS));
    }

    /// Whether no backup was announced or seen, as in a cluster that has just reached the feature level.
    pub fn knows_none(&self) -> bool {
        self.seen.is_none() && self.announced.is_empty()
    }

    /// Whether `head` is no news to these metadata.
    pub fn knows(&self, head: BackupId) -> bool {
        Some(head) <= self.seen || self.announced.contains(&head)
    }
}

impl RecordBody for BackupsRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START + 8;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.bool(self.seen.is_some());
        if let Some(seen) = &self.seen {
            BackupId::write(out, seen);
        }
        out.array(&self.announced, BackupId::write);
        out.array(&self.borrowed, |out, borrowed| {
            BackupId::write(out, &borrowed.backup);
            out.i64(borrowed.at_ms);
        });
        out.i32(self.reclaimed.cast_signed());
        out.bool(self.is_read_only);
        out.bool(self.restored_from.is_some());
        if let Some(RestoredFrom { generation, cut_ms }) = self.restored_from {
            out.i64(generation.cast_signed());
            out.i64(cut_ms);
        }
        out.array(&self.shared_sweeps, |out, sweeps| {
            out.i32(sweeps.start.cast_signed());
            out.i32(sweeps.end.cast_signed());
        });
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self {
            seen: if input.bool()? { Some(BackupId::read(input)?) } else { None },
            announced: input.array("announced", BackupId::read)?,
            borrowed: input.array("borrowed", |input| {
                Ok(BorrowedBackup { backup: BackupId::read(input)?, at_ms: input.i64()? })
            })?,
            reclaimed: input.i32()?.cast_unsigned(),
            is_read_only: input.bool()?,
            restored_from: if input.bool()? {
                Some(RestoredFrom { generation: input.i64()?.cast_unsigned(), cut_ms: input.i64()? })
            } else {
                None
            },
            shared_sweeps: input
                .array("shared_sweeps", |input| Ok(input.i32()?.cast_unsigned()..input.i32()?.cast_unsigned()))?,
        };
        input.skip_tags()?;
        Ok(record)
    }
}
