//! A member of a share group, as its client runs it.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;
use weir_coordinator::group::{GroupConfig, GroupError, GroupTiming};
use weir_protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, TopicName};

use crate::harness::{Bench, CONTEXT, group_id, text};

pub(super) const GROUP: &str = "g";
pub(super) const TOPIC: &str = "t";

/// A shard whose cluster has [`TOPIC`], and whose groups assign without a pause.
pub(super) fn bench(partitions: i32) -> Bench {
    let bench = Bench::with(GroupConfig::default());
    bench.cluster.set_timing(GroupTiming { assignment_interval_ms: 0, ..GroupTiming::default() });
    bench.cluster.grow(TOPIC, partitions);
    bench
}

#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) request: ShareGroupHeartbeatRequest,
    pub(super) owned: BTreeSet<(Uuid, i32)>,
}

impl Client {
    pub(super) fn new(id: &str, topics: &[&str]) -> Self {
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(group_id(GROUP))
            .with_member_id(text(id))
            .with_subscribed_topic_names(Some(topics.iter().map(|name| TopicName(text(name))).collect()));
        Self { request, owned: BTreeSet::new() }
    }

    pub(super) fn joined(bench: &mut Bench, id: &str, topics: &[&str]) -> Self {
        let mut client = Self::new(id, topics);
        client.beat(bench);
        client
    }

    /// Sends a heartbeat whose answer the client does not get.
    pub(super) fn send(&self, bench: &mut Bench) -> Result<ShareGroupHeartbeatResponse, GroupError> {
        bench.run(|shard, now, effects| shard.share_heartbeat(now, &CONTEXT, &self.request, effects))
    }

    /// Sends a heartbeat, and checks that each partition in the answer has a state.
    pub(super) fn beat(&mut self, bench: &mut Bench) -> ShareGroupHeartbeatResponse {
        let response = self.send(bench).expect("a member");
        (self.request.member_epoch, self.request.subscribed_topic_names) = (response.member_epoch, None);
        if let Some(assignment) = &response.assignment {
            let topics = assignment.topic_partitions.iter();
            self.owned = topics.flat_map(|it| it.partitions.iter().map(|index| (it.topic_id, *index))).collect();
            let starts = starts(bench);
            assert!(self.owned.iter().all(|partition| starts.contains_key(partition)), "{response:?}");
        }
        response
    }

    pub(super) fn leave(mut self, bench: &mut Bench) {
        self.request.member_epoch = -1;
        assert_eq!(self.beat(bench).member_epoch, -1);
    }
}

/// The start offset of each partition that has a state.
pub(super) fn starts(bench: &Bench) -> BTreeMap<(Uuid, i32), i64> {
    bench
        .durable()
        .share_states()
        .progress(GROUP)
        .map(|(it, progress)| ((it.topic, it.index), progress.start.get()))
        .collect()
}

pub(super) fn beat_all(bench: &mut Bench, clients: &mut [Client]) {
    clients.iter_mut().for_each(|client| _ = client.beat(bench));
}
