//! Serverless mode: the number of brokers, their capacity, and where they come from. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::{Boolean, Int, List, Long, OneOf};
use super::super::definition::Update::{ClusterWide, ReadOnly};
use super::row::{MAX_INT, MAX_LONG, key};

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("serverless.broker.bytes.in", Long(1, MAX_LONG), Some("50000000"), ClusterWide,
        "Capacity of a broker for writes, those of its followers' replicas included, in bytes per second."),
    key("serverless.broker.bytes.out", Long(1, MAX_LONG), Some("100000000"), ClusterWide,
        "Capacity of a broker for consumers, in bytes per second."),
    key("serverless.broker.cpu.percent", Int(1, MAX_INT), Some("400"), ClusterWide,
        "CPU capacity of a broker, in percent of one core."),
    key("serverless.broker.id.base", Int(1, 1_000_000_000), Some("5000"), ReadOnly,
        "Lowest node.id of the brokers that the cluster adds by itself."),
    key("serverless.broker.lost.ms", Long(1_000, MAX_LONG), Some("300000"), ClusterWide,
        "Time after which an added broker that is not in service is replaced, in milliseconds."),
    key("serverless.broker.replicas", Int(1, MAX_INT), Some("4000"), ClusterWide,
        "Capacity of a broker for replicas of partitions."),
    key("serverless.broker.requests", Int(1, MAX_INT), Some("20000"), ClusterWide,
        "Capacity of a broker for requests, per second."),
    key("serverless.brokers.max", Int(1, 1_000), Some("16"), ClusterWide,
        "Ceiling: the maximum number of brokers in the cluster, those that an operator started included."),
    key("serverless.brokers.min", Int(1, 1_000), Some("1"), ClusterWide,
        "Floor: the minimum number of brokers in the cluster, those that an operator started included."),
    key("serverless.enable", Boolean, Some("false"), ReadOnly,
        "Whether the cluster adds and removes brokers by itself. `weir serve --mode serverless` sets it."),
    key("serverless.headroom.percent", Int(0, 90), Some("15"), ClusterWide,
        "Share of the brokers' capacity that is kept free, in percent."),
    key("serverless.move.bytes.per.second", Long(1, MAX_LONG), Some("250000000"), ClusterWide,
        "Maximum rate at which a broker sends, and at which it fetches, partitions that move, unless the keys of Kafka's \
         replication throttle are set."),
    key("serverless.port.base", Int(0, 65_535), Some("0"), ReadOnly,
        "First of ten ports for each added broker: one for metrics, then one for each listener, and the last for web.listener. \
         With 0, listeners take free ports, and added brokers serve no HTTP."),
    key("serverless.provisioner", OneOf(&["process", "docker", "kubernetes", "webhook"]), Some("process"), ReadOnly,
        "Source of added brokers. `weir serve --provisioner` sets it."),
    key("serverless.scale.in.after.ms", Long(1_000, 86_400_000), Some("600000"), ClusterWide,
        "Time for which a broker stays after the load last needed it, in milliseconds."),
    key("serverless.schedule", List, Some(""), ClusterWide,
        "Higher floors for times of the week in UTC, as mon-fri 08:00-18:00=4,sat 22:00-02:00=2."),
    key("serverless.sleep.after.ms", Long(1_000, MAX_LONG), Some("60000"), ClusterWide,
        "Time without produced or consumed records after which the cluster shrinks to its floor, in milliseconds. It \
         doubles, up to serverless.scale.in.after.ms, while traffic keeps coming back."),
    key("serverless.zones", List, Some(""), ClusterWide,
        "Zones for added brokers; by default those of the brokers that an operator started."),
];
