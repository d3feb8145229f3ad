//! The internal topics: their names, their fixed settings, and the requests that find their coordinators.
//!
//! Clients read internal topics; only the coordinators write to them or delete from them. This is the one place that
//! defines them. It needs no running coordinator, for a node that is only a controller has none.

use weir_protocol::own_topics::{DELIVERIES_TOPIC, USAGE_TOPIC};

/// Every topic that has a coordinator in this broker.
pub const INTERNAL_TOPICS: &[&InternalTopic] = &[CONSUMER_OFFSETS, TRANSACTION_STATE];

/// Internal topics of Apache Kafka whose coordinators this broker does not have.
const WITHOUT_COORDINATOR: &[&str] = &["__share_group_state"];

/// Groups and committed offsets.
pub const CONSUMER_OFFSETS: &InternalTopic = &InternalTopic {
    name: "__consumer_offsets",
    key_type: 0,
    configs: &[("cleanup.policy", "compact"), ("compression.type", "producer")],
};

/// Transactional ids and their transactions.
pub const TRANSACTION_STATE: &InternalTopic = &InternalTopic {
    name: "__transaction_state",
    key_type: 1,
    configs: &[
        ("cleanup.policy", "compact"),
        ("compression.type", "uncompressed"),
        ("unclean.leader.election.enable", "false"),
    ],
};

/// The definition of an internal topic.
#[derive(Debug)]
pub struct InternalTopic {
    /// The topic's name.
    pub name: &'static str,
    /// The type of its keys in FindCoordinator requests.
    pub key_type: i8,
    /// Topic settings, and their values.
    pub configs: &'static [(&'static str, &'static str)],
}

/// The internal topic with this name, if it has a coordinator in this broker.
pub fn internal_topic(name: &str) -> Option<&'static InternalTopic> {
    INTERNAL_TOPICS.iter().copied().find(|topic| topic.name == name)
}

/// Whether clients may neither write to this topic nor delete from it.
pub fn is_internal(name: &str) -> bool {
    internal_topic(name).is_some()
        || WITHOUT_COORDINATOR.contains(&name)
        || matches!(name, USAGE_TOPIC | DELIVERIES_TOPIC)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_of_coordinators_that_are_not_here_are_internal_too() {
        assert!(is_internal("__share_group_state") && internal_topic("__share_group_state").is_none());
        assert!(!is_internal("__counters"));
    }
}
