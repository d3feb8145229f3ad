//! Notes the letters that are being sent, on Kafka, which stores no shipments.
//!
//! A claim is the start offset of a second share group, and so never expires. The letters between the bookmark and the
//! claim may have been sent. Kafka has no conditional write, so commands take turns by Lamport's splitter, which
//! at most one of them passes:
//!
//! ```text
//! commit a random ticket ──► find no open claim ──► store the claim ──► find the own ticket
//! ```

use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::time::Duration;

use tokio::time::timeout;
use weir_client::{Admin, ClientError};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;

use crate::failure::Failed;
use crate::queues::bookmark::Bookmark;
use crate::queues::dead_letters::Owner;
use crate::queues::share_offsets::begin_at;

/// The longest wait for the list of groups, which needs every broker.
const LIST_TIMEOUT: Duration = Duration::from_secs(1);

/// The claims on one owner's letters.
pub(super) struct Claims<'a> {
    admin: &'a Admin,
    bookmark_group: String,
    group: String,
    /// A consumer group.
    ticket_group: String,
}

impl<'a> Claims<'a> {
    pub(super) fn new(admin: &'a Admin, owner: Owner<'_>) -> Self {
        let bookmark_group = owner.bookmark_group();
        Self { admin, group: owner.claim_group(), ticket_group: format!("{bookmark_group}.ticket"), bookmark_group }
    }

    /// Whether the user may find a claim. Unlike a request for the group, the list causes no denial in the audit log.
    pub(super) async fn may_exist(&self) -> bool {
        !matches!(timeout(LIST_TIMEOUT, self.admin.list_groups()).await, Ok(Ok(all)) if !all.contains_key(&self.group))
    }

    /// The offsets from the bookmark to the claim; usually none.
    pub(super) async fn open(&self, partition: &TopicPartition) -> Result<Range<i64>, Failed> {
        let claims = if_allowed(Bookmark::read(self.admin, &self.group).await)?.unwrap_or_default();
        let bookmark = Bookmark::read(self.admin, &self.bookmark_group).await?;
        Ok(bookmark.start(partition).unwrap_or(0)..claims.start(partition).unwrap_or(0))
    }

    /// Claims the letters before `end`.
    pub(super) async fn set(&self, partition: &TopicPartition, end: i64) -> Result<(), Failed> {
        let offsets = [(partition.clone(), end)].into();
        begin_at(self.admin, &self.group, &offsets).await.map_err(|error| failed(&self.group, error))
    }

    /// Commits a new ticket. `None` if the user lacks the right.
    pub(super) async fn draw_ticket(&self, partition: &TopicPartition) -> Result<Option<i64>, Failed> {
        let ticket = (RandomState::new().hash_one(0) >> 16).cast_signed();
        let offsets = [(partition.clone(), ticket)].into();
        let answers = self.admin.commit_offsets(&self.ticket_group, &offsets).await;
        let done = answers.and_then(|answers| answers.into_iter().try_for_each(|(_, answer)| answer));
        if_allowed(done.map(|()| ticket).map_err(|error| failed(&self.ticket_group, error)))
    }

    /// Whether no other command has drawn a ticket since this one.
    pub(super) async fn is_last(&self, partition: &TopicPartition, ticket: i64) -> Result<bool, Failed> {
        let groups = [self.ticket_group.as_str()];
        let tickets = self.admin.committed_offsets(&groups).await.remove(&self.ticket_group).transpose();
        let tickets = tickets.map_err(|error| failed(&self.ticket_group, error))?;
        let is_last = tickets.is_some_and(|it| it.get(partition) == Some(&ticket));
        if is_last {
            // After a failure, the group expires with its offsets.
            self.admin.delete_groups(&groups).await;
        }
        Ok(is_last)
    }
}

fn if_allowed<T>(outcome: Result<T, Failed>) -> Result<Option<T>, Failed> {
    match outcome {
        Err(failed) if failed.source.code() == Some(ErrorCode::GroupAuthorizationFailed) => Ok(None),
        outcome => outcome.map(Some),
    }
}

fn failed(group: &str, error: ClientError) -> Failed {
    Failed::new(format!("note in group {group} which dead letters are being sent"), error)
}
