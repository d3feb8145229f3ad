//! Finds queues by name, and their dead-letter topics.

use weir_admin::groups::lookup;
use weir_admin::queues::{bookmark, dead_letters, readers};
use weir_admin::setting::settings;
use weir_admin::text::nearest::{did_you_mean, nearest};
use weir_admin::text::shell::quoted;
use weir_client::{Admin, ConfigResource, GroupDescription};

use super::topic_lookup;
use crate::error::{CommandError, Failure};

/// Why a queue, or a part of it, is not found.
#[derive(Debug, thiserror::Error)]
enum QueueError {
    #[error("there is no queue {name}{}", did_you_mean(.nearest))]
    Unknown { name: String, nearest: Vec<String> },
    #[error("group {name} is a {group_type} group, and a queue needs a share group of its name")]
    OtherType { name: String, group_type: &'static str },
    #[error("queue {0} has no dead-letter topic")]
    NoDeadLetters(String),
    #[error("{name} is not a queue: it remembers which dead letters of queue {queue} are settled")]
    Bookmark { name: String, queue: String },
    #[error("{name} is not a queue: it remembers which dead letters of {owner} are settled")]
    NoRecords { name: String, owner: String },
}

impl Failure for QueueError {
    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Unknown { name, .. } => {
                format!("`weir queue list` shows what there is, `weir queue create {}` creates it", quoted(name))
            }
            Self::NoDeadLetters(name) => {
                format!("`weir queue create {} --dead-letter-topic TOPIC` gives it one", quoted(name))
            }
            Self::Bookmark { queue, .. } => {
                format!(
                    "`weir queue purge {} --dead-letters` drops the letters; it is deleted with its queue",
                    quoted(queue)
                )
            }
            Self::NoRecords { .. } => "`weir dead-letter list` shows dead letters".to_owned(),
            Self::OtherType { name, .. } => {
                format!("`weir group describe {}` shows that group; choose another name for a queue", quoted(name))
            }
        })
    }
}

/// The share group of this name, if there is one. A group of another type is an error.
pub async fn find(admin: &Admin, name: &str) -> Result<Option<GroupDescription>, CommandError> {
    match lookup::find(admin, name).await {
        Ok(Some(GroupDescription { group_type, .. })) if group_type != "share" => {
            Err(QueueError::OtherType { name: name.to_owned(), group_type }.into())
        }
        found => found.map_err(|error| CommandError::client(format!("find queue {name}"), error)),
    }
}

/// The share group of this name.
pub async fn existing(admin: &Admin, name: &str) -> Result<GroupDescription, CommandError> {
    if let Some(group) = find(admin, name).await? {
        return Ok(group);
    }
    // If the queues cannot be listed, the error suggests none.
    let known = readers::names(admin).await.unwrap_or_default().queues;
    let nearest = nearest(name, known.iter().map(String::as_str));
    Err(QueueError::Unknown { name: name.to_owned(), nearest }.into())
}

/// The cause and the remedy for a queue without start offsets, which are its only tie to a topic.
pub fn without_topic(name: &str) -> String {
    format!("a queue forgets a topic that is deleted; `weir queue create {} --topic TOPIC` gives it one", quoted(name))
}

/// Refuses the bookmark of a queue, which is a share group too.
pub async fn refuse_bookmark(admin: &Admin, name: &str) -> Result<(), CommandError> {
    match bookmark::queue_of(admin, name).await {
        Some(queue) => Err(QueueError::Bookmark { name: name.to_owned(), queue: queue.to_owned() }.into()),
        None => Ok(()),
    }
}

/// Refuses to read any bookmark as a queue, also that of a topic.
pub async fn refuse_reading_bookmark(admin: &Admin, name: &str) -> Result<(), CommandError> {
    match readers::bookmark_owner(admin, name).await {
        Some(owner) => Err(QueueError::NoRecords { name: name.to_owned(), owner: owner.to_string() }.into()),
        None => Ok(()),
    }
}

/// The dead-letter topic of a queue, which must exist.
pub async fn dead_letter_topic(admin: &Admin, name: &str) -> Result<String, CommandError> {
    let settings = settings(admin, &ConfigResource::Group(name.to_owned())).await?;
    let topic = dead_letters::topic_in(&settings).ok_or_else(|| QueueError::NoDeadLetters(name.to_owned()))?;
    topic_lookup::find(admin, topic).await.map_err(|error| match error {
        CommandError::Client { .. } => error,
        missing => missing.with_hint(Some(format!("`weir queue create {}` creates it again", quoted(name)))),
    })?;
    Ok(topic.to_owned())
}
