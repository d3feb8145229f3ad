//! `--topic TOPIC` or `--topic TOPIC:0,2`, as `kafka-consumer-groups.sh` takes it.

use std::collections::BTreeMap;
use std::str::FromStr;

use weir_protocol::ids::TopicPartition;

/// A topic, or some of its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TopicPartitions {
    pub(crate) topic: String,
    /// Empty for all of them.
    pub(crate) partitions: Vec<i32>,
}

impl FromStr for TopicPartitions {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (topic, partitions) = match text.split_once(':') {
            None => (text, Ok(Vec::new())),
            Some((topic, partitions)) => (topic, partitions.split(',').map(str::parse::<i32>).collect()),
        };
        match partitions {
            Ok(partitions) if !topic.is_empty() && partitions.iter().all(|&index| index >= 0) => {
                Ok(Self { topic: topic.to_owned(), partitions })
            }
            _ => Err("write TOPIC, or TOPIC:0,2 for some of its partitions".to_owned()),
        }
    }
}

impl TopicPartitions {
    /// These partitions, by topic.
    pub(crate) fn of<'a>(partitions: impl IntoIterator<Item = &'a TopicPartition>) -> Vec<Self> {
        let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for partition in partitions {
            topics.entry(&partition.topic).or_default().push(partition.partition.get());
        }
        topics.into_iter().map(|(topic, partitions)| Self { topic: topic.to_owned(), partitions }).collect()
    }

    /// Whether it covers a partition.
    pub(super) fn contains(&self, partition: &TopicPartition) -> bool {
        let index = partition.partition.get();
        *self.topic == *partition.topic && (self.partitions.is_empty() || self.partitions.contains(&index))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_may_be_narrowed_to_some_partitions() {
        let parse = |text: &str| text.parse::<TopicPartitions>().map(|it| (it.topic, it.partitions));
        assert_eq!(parse("orders"), Ok(("orders".to_owned(), vec![])));
        assert_eq!(parse("orders:0,2"), Ok(("orders".to_owned(), vec![0, 2])));
        for text in ["", ":1", "orders:", "orders:a", "orders:-1", "orders:1:2"] {
            assert!(parse(text).unwrap_err().contains("TOPIC:0,2"), "{text}");
        }
    }
}
