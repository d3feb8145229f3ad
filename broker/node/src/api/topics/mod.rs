//! The APIs that describe and change topics, and place their replicas on brokers and disks.

pub(super) mod alter_partition_reassignments;
pub(super) mod alter_replica_log_dirs;
pub(super) mod create_partitions;
pub(super) mod create_topics;
pub(super) mod delete_topics;
pub(super) mod describe_log_dirs;
pub(super) mod elect_leaders;
pub(super) mod list_partition_reassignments;
mod log_cleaning;
pub(super) mod topic_figures;
