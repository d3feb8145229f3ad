//! The APIs that tell clients where the partitions of topics are.

pub(super) mod describe_topic_partitions;
pub(super) mod metadata;
pub(super) mod names;
