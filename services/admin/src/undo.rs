//! Lists the destructive changes of the last day, takes one back, and tells beforehand whether a deletion could be undone.

use std::collections::BTreeMap;
use std::time::Duration;

use weir_client::Client;
use weir_private::Refused;
use weir_private::topic_restore::{Committed, Coverage, TopicRestoreAnswer, TopicRestoreRequest};
use weir_private::undo::{Change, ChangeId, Changes, GroupOffset, Kind, Placement, UndoCommand};
use weir_protocol::error_code::ErrorCode;

use crate::brokers::{self, Unanswered};
use crate::text::quantity::rough_duration;
use crate::text::timestamp;
use crate::topics::restore;

/// The changes that the client's user may undo, the newest first. With a `topic`, only those of topics with that name.
pub async fn list(client: &Client, topic: Option<&str>) -> Result<Changes, Unanswered> {
    brokers::ask_any(client, &UndoCommand::List { id: None, topic: topic.map(str::to_owned) }).await
}

/// One change, with all that [`revert`] needs.
pub async fn find(client: &Client, id: ChangeId) -> Result<Change, Unanswered> {
    let found = brokers::ask_any(client, &UndoCommand::List { id: Some(id), topic: None }).await?.changes.pop();
    Ok(found.ok_or_else(|| weir_private::undo::unknown(id))?)
}

/// Takes a change back. A group gets its offsets with the rights of the client's user.
pub async fn revert(client: &Client, change: &Change, placement: Placement) -> Result<(), Unanswered> {
    if let (Kind::Offsets { group, offsets }, Placement::AsBefore) = (&change.kind, &placement) {
        commit(client, group, offsets).await?;
    }
    brokers::ask_any(client, &UndoCommand::Revert(change.id, placement)).await.map(drop)
}

/// Makes a change final, so that brokers remove its records.
pub async fn purge(client: &Client, id: ChangeId) -> Result<(), Unanswered> {
    brokers::ask_any(client, &UndoCommand::Purge(id)).await.map(drop)
}

/// Makes brokers remove all deleted records of a topic that exists. Another cluster than Weir keeps none.
pub async fn purge_records(client: &Client, topic: &str) -> Result<(), Unanswered> {
    if brokers::is_weir(client).await.map_err(|error| Unanswered::Failed(error.into()))? {
        brokers::ask_any(client, &UndoCommand::PurgeRecords(topic.to_owned())).await?;
    }
    Ok(())
}

/// Makes the changes of topics with this name final that `is_meant`. Another cluster than Weir keeps none.
pub async fn purge_of_topic(
    client: &Client,
    topic: &str,
    mut is_meant: impl FnMut(&Change) -> bool,
) -> Result<(), Unanswered> {
    if !brokers::is_weir(client).await.map_err(|error| Unanswered::Failed(error.into()))? {
        return Ok(());
    }
    let meant = Vec::from_iter(list(client, Some(topic)).await?.changes.into_iter().filter(|change| is_meant(change)));
    // The oldest first, because a purge ends the trims in front of its own.
    for change in meant.into_iter().rev() {
        purge(client, change.id).await?;
    }
    Ok(())
}

async fn commit(client: &Client, group: &str, offsets: &[GroupOffset]) -> Result<(), Unanswered> {
    let mut topics = BTreeMap::<_, Vec<_>>::new();
    for GroupOffset { topic, partition, offset, metadata, .. } in offsets {
        topics.entry(topic).or_default().push(Committed {
            partition: *partition,
            offset: *offset,
            metadata: metadata.clone(),
        });
    }
    for (topic, offsets) in topics {
        let code =
            restore::commit(client, topic, group, &offsets).await.map_err(|error| Unanswered::Failed(error.into()))?;
        let cause = match code {
            ErrorCode::None => continue,
            ErrorCode::UnknownMemberId | ErrorCode::RebalanceInProgress => {
                format!("group {group} has members; stop them first")
            }
            code => format!("group {group} cannot get its offsets in topic {topic}: {}", code.message()),
        };
        return Err(Refused::new(code, cause).into());
    }
    Ok(())
}

/// The client of a change, in words.
pub fn actor(change: &Change) -> String {
    match (&*change.by.user, &*change.by.client_id) {
        ("", _) => "a broker".to_owned(),
        (user, "") => user.to_owned(),
        (user, client_id) => format!("{user} ({client_id})"),
    }
}

/// Sentences about the records that an undo of `change` does not bring back.
pub fn shortfalls(change: &Change) -> Vec<String> {
    let removed = change.removed_records;
    let removed = (removed > 0).then(|| format!("{removed} of its records have been removed by now"));
    let silent = change.silent_brokers.iter().map(|id| match change.kind {
        Kind::Topic { .. } => {
            format!("broker {id} does not answer: its records are not counted, and its partitions wait for it")
        }
        _ => format!("broker {id} does not answer: its records are not counted"),
    });
    removed.into_iter().chain(silent).collect()
}

/// The answer to whether a deletion could be undone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Undo {
    /// For this time, by `weir undo`.
    Within(Duration),
    /// The newest backup has records of some of them.
    FromBackup(Coverage),
    /// Neither.
    Impossible,
    /// No broker has told.
    Unknown,
}

impl Undo {
    /// Asks a broker. Without `topics` no backup counts.
    pub async fn of(client: &Client, topics: &[String]) -> Self {
        if matches!(brokers::is_weir(client).await, Ok(false)) {
            return Self::Impossible;
        }
        match brokers::ask_any(client, &UndoCommand::List { id: Some(0), topic: None }).await {
            Ok(Changes { undo_ms: 0, .. }) if topics.is_empty() => return Self::Impossible,
            Ok(Changes { undo_ms: 0, .. }) => {}
            Ok(Changes { undo_ms, .. }) => return Self::Within(Duration::from_millis(undo_ms.cast_unsigned())),
            Err(_) => return Self::Unknown,
        }
        match brokers::ask_any(client, &TopicRestoreRequest::Coverage { topics: topics.to_vec() }).await {
            Ok(TopicRestoreAnswer::Coverage(Some(coverage))) if !coverage.topics.is_empty() => {
                Self::FromBackup(coverage)
            }
            Ok(TopicRestoreAnswer::Coverage(_)) => Self::Impossible,
            _ => Self::Unknown,
        }
    }

    /// The words that follow "delete the records".
    pub fn finality(&self) -> &'static str {
        if *self == Self::Impossible { " for good" } else { "" }
    }

    /// A sentence on whether there is a way back.
    pub fn remedy(&self) -> String {
        match self {
            Self::Within(time) => {
                format!("`weir undo` takes this back for {}, while the disks have room.", rough_duration(*time))
            }
            Self::FromBackup(Coverage { backup_ms, topics }) => format!(
                "The backup of {} has the records of {} up to that time, and `weir topic restore` restores them while it \
                 is kept.",
                timestamp::format(*backup_ms),
                topics.join(", ")
            ),
            Self::Impossible => "`weir undo` cannot take this back.".to_owned(),
            Self::Unknown => "No broker has told whether `weir undo` can take this back.".to_owned(),
        }
    }
}
