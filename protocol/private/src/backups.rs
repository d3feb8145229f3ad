//! The requests behind `weir backup` and `weir cluster resume-deletions`. Any broker answers them.

use serde::{Deserialize, Serialize};

use crate::Question;
use crate::numbers::PrivateApi;

/// A question about the cluster's backups, or a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupRequest {
    /// Lists the backups in the bucket.
    List,
    /// Makes a backup, and keeps it for the whole retention. The answer may be [`BackupAnswer::Waiting`].
    Create {
        /// The ticket of the last answer, when the request is repeated.
        ticket: Option<i64>,
    },
    /// Makes the bucket this cluster's.
    Reclaim {
        /// Only tell what that would give up.
        dry_run: bool,
    },
    /// Ends the hold on deletions.
    ResumeDeletions {
        /// Only tell of the hold.
        dry_run: bool,
    },
}

impl BackupRequest {
    /// Whether it changes nothing.
    pub fn is_question(&self) -> bool {
        matches!(self, Self::List | Self::Reclaim { dry_run: true } | Self::ResumeDeletions { dry_run: true })
    }
}

impl Question for BackupRequest {
    const API: PrivateApi = PrivateApi::Backups;
    type Answer = BackupAnswer;
}

/// The answer to a [`BackupRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupAnswer {
    /// The backups.
    List(BackupList),
    /// The backup is complete.
    Created {
        /// The time of its cut.
        cut_ms: i64,
        /// The topics whose records it lacks.
        topics_without_copy: Vec<String>,
    },
    /// The backup is not complete yet.
    Waiting {
        /// Names the backup in the next request.
        ticket: i64,
        /// The cause for which the last attempt has failed.
        failure: Option<String>,
    },
    /// The effect of a reclaim; `None` if the bucket is the cluster's already.
    Reclaim(Option<Reclaimed>),
    /// The end that the hold on deletions had; `None` if there was none.
    Hold(Option<i64>),
}

/// The backups in a bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupList {
    /// The oldest first.
    pub backups: Vec<ListedBackup>,
    /// `bucket.backup.retention.ms`.
    pub retention_ms: i64,
    /// The topics whose records a restore would lack, wholly or after their last upload.
    pub topics_without_copy: Vec<String>,
    /// The reason why this cluster makes no backups, if there is one.
    pub problem: Option<String>,
}

/// One backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedBackup {
    /// The time of its cut, in milliseconds since 1970.
    pub cut_ms: i64,
    /// 1 for a cluster that was never restored, and more after each restore or reclaim.
    pub generation: u32,
    /// The size of its metadata, without any records.
    pub head_bytes: u64,
    /// Whether `weir backup create` has made it. It is then kept for the whole retention.
    pub is_requested: bool,
}

/// The backups that a cluster gives up when it reclaims its bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reclaimed {
    /// The reason why the bucket was not the cluster's.
    pub cause: String,
    /// The time of the newest backup, if another cluster has made it.
    pub foreign_cut_ms: Option<i64>,
    /// The partitions of which that backup may have records that this cluster lacks, with their end there.
    pub ahead: Vec<(String, i64)>,
    /// The time for which that backup stays.
    pub retention_ms: i64,
}
