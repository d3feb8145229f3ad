//! The brokers that the cluster has added by itself, and the stage of each.
//!
//! ```text
//! (none) ─► serving ◄─► leaving ─► retired ─► (none)
//!   └──── not asked for ───┘
//! ```
//!
//! The fleet is a config of all brokers, such as `5000=serving,5001=leaving`: a build that does not know it keeps it,
//! and Kafka's tools show it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::{ConfigResource, MetadataImage};

/// The config that holds the fleet.
pub const FLEET: &str = "serverless.added.brokers";

/// The config that lists the brokers that are short of disk.
pub const SHORT_OF_DISK: &str = "serverless.brokers.short.of.disk";

/// The config that holds the [`StartingZones`].
pub const STARTING_ZONES: &str = "serverless.starting.zones";

/// The stage of an added broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// It is wanted, and is started whenever it does not run.
    Serving,
    /// Its replicas move away, and it is not chosen for new ones.
    Leaving,
    /// It has no replica and cannot get one, so its disk may be released. There is no way back.
    Retired,
}

/// The added brokers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fleet(pub BTreeMap<BrokerId, Stage>);

impl Fleet {
    /// The fleet in the metadata; empty outside of serverless mode.
    pub fn of(image: &MetadataImage) -> Self {
        let text = image.configs(&ConfigResource::default_broker()).and_then(|configs| configs.get(FLEET));
        text.map(|text| Self::parse(text)).unwrap_or_default()
    }

    /// Reads the value of the config.
    pub fn parse(text: &str) -> Self {
        let member = |entry: &str| {
            let (id, stage) = entry.split_once('=')?;
            let stage = [Stage::Serving, Stage::Leaving, Stage::Retired].into_iter().find(|it| it.name() == stage)?;
            Some((BrokerId(id.parse().ok()?), stage))
        };
        Self(text.split(',').filter_map(member).into_map())
    }

    /// The stage of a broker; `None` for one that an operator started.
    pub fn stage(&self, broker: BrokerId) -> Option<Stage> {
        self.0.get(&broker).copied()
    }

    /// Whether a broker is leaving or retired.
    pub fn is_departing(&self, broker: BrokerId) -> bool {
        self.stage(broker).is_some_and(|stage| stage != Stage::Serving)
    }

    /// The brokers that are leaving or retired, by id.
    pub fn departing(&self) -> impl Iterator<Item = BrokerId> {
        self.0.keys().copied().filter(|id| self.is_departing(*id))
    }

    /// The brokers in one stage, by id.
    pub fn in_stage(&self, stage: Stage) -> impl DoubleEndedIterator<Item = BrokerId> {
        self.0.iter().filter(move |(_, it)| **it == stage).map(|(id, _)| *id)
    }
}

/// The zones of the added brokers that have not registered yet, such as `5000=eu-west-1a,5001=eu-west-1b`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartingZones(pub BTreeMap<BrokerId, Arc<str>>);

impl StartingZones {
    /// The zones in the metadata.
    pub fn of(image: &MetadataImage) -> Self {
        let text = image.configs(&ConfigResource::default_broker()).and_then(|configs| configs.get(STARTING_ZONES));
        let member = |entry: &str| {
            let (id, zone) = entry.split_once('=')?;
            Some((BrokerId(id.parse().ok()?), Arc::from(zone.replace("%2C", ",").replace("%25", "%"))))
        };
        Self(text.into_iter().flat_map(|text| text.split(',')).filter_map(member).into_map())
    }
}

impl fmt::Display for StartingZones {
    /// Writes the value of the config. A `broker.rack` may contain commas, which are percent-encoded.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let escaped = |zone: &str| zone.replace('%', "%25").replace(',', "%2C");
        let members: Vec<_> = self.0.iter().map(|(id, zone)| format!("{id}={}", escaped(zone))).collect();
        f.write_str(&members.join(","))
    }
}

impl Stage {
    /// Its name in the config.
    pub fn name(self) -> &'static str {
        match self {
            Self::Serving => "serving",
            Self::Leaving => "leaving",
            Self::Retired => "retired",
        }
    }
}

impl fmt::Display for Fleet {
    /// Writes the value of the config.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members: Vec<_> = self.0.iter().map(|(id, stage)| format!("{id}={}", stage.name())).collect();
        f.write_str(&members.join(","))
    }
}
