//! A topic's settings in the typed form that its logs use.

use std::borrow::Cow;
use std::sync::Arc;

use weir_controller::image::ResourceConfigs;
use weir_controller::record::{Drill, DroppedTail};
use weir_controller::retention::Retention;
use weir_protocol::compression::Codec;
use weir_protocol::ids::LeaderEpoch;
use weir_storage::config::{CleanupPolicy, CompressionType, LocalRetention, LogConfig, TimestampType};

use super::definition::list;
use super::effective::{Layers, NOTHING_SET};
use super::throttled_replicas::ThrottledReplicas;
use super::topic_keys::topic_key;
use super::validation::SchemaRules;
use crate::key;

/// A topic's settings in typed form.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicConfig {
    /// The settings of its logs.
    pub log: LogConfig,
    /// `min.insync.replicas`.
    pub min_insync_replicas: usize,
    /// `leader.replication.throttled.replicas`.
    pub leader_throttled: ThrottledReplicas,
    /// `follower.replication.throttled.replicas`.
    pub follower_throttled: ThrottledReplicas,
    /// Set if its records are uploaded: it is tiered, and `remote.log.copy.disable` is not set.
    pub copying: Option<Copying>,
    /// Whether its records travel between zones through the bucket: `replication.path`.
    pub is_relayed: bool,
    /// `schema.validation.*`.
    pub schema_rules: SchemaRules,
    /// Set while only a link appends to it.
    pub link: Option<CopiedBy>,
    /// The records that the rewinds of a link have dropped.
    pub dropped: Vec<DroppedTail>,
}

/// The link that copies a topic, which is not promoted yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedBy {
    /// The link's name.
    pub name: Arc<str>,
    /// Whether its promotion has begun, so that nothing more is copied.
    pub is_sealed: bool,
    /// Whether it is a repartition topic of Kafka Streams, which deletes records as soon as it has processed them.
    pub is_repartition: bool,
    /// The last promotion that was rewound.
    pub drill: Option<Drill>,
}

/// The time and the size for which the upload of a segment waits (KIP-1241). Either is enough; -1 is never reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Copying {
    /// `remote.copy.lag.ms`.
    pub lag_ms: i64,
    /// `remote.copy.lag.bytes`.
    pub lag_bytes: i64,
}

impl TopicConfig {
    /// Settings with this log configuration, and defaults for the rest. For tests.
    pub fn of_log(log: LogConfig, min_insync_replicas: usize) -> Self {
        let (leader_throttled, follower_throttled, schema_rules) = Default::default();
        Self {
            log,
            min_insync_replicas,
            leader_throttled,
            follower_throttled,
            copying: None,
            is_relayed: false,
            schema_rules,
            link: None,
            dropped: Vec::new(),
        }
    }

    /// The settings of a topic with these overrides. Values were checked when they were set. One that still does not
    /// parse (a record of a later version, say) is replaced by its default.
    pub fn new(layers: Layers<'_>, topic: &ResourceConfigs) -> Self {
        Reader { layers, topic }.topic_config()
    }

    /// The default retention of topics alone.
    pub(crate) fn default_retention(layers: Layers<'_>) -> Retention {
        let reader = Reader { layers, topic: &NOTHING_SET };
        let policy = reader.text("cleanup.policy");
        let has = |word| list(&policy).any(|given| given == word);
        Retention {
            ms: Retention::limit(reader.number("retention.ms")),
            bytes: Retention::limit(reader.number("retention.bytes")),
            deletes: has("delete"),
            compacts: has("compact"),
            undo_ms: layers.text(key!("undo.retention.ms")).parse().unwrap_or(Retention::NO_LIMIT),
            backups_ms: layers.text(key!("bucket.backup.retention.ms")).parse().unwrap_or(Retention::NO_LIMIT),
        }
    }

    /// `min.insync.replicas` alone.
    pub fn min_insync_replicas(layers: Layers<'_>, topic: &ResourceConfigs) -> usize {
        Reader { layers, topic }.min_insync_replicas()
    }

    /// The tail that has the records of `epoch`, if a rewind has dropped them.
    pub fn dropped_tail(&self, epoch: LeaderEpoch) -> Option<&DroppedTail> {
        self.dropped.iter().find(|tail| tail.epochs.contains(&epoch))
    }
}

struct Reader<'a> {
    layers: Layers<'a>,
    topic: &'a ResourceConfigs,
}

impl Reader<'_> {
    fn text(&self, name: &'static str) -> Cow<'_, str> {
        let key = topic_key(name).unwrap_or_else(|| panic!("no topic key {name}"));
        let text = self.layers.topic_text(self.topic, key).unwrap_or_default();
        match key.definition.check(&text) {
            Ok(value) if value.len() == text.len() => text,
            Ok(value) => Cow::Owned(value.to_owned()),
            Err(error) => {
                tracing::warn!(%error, "the default is used instead");
                Cow::Borrowed(key.definition.default.unwrap_or_default())
            }
        }
    }

    fn number<N: TryFrom<i64>>(&self, name: &'static str) -> N {
        let number: i64 = self.text(name).parse().expect("the value passed its check");
        N::try_from(number).unwrap_or_else(|_| panic!("the bounds of {name} are wider than its field"))
    }

    /// A number whose value `follows` stands for another.
    fn number_or(&self, name: &'static str, follows: i64, other: impl FnOnce() -> i64) -> i64 {
        Some(self.number(name)).filter(|number| *number != follows).unwrap_or_else(other)
    }

    fn fraction(&self, name: &'static str) -> f64 {
        self.text(name).parse().expect("the value passed its check")
    }

    fn flag(&self, name: &'static str) -> bool {
        self.text(name).eq_ignore_ascii_case("true")
    }

    fn topic_config(&self) -> TopicConfig {
        let policy = self.text("cleanup.policy");
        let has = |word| list(&policy).any(|given| given == word);
        // A broker's default may make a tiered topic a compacted one. It then stays on disk, as in Kafka.
        let local_retention = (self.flag("remote.storage.enable") && !has("compact")).then(|| LocalRetention {
            ms: self.number_or("local.retention.ms", -2, || self.number("retention.ms")),
            bytes: self.number_or("local.retention.bytes", -2, || self.number("retention.bytes")),
        });
        let copying = local_retention.filter(|_| !self.flag("remote.log.copy.disable")).map(|local| Copying {
            lag_ms: self.number_or("remote.copy.lag.ms", -1, || local.ms),
            lag_bytes: self.number_or("remote.copy.lag.bytes", -1, || local.bytes),
        });
        let log = LogConfig {
            local_retention,
            segment_bytes: self.number("segment.bytes"),
            segment_ms: self.number("segment.ms"),
            segment_jitter_ms: self.number("segment.jitter.ms"),
            segment_index_bytes: self.number("segment.index.bytes"),
            index_interval_bytes: self.number("index.interval.bytes"),
            retention_ms: self.number("retention.ms"),
            retention_bytes: self.number("retention.bytes"),
            max_message_bytes: self.number("max.message.bytes"),
            max_decompressed_message_bytes: self.number("max.decompressed.message.bytes"),
            flush_messages: self.number("flush.messages"),
            flush_ms: self.number("flush.ms"),
            file_delete_delay_ms: self.number("file.delete.delay.ms"),
            cleanup: CleanupPolicy { delete: has("delete"), compact: has("compact") },
            delete_retention_ms: self.number("delete.retention.ms"),
            min_cleanable_dirty_ratio: self.fraction("min.cleanable.dirty.ratio"),
            min_compaction_lag_ms: self.number("min.compaction.lag.ms"),
            max_compaction_lag_ms: self.number("max.compaction.lag.ms"),
            internal: false,
            defers_compaction: false,
            first_own_epoch: LeaderEpoch::NONE,
            preallocate: self.flag("preallocate"),
            timestamp_type: match &*self.text("message.timestamp.type") {
                "LogAppendTime" => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            timestamp_before_max_ms: self.number("message.timestamp.before.max.ms"),
            timestamp_after_max_ms: self.number("message.timestamp.after.max.ms"),
            compression: self.compression(),
            compression_level: self.compression_level(),
        };
        TopicConfig {
            log,
            copying,
            is_relayed: false,
            link: None,
            dropped: Vec::new(),
            schema_rules: SchemaRules::read(|name| self.topic.contains_key(name).then(|| self.text(name).into_owned())),
            min_insync_replicas: self.min_insync_replicas(),
            leader_throttled: ThrottledReplicas::parse(&self.text("leader.replication.throttled.replicas")),
            follower_throttled: ThrottledReplicas::parse(&self.text("follower.replication.throttled.replicas")),
        }
    }

    fn min_insync_replicas(&self) -> usize {
        self.number("min.insync.replicas")
    }

    /// LZ4 and snappy have no configurable level.
    fn compression_level(&self) -> Option<i32> {
        match &*self.text("compression.type") {
            "gzip" => Some(self.number("compression.gzip.level")).filter(|level| *level != -1),
            "zstd" => Some(self.number("compression.zstd.level")),
            _ => None,
        }
    }

    fn compression(&self) -> CompressionType {
        match &*self.text("compression.type") {
            "uncompressed" => CompressionType::Codec(Codec::None),
            "gzip" => CompressionType::Codec(Codec::Gzip),
            "snappy" => CompressionType::Codec(Codec::Snappy),
            "lz4" => CompressionType::Codec(Codec::Lz4),
            "zstd" => CompressionType::Codec(Codec::Zstd),
            _ => CompressionType::Producer,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Settings;
    use super::*;

    fn config(pairs: &[(&str, &str)]) -> TopicConfig {
        let settings = Settings::default();
        let none = ResourceConfigs::new();
        let topic = pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        TopicConfig::new(Layers { broker: &none, cluster: &none, settings: &settings }, &topic)
    }

    #[test]
    fn a_topic_without_settings_has_the_logs_defaults() {
        assert_eq!(config(&[]).log, LogConfig::default());
    }

    #[test]
    fn both_policies_may_hold() {
        let both = config(&[("cleanup.policy", "compact, delete")]).log.cleanup;
        assert_eq!(both, CleanupPolicy { delete: true, compact: true });
    }

    #[test]
    fn a_codec_is_taken_by_its_name() {
        let log = config(&[("compression.type", "zstd")]).log;
        assert_eq!(log.compression, CompressionType::Codec(Codec::Zstd));
    }

    #[test]
    fn only_the_level_of_the_topics_codec_counts() {
        let levels = [("compression.zstd.level", "19"), ("compression.gzip.level", "9")];
        let level = |codec| config(&[levels[0], levels[1], ("compression.type", codec)]).log.compression_level;
        assert_eq!([level("zstd"), level("gzip"), level("lz4"), level("producer")], [Some(19), Some(9), None, None]);
        assert_eq!(config(&[("compression.type", "gzip")]).log.compression_level, None);
    }
}
