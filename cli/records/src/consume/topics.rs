//! The topics of a command line: names, and regular expressions, which begin with `^` as in kcat. No topic's name can.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::Arc;

use weir_client::{Admin, Client, ClientError, TopicMetadata};
use weir_protocol::ids::{PartitionIndex, TopicPartition};
use weir_protocol::ordered::Ordered;

use crate::admin::topic_lookup;
use crate::error::CommandError;
use crate::input::name_pattern::NamePattern;

/// One topic, or all whose names match.
#[derive(Clone, Debug)]
pub enum TopicChoice {
    Named(String),
    Matching(NamePattern),
}

impl FromStr for TopicChoice {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if !text.starts_with('^') {
            return Ok(Self::Named(text.to_owned()));
        }
        text.parse().map(Self::Matching)
    }
}

/// The topics and partitions to read.
#[derive(Clone, Debug)]
pub struct Selection {
    pub topics: Vec<TopicChoice>,
    /// Only these partitions of each topic, unless it is empty.
    pub partitions: Vec<i32>,
    /// Whether patterns match Kafka's internal topics too.
    pub matches_internal: bool,
}

impl Selection {
    /// Whether records of several topics may come.
    pub(super) fn has_several_topics(&self) -> bool {
        self.has_pattern() || self.topics.len() > 1
    }

    /// Whether topics may come and go while they are read.
    pub(super) fn has_pattern(&self) -> bool {
        self.topics.iter().any(|choice| matches!(choice, TopicChoice::Matching(_)))
    }

    /// The topics in words, to follow "read".
    pub(super) fn described(&self) -> String {
        let name = |choice: &TopicChoice| match choice {
            TopicChoice::Named(name) => name.clone(),
            TopicChoice::Matching(pattern) => pattern.to_string(),
        };
        let names = self.topics.iter().map(name).collect::<Vec<_>>().join(", ");
        format!("topic{} {names}", if self.has_several_topics() { "s" } else { "" })
    }

    /// Refuses names and partitions that do not exist.
    pub(super) async fn check(&self, client: &Client) -> Result<(), CommandError> {
        let admin = Admin::new(client.clone());
        for choice in &self.topics {
            if let TopicChoice::Named(topic) = choice {
                topic_lookup::partitions(&admin, topic, &self.partitions).await?;
            }
        }
        Ok(())
    }

    /// The partitions that exist now, by topic.
    pub(super) async fn find(&self, client: &Client) -> Result<BTreeMap<Arc<str>, Vec<TopicPartition>>, CommandError> {
        let names: Vec<&str> = self.named().collect();
        let asked = (!self.has_pattern()).then_some(&*names);
        let found = client.retry(|_| client.refresh(asked, false)).await;
        let found = found.map_err(|error: ClientError| CommandError::client("list the topics", error))?;
        let selected = found.topics.iter().filter(|(name, topic)| self.selects(name, topic));
        Ok(selected.map(|(name, topic)| (name.clone(), self.partitions_of(name, topic))).into_map())
    }

    /// The names on the command line, without its patterns.
    pub(super) fn named(&self) -> impl Iterator<Item = &str> {
        self.topics.iter().filter_map(|choice| match choice {
            TopicChoice::Named(name) => Some(name.as_str()),
            TopicChoice::Matching(_) => None,
        })
    }

    /// Whether the command line has this name, and not only a pattern that it matches.
    pub(super) fn names(&self, topic: &str) -> bool {
        self.named().any(|name| name == topic)
    }

    fn selects(&self, name: &str, topic: &TopicMetadata) -> bool {
        self.topics.iter().any(|choice| match choice {
            TopicChoice::Named(wanted) => wanted == name,
            TopicChoice::Matching(pattern) => (self.matches_internal || !topic.is_internal) && pattern.matches(name),
        })
    }

    fn partitions_of(&self, name: &Arc<str>, topic: &TopicMetadata) -> Vec<TopicPartition> {
        let wanted = |index: &&PartitionIndex| self.partitions.is_empty() || self.partitions.contains(&index.get());
        topic.partitions.keys().filter(wanted).map(|&index| TopicPartition::new(name.clone(), index)).collect()
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::error_code::ErrorCode;

    use super::*;

    #[test]
    fn a_name_selects_itself_and_a_pattern_what_begins_so() {
        let topic =
            |is_internal| TopicMetadata { error: ErrorCode::None, id: None, is_internal, partitions: BTreeMap::new() };
        let selects = |choices: &[&str], name, is_internal| {
            let topics = choices.iter().map(|text| text.parse().unwrap()).collect();
            Selection { topics, partitions: Vec::new(), matches_internal: false }.selects(name, &topic(is_internal))
        };
        assert!(selects(&["orders", r"^metrics\.\d"], "metrics.1", false) && selects(&["orders"], "orders", false));
        assert!(!selects(&["order", r"^metrics\."], "orders", false) && !selects(&["^m"], "a.m", false));
        assert!(!selects(&["^__"], "__consumer_offsets", true) && selects(&["__x"], "__x", true));
        assert!("^(".parse::<TopicChoice>().is_err());
    }
}
