//! The balancer of a fixed cluster. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::{Int, Long, OneOf};
use super::super::definition::Update::ClusterWide;
use super::row::{MAX_LONG, key};

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("balancer.broker.lost.ms", Long(-1, MAX_LONG), Some("1800000"), ClusterWide,
        "Time out of service after which the balancer rebuilds a broker's replicas on other brokers, in milliseconds; -1 for \
         never."),
    key("balancer.disk.max.percent", Int(20, 99), Some("80"), ClusterWide,
        "Share of their disk space that a broker's logs may take before the balancer moves replicas away, in percent."),
    key("balancer.enable", OneOf(&["true", "false", "if-new"]), Some("false"), ClusterWide,
        "Whether a fixed cluster moves replicas by itself. With if-new, it does only if it had this value at its first start."),
    key("balancer.interval.ms", Long(1_000, 86_400_000), Some("60000"), ClusterWide,
        "Time between the balancer's plans, and from a broker's start or stop to the next plan, in milliseconds."),
    key("balancer.move.bytes.per.second", Long(1, MAX_LONG), Some("50000000"), ClusterWide,
        "Maximum rate at which a broker sends, and at which it fetches, the replicas that the balancer moves, unless the keys \
         of Kafka's replication throttle are set."),
];
