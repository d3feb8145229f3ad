//! Serverless mode: the limits of the cluster, and the records of its usage. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::Long;
use super::super::definition::Update::{ClusterWide, ReadOnly};
use super::row::{MAX_LONG, key};

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("serverless.limit.cluster.bytes.in", Long(-1, MAX_LONG), Some("200000000"), ClusterWide,
        "Limit of the records that producers send to the cluster, in bytes per second; -1 for none."),
    key("serverless.limit.cluster.bytes.out", Long(-1, MAX_LONG), Some("400000000"), ClusterWide,
        "Limit of the records that consumers get from the cluster, in bytes per second; -1 for none."),
    key("serverless.limit.connections", Long(-1, MAX_LONG), Some("30000"), ClusterWide,
        "Limit of the connections of clients to the cluster; -1 for none."),
    key("serverless.limit.groups", Long(-1, MAX_LONG), Some("10000"), ClusterWide,
        "Limit of the groups in the cluster; -1 for none."),
    key("serverless.limit.partition.bytes.in", Long(-1, MAX_LONG), Some("5000000"), ClusterWide,
        "Limit of the records that producers send to one partition, in bytes per second; -1 for none."),
    key("serverless.limit.partition.bytes.out", Long(-1, MAX_LONG), Some("10000000"), ClusterWide,
        "Limit of the records that consumers get from one replica of a partition, in bytes per second; -1 for none."),
    key("serverless.limit.partition.mutations", Long(-1, MAX_LONG), Some("10000"), ClusterWide,
        "Limit of the partitions that clients create or delete in five minutes; -1 for none."),
    key("serverless.limit.partitions", Long(-1, MAX_LONG), Some("50000"), ClusterWide,
        "Limit of the partitions in the cluster, without those of internal topics; -1 for none."),
    key("serverless.limit.requests", Long(-1, MAX_LONG), Some("150000"), ClusterWide,
        "Limit of the requests of clients to the cluster, per second; -1 for none."),
    key("serverless.usage.interval.ms", Long(100, 3_600_000), Some("60000"), ReadOnly,
        "Time that a record of usage covers, in milliseconds."),
];
