//! Backups (Weir's own): announces each backup before its head is written, and gives the cluster a new generation.
//!
//! The announcements are how a cluster recognises its own heads in the bucket ([`BackupsRecord`]).

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;

use super::{ApiError, Context, Decision, hold_deletions};
use crate::image::{BUCKET_VERSION_FEATURE, BUCKET_VERSION_WITH_HISTORY, DeletionHold, MetadataImage};
use crate::record::{BackupId, BackupsRecord, BucketStateRecord, MetadataRecord, RestoreStage};

/// The most announced backups that are remembered. A head whose upload seemed to fail appears long before so many more.
const MAX_ANNOUNCED: usize = 16;

/// A question or a change that concerns the cluster's backups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupsRequest {
    /// Changes nothing. A broker's own image may lag.
    Look,
    /// Announces a backup.
    Announce {
        /// The newest head in the bucket.
        newest: Option<BackupId>,
        /// The new backup.
        next: BackupId,
    },
    /// Forgets the borrowed backups whose topics were restored before this time.
    Return {
        /// The cut of the oldest backup that is kept for its own sake.
        before_ms: i64,
    },
    /// Takes a new generation.
    Reclaim {
        /// The generation that the broker knows. If the cluster has another by now, the request is rejected.
        from: u64,
        /// The new generation.
        generation: u64,
        /// The newest head in the bucket.
        newest: Option<BackupId>,
        /// The least sweep number from here on.
        sweep: u32,
        /// The hold that begins with it.
        hold: Option<DeletionHold>,
    },
}

/// The state after a [`BackupsRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The cluster's generation.
    pub generation: u64,
    /// Its backups.
    pub backups: BackupsRecord,
}

/// The state after the request.
pub type BackupsResponse = Result<Lineage, ApiError>;

pub(super) fn decide(
    image: &MetadataImage,
    request: &BackupsRequest,
    _context: &mut Context<'_>,
) -> Decision<BackupsResponse> {
    let before = Lineage { generation: image.bucket().state().generation, backups: image.bucket().backups().clone() };
    let mut after = before.clone();
    let mut records = Vec::new();
    if let Err(reason) = change(image, request, &mut after, &mut records) {
        return Decision::unchanged(Err(ApiError::new(ErrorCode::InvalidRequest, reason)));
    }
    if after.backups != before.backups {
        records.push(after.backups.clone().into());
    }
    Decision { records, response: Ok(after) }
}

fn change(
    image: &MetadataImage,
    request: &BackupsRequest,
    Lineage { generation: own, backups }: &mut Lineage,
    records: &mut Vec<MetadataRecord>,
) -> Result<(), String> {
    let state = image.bucket().state();
    let has_history = image.has_backup_history();
    match *request {
        BackupsRequest::Look => {}
        _ if backups.is_read_only => return Err("The cluster is a read-only restore.".to_owned()),
        _ if state.restore != RestoreStage::None => return Err("The cluster is being restored.".to_owned()),
        BackupsRequest::Announce { .. } | BackupsRequest::Return { .. } if !has_history => {
            return Err(format!("The feature {BUCKET_VERSION_FEATURE} is below {BUCKET_VERSION_WITH_HISTORY}."));
        }
        BackupsRequest::Announce { newest, next } => {
            let is_foreign = |head: BackupId| {
                head.generation > *own || (head.generation == *own && !backups.knows_none() && !backups.knows(head))
            };
            if next.generation != *own || newest.is_some_and(is_foreign) {
                return Err("The newest backup in the bucket is another cluster's.".to_owned());
            }
            let last = backups.announced.last().copied().max(backups.seen).max(newest);
            if last.is_some_and(|last| last.number >= next.number) {
                return Err("Another broker has begun a backup.".to_owned());
            }
            backups.seen = backups.seen.max(newest);
            backups.announced.retain(|announced| Some(*announced) > backups.seen);
            backups.announced.push(next);
            backups.announced.drain(..backups.announced.len().saturating_sub(MAX_ANNOUNCED));
        }
        BackupsRequest::Return { before_ms } => backups.borrowed.retain(|borrowed| borrowed.at_ms >= before_ms),
        BackupsRequest::Reclaim { from, generation, newest, sweep, hold } => {
            if from != *own || image.feature_level(BUCKET_VERSION_FEATURE) < 1 {
                return Err("The cluster has taken another generation meanwhile, or has no bucket.".to_owned());
            }
            *own = generation;
            let after = BucketStateRecord { generation, sweep: sweep.max(state.sweep), ..state };
            records.push(after.into());
            records.extend(hold.map(|hold| hold_deletions::begin(image, hold)));
            if has_history {
                backups.reclaimed += after.ordinal().saturating_sub(state.ordinal().max(1));
                if after.sweep > state.sweep {
                    backups.note_branch(state.sweep, after.sweep);
                }
                backups.seen = newest;
                backups.announced.clear();
            }
        }
    }
    Ok(())
}
