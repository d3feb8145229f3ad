//! One member of a classic group (Kafka's `ClassicGroupMember`), and the protocols it offers.

use bytes::Bytes;
use weir_protocol::messages::StrBytes;

use crate::Ticket;
use crate::clock::Now;
use crate::group::ids::{InstanceId, MemberId};
use crate::group::record::MemberMetadata;

/// An assignment protocol that a member speaks, with its metadata for the leader.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Protocol {
    /// `range`, `cooperative-sticky`, ...
    pub name: StrBytes,
    /// Opaque to the broker, except for the subscribed topics of consumers.
    pub metadata: Bytes,
}

/// Time that a rebalance waits for a member, and time that the member may be silent.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct MemberTimeouts {
    /// `max.poll.interval.ms` of a consumer.
    pub(crate) rebalance_ms: i32,
    /// `session.timeout.ms`.
    pub(crate) session_ms: i32,
}

/// A member, its assignment and its waiting requests.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub(crate) id: MemberId,
    pub(crate) instance_id: Option<InstanceId>,
    pub(crate) client_id: StrBytes,
    pub(crate) client_host: StrBytes,
    pub(crate) timeouts: MemberTimeouts,
    /// In the order of the member's preference; names are unique.
    pub(crate) protocols: Vec<Protocol>,
    pub(crate) assignment: Bytes,
    /// Private to this module: [`super::ClassicGroup`] counts the members that wait.
    pub(super) awaiting_join: Option<Ticket>,
    pub(crate) awaiting_sync: Option<Ticket>,
    /// Joined in the current rebalance: it cannot send heartbeats yet, so waiting does not keep it alive.
    pub(crate) is_new: bool,
}

impl Member {
    /// A member that is joining now.
    pub(crate) fn joining(
        id: MemberId,
        instance_id: Option<InstanceId>,
        (client_id, client_host): (&str, &str),
        timeouts: MemberTimeouts,
        protocols: Vec<Protocol>,
    ) -> Self {
        Member {
            id,
            instance_id,
            client_id: StrBytes::from_string(client_id.to_owned()),
            client_host: StrBytes::from_string(client_host.to_owned()),
            timeouts,
            protocols,
            assignment: Bytes::new(),
            awaiting_join: None,
            awaiting_sync: None,
            is_new: true,
        }
    }

    /// A member as stored in the log, with the group's stored protocol.
    pub(super) fn from_metadata(metadata: &MemberMetadata, protocol: &StrBytes) -> Self {
        Member {
            id: metadata.member_id.clone(),
            instance_id: metadata.instance_id.clone(),
            client_id: metadata.client_id.clone(),
            client_host: metadata.client_host.clone(),
            timeouts: MemberTimeouts {
                rebalance_ms: metadata.rebalance_timeout_ms,
                session_ms: metadata.session_timeout_ms,
            },
            protocols: vec![Protocol { name: protocol.clone(), metadata: metadata.subscription.clone() }],
            assignment: metadata.assignment.clone(),
            awaiting_join: None,
            awaiting_sync: None,
            is_new: false,
        }
    }

    /// The end of a session that begins now.
    pub(crate) fn session_end_ms(&self, now: Now) -> i64 {
        now.monotonic_ms + i64::from(self.timeouts.session_ms)
    }

    /// The member in its stored form, with the chosen protocol.
    pub(super) fn to_metadata(&self, protocol: &str) -> MemberMetadata {
        MemberMetadata {
            member_id: self.id.clone(),
            instance_id: self.instance_id.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout_ms: self.timeouts.rebalance_ms,
            session_timeout_ms: self.timeouts.session_ms,
            subscription: self.metadata(protocol),
            assignment: self.assignment.clone(),
        }
    }

    /// The member's metadata for `protocol`; empty if it does not offer it.
    pub(crate) fn metadata(&self, protocol: &str) -> Bytes {
        self.protocols.iter().find(|offered| offered.name == *protocol).map(|o| o.metadata.clone()).unwrap_or_default()
    }

    pub(crate) fn is_awaiting_join(&self) -> bool {
        self.awaiting_join.is_some()
    }

    /// Whether the member may be silent: a known member with a waiting request owes no heartbeat.
    pub(crate) fn has_satisfied_heartbeat(&self) -> bool {
        !self.is_new && (self.awaiting_join.is_some() || self.awaiting_sync.is_some())
    }
}
