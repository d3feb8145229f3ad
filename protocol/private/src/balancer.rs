//! The state of the balancer of a fixed cluster, and the removal of pins.

use serde::{Deserialize, Serialize};
use weir_protocol::ids::{BrokerId, TopicPartition};

use crate::Question;
use crate::numbers::PrivateApi;

/// The most pinned partitions that a [`Status`] names.
pub const MAX_LISTED_PINS: usize = 1_000;

/// Asks any broker for the balancer's state.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct DescribeBalancer {}

impl Question for DescribeBalancer {
    const API: PrivateApi = PrivateApi::Balancer;
    type Answer = Status;
}

/// Lets the balancer move partitions that an operator has placed. The answer is the number of removed pins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unpin {
    /// The partitions; `None` for all.
    pub partitions: Option<Vec<TopicPartition>>,
}

impl Question for Unpin {
    const API: PrivateApi = PrivateApi::Unpin;
    type Answer = usize;
}

/// The answer to [`DescribeBalancer`], and the JSON of `weir cluster balancer`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// The balancer's activity.
    pub state: State,
    /// The reason for that state.
    pub reason: String,
    /// The number of its moves that are under way.
    pub moving_partitions: usize,
    /// The balancer's moves that are under way.
    pub moving: Vec<Moving>,
    /// The number of its planned moves that have not begun.
    pub waiting_partitions: usize,
    /// The number of pinned partitions.
    pub pinned_partitions: usize,
    /// The first of them.
    pub pinned: Vec<String>,
    /// Work that the balancer cannot do, each with its remedy.
    pub problems: Vec<String>,
    /// The active controller's last decisions, oldest first.
    pub decisions: Vec<Decision>,
}

/// A move of the balancer that is under way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moving {
    /// The partition.
    pub partition: TopicPartition,
    /// Its replicas before the move, the preferred leader first.
    pub from: Vec<BrokerId>,
}

/// The balancer's activity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// It is switched off.
    #[default]
    Off,
    /// It starts no move until the cluster has recovered.
    Paused,
    /// It measures the load before it decides.
    Watching,
    /// It moves replicas or leaderships.
    Moving,
    /// It has found no move to make.
    Idle,
}

impl State {
    /// Its name in JSON and in text.
    pub fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Paused => "paused",
            Self::Watching => "watching",
            Self::Moving => "moving",
            Self::Idle => "idle",
        }
    }
}

/// A change that the cluster has decided on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// Its time, in milliseconds since 1970.
    pub time_ms: i64,
    /// The change.
    pub change: String,
    /// The reason.
    pub reason: String,
}
