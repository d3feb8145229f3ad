//! The state of a log's compaction, as Weir's brokers tell it to each other and to commands.
//!
//! It travels in a tagged field of Weir's own (`LOG_CLEANING_TAG`, KIP-482) in two of Kafka's APIs:
//!
//! | message | place of the field | content |
//! |---|---|---|
//! | DescribeLogDirs request | the request | nothing: asks for the state |
//! | its response | each partition whose log is compacted | a [`LogCleaning`] |
//! | AlterReplicaLogDirs request | a directory with an empty path | nothing: asks for a pass over its partitions now |
//! | its response | each partition that gets none | the reason, as text |
//!
//! A broker that does not know the field ignores it. It tells no state, and has no directory with an empty path. The
//! state is JSON, so that releases with more fields and releases with fewer understand each other.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use weir_protocol::ids::{Offset, PartitionEpoch, TopicId};

/// The state of a log's compaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogCleaning {
    /// The topic, which may be an older or newer one than the asking side means by the name.
    pub topic_id: TopicId,
    /// The newest partition epoch that the answering broker knew after it had read the rest.
    pub partition_epoch: PartitionEpoch,
    /// Offset below which the log has at most one record of each key, and no segment that cannot be read.
    pub cleaned_to: Offset,
    /// Size of the part that was cleaned.
    pub clean_bytes: u64,
    /// Size of the rest, with the segment that is written to.
    pub dirty_bytes: u64,
    /// The last pass since the broker started.
    pub last_pass: Option<CleaningPass>,
    /// The next pass.
    pub next_pass: NextPass,
    /// The first segments that could not be read.
    pub unreadable_segments: Vec<UnreadableSegment>,
}

/// A pass of the cleaner over a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CleaningPass {
    /// Its end, in milliseconds since 1970.
    pub ended_ms: i64,
    /// Its duration.
    pub took_ms: u64,
    /// Size of the cleaned part before the pass.
    pub bytes_before: u64,
    /// Size of the same part afterwards.
    pub bytes_after: u64,
}

/// When a log is cleaned next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum NextPass {
    /// Never, as things are: nothing is there to clean, or the cleaner is turned off.
    Never,
    /// As soon as a thread of the cleaner is free.
    Due,
    /// A pass is under way.
    Running,
    /// At a known time.
    At {
        /// The time, in milliseconds since 1970.
        at_ms: i64,
    },
    /// After more writes.
    AfterBytes {
        /// Bytes that are still to be written.
        bytes: u64,
    },
    /// Something is in the way.
    Blocked {
        /// The obstacle, in a sentence without a full stop.
        reason: String,
    },
    /// A state that only a later release knows.
    #[serde(other)]
    Unknown,
}

/// A segment that could not be read. It stays as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreadableSegment {
    /// Its first offset.
    pub base_offset: Offset,
    /// The reason.
    pub reason: String,
}

impl LogCleaning {
    /// The content of the tagged field.
    pub fn encode(&self) -> Bytes {
        serde_json::to_vec(self).expect("numbers and text have a form in JSON").into()
    }

    /// Reads the content of the tagged field; `None` if a release that is not known has written it.
    pub fn decode(field: &Bytes) -> Option<Self> {
        serde_json::from_slice(field).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The form that goes over the wire, and must stay readable.
    const GOLDEN: &str = concat!(
        r#"{"topic_id":"00000000-0000-0000-0000-0000000001f4","partition_epoch":7,"#,
        r#""cleaned_to":100,"clean_bytes":10,"dirty_bytes":20,"#,
        r#""last_pass":{"ended_ms":1,"took_ms":2,"bytes_before":30,"bytes_after":10},"#,
        r#""next_pass":{"state":"blocked","reason":"broker 3 does not answer"},"#,
        r#""unreadable_segments":[{"base_offset":40,"reason":"bad CRC"}]}"#,
    );

    fn golden() -> LogCleaning {
        LogCleaning {
            topic_id: TopicId::from_u128(500),
            partition_epoch: PartitionEpoch(7),
            cleaned_to: Offset(100),
            clean_bytes: 10,
            dirty_bytes: 20,
            last_pass: Some(CleaningPass { ended_ms: 1, took_ms: 2, bytes_before: 30, bytes_after: 10 }),
            next_pass: NextPass::Blocked { reason: "broker 3 does not answer".to_owned() },
            unreadable_segments: vec![UnreadableSegment { base_offset: Offset(40), reason: "bad CRC".to_owned() }],
        }
    }

    #[test]
    fn the_form_on_the_wire_stays() {
        assert_eq!(golden().encode(), GOLDEN);
        assert_eq!(LogCleaning::decode(&Bytes::from_static(GOLDEN.as_bytes())), Some(golden()));
    }

    #[test]
    fn what_a_later_release_adds_is_ignored() {
        let later = GOLDEN
            .replace("\"blocked\",\"reason\"", "\"paused\",\"until\"")
            .replace("\"took_ms\"", "\"a\":[],\"took_ms\"");
        let decoded = LogCleaning::decode(&Bytes::from(later));
        assert_eq!(decoded, Some(LogCleaning { next_pass: NextPass::Unknown, ..golden() }));
        assert_eq!(LogCleaning::decode(&Bytes::from_static(b"{}")), None);
    }
}
