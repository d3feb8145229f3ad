//! The effect that the loss of one zone would have on a topic, as far as the protocol's answers tell.

use weir_client::{Metadata, PartitionMetadata, TopicMetadata};
use weir_controller::zones::{ZoneRisk, Zones};

use crate::setting::{ConfigSource, Setting};

/// The number of replicas that must be in sync for a write with acks=all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MinInsyncReplicas {
    /// The value of the setting.
    pub count: usize,
    /// Whether it was not set at run time. A default is lowered below the number of replicas, but not below 1.
    is_default: bool,
}

/// Reads `min.insync.replicas` from a topic's settings.
pub fn min_insync_replicas(settings: &[Setting]) -> MinInsyncReplicas {
    let setting = settings.iter().find(|it| it.name == "min.insync.replicas");
    let count = setting.and_then(|it| it.value.as_ref()?.parse().ok()).unwrap_or(1);
    let runtime_sources = [ConfigSource::Topic, ConfigSource::Broker, ConfigSource::Cluster];
    MinInsyncReplicas { count, is_default: setting.is_none_or(|it| !runtime_sources.contains(&it.source)) }
}

/// The worst effect that the loss of one zone can have on the topic. Partitions with replicas on brokers that are away
/// are left out, because the zones of those brokers are unknown.
pub fn zone_risk(metadata: &Metadata, topic: &TopicMetadata, required: MinInsyncReplicas) -> Option<ZoneRisk> {
    let zones = Zones::new(metadata.brokers.values().map(|broker| broker.rack.as_deref()));
    let risk = |partition: &PartitionMetadata| {
        let zone = |id| metadata.brokers.get(id).map(|broker| broker.rack.as_deref());
        let replicas = partition.replicas.iter().map(zone).collect::<Option<Vec<_>>>()?;
        zones.risk(&replicas, required.of(replicas.len()))
    };
    topic.partitions.values().filter_map(risk).max()
}

impl MinInsyncReplicas {
    /// The number for a partition with this many replicas. Brokers never ask for more than there are (Kafka:
    /// `effectiveMinIsr`).
    pub fn of(self, replicas: usize) -> usize {
        let most = if self.is_default { replicas.saturating_sub(1) } else { replicas };
        self.count.min(most).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_never_asks_for_every_replica_and_what_was_set_for_no_more_than_there_are() {
        let required = |is_default| MinInsyncReplicas { count: 2, is_default };
        assert_eq!([required(true).of(1), required(true).of(2), required(true).of(3)], [1, 1, 2]);
        assert_eq!([required(false).of(1), required(false).of(2), required(false).of(3)], [1, 2, 2]);
    }
}
