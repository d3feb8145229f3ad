//! Lets a group without members continue from other offsets: first the plan, then its commit in one request.

use weir_client::{Admin, CommittedOffsets};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::positions::Positions;
use super::target::{Target, TargetError};
use crate::failure::{Failed, of_group};

/// The plan of a reset.
#[derive(Debug)]
pub struct Reset {
    group: String,
    is_share: bool,
    /// The present offsets.
    pub committed: CommittedOffsets,
    /// The offsets from which the group is to continue.
    pub offsets: CommittedOffsets,
    /// A sentence for each partition or topic that is not reset as asked.
    pub remarks: Vec<String>,
}

/// Why not all new offsets are committed.
#[derive(Debug)]
pub enum CommitError {
    /// The group has members, or has just had some. Nothing was changed.
    InUse,
    /// The request has failed.
    Failed(Failed),
    /// These partitions were refused, and the others are committed.
    Partitions(Vec<Failed>),
}

impl Reset {
    /// Plans the reset of `partitions`, which must exist; by default of all in which the group has an offset.
    pub async fn plan(
        admin: &Admin,
        group: &str,
        is_share: bool,
        target: &Target,
        partitions: Option<Vec<TopicPartition>>,
    ) -> Result<Self, TargetError> {
        let committed = Positions::ask(admin, [(group, is_share)].into_iter()).await.remove(group).transpose();
        let failed = |error| Failed::new(format!("get the offsets of group {group}"), error);
        let (committed, mut remarks) = (committed.map_err(failed)?.unwrap_or_default().offsets, Vec::new());
        let partitions = match partitions {
            Some(partitions) => partitions,
            None => committed_and_existing(admin, &committed, &mut remarks).await?,
        };
        let offsets = target.resolve(admin.client(), &partitions, &committed, &mut remarks).await?;
        Ok(Self { group: group.to_owned(), is_share, committed, offsets, remarks })
    }

    /// Commits the new offsets.
    pub async fn commit(&self, admin: &Admin) -> Result<(), CommitError> {
        let Self { group, offsets, .. } = self;
        let failed =
            |error| CommitError::Failed(Failed::new(format!("commit the new offsets of group {group}"), error));
        let answers = if self.is_share {
            admin.alter_share_offsets(group, offsets).await
        } else {
            admin.commit_offsets(group, offsets).await
        };
        let answers = match answers {
            Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => return Err(CommitError::InUse),
            answers => answers.map_err(failed)?,
        };
        let mut failures = Vec::new();
        for (partition, answer) in answers {
            let Err(error) = answer else { continue };
            match error.code() {
                // A member has joined since the group was looked up.
                Some(ErrorCode::UnknownMemberId) => return Err(CommitError::InUse),
                Some(ErrorCode::GroupAuthorizationFailed) => return Err(failed(of_group(error, group))),
                _ => failures.push(Failed::new(format!("commit the new offset of {partition}"), error)),
            }
        }
        if failures.is_empty() { Ok(()) } else { Err(CommitError::Partitions(failures)) }
    }
}

/// The partitions with a committed offset, without those of deleted topics.
async fn committed_and_existing(
    admin: &Admin,
    committed: &CommittedOffsets,
    remarks: &mut Vec<String>,
) -> Result<Vec<TopicPartition>, Failed> {
    let topics = committed.keys().map(|partition| &*partition.topic).into_set();
    let topics: Vec<&str> = topics.into_iter().collect();
    let metadata = admin.client().refresh(Some(&topics), false).await;
    let metadata = metadata.map_err(|error| Failed::new("find the topics of the group", error))?;
    let exists = |it: &TopicPartition| metadata.partition(&it.topic, it.partition).is_some();
    let (existing, deleted): (Vec<_>, Vec<_>) = committed.keys().cloned().partition(exists);
    remarks.extend(deleted.iter().map(|partition| format!("{partition} is deleted: its offset stays")));
    for topic in topics {
        let all = metadata.topics.get(topic).map_or(0, |it| it.partitions.len());
        let reset = existing.iter().filter(|it| &*it.topic == topic).count();
        if reset < all {
            remarks.push(format!(
                "the group has an offset in only {reset} of {all} partitions of {topic}: name the topic to reset them all"
            ));
        }
    }
    Ok(existing)
}
