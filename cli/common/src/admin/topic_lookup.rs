//! Finds a topic and its partitions by name, with the errors of a command.

use weir_admin::text::nearest::did_you_mean;
use weir_admin::topics::lookup;
pub use weir_admin::topics::lookup::until_usable;
use weir_client::{Admin, TopicMetadata};
use weir_protocol::ids::{PartitionIndex, TopicPartition};

use crate::error::{CommandError, Failure};

/// Why a topic or a partition was not found.
#[derive(Debug, thiserror::Error)]
pub enum LookupError {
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
pub async fn find(admin: &Admin, name: &str) -> Result<TopicMetadata, CommandError> {
    match lookup::find(admin, name).await {
        Ok(Some(topic)) => Ok(topic),
        Ok(None) => Err(unknown(admin, name).await),
        Err(error) => Err(CommandError::client(format!("find topic {name}"), error)),
    }
}

/// These partitions of a topic, or all of them if none is named.
pub async fn partitions(admin: &Admin, topic: &str, wanted: &[i32]) -> Result<Vec<TopicPartition>, CommandError> {
    let found = find(admin, topic).await?;
    if let Some(&partition) = wanted.iter().find(|&&index| !found.partitions.contains_key(&PartitionIndex(index))) {
        let (topic, partitions) = (topic.to_owned(), found.partitions.len());
        return Err(LookupError::UnknownPartition { topic, partition, partitions }.into());
    }
    let indexes = found.partitions.keys().filter(|index| wanted.is_empty() || wanted.contains(&index.get()));
    Ok(indexes.map(|index| TopicPartition::new(topic, *index)).collect())
}

/// The error for a name that no topic has.
pub async fn unknown(admin: &Admin, name: &str) -> CommandError {
    let nearest = lookup::similar(admin, name).await;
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
