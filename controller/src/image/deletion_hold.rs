//! The time after a step back in the metadata during which retention, the sweep and provisioners delete nothing.
//!
//! The hold is a config of all brokers, such as `restore,1767225600000,1767312000000`. No table of settings has its
//! key, so clients can neither set nor read it.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{ConfigResource, MetadataImage};

/// The config that holds the last hold.
pub const DELETION_HOLD: &str = "deletion.hold.v1";

/// The event after which the metadata may lack something that the disks or the bucket have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepBack {
    /// The cluster was restored from a backup.
    Restore,
    /// `weir recover-quorum` has dropped the other voters.
    RecoveredQuorum,
    /// The active controller has started from a snapshot or a copy of its disk.
    CopiedDisk,
    /// An operator has given the cluster a bucket that another one had written to.
    Reclaim,
    /// The source of a link has gone back in time.
    RestoredSource,
    /// The bucket has a backup of this cluster that its metadata do not know.
    UnknownBackup,
}

impl StepBack {
    const ALL: [Self; 6] = [
        Self::Restore,
        Self::RecoveredQuorum,
        Self::CopiedDisk,
        Self::Reclaim,
        Self::RestoredSource,
        Self::UnknownBackup,
    ];

    /// Its stored name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Restore => "restore",
            Self::RecoveredQuorum => "recovered-quorum",
            Self::CopiedDisk => "copied-disk",
            Self::Reclaim => "reclaim",
            Self::RestoredSource => "restored-source",
            Self::UnknownBackup => "unknown-backup",
        }
    }

    /// Whether the brokers' logs may be later than the metadata. A restore begins with empty disks.
    pub fn leaves_disks_ahead(self) -> bool {
        !matches!(self, Self::Restore | Self::RestoredSource)
    }

    /// The step with this stored name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|step| step.name() == name)
    }
}

/// A time in which nothing is deleted unless a command asks for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletionHold {
    /// Its cause.
    pub cause: StepBack,
    /// Its start, by the wall clock.
    pub since_ms: i64,
    /// Its end.
    pub until_ms: i64,
}

impl DeletionHold {
    fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split(',');
        // A later release may know more causes.
        let cause = StepBack::named(fields.next()?).unwrap_or(StepBack::Restore);
        Some(Self { cause, since_ms: fields.next()?.parse().ok()?, until_ms: fields.next()?.parse().ok()? })
    }
}

impl fmt::Display for DeletionHold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{},{},{}", self.cause.name(), self.since_ms, self.until_ms)
    }
}

impl MetadataImage {
    /// The hold that is in force at `now_ms`.
    pub fn deletion_hold(&self, now_ms: i64) -> Option<DeletionHold> {
        self.last_deletion_hold().filter(|hold| now_ms < hold.until_ms)
    }

    /// The last hold, even if it has ended.
    pub fn last_deletion_hold(&self) -> Option<DeletionHold> {
        DeletionHold::parse(self.configs(&ConfigResource::default_broker())?.get(DELETION_HOLD)?)
    }
}
