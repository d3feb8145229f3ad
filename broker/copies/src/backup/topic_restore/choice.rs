//! Chooses the backup of a topic's restore. It does not guess which records the user misses:
//!
//! | asked | the backup |
//! |---|---|
//! | with a time | the newest of that time or before |
//! | without one | the newest that has a topic of that name which is deleted, or has an offline partition |
//!
//! A topic remembers the backup that it came from, so a repeated command finds its work done.

use std::sync::Arc;

use weir_broker::durability::tiering::on_disk;
use weir_bucket::BucketError;
use weir_controller::image::{MetadataImage, Topic};
use weir_controller::record::BackupId;
use weir_private::topic_restore::RestoreTopic;
use weir_protocol::error_code::ErrorCode;

use super::error::RestoreError;
use super::held::Held;
use super::{Chosen, Restorer};
use crate::backup::head::{Head, HeadName};

/// The outcome of the choice.
pub(super) enum Choice {
    Restore(Box<Chosen>),
    /// An earlier request has restored this backup.
    Done(BackupId),
}

/// The readable backups up to some time, the newest first.
pub(super) struct Heads<'a> {
    restorer: &'a Restorer,
    /// The oldest first.
    ahead: Vec<HeadName>,
    /// The times of those that were skipped because they are damaged.
    pub(super) damaged_ms: Vec<i64>,
}

impl Restorer {
    pub(super) async fn choose(&self, image: &MetadataImage, asked: &RestoreTopic) -> Result<Choice, RestoreError> {
        let target = image.topic_id(asked.target());
        let origin = target.and_then(|topic_id| image.bucket().origin(topic_id));
        let restored_from = origin.filter(|origin| *origin.name == *asked.name).map(|origin| origin.backup);
        let name_in_use = || RestoreError::NameInUse(asked.target().to_owned());
        match (target, restored_from, asked.at_ms) {
            (Some(_), None, _) => return Err(name_in_use()),
            (_, Some(backup), None) => return Ok(Choice::Done(backup)),
            _ => {}
        }
        // No backup is made while a partition is offline, so the newest one is from before that loss.
        let is_online = |topic: &&Arc<Topic>| topic.partitions().all(|(_, partition)| partition.has_leader());
        let present = image.topic_by_name(&asked.name).filter(is_online).map(|topic| topic.id);
        let mut heads = self.heads(asked.at_ms).await?;
        let kept = heads.ahead[0].cut_ms..=heads.ahead[heads.ahead.len() - 1].cut_ms;
        while let Some((backup, head)) = heads.next().await? {
            if let Some(restored_from) = restored_from {
                return if restored_from == backup { Ok(Choice::Done(backup)) } else { Err(name_in_use()) };
            }
            let held = match Held::of(&head, &asked.name) {
                Some(held) if asked.at_ms.is_some() || Some(held.topic_id) != present => held,
                None if asked.at_ms.is_some() => return Err(RestoreError::NotInBackup(backup.cut_ms)),
                _ => continue,
            };
            if !held.has_records() && !held.is_unwritten {
                return Err(RestoreError::NoCopy(backup.cut_ms));
            }
            return Ok(Choice::Restore(Box::new(Chosen { backup, head, held, damaged_ms: heads.damaged_ms })));
        }
        Err(match (asked.at_ms, present) {
            (Some(_), _) => RestoreError::NoBackup,
            (None, Some(_)) => RestoreError::NoTime(kept),
            (None, None) => RestoreError::NotInBackups(kept),
        })
    }

    /// Fails if there is no backup up to `at_ms`.
    pub(super) async fn heads(&self, at_ms: Option<i64>) -> Result<Heads<'_>, RestoreError> {
        let mut ahead = self.objects().heads().await?;
        let oldest_ms = ahead.iter().map(|head| head.cut_ms).min().ok_or(RestoreError::NoBackup)?;
        ahead.retain(|head| at_ms.is_none_or(|at_ms| head.cut_ms <= at_ms));
        if ahead.is_empty() {
            return Err(RestoreError::TooEarly(oldest_ms));
        }
        Ok(Heads { restorer: self, ahead, damaged_ms: Vec::new() })
    }

    pub(super) async fn read_head(&self, name: HeadName) -> Result<Head, RestoreError> {
        let path = name.path(self.node.controller.cluster_id());
        let content = self.tiering.store.get(&path).await?;
        let head = on_disk(move || Head::decode(&content)).await;
        let head = head.ok_or(RestoreError::NoController(ErrorCode::BrokerNotAvailable))?;
        Ok(head.map_err(|error| error.in_object(path))?)
    }
}

impl Heads<'_> {
    pub(super) async fn next(&mut self) -> Result<Option<(BackupId, Head)>, RestoreError> {
        while let Some(name) = self.ahead.pop() {
            match self.restorer.read_head(name).await {
                // It has been thinned since the listing.
                Err(RestoreError::Store(BucketError::Missing { .. })) => {}
                Err(RestoreError::Store(BucketError::Damaged { .. })) => self.damaged_ms.push(name.cut_ms),
                head => return Ok(Some((name.into(), head?))),
            }
        }
        Ok(None)
    }
}
