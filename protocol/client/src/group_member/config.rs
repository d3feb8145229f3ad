//! The settings of a member of a group, with Kafka's defaults.

use std::time::Duration;
use weir_protocol::messages::StrBytes;

/// `group.protocol`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupProtocol {
    /// A member assigns the partitions.
    Classic,
    /// The coordinator assigns the partitions (KIP-848).
    Consumer,
}

/// How a member takes part in its group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberConfig {
    /// `group.protocol`.
    pub protocol: GroupProtocol,
    /// `group.instance.id`: the member gets its partitions back after a restart within its session (KIP-345).
    pub instance_id: Option<String>,
    /// The name of the preferred assignor: one of the coordinator's, or `range` or `cooperative-sticky` in a classic group.
    pub assignor: Option<String>,
    /// `session.timeout.ms`, in a classic group: the coordinator removes a member that it has not heard for so long.
    pub session_timeout: Duration,
    /// `heartbeat.interval.ms`, in a classic group.
    pub heartbeat_interval: Duration,
}

impl Default for MemberConfig {
    fn default() -> Self {
        Self {
            protocol: GroupProtocol::Classic,
            instance_id: None,
            assignor: None,
            session_timeout: Duration::from_secs(45),
            heartbeat_interval: Duration::from_secs(3),
        }
    }
}

impl MemberConfig {
    /// The instance id as requests carry it.
    pub(super) fn instance(&self) -> Option<StrBytes> {
        self.instance_id.clone().map(StrBytes::from_string)
    }
}
