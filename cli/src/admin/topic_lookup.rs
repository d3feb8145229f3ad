//! Finds a topic and its partitions by name, suggests similar names if there is none, and waits until a new one can be
//! used.

use std::time::Duration;

use tokio::time::Instant;
use weir_client::{Admin, ClientError, TopicMetadata};
use weir_protocol::ids::{PartitionIndex, TopicPartition};

use crate::error::{CommandError, Failure};
use weir_admin::text::nearest::{did_you_mean, nearest};

/// Most attempts. A topic that was just created may not have reached the broker that is asked.
const ATTEMPTS: u32 = 4;
const PAUSE: Duration = Duration::from_millis(50);
/// The pause if only one broker is in service. It is short, because that broker lags behind no other.
const PAUSE_OF_ONE_BROKER: Duration = Duration::from_millis(5);
/// Longest wait until a new topic can be used. The topic exists either way.
const USABLE_WITHIN: Duration = Duration::from_secs(5);
const USABLE_PAUSE: Duration = Duration::from_millis(20);

/// Why a topic or a partition was not found.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LookupError {
    /// No such topic.
    #[error("there is no topic {name}{}", did_you_mean(.nearest))]
    UnknownTopic {
        /// The value that was given.
        name: String,
        /// Topics with names that come close.
        nearest: Vec<String>,
    },
    /// No such partition.
    #[error("topic {topic} has no partition {partition}: its partitions are 0 to {}", .partitions - 1)]
    UnknownPartition {
        /// The topic.
        topic: String,
        /// The value that was given.
        partition: i32,
        /// Number of its partitions.
        partitions: usize,
    },
}

impl Failure for LookupError {
    fn hint(&self) -> Option<String> {
        match self {
            Self::UnknownTopic { name, .. } => {
                Some(format!("`weir topic list` shows what there is, `weir topic create {name}` creates it"))
            }
            Self::UnknownPartition { .. } => None,
        }
    }
}

/// The topic of this name.
pub(crate) async fn find(admin: &Admin, name: &str) -> Result<TopicMetadata, CommandError> {
    for attempt in 1.. {
        let found = describe(admin, name).await;
        match found {
            Err(error) if error.is_unknown_topic() => {}
            found => return found.map_err(|error| CommandError::client(format!("find topic {name}"), error)),
        }
        if attempt == ATTEMPTS {
            break;
        }
        let is_alone = admin.client().metadata().brokers.len() == 1;
        tokio::time::sleep(if is_alone { PAUSE_OF_ONE_BROKER } else { PAUSE }).await;
    }
    Err(unknown(admin, name).await)
}

/// These partitions of a topic, or all of them if none is named.
pub(crate) async fn partitions(
    admin: &Admin,
    topic: &str,
    wanted: &[i32],
) -> Result<Vec<TopicPartition>, CommandError> {
    let found = find(admin, topic).await?;
    if let Some(&partition) = wanted.iter().find(|&&index| !found.partitions.contains_key(&PartitionIndex(index))) {
        let (topic, partitions) = (topic.to_owned(), found.partitions.len());
        return Err(LookupError::UnknownPartition { topic, partition, partitions }.into());
    }
    let indexes = found.partitions.keys().filter(|index| wanted.is_empty() || wanted.contains(&index.get()));
    Ok(indexes.map(|index| TopicPartition::new(topic, *index)).collect())
}

async fn describe(admin: &Admin, name: &str) -> Result<TopicMetadata, ClientError> {
    let mut described = admin.describe_topics(&[name]).await?;
    match described.pop() {
        Some((_, found)) => found,
        None => Err(ClientError::UnknownTopicOrPartition { subject: name.to_owned() }),
    }
}

/// Waits until a topic that was just created can be used, but not for long.
pub(crate) async fn until_usable(admin: &Admin, name: &str) {
    let deadline = Instant::now() + USABLE_WITHIN;
    while !all_have_leaders(admin, name).await && Instant::now() < deadline {
        tokio::time::sleep(USABLE_PAUSE).await;
    }
}

/// Whether the topic exists and each of its partitions has a leader.
async fn all_have_leaders(admin: &Admin, name: &str) -> bool {
    let all_led = |topic: TopicMetadata| topic.partitions.values().all(|partition| partition.leader.is_some());
    describe(admin, name).await.is_ok_and(all_led)
}

/// The error for a name that no topic has.
pub(crate) async fn unknown(admin: &Admin, name: &str) -> CommandError {
    // If the topics cannot be listed, the error suggests none.
    let known = admin.list_topics().await.unwrap_or_default();
    let nearest = nearest(name, known.keys().map(|name| &**name));
    LookupError::UnknownTopic { name: name.to_owned(), nearest }.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_topic_names_its_neighbours() {
        let error = |nearest| LookupError::UnknownTopic { name: "gretings".to_owned(), nearest }.to_string();
        assert_eq!(error(vec![]), "there is no topic gretings");
        assert_eq!(error(vec!["greetings".into()]), "there is no topic gretings; did you mean greetings?");
    }
}
