//! The settings that a seed decides besides the times of the kills: those of the broker and of the topic under load.

use std::fmt;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use weir_tests::bucket::Storage;

/// Small segments, so that some kills happen while a segment rolls; the first size is the smallest allowed.
const SEGMENT_BYTES: [&str; 3] = ["1048576", "1500000", "4194304"];
const CLEANUP_POLICIES: [&str; 2] = ["delete", "compact"];
const TIMESTAMP_TYPES: [&str; 2] = ["CreateTime", "LogAppendTime"];
const CODECS: [&str; 3] = ["none", "gzip", "lz4"];
/// Flush settings of the topic.
const FLUSHES: [Option<(&str, &str)>; 4] = [None, None, Some(("flush.ms", "20")), Some(("flush.messages", "1000"))];
const MAX_LOG_DIRS: usize = 3;

/// One choice of settings.
#[derive(Debug)]
pub(crate) struct Plan {
    /// Configs of the topic under load.
    pub(crate) topic: Vec<(&'static str, &'static str)>,
    /// Compression codec of the producer.
    pub(crate) codec: &'static str,
    /// Number of the broker's log directories.
    pub(crate) log_dirs: usize,
}

impl Plan {
    pub(crate) fn draw(storage: Storage, random: &mut StdRng) -> Plan {
        // A compacted topic is not tiered, and a scan finds no text in a compressed batch.
        let is_plain = storage == Storage::Plain;
        let mut one_of = |choices: &[&'static str]| choices.choose(random).copied().unwrap_or_default();
        let mut topic = vec![
            ("segment.bytes", one_of(&SEGMENT_BYTES)),
            ("cleanup.policy", if is_plain { one_of(&CLEANUP_POLICIES) } else { "delete" }),
            ("message.timestamp.type", one_of(&TIMESTAMP_TYPES)),
        ];
        let codec = if is_plain { one_of(&CODECS) } else { "none" };
        topic.extend(FLUSHES.choose(random).copied().flatten());
        Plan { topic, codec, log_dirs: random.random_range(1..=MAX_LOG_DIRS) }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} log directories, codec {}", self.log_dirs, self.codec)?;
        self.topic.iter().try_for_each(|(key, value)| write!(f, ", {key}={value}"))
    }
}
