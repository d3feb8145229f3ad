//! The size and the state of topics, from the memory of one broker. The answers of all brokers add up to the whole.

use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::PartitionIndex;

use crate::Question;
use crate::log_cleaning::LogCleaning;
use crate::numbers::PrivateApi;

/// Asks for the topics that the client may describe.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Topics {
    /// Narrows the answer to this topic, and adds its replicas.
    pub only: Option<String>,
}

impl Question for Topics {
    const API: PrivateApi = PrivateApi::Topics;
    type Answer = Answer;
}

/// One broker's part.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Answer {
    /// The topics with a replica on this broker. A topic with an offline partition is in every answer, because all of
    /// its own brokers may be down.
    pub topics: Vec<Topic>,
    /// This broker's replicas of the topic [`Topics::only`].
    pub replicas: Vec<Replica>,
}

/// The figures of a topic. Most are zero in most answers, and are then left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Topic {
    /// Its name.
    pub name: Arc<str>,
    /// Number of its partitions in the cluster.
    pub partitions: usize,
    /// Its replication factor.
    pub replicas: usize,
    /// Whether the cluster keeps its own state in it.
    #[serde(skip_serializing_if = "is_default")]
    pub is_internal: bool,
    /// Whether it is compacted.
    #[serde(skip_serializing_if = "is_default")]
    pub is_compacted: bool,
    /// Whether its records are uploaded to the bucket.
    #[serde(skip_serializing_if = "is_default")]
    pub is_tiered: bool,
    /// The link that copies it, as long as it refuses writes.
    #[serde(skip_serializing_if = "is_default")]
    pub link: Option<Arc<str>>,
    /// The worst state among the partitions that the broker leads, or that have no leader.
    #[serde(skip_serializing_if = "is_default")]
    pub state: State,
    /// The size of the broker's replicas.
    #[serde(skip_serializing_if = "is_default")]
    pub disk_bytes: u64,
    /// The size in the bucket of the partitions that the broker leads.
    #[serde(skip_serializing_if = "is_default")]
    pub bucket_bytes: u64,
    /// The offsets from start to end of those partitions. Compaction and transaction markers leave fewer records.
    #[serde(skip_serializing_if = "is_default")]
    pub offsets: u64,
}

/// The state of a partition, from good to bad.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum State {
    /// All its replicas are in sync.
    #[default]
    InSync,
    /// It moves to other brokers.
    Moving,
    /// A replica is out of sync.
    UnderReplicated,
    /// It refuses writes with `acks=all`.
    UnderMinIsr,
    /// It has no leader.
    Offline,
}

/// A partition on one broker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Replica {
    /// Its index.
    pub partition: PartitionIndex,
    /// The state of the whole partition.
    pub state: State,
    /// From the start of the whole log to the high watermark; `None` until the log is open.
    pub offsets: Option<Range<i64>>,
    /// Its size on disk.
    pub disk_bytes: u64,
    /// `None` unless the partition has records in the bucket.
    pub uploaded: Option<Uploaded>,
    /// `None` unless it is compacted and the client may describe the cluster, as in DescribeLogDirs.
    pub cleaning: Option<LogCleaning>,
}

/// The part of a log that is in the bucket.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Uploaded {
    /// The offset after its last record.
    pub end_offset: i64,
    /// The first offset that is still on disk.
    pub local_start_offset: i64,
    /// Its size.
    pub size_bytes: u64,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Adds up the parts that several brokers have of each topic. The result is sorted by name.
pub fn merge(parts: impl IntoIterator<Item = Topic>) -> Vec<Topic> {
    let mut topics = Vec::from_iter(parts);
    topics.sort_by(|one, other| one.name.cmp(&other.name));
    topics.dedup_by(|part, whole| {
        let is_same = part.name == whole.name;
        if is_same {
            whole.add(part);
        }
        is_same
    });
    topics
}

impl Topic {
    fn add(&mut self, part: &Self) {
        self.partitions = self.partitions.max(part.partitions);
        self.is_compacted |= part.is_compacted;
        self.is_tiered |= part.is_tiered;
        self.state = self.state.max(part.state);
        self.disk_bytes += part.disk_bytes;
        self.bucket_bytes += part.bucket_bytes;
        self.offsets = self.offsets.saturating_add(part.offsets);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(name: &str, state: State, size: u64) -> Topic {
        let shape = Topic { name: name.into(), partitions: 2, replicas: 3, ..Topic::default() };
        Topic { state, disk_bytes: size, bucket_bytes: size, offsets: size, ..shape }
    }

    #[test]
    fn sizes_add_up_and_the_worst_state_holds() {
        let parts = [topic("b", State::Offline, 1), topic("a", State::InSync, 4), topic("b", State::Moving, 2)];
        assert_eq!(merge(parts), [topic("a", State::InSync, 4), topic("b", State::Offline, 3)]);
    }

    #[test]
    fn zeros_do_not_travel() {
        let (empty, text) = (topic("a", State::InSync, 0), r#"{"name":"a","partitions":2,"replicas":3}"#);
        assert_eq!(serde_json::to_string(&empty).unwrap(), text);
        assert_eq!(serde_json::from_str::<Topic>(text).unwrap(), empty);
    }
}
