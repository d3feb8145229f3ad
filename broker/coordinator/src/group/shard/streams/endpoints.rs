//! The partitions behind each endpoint for interactive queries.
//!
//! A member gets the map when it names another epoch than the map has. The epoch is a hash of the map, not a count. So it stays
//! as long as the map does, and a new coordinator needs no record of it.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::sync::{Arc, Weak};

use siphasher::sip::SipHasher13;
use weir_protocol::messages::streams_group_heartbeat_response::{Endpoint, EndpointToPartitions, TopicPartition};
use weir_protocol::messages::{StrBytes, TopicName};

use super::Draft;
use crate::group::record::{Role, Topology};
use crate::group::streams::StreamsGroup;

type ByTopic<'a> = BTreeMap<&'a StrBytes, BTreeSet<i32>>;

/// The map of one group, made once for all of its members.
#[derive(Debug, Default)]
pub(super) struct Endpoints {
    /// The group from which the map was made. Every change of a group detaches its weak references.
    made_of: Weak<StreamsGroup>,
    pub(super) epoch: i32,
    pub(super) map: Vec<EndpointToPartitions>,
}

impl Endpoints {
    /// Catches up with the draft's group.
    pub(super) fn refresh(&mut self, draft: &Draft, topology: &Topology) {
        if self.made_of.as_ptr() == Arc::as_ptr(&draft.group) {
            return;
        }
        // The threads of one process have the same endpoint.
        let mut all: BTreeMap<&(StrBytes, u16), [ByTopic<'_>; 2]> = BTreeMap::new();
        for (_, member) in draft.group.members() {
            let Some(endpoint) = &member.subscription.endpoint else { continue };
            let lists = all.entry(endpoint).or_default();
            for task in member.current.assigned.keys() {
                let size =
                    |name: &str| draft.image.topic_by_name(name).map_or(0, |topic| topic.partition_count() as i32);
                for topic in topology.inputs_of(&task.subtopology).filter(|name| task.partition < size(name)) {
                    lists[usize::from(task.role != Role::Active)].entry(topic).or_default().insert(task.partition);
                }
            }
        }
        let mut hasher = SipHasher13::new();
        all.hash(&mut hasher);
        // A member that has no map yet names 0 or -1.
        self.epoch = if all.is_empty() { 0 } else { (hasher.finish() as i32 & i32::MAX).max(1) };
        let entries = all.into_iter().map(|((host, port), [active, standby])| {
            EndpointToPartitions::default()
                .with_user_endpoint(Endpoint::default().with_host(host.clone()).with_port(*port))
                .with_active_partitions(listed(active))
                .with_standby_partitions(listed(standby))
        });
        self.map = entries.collect();
        self.made_of = Arc::downgrade(&draft.group);
    }
}

fn listed(topics: ByTopic<'_>) -> Vec<TopicPartition> {
    let topics = topics.into_iter().map(|(name, partitions)| {
        TopicPartition::default().with_topic(TopicName(name.clone())).with_partitions(Vec::from_iter(partitions))
    });
    topics.collect()
}
