//! The map of endpoints for interactive queries.

use weir_protocol::messages::StreamsGroupHeartbeatResponse;
use weir_protocol::messages::streams_group_heartbeat_request::Endpoint;
use weir_protocol::messages::streams_group_heartbeat_response::TopicPartition;

use super::client::*;
use crate::harness::text;

fn at_port(id: &str, port: u16) -> Client {
    let mut client = Client::new(id);
    client.request.user_endpoint = Some(Endpoint::default().with_host(text("h")).with_port(port));
    client
}

/// Each port, with its numbers of active and of standby partitions.
fn map(response: StreamsGroupHeartbeatResponse) -> Option<Vec<(u16, usize, usize)>> {
    let count = |topics: &[TopicPartition]| topics.iter().map(|topic| topic.partitions.len()).sum();
    let entries = response.partitions_by_user_endpoint?.into_iter();
    Some(
        entries
            .map(|it| (it.user_endpoint.port, count(&it.active_partitions), count(&it.standby_partitions)))
            .collect(),
    )
}

#[test]
fn a_member_gets_the_map_when_it_has_changed_and_only_then() {
    let mut bench = bench(3, 1);
    let mut clients = stable(&mut bench, [at_port("a1", 1), at_port("a2", 1), at_port("b", 2)]);
    clients[0].request.endpoint_information_epoch = -1;
    assert_eq!(map(clients[0].beat(&mut bench)), Some(vec![(1, 2, 1), (2, 1, 2)]));
    bench.fail_over();
    assert_eq!(map(clients[0].beat(&mut bench)), None);
    clients[2].request.user_endpoint.as_mut().unwrap().port = 3;
    clients[2].beat(&mut bench);
    assert_eq!(map(clients[0].beat(&mut bench)), Some(vec![(1, 2, 1), (3, 1, 2)]));
}

#[test]
fn a_member_without_endpoint_and_tasks_does_not_change_the_map() {
    let mut bench = bench(1, 0);
    let mut client = at_port("a", 1).joined(&mut bench);
    assert_eq!(map(Client::new("b").beat(&mut bench)), Some(vec![(1, 1, 0)]));
    assert_eq!(map(client.beat(&mut bench)), None);
}
