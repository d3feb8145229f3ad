//! A member of a streams group, as its client runs it.

use weir_coordinator::group::{GroupError, GroupTiming, Role, StreamsAnswer, StreamsSettings, Task, Tasks};
use weir_protocol::messages::streams_group_heartbeat_request::{Subtopology, TaskIds, TopicInfo, Topology};
use weir_protocol::messages::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, TopicName};

use crate::harness::{Bench, CONTEXT, group_id, text};

pub(super) const GROUP: &str = "g";
pub(super) const SOURCE: &str = "in";
pub(super) const CHANGELOG: &str = "log";

/// A shard whose cluster has the topics of [`counting`], and whose groups assign without a pause.
pub(super) fn bench(partitions: i32, standby_replicas: usize) -> Bench {
    let bench = Bench::new();
    bench.cluster.set_timing(GroupTiming { assignment_interval_ms: 0, ..GroupTiming::default() });
    bench.cluster.set_streams(StreamsSettings { standby_replicas, ..StreamsSettings::default() });
    [SOURCE, CHANGELOG].into_iter().for_each(|topic| bench.cluster.grow(topic, partitions));
    bench
}

pub(super) fn names(names: &[&str]) -> Vec<TopicName> {
    names.iter().map(|name| TopicName(text(name))).collect()
}

pub(super) fn internal(name: &str, partitions: i32) -> TopicInfo {
    TopicInfo::default().with_name(TopicName(text(name))).with_partitions(partitions)
}

pub(super) fn reading(id: &str, sources: &[&str]) -> Subtopology {
    Subtopology::default().with_subtopology_id(text(id)).with_source_topics(names(sources))
}

/// A subtopology with state.
pub(super) fn counting() -> Subtopology {
    reading("0", &[SOURCE]).with_state_changelog_topics(vec![internal(CHANGELOG, 0)])
}

#[derive(Clone, Debug)]
pub(super) struct Client {
    /// Its full request, without tasks.
    pub(super) request: StreamsGroupHeartbeatRequest,
    pub(super) owned: Tasks,
}

impl Client {
    /// A member of the process that the first letter of its id names.
    pub(super) fn new(id: &str) -> Self {
        let request = StreamsGroupHeartbeatRequest::default()
            .with_group_id(group_id(GROUP))
            .with_member_id(text(id))
            .with_process_id(Some(text(&id[..1])))
            .with_rebalance_timeout_ms(10_000);
        Self { request, owned: Tasks::new() }.running(vec![counting()])
    }

    pub(super) fn running(mut self, subtopologies: Vec<Subtopology>) -> Self {
        self.request.topology = Some(Topology::default().with_subtopologies(subtopologies));
        self
    }

    pub(super) fn joined(mut self, bench: &mut Bench) -> Self {
        self.beat(bench);
        self
    }

    pub(super) fn full_request(&self) -> StreamsGroupHeartbeatRequest {
        let ids = |(id, partitions)| TaskIds::default().with_subtopology_id(id).with_partitions(partitions);
        let [active, standby, warmup] =
            Role::ALL.map(|role| Some(Task::by_subtopology(&self.owned, role).into_iter().map(ids).collect()));
        let request =
            self.request.clone().with_active_tasks(active).with_standby_tasks(standby).with_warmup_tasks(warmup);
        request.with_topology(self.request.topology.clone().filter(|_| self.request.member_epoch == 0))
    }

    /// Sends a heartbeat whose answer the client does not get.
    pub(super) fn send(&self, bench: &mut Bench) -> Result<StreamsAnswer, GroupError> {
        bench.run(|shard, now, effects| shard.streams_heartbeat(now, &CONTEXT, &self.full_request(), effects))
    }

    pub(super) fn beat(&mut self, bench: &mut Bench) -> StreamsGroupHeartbeatResponse {
        let response = self.send(bench).expect("a member").response;
        self.hear(&response);
        response
    }

    pub(super) fn hear(&mut self, response: &StreamsGroupHeartbeatResponse) {
        self.request.member_epoch = response.member_epoch;
        self.request.endpoint_information_epoch = response.endpoint_information_epoch;
        for (role, told) in
            Role::ALL.into_iter().zip([&response.active_tasks, &response.standby_tasks, &response.warmup_tasks])
        {
            let Some(told) = told else { continue };
            self.owned.retain(|task| task.role != role);
            for ids in told {
                let task = |&partition: &i32| Task { role, subtopology: ids.subtopology_id.clone(), partition };
                self.owned.extend(ids.partitions.iter().map(task));
            }
        }
    }

    pub(super) fn leave(mut self, bench: &mut Bench, epoch: i32) {
        self.request.member_epoch = epoch;
        assert_eq!(self.beat(bench).member_epoch, epoch);
    }

    pub(super) fn partitions(&self, role: Role) -> Vec<i32> {
        self.owned.iter().filter(|task| task.role == role).map(|task| task.partition).collect()
    }
}

pub(super) fn statuses(response: &StreamsGroupHeartbeatResponse) -> Vec<(i8, &str)> {
    response.status.as_ref().expect("never null").iter().map(|it| (it.status_code, it.status_detail.as_str())).collect()
}

pub(super) fn state(bench: &Bench) -> String {
    bench.shard.describe_streams_group(GROUP, false).expect("a group").group_state.to_string()
}

/// Lets the members finish a rebalance.
pub(super) fn settle(bench: &mut Bench, clients: &mut [Client]) {
    for _ in 0..4 {
        clients.iter_mut().for_each(|client| _ = client.beat(bench));
    }
    assert_eq!(state(bench), "Stable");
}

/// A stable group of these members.
pub(super) fn stable(bench: &mut Bench, clients: impl IntoIterator<Item = Client>) -> Vec<Client> {
    let mut clients: Vec<Client> = clients.into_iter().map(|client| client.joined(bench)).collect();
    settle(bench, &mut clients);
    clients
}
