//! The tasks that members get.

use weir_coordinator::group::Role::{Active, Standby};
use weir_coordinator::group::{JoinContext, StreamsSettings};
use weir_protocol::messages::streams_group_heartbeat_request::{KeyValue, TaskOffset};

use super::client::*;
use crate::harness::{CONTEXT, text};

#[test]
fn a_task_moves_only_after_its_member_has_given_it_up_and_no_other_task_moves() {
    let mut bench = bench(4, 0);
    let [mut a, mut b] = ["a", "b"].map(|id| Client::new(id).joined(&mut bench));
    a.beat(&mut bench);
    b.beat(&mut bench);
    assert_eq!((a.partitions(Active), b.partitions(Active), &*state(&bench)), (vec![0, 1], vec![], "Reconciling"));
    a.beat(&mut bench);
    b.beat(&mut bench);
    assert_eq!((a.partitions(Active), b.partitions(Active), &*state(&bench)), (vec![0, 1], vec![2, 3], "Stable"));
}

#[test]
fn tasks_with_state_are_spread_as_evenly_as_all_tasks() {
    let mut bench = bench(3, 0);
    bench.cluster.grow("other", 6);
    let clients = stable(
        &mut bench,
        ["a", "b", "c"].map(|id| Client::new(id).running(vec![counting(), reading("1", &["other"])])),
    );
    for client in clients {
        assert_eq!((client.owned.len(), client.owned.iter().filter(|task| &*task.subtopology == "0").count()), (3, 1));
    }
}

#[test]
fn standby_tasks_go_round_all_members_of_other_processes() {
    let clients = stable(&mut bench(4, 2), ["a1", "a2", "b1", "b2"].map(Client::new));
    for (place, client) in clients.iter().enumerate() {
        let (active, standby) = (client.partitions(Active), client.partitions(Standby));
        assert_eq!((active.len(), standby.len()), (1, 1));
        assert!(standby != active && standby != clients[place ^ 1].partitions(Active));
    }
}

#[test]
fn a_standby_task_becomes_active_in_one_step() {
    let mut bench = bench(3, 1);
    let mut clients = stable(&mut bench, ["a", "b"].map(Client::new));
    clients.pop().unwrap().leave(&mut bench, -1);
    clients[0].beat(&mut bench);
    assert_eq!((clients[0].partitions(Active), clients[0].partitions(Standby)), (vec![0, 1, 2], vec![]));
}

#[test]
fn the_first_members_wait_for_each_other_and_get_the_tasks_whose_state_they_have() {
    let mut bench = bench(2, 0);
    bench.cluster.set_streams(StreamsSettings { initial_delay_ms: 3_000, ..StreamsSettings::default() });
    let mut clients = [("a", [5, 9]), ("b", [9, 5])].map(|(id, offsets)| {
        let offset = |(partition, offset)| {
            TaskOffset::default().with_subtopology_id(text("0")).with_partition(partition).with_offset(offset)
        };
        let mut client = Client::new(id);
        client.request.task_offsets = Some((0..).zip(offsets).map(offset).collect());
        client.joined(&mut bench)
    });
    bench.advance(2_999);
    let delayed = clients[0].beat(&mut bench);
    assert_eq!(statuses(&delayed), [(5, "Assignment delayed due to the configured initial rebalance delay.")]);
    bench.advance(1);
    settle(&mut bench, &mut clients);
    assert_eq!(clients.map(|client| client.partitions(Active)), [[1], [0]]);
}

#[test]
fn a_new_number_of_standby_replicas_takes_effect_with_the_next_heartbeats() {
    let mut bench = bench(2, 0);
    let mut clients = stable(&mut bench, ["a", "b"].map(Client::new));
    bench.cluster.set_streams(StreamsSettings { standby_replicas: 1, ..StreamsSettings::default() });
    settle(&mut bench, &mut clients);
    assert_eq!(clients[0].partitions(Standby), clients[1].partitions(Active));
    assert_eq!(bench.shard.rebalance_cause(GROUP).as_deref(), Some("the settings of the assignor have changed"));
}

#[test]
fn standby_tasks_lie_in_another_zone_and_a_member_without_the_tag_is_told_from_version_1_on() {
    let mut bench = bench(4, 0);
    bench.cluster.set_streams(StreamsSettings {
        standby_replicas: 1,
        rack_tags: vec!["zone".into()],
        initial_delay_ms: 0,
    });
    let in_zone = |(id, zone)| {
        let mut client = Client::new(id);
        client.request.client_tags = Some(vec![KeyValue::default().with_key(text("zone")).with_value(text(zone))]);
        client
    };
    let clients = stable(&mut bench, [("a", "x"), ("b", "x"), ("c", "y"), ("d", "y")].map(in_zone));
    for zone in clients.chunks(2) {
        let mut partitions: Vec<i32> =
            zone.iter().flat_map(|client| &client.owned).map(|task| task.partition).collect();
        partitions.sort_unstable();
        assert_eq!(partitions, [0, 1, 2, 3]);
    }
    for (api_version, expected) in [(0, None), (1, Some(6))] {
        let (context, request) = (JoinContext { api_version, ..CONTEXT }, Client::new("e").full_request());
        let answer =
            bench.run(|shard, now, effects| shard.streams_heartbeat(now, &context, &request, effects)).unwrap();
        assert_eq!(statuses(&answer.response).first().map(|(code, _)| *code), expected);
    }
}
