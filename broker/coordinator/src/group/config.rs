//! The group coordinator's part of the broker's configuration, under Kafka's names and with Kafka's defaults.

use weir_protocol::own_topics::DELIVERY_GROUP_PREFIX;

use super::consumer::assignor::Assignor;

/// Limits and delays of the group coordinator; every field names its Kafka key.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct GroupConfig {
    /// `group.min.session.timeout.ms`.
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`.
    pub max_session_timeout_ms: i32,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay_ms: i32,
    /// `group.max.size`.
    pub max_size: usize,
    /// Time that a new member may wait in a rebalance before it must ask again (Kafka's
    /// `classicGroupNewMemberJoinTimeoutMs`, not configurable there either).
    pub new_member_join_timeout_ms: i32,
    /// `offset.metadata.max.bytes`, counted in UTF-16 units as Kafka counts them.
    pub offset_metadata_max_bytes: usize,
    /// `offsets.retention.minutes`, in milliseconds.
    pub offsets_retention_ms: i64,
    /// Whether `offsets.retention.minutes` is not set, so that a longer retention of a topic applies to its offsets too.
    pub offsets_follow_topics: bool,
    /// `offsets.retention.check.interval.ms`.
    pub offsets_retention_check_interval_ms: i64,
    /// `offsets.commit.timeout.ms`: time that an answer waits for its records to be replicated.
    pub offset_commit_timeout_ms: u64,
    /// The keys for groups of the consumer protocol.
    pub consumer: ConsumerConfig,
    /// `group.share.max.size`.
    pub share_max_size: usize,
    /// `group.streams.max.size`.
    pub streams_max_size: usize,
    /// Whether `group.coordinator.rebalance.protocols` names streams groups.
    pub offers_streams: bool,
}

/// The initial delay of a delivery's group. All nodes hear of a delivery at the same moment.
const DELIVERY_DELAY_MS: i32 = 50;

impl GroupConfig {
    /// The time for which an empty classic group waits for more members.
    pub(crate) fn initial_delay_ms(&self, group: &str) -> i64 {
        let is_delivery = group.starts_with(DELIVERY_GROUP_PREFIX);
        i64::from(if is_delivery { DELIVERY_DELAY_MS } else { self.initial_rebalance_delay_ms.max(0) })
    }

    /// The session timeouts that a member of a classic group may ask for. The bounds are for applications.
    pub(crate) fn session_timeouts_ms(&self, group: &str) -> std::ops::RangeInclusive<i32> {
        let is_delivery = group.starts_with(DELIVERY_GROUP_PREFIX);
        if is_delivery { 1..=i32::MAX } else { self.min_session_timeout_ms..=self.max_session_timeout_ms }
    }
}

/// The settings of all groups of the consumer protocol.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ConsumerConfig {
    /// Whether `group.coordinator.rebalance.protocols` names the protocol.
    pub is_offered: bool,
    /// `group.consumer.assignors`, the default first; never empty.
    pub assignors: Vec<Assignor>,
    /// `group.consumer.max.size`.
    pub max_size: usize,
    /// `group.consumer.migration.policy`.
    pub migration: MigrationPolicy,
    /// Time after which regular expressions are resolved again although no topic is new (an internal key in Kafka).
    pub regex_refresh_interval_ms: i64,
}

/// The intervals that each group with epochs may have for itself. Its keys begin with `consumer.`, `share.` or `streams.`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct GroupTiming {
    /// `heartbeat.interval.ms`.
    pub heartbeat_interval_ms: i32,
    /// `session.timeout.ms`.
    pub session_timeout_ms: i32,
    /// `assignment.interval.ms`.
    pub assignment_interval_ms: i32,
}

/// The further settings that each streams group may have for itself.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct StreamsSettings {
    /// `streams.initial.rebalance.delay.ms`.
    pub initial_delay_ms: i64,
    /// `streams.num.standby.replicas`.
    pub standby_replicas: usize,
    /// `streams.rack.aware.assignment.tags`.
    pub rack_tags: Vec<String>,
}

/// The directions in which a group with members may change its protocol.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum MigrationPolicy {
    /// Neither, and no classic member may join a consumer group.
    Disabled,
    /// From classic to consumer.
    Upgrade,
    /// From consumer to classic.
    Downgrade,
    /// Both.
    Bidirectional,
}

impl MigrationPolicy {
    /// The policy with this name, in any case.
    pub fn named(name: &str) -> Option<Self> {
        let all = [Self::Disabled, Self::Upgrade, Self::Downgrade, Self::Bidirectional];
        all.into_iter().find(|policy| format!("{policy:?}").eq_ignore_ascii_case(name.trim()))
    }

    pub(crate) fn allows_upgrade(self) -> bool {
        matches!(self, Self::Upgrade | Self::Bidirectional)
    }

    pub(crate) fn allows_downgrade(self) -> bool {
        matches!(self, Self::Downgrade | Self::Bidirectional)
    }
}

impl Default for ConsumerConfig {
    fn default() -> Self {
        ConsumerConfig {
            is_offered: true,
            assignors: vec![Assignor::Uniform, Assignor::Range],
            max_size: i32::MAX as usize,
            migration: MigrationPolicy::Bidirectional,
            regex_refresh_interval_ms: 600_000,
        }
    }
}

impl Default for GroupTiming {
    fn default() -> Self {
        GroupTiming { heartbeat_interval_ms: 5_000, session_timeout_ms: 45_000, assignment_interval_ms: 1_000 }
    }
}

impl Default for GroupConfig {
    fn default() -> Self {
        GroupConfig {
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            initial_rebalance_delay_ms: 3_000,
            max_size: i32::MAX as usize,
            new_member_join_timeout_ms: 300_000,
            offset_metadata_max_bytes: 4_096,
            offsets_retention_ms: 10_080 * 60_000,
            offsets_follow_topics: true,
            offsets_retention_check_interval_ms: 600_000,
            offset_commit_timeout_ms: 5_000,
            consumer: ConsumerConfig::default(),
            share_max_size: 1_000,
            streams_max_size: i32::MAX as usize,
            offers_streams: true,
        }
    }
}
