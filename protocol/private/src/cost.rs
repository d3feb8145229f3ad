//! The bytes that one broker has exchanged with other zones, its requests to the bucket, and the prices of both.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::Question;
use crate::numbers::PrivateApi;

/// Asks for a broker's measurement. Needs Describe on the cluster.
#[derive(Debug, Serialize, Deserialize)]
pub struct DescribeCost {}

impl Question for DescribeCost {
    const API: PrivateApi = PrivateApi::Cost;
    type Answer = Measurement;
}

/// The answer. No byte is in the answers of two brokers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Measurement {
    /// The broker's zone. Without one it has no flows.
    pub zone: Option<Arc<str>>,
    /// The zones of all registered brokers.
    pub zones: Vec<Arc<str>>,
    /// The length of the measurement, which ends now.
    pub window_ms: u64,
    /// The bytes of each flow.
    pub flows: Vec<(Flow, u64)>,
    /// The topics of the flows that have `replication.path=bucket` now.
    #[serde(default)]
    pub relayed_topics: BTreeSet<Arc<str>>,
    /// `None` without a bucket, and for one that is a directory.
    pub requests: Option<BucketRequests>,
    /// The broker's settings `cost.*`.
    pub prices: Prices,
}

/// Record batches that have crossed zones, or may have.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Flow {
    /// The reason for the traffic.
    pub cause: Cause,
    /// Whether the zone of the other side is known, so that all bytes have crossed.
    pub is_certain: bool,
    /// `None` for topics beyond a broker's limit, and those that the asker may not describe.
    pub topic: Option<Arc<str>>,
    /// `None` for replication, and for clients beyond a broker's limit.
    pub client: Option<Arc<Party>>,
}

/// A reason for traffic between zones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// Followers fetch from leaders.
    Replication,
    /// Applications write.
    Producers,
    /// Applications read.
    Consumers,
    /// A node writes or reads, as for a delivery or a request over HTTP.
    Services,
}

impl Cause {
    /// Every cause, in the order of their numbers.
    pub const ALL: [Self; 4] = [Self::Replication, Self::Producers, Self::Consumers, Self::Services];

    /// The name in metrics and reports.
    pub fn name(self) -> &'static str {
        ["replication", "producers", "consumers", "services"][self as usize]
    }
}

/// The client of a flow.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Party {
    /// The start of its `client.id`.
    pub client_id: String,
    /// The name of its user.
    pub user: String,
    /// The zone that it names, whether or not a broker is there.
    pub zone: Option<Arc<str>>,
    /// Its requests.
    pub via: Via,
}

/// The requests by which a client moves records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Via {
    /// Produce.
    Produce,
    /// Fetch without a `client.rack` that a broker has.
    Fetch,
    /// Fetch with such a `client.rack`.
    FetchWithRack,
    /// ShareFetch.
    ShareFetch,
}

/// Numbers of requests to the bucket, by the classes in which stores charge them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketRequests {
    /// Uploads and listings.
    pub writes: u64,
    /// Downloads.
    pub reads: u64,
}

/// The prices of a cloud.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Prices {
    /// The name of their currency.
    pub currency: String,
    /// For 2³⁰ bytes between two zones, both sides together.
    pub cross_zone_per_gib: f64,
    /// For a million uploads or listings.
    pub writes_per_million: f64,
    /// For a million downloads.
    pub reads_per_million: f64,
}
