//! The configuration keys of a topic, and the broker keys that supply their defaults.

use weir_client::host::REGISTRY_FORMAT_KEY;
use weir_controller::autoscale::MAX_PARTITIONS;

use super::broker_keys::why::LZ4;
use super::definition::Kind::{
    self, Boolean, Double, Int, IntOr, ListOf, Long, OneOf, OneOfAnyCase, ThrottledReplicas,
};
use super::definition::{Definition, Update};
use super::validation::{MODES, STRATEGIES, STRATEGY_CLASSES};

/// A topic key.
#[derive(Debug)]
pub struct TopicKey {
    /// The key itself.
    pub definition: Definition,
    /// Broker keys that supply the value if the topic does not set it; the first one that is set wins. A key in a
    /// coarser unit has the factor to this key's unit.
    pub synonyms: &'static [(&'static str, i64)],
}

impl TopicKey {
    const fn without_effect(mut self, why: &'static str) -> Self {
        self.definition = self.definition.without_effect(why);
        self
    }
}

const fn key(
    name: &'static str,
    kind: Kind,
    default: &'static str,
    synonyms: &'static [(&'static str, i64)],
    doc: &'static str,
) -> TopicKey {
    TopicKey { definition: Definition::new(name, kind, Some(default), Update::ClusterWide, doc), synonyms }
}

const MAX_INT: i64 = i32::MAX as i64;
const MAX_LONG: i64 = i64::MAX;
/// The smallest `segment.bytes`.
pub(super) const MIN_SEGMENT_BYTES: i64 = 1024 * 1024;
const MS_PER_MINUTE: i64 = 60_000;
const MS_PER_HOUR: i64 = 3_600_000;

/// The codecs that `compression.type` takes.
const COMPRESSION_TYPES: &[&str] = &["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"];

/// Every topic key, by name.
#[rustfmt::skip]
pub static TOPIC_KEYS: &[TopicKey] = &[
    key("cleanup.policy", ListOf(&["compact", "delete"]), "delete", &[("log.cleanup.policy", 1)],
        "Treatment of old data: delete removes segments past retention, compact keeps the last record of each key; both can be set."),
    key("compression.gzip.level", IntOr(-1, 1, 9), "-1", &[("compression.gzip.level", 1)],
        "Gzip level for batches that the broker compresses: 1 is fast, 9 is small, -1 is the codec's default."),
    key("compression.lz4.level", Int(1, 17), "9", &[("compression.lz4.level", 1)],
        "LZ4 level for batches that the broker compresses.").without_effect(LZ4),
    key("compression.type", OneOf(COMPRESSION_TYPES), "producer", &[("compression.type", 1)],
        "Codec in which batches are stored; producer keeps the producer's."),
    key("compression.zstd.level", Int(-131072, 22), "3", &[("compression.zstd.level", 1)],
        "Zstd level for batches that the broker compresses; higher levels are smaller and slower."),
    key("delete.retention.ms", Long(0, MAX_LONG), "86400000", &[("log.cleaner.delete.retention.ms", 1)],
        "Minimum time for which a compacted topic keeps tombstones, in milliseconds."),
    key("errors.deadletterqueue.group.enable", Boolean, "false", &[],
        "Whether share groups can use this topic as their dead-letter topic."),
    key("file.delete.delay.ms", Long(0, MAX_LONG), "60000", &[("log.segment.delete.delay.ms", 1)],
        "Time before the file of a deleted segment is removed, in milliseconds."),
    key("flush.messages", Long(1, MAX_LONG), "9223372036854775807", &[("log.flush.interval.messages", 1)],
        "Number of records that can be appended before a flush to disk. With 1, a record is acknowledged once it is flushed."),
    key("flush.ms", Long(0, MAX_LONG), "9223372036854775807", &[("log.flush.interval.ms", 1), ("log.flush.scheduler.interval.ms", 1)],
        "Maximum time before a record is flushed to disk, in milliseconds."),
    key("follower.replication.throttled.replicas", ThrottledReplicas, "", &[],
        "Replicas whose fetches are throttled on the follower while they catch up: partition:broker pairs, or *."),
    key("index.interval.bytes", Int(0, MAX_INT), "4096", &[("log.index.interval.bytes", 1)],
        "Size of log between two entries of the offset index, in bytes."),
    key("leader.replication.throttled.replicas", ThrottledReplicas, "", &[],
        "Replicas whose fetches are throttled on the leader while they catch up: partition:broker pairs, or *."),
    key("local.retention.bytes", Long(-2, MAX_LONG), "-2", &[("log.local.retention.bytes", 1)],
        "Size that a tiered partition keeps locally, in bytes; -2 follows retention.bytes."),
    key("local.retention.ms", Long(-2, MAX_LONG), "-2", &[("log.local.retention.ms", 1)],
        "Time for which a tiered partition keeps data locally, in milliseconds; -2 follows retention.ms."),
    key("max.compaction.lag.ms", Long(1, MAX_LONG), "9223372036854775807", &[("log.cleaner.max.compaction.lag.ms", 1)],
        "Maximum time until a record is compacted, however little of the log is dirty, in milliseconds."),
    key("max.decompressed.message.bytes", Int(1, 2147483639), "2147483639", &[("max.decompressed.message.bytes", 1)],
        "Maximum size of a record in a compressed batch that a producer sends, decompressed, in bytes."),
    key("max.message.bytes", Int(0, MAX_INT), "1048588", &[("message.max.bytes", 1)],
        "Maximum size of a batch as the producer sends it, in bytes. Decompressed, it can have 64 times that, at least 64 MiB and at most \
         512 MiB."),
    key("message.timestamp.after.max.ms", Long(0, MAX_LONG), "3600000", &[("log.message.timestamp.after.max.ms", 1)],
        "Maximum time by which a timestamp may be ahead of the broker's clock, in milliseconds."),
    key("message.timestamp.before.max.ms", Long(0, MAX_LONG), "9223372036854775807", &[("log.message.timestamp.before.max.ms", 1)],
        "Maximum time by which a timestamp may be behind the broker's clock, in milliseconds."),
    key("message.timestamp.type", OneOf(&["CreateTime", "LogAppendTime"]), "CreateTime", &[("log.message.timestamp.type", 1)],
        "Timestamp of records: the producer's, or the time of the append."),
    key("min.cleanable.dirty.ratio", Double(0.0, 1.0), "0.5", &[("log.cleaner.min.cleanable.ratio", 1)],
        "Fraction of a compacted log that must be dirty before it is cleaned."),
    key("min.compaction.lag.ms", Long(0, MAX_LONG), "0", &[("log.cleaner.min.compaction.lag.ms", 1)],
        "Minimum time until a record is compacted, in milliseconds."),
    key("min.insync.replicas", Int(1, MAX_INT), "1", &[("min.insync.replicas", 1)],
        "Number of replicas that must be in sync for writes with acks=all. If it is set nowhere, 2 for three replicas in a cluster with several controllers."),
    key("preallocate", Boolean, "false", &[("log.preallocate", 1)],
        "Whether the file of a new segment is allocated at its full size."),
    key("remote.copy.lag.bytes", Long(-1, MAX_LONG), "-1", &[("log.remote.copy.lag.bytes", 1)],
        "Size of newer data at which records are uploaded to the bucket, in bytes; -1 follows local.retention.bytes."),
    key("remote.copy.lag.ms", Long(-1, MAX_LONG), "0", &[("log.remote.copy.lag.ms", 1)],
        "Age at which records are uploaded to the bucket, in milliseconds; -1 follows local.retention.ms."),
    key("remote.log.copy.disable", Boolean, "false", &[],
        "Whether the topic's uploads are stopped. Its records in the bucket stay readable."),
    key("remote.log.delete.on.disable", Boolean, "false", &[],
        "Whether tiering can be switched off, which deletes the topic's records in the bucket."),
    key("remote.storage.enable", Boolean, "false", &[],
        "Whether the topic is tiered: its records are uploaded to the bucket, and leave the disks after the local retention."),
    key("retention.bytes", Long(-1, MAX_LONG), "-1", &[("log.retention.bytes", 1)],
        "Size of a partition above which its oldest segments are deleted, in bytes; -1 means no limit."),
    key("retention.ms", Long(-1, MAX_LONG), "604800000",
        &[("log.retention.ms", 1), ("log.retention.minutes", MS_PER_MINUTE), ("log.retention.hours", MS_PER_HOUR)],
        "Age at which segments are deleted, in milliseconds; -1 means no limit."),
    key("segment.bytes", Int(MIN_SEGMENT_BYTES, MAX_INT), "1073741824", &[("log.segment.bytes", 1)],
        "Maximum size of a segment, in bytes."),
    key("segment.index.bytes", Int(4, MAX_INT), "10485760", &[("log.index.size.max.bytes", 1)],
        "Size of an index file at which its segment is closed, in bytes."),
    key("segment.jitter.ms", Long(0, MAX_LONG), "0", &[("log.roll.jitter.ms", 1), ("log.roll.jitter.hours", MS_PER_HOUR)],
        "Maximum random time that is subtracted from segment.ms, so that partitions do not close segments together, in milliseconds."),
    key("segment.ms", Long(1, MAX_LONG), "604800000", &[("log.roll.ms", 1), ("log.roll.hours", MS_PER_HOUR)],
        "Age at which a segment is closed even if it is not full, in milliseconds."),
    key("unclean.leader.election.enable", Boolean, "false", &[("unclean.leader.election.enable", 1)],
        "Whether a replica that is not in sync can be elected if no other can. Acknowledged records can be lost."),
];

/// Keys that Kafka lacks. They are listed only if they are set, so that tools do not copy them to Kafka.
#[rustfmt::skip]
pub static UNLISTED_TOPIC_KEYS: &[TopicKey] = &[
    key("backup.enable", Boolean, "true", &[],
        "Whether backups copy the topic's records. If it is not set, bucket.backup.all.topics decides."),
    key("confluent.key.schema.validation", Boolean, "false", &[],
        "Confluent's key: true means schema.validation.key=id, unless that key is set."),
    key("confluent.key.subject.name.strategy", OneOf(STRATEGY_CLASSES), "TopicNameStrategy", &[],
        "Confluent's name for schema.validation.key.strategy."),
    key("confluent.schema.validation.context.name", Kind::String, "default", &[],
        "Confluent's name for schema.validation.context."),
    key("confluent.value.schema.validation", Boolean, "false", &[],
        "Confluent's key: true means schema.validation.value=id, unless that key is set."),
    key("confluent.value.subject.name.strategy", OneOf(STRATEGY_CLASSES), "TopicNameStrategy", &[],
        "Confluent's name for schema.validation.value.strategy."),
    key(MAX_PARTITIONS, Int(0, MAX_INT), "0", &[],
        "In serverless mode, the number of partitions up to which the topic grows while it is hot. Keys then change their partition."),
    key("redpanda.key.schema.id.validation", Boolean, "false", &[],
        "Redpanda's key: true means schema.validation.key=id, unless that key is set."),
    key("redpanda.key.subject.name.strategy", OneOf(STRATEGY_CLASSES), "TopicNameStrategy", &[],
        "Redpanda's name for schema.validation.key.strategy."),
    key("redpanda.value.schema.id.validation", Boolean, "false", &[],
        "Redpanda's key: true means schema.validation.value=id, unless that key is set."),
    key("redpanda.value.subject.name.strategy", OneOf(STRATEGY_CLASSES), "TopicNameStrategy", &[],
        "Redpanda's name for schema.validation.value.strategy."),
    key("remote.log.msk.disable.policy", OneOfAnyCase(&["None", "Delete"]), "None", &[],
        "Amazon MSK's key: Delete means the same as remote.log.delete.on.disable=true."),
    key("replication.path", OneOf(&["direct", "bucket"]), "direct", &[],
        "Path of records between zones. bucket avoids the charge for traffic between zones, and makes writes wait for the store."),
    key("schema.key.subject", Kind::String, "", &[],
        "Like schema.value.subject, for keys."),
    key(REGISTRY_FORMAT_KEY, Int(0, MAX_INT), "0", &[],
        "Set by Weir's schema registry on a _schemas that it has created: the version of the topic's format."),
    key("schema.validation.context", Kind::String, "default", &[],
        "Context of the schema registry in which the schemas of records are looked up, also those of existing ones."),
    key("schema.validation.key", OneOf(MODES), "off", &[],
        "Validation of each record's key. id rejects a schema that is not in its subject. payload also rejects bytes that do not decode. count counts both cases and rejects nothing."),
    key("schema.validation.key.strategy", OneOf(STRATEGIES), "TopicNameStrategy", &[],
        "Subject that must have the schema of a key: TOPIC-key, the record's full name, or TOPIC- and that name."),
    key("schema.validation.value", OneOf(MODES), "off", &[],
        "Validation of each record's value. id rejects a schema that is not in its subject. payload also rejects bytes that do not decode. count counts both cases and rejects nothing."),
    key("schema.validation.value.strategy", OneOf(STRATEGIES), "TopicNameStrategy", &[],
        "Subject that must have the schema of a value: TOPIC-value, the record's full name, or TOPIC- and that name."),
    key("schema.value.subject", Kind::String, "", &[],
        "Subject of values that have no schema id, such as plain JSON: SUBJECT[:VERSION][#MESSAGE]. They are decoded and validated with its newest version that fits."),
    key("serverless.retention.min.ms", Long(-1, MAX_LONG), "-1", &[],
        "In serverless mode, the age at which segments are deleted on a broker whose disk runs full, in milliseconds; -1 means \
         never before retention.ms."),
];

/// The topic key of that name.
pub fn topic_key(name: &str) -> Option<&'static TopicKey> {
    let listed = TOPIC_KEYS.binary_search_by(|key| key.definition.name.cmp(name)).ok().map(|found| &TOPIC_KEYS[found]);
    listed.or_else(|| UNLISTED_TOPIC_KEYS.iter().find(|key| key.definition.name == name))
}

#[cfg(test)]
mod tests {
    use super::super::broker_keys::broker_key;
    use super::*;

    #[test]
    fn keys_are_sorted_by_name() {
        assert!(TOPIC_KEYS.is_sorted_by_key(|key| key.definition.name));
    }

    #[test]
    fn every_default_passes_its_own_check_and_every_synonym_exists() {
        for key in TOPIC_KEYS.iter().chain(UNLISTED_TOPIC_KEYS) {
            assert!(key.definition.check(key.definition.default.unwrap()).is_ok(), "{}", key.definition.name);
            for (synonym, _) in key.synonyms {
                assert!(broker_key(synonym).is_some(), "{synonym}");
            }
        }
    }
}
