//! The zones of clients, the path between zones, and the prices behind `weir cluster cost`. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::{self, Double, List, NonEmptyString, OneOf};
use super::super::definition::Update::{ClusterWide, ReadOnly};
use super::row::key;

const PRICE: Kind = Double(0.0, 1e6);

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("cost.bucket.reads.per.million", PRICE, Some("0.4"), ClusterWide,
        "Price of a million GET requests to the bucket."),
    key("cost.bucket.writes.per.million", PRICE, Some("5.0"), ClusterWide,
        "Price of a million PUT or LIST requests to the bucket."),
    key("cost.cross.zone.per.gib", PRICE, Some("0.02"), ClusterWide,
        "Price of a GiB between two zones, for sender and receiver together."),
    key("cost.currency", NonEmptyString, Some("USD"), ClusterWide,
        "Currency of the prices, as weir cluster cost and the console name it."),
    key("default.replication.path", OneOf(&["direct", "bucket"]), Some("direct"), ClusterWide,
        "Value of replication.path that a new topic gets, unless the request sets it or the name begins with an underscore."),
    key("listener.zone.map", List, Some(""), ReadOnly,
        "Zone of the clients of each listener, as NAME:zone, unless a client names its own."),
];
