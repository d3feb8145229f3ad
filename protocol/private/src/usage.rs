//! The usage of a cluster in serverless mode, in JSON: the records of `USAGE_TOPIC`, and the bodies of
//! [`PrivateApi::Usage`](crate::numbers::PrivateApi::Usage).
//!
//! Programs bill from the records, so fields may be added, but never renamed or removed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;

/// The version of the bodies. A request has an empty one.
pub const VERSION: i16 = 0;

/// The usage of one topic on one broker in one interval: the traffic of a principal, or else the topic's partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UsageRecord {
    /// The broker's id.
    pub broker: i32,
    /// The start of the interval, in milliseconds since 1970.
    pub start_ms: i64,
    /// Its end, which is the start of the broker's next interval.
    pub end_ms: i64,
    /// The clients' principal; `None` in a record of partitions.
    pub principal: Option<String>,
    /// The topic's name.
    pub topic: String,
    /// Bytes of the batches that were appended.
    pub bytes_in: u64,
    /// Bytes of the batches that were sent to consumers.
    pub bytes_out: u64,
    /// Time for which the broker led the topic's partitions, added up.
    pub partition_ms: u64,
    /// Bytes of the logs that it led at the end of the interval.
    pub stored_bytes: u64,
    /// The bytes of the logs that it led, multiplied by the time for which it did.
    pub stored_byte_seconds: u64,
}

/// The key of a record: `WRITER:SEQUENCE`. A record that was written twice has the same key twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UsageKey<'a> {
    /// Names one run of one broker.
    pub writer: &'a str,
    /// Counts the writer's records. Their first copies are in this order.
    pub sequence: u64,
}

impl<'a> UsageKey<'a> {
    /// Reads a key.
    pub fn parse(key: &'a [u8]) -> Option<Self> {
        let (writer, sequence) = std::str::from_utf8(key).ok()?.rsplit_once(':')?;
        Some(Self { writer, sequence: sequence.parse().ok()? })
    }
}

impl std::fmt::Display for UsageKey<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.writer, self.sequence)
    }
}

/// A broker's answer to the question about its present use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UsageResponse {
    /// The use.
    Use(PresentUse),
    /// The broker is not in serverless mode.
    NotServerless,
    /// The client lacks DescribeConfigs on the cluster.
    Refused(ErrorCode),
}

/// The use of the limits on one broker, in about the last second.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PresentUse {
    /// The limits of the cluster, by key.
    pub limits: BTreeMap<String, LimitUse>,
    /// The principals that use the broker, or that were held back lately.
    pub tenants: BTreeMap<String, TenantUse>,
}

/// One limit and its use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LimitUse {
    /// The limit; `None` for none.
    pub limit: Option<u64>,
    /// The use, if the broker knows it.
    pub used: Option<u64>,
    /// Whether the use of the cluster is the sum of its brokers' figures. Otherwise it is the largest.
    pub adds_up: bool,
}

/// The use of one principal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TenantUse {
    /// Its own limits and their use, by the name of the quota.
    pub quotas: BTreeMap<String, LimitUse>,
    /// The limits and quotas that have held it back in the last seconds.
    pub throttled_by: Vec<String>,
}
