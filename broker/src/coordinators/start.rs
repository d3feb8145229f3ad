//! The coordinators of a broker: each is made from the settings, over the partitions of its internal topic.

use std::fmt;
use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::sync::mpsc::UnboundedReceiver;
use weir_config::consumer_intervals::{ASSIGNMENT, HEARTBEAT, SESSION, heartbeat_within_session};
use weir_config::effective::NOTHING_SET;
use weir_config::group_settings::{GroupSettings, of_group};
use weir_config::in_metadata::layers;
use weir_config::{Key, Settings, TopicConfig, key};
use weir_controller::image::{ConfigResource, MetadataImage};
use weir_controller::record::ConfigResourceType;
use weir_coordinator::clock::SystemClock;
use weir_coordinator::group::{
    Assignor, ClusterView, ConsumerConfig, GroupConfig, GroupCoordinator, GroupTiming, GroupType, MigrationPolicy,
    StreamsSettings,
};
use weir_coordinator::transaction::shard::TransactionConfig;
use weir_coordinator::transaction::{Decided, TransactionCoordinator};
use weir_coordinator::{CONSUMER_OFFSETS, InternalTopic, TRANSACTION_STATE};
use weir_protocol::ids::BrokerId;
use weir_quorum::Controller;

use crate::coordinators::{Coordinators, PartitionLog};
use crate::partition::PartitionTable;
use crate::process::expiry_clock::ExpiryClock;

/// The coordinators of a broker.
pub struct Started {
    pub groups: Arc<GroupCoordinator>,
    pub transactions: TransactionCoordinator,
    /// The transactions that need markers.
    pub decisions: UnboundedReceiver<Decided>,
    pub coordinators: Arc<Coordinators>,
}

/// Makes all coordinators. They have no shards until the metadata makes this broker lead their partitions. `runtime`
/// runs their waits for replicas.
pub fn start(
    id: BrokerId,
    settings: &Settings,
    controller: &Arc<Controller>,
    partitions: &Arc<PartitionTable>,
    runtime: &Handle,
    clock: Arc<ExpiryClock>,
) -> Started {
    let log = |topic: &'static InternalTopic| {
        Arc::new(PartitionLog::new(topic, controller.clone(), partitions.clone(), runtime.clone()))
    };
    let offsets = log(CONSUMER_OFFSETS);
    let cluster = Arc::new(Cluster { id, settings: settings.clone(), controller: controller.clone(), clock });
    let groups = GroupCoordinator::in_cluster(group_config(settings), cluster, offsets.clone(), SystemClock::start());
    let states = log(TRANSACTION_STATE);
    let (transactions, decisions) =
        TransactionCoordinator::new(transaction_config(settings), states.clone(), SystemClock::start());
    let coordinators =
        Coordinators::new(vec![(groups.runtime().clone(), offsets), (transactions.runtime().clone(), states)]);
    Started { groups: Arc::new(groups), transactions, decisions, coordinators: Arc::new(coordinators) }
}

fn transaction_config(settings: &Settings) -> TransactionConfig {
    TransactionConfig {
        max_timeout_ms: settings.get(key!("transaction.max.timeout.ms")),
        id_expiration_ms: settings.number(key!("transactional.id.expiration.ms")),
        expiration_interval_ms: settings.number(key!("transaction.remove.expired.transaction.cleanup.interval.ms")),
    }
}

fn group_config(settings: &Settings) -> GroupConfig {
    GroupConfig {
        min_session_timeout_ms: settings.get(key!("group.min.session.timeout.ms")),
        max_session_timeout_ms: settings.get(key!("group.max.session.timeout.ms")),
        initial_rebalance_delay_ms: settings.get(key!("group.initial.rebalance.delay.ms")),
        max_size: settings.get(key!("group.max.size")),
        offset_metadata_max_bytes: settings.get(key!("offset.metadata.max.bytes")),
        offsets_retention_ms: settings.number(key!("offsets.retention.minutes")) * 60_000,
        offsets_follow_topics: settings.set("offsets.retention.minutes").is_none(),
        offsets_retention_check_interval_ms: settings.number(key!("offsets.retention.check.interval.ms")),
        offset_commit_timeout_ms: settings.get(key!("offsets.commit.timeout.ms")),
        consumer: consumer_config(settings),
        share_max_size: settings.get(key!("group.share.max.size")),
        streams_max_size: settings.get(key!("group.streams.max.size")),
        offers_streams: offers(settings, GroupType::Streams),
        ..GroupConfig::default()
    }
}

fn offers(settings: &Settings, protocol: GroupType) -> bool {
    settings.text(key!("group.coordinator.rebalance.protocols")).split(',').any(|name| protocol.is_named(name))
}

fn consumer_config(settings: &Settings) -> ConsumerConfig {
    let list = |key| settings.text(key).split(',').map(str::trim).filter(|name| !name.is_empty());
    let known = |name| {
        let assignor = Assignor::named(name);
        if assignor.is_none() {
            tracing::warn!(
                name,
                "group.consumer.assignors names an assignor that is not uniform or range; it is left out"
            );
        }
        assignor
    };
    let (assignors, default) =
        (list(key!("group.consumer.assignors")).filter_map(known).collect::<Vec<_>>(), ConsumerConfig::default());
    ConsumerConfig {
        is_offered: offers(settings, GroupType::Consumer),
        assignors: if assignors.is_empty() { default.assignors.clone() } else { assignors },
        max_size: settings.get(key!("group.consumer.max.size")),
        migration: MigrationPolicy::named(settings.text(key!("group.consumer.migration.policy")))
            .unwrap_or(default.migration),
        ..default
    }
}

/// The metadata and the settings of this broker, for its groups.
struct Cluster {
    id: BrokerId,
    settings: Settings,
    controller: Arc<Controller>,
    clock: Arc<ExpiryClock>,
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("id", &self.id).finish_non_exhaustive()
    }
}

impl ClusterView for Cluster {
    fn image(&self) -> Arc<MetadataImage> {
        self.controller.image()
    }

    fn expiry_ms(&self, _wall_ms: i64) -> i64 {
        self.clock.expiry_ms(&self.image())
    }

    fn timing(&self, image: &MetadataImage, group_type: GroupType, group_id: &str) -> GroupTiming {
        let keys = match group_type {
            GroupType::Classic | GroupType::Consumer => {
                return consumer_timing(self.id, &self.settings, image, group_id);
            }
            GroupType::Share => [
                of_group!("share.heartbeat.interval.ms"),
                of_group!("share.session.timeout.ms"),
                of_group!("share.assignment.interval.ms"),
            ],
            GroupType::Streams => [
                of_group!("streams.heartbeat.interval.ms"),
                of_group!("streams.session.timeout.ms"),
                of_group!("streams.assignment.interval.ms"),
            ],
        };
        let settings = GroupSettings::new(self.id, &self.settings, image, group_id);
        timing(keys.map(|key| settings.number(key)))
    }

    fn streams_settings(&self, image: &MetadataImage, group_id: &str) -> StreamsSettings {
        let settings = GroupSettings::new(self.id, &self.settings, image, group_id);
        let tags = settings.text(of_group!("streams.rack.aware.assignment.tags"));
        StreamsSettings {
            initial_delay_ms: settings.number(of_group!("streams.initial.rebalance.delay.ms")),
            standby_replicas: settings.number(of_group!("streams.num.standby.replicas")) as usize,
            rack_tags: tags.split(',').map(str::trim).filter(|tag| !tag.is_empty()).map(str::to_owned).collect(),
        }
    }

    fn retention_ms(&self, image: &MetadataImage, topic: &str) -> Option<i64> {
        // Not the retention in force, which a link or a full disk changes for a while.
        let set = image.topic_configs(topic).map_or(&NOTHING_SET, |set| set);
        let log = TopicConfig::new(layers(self.id, &self.settings, image), set).log;
        (log.cleanup.delete && log.retention_ms >= 0).then_some(log.retention_ms)
    }
}

/// A group's own intervals, or else the broker's.
fn consumer_timing(id: BrokerId, settings: &Settings, image: &MetadataImage, group_id: &str) -> GroupTiming {
    let own = image.configs(&ConfigResource::new(ConfigResourceType::Group, group_id));
    bounded_timing(settings, |key| {
        let own = own.and_then(|own| own.get(key.strip_prefix("group.")?)?.trim().parse().ok());
        own.or_else(|| layers(id, settings, image).text(key.as_text()).trim().parse().ok())
    })
}

/// A value counts within the broker's bounds, which may have changed since the value was set.
fn bounded_timing(settings: &Settings, value: impl Fn(Key<i64>) -> Option<i64>) -> GroupTiming {
    let bounded = |[key, min, max]: [Key<i64>; 3]| {
        value(key).unwrap_or_default().max(settings.number(min)).min(settings.number(max))
    };
    timing([HEARTBEAT, SESSION, ASSIGNMENT].map(bounded))
}

fn timing([heartbeat_ms, session_ms, assignment_ms]: [i64; 3]) -> GroupTiming {
    let (heartbeat_ms, session_ms) = heartbeat_within_session(heartbeat_ms, session_ms);
    GroupTiming {
        heartbeat_interval_ms: heartbeat_ms as i32,
        session_timeout_ms: session_ms as i32,
        assignment_interval_ms: assignment_ms as i32,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_that_have_changed_leave_a_groups_heartbeat_below_its_session() {
        let given = ["group.consumer.session.timeout.ms=9000", "group.consumer.max.session.timeout.ms=9000"];
        let (settings, _) = Settings::load(None, std::iter::empty(), &given.map(str::to_owned)).unwrap();
        let timing = bounded_timing(&settings, |name| Some(if name.contains("session") { 50_000 } else { 20_000 }));
        let expected =
            GroupTiming { heartbeat_interval_ms: 3_000, session_timeout_ms: 9_000, assignment_interval_ms: 15_000 };
        assert_eq!(timing, expected);
    }

    #[test]
    fn the_group_coordinator_has_its_limits_from_the_settings() {
        assert_eq!(group_config(&Settings::default()), GroupConfig::default());
        let given = ["offsets.commit.timeout.ms=7000".to_owned()];
        let (settings, warnings) = Settings::load(None, std::iter::empty(), &given).unwrap();
        assert_eq!((group_config(&settings).offset_commit_timeout_ms, warnings.len()), (7_000, 0));
    }
}
