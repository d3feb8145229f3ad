//! Holds deletions after a step back in time, and tells `weir health` of it.
//!
//! Metadata that have gone back may lack a longer retention, a topic or a move. So for `bucket.backup.retention.ms`, or until
//! `weir cluster resume-deletions`, retention, the sweep and provisioners delete nothing. Each of them asks
//! [`MetadataImage::deletion_hold`].

use weir_client::timestamp;
use weir_config::effective::Layers;
use weir_config::in_metadata::layers;
use weir_config::key;
use weir_controller::decide::HoldDeletionsRequest;
use weir_controller::image::{DeletionHold, MetadataImage, StepBack};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;

use super::administration::Administration;

/// `bucket.backup.retention.ms`, which is also the length of a hold.
fn backup_retention_ms(layers: Layers<'_>) -> i64 {
    layers.text(key!("bucket.backup.retention.ms")).parse().unwrap_or(i64::MAX)
}

/// A hold that begins now.
pub fn from_now(cause: StepBack, layers: Layers<'_>) -> DeletionHold {
    let since_ms = now_ms();
    DeletionHold { cause, since_ms, until_ms: since_ms.saturating_add(backup_retention_ms(layers)) }
}

impl Administration {
    /// A hold that begins now, by this node's settings.
    pub fn new_deletion_hold(&self, cause: StepBack) -> DeletionHold {
        from_now(cause, layers(self.id, &self.settings, &self.image()))
    }

    /// Has the controller begin a hold.
    pub async fn hold_deletions(&self, cause: StepBack) -> Result<(), ErrorCode> {
        self.submit(HoldDeletionsRequest::Begin(self.new_deletion_hold(cause))).await.map(drop)
    }
}

/// The note of a hold that is in force.
pub fn note(image: &MetadataImage) -> Option<Trouble> {
    let hold = image.deletion_hold(now_ms())?;
    let cause = match hold.cause {
        StepBack::Restore => "the cluster was restored from a backup",
        StepBack::RecoveredQuorum => "its quorum was recovered from one controller",
        StepBack::CopiedDisk => "its active controller started from a snapshot or a copy of its disk",
        StepBack::Reclaim => "it has reclaimed its bucket",
        StepBack::RestoredSource => "the source of a link has been rolled back",
        StepBack::UnknownBackup => "the bucket has a backup that its metadata do not know",
    };
    Some(Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!("Deletions are on hold until {}, because {cause}", timestamp::format(hold.until_ms)),
        effect:
            "Retention deletes no record unless a disk is nearly full, no group's offset expires, no object leaves the \
                 bucket, and no added broker's disk is released."
                .to_owned(),
        next:
            "check the topics' retention and records, and offsets.retention.minutes in the nodes' files; `weir cluster \
               resume-deletions` ends the hold earlier"
                .to_owned(),
    })
}
