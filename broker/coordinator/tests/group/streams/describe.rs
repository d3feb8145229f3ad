//! The description of a group, and that of its topology (KIP-1331).

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::StreamsGroupTopologyDescriptionUpdateRequest;
use weir_protocol::messages::streams_group_topology_description_update_request::{
    TopologyDescription, TopologyDescriptionNode, TopologyDescriptionSubtopology,
};

use super::client::*;
use crate::harness::{Bench, group_id, text};

/// Sends a description with `count` nodes.
pub(super) fn update(bench: &mut Bench, member: &str, topology_epoch: i32, count: usize) -> Result<(), ErrorCode> {
    let node =
        TopologyDescriptionNode::default().with_name(text("n")).with_node_type(1).with_source_topics(names(&[SOURCE]));
    let subtopology =
        TopologyDescriptionSubtopology::default().with_subtopology_id(text("0")).with_nodes(vec![node; count]);
    let request = StreamsGroupTopologyDescriptionUpdateRequest::default()
        .with_group_id(group_id(GROUP))
        .with_member_id(text(member))
        .with_topology_epoch(topology_epoch)
        .with_topology_description(TopologyDescription::default().with_subtopologies(vec![subtopology]));
    bench.run(|shard, _, effects| shard.update_description(&request, effects)).map_err(|error| error.code)
}

#[test]
fn a_new_coordinator_describes_the_true_state_and_the_topology_before_any_heartbeat() {
    for (state, tasks) in [("Stable", 1), ("NotReady", 0)] {
        let mut bench = bench(2, 0);
        if tasks == 0 {
            bench.cluster.delete(CHANGELOG);
        }
        Client::new("a").joined(&mut bench);
        bench.fail_over();
        let group = bench.shard.describe_streams_group(GROUP, false).unwrap();
        let changelog = group.topology.unwrap().subtopologies.unwrap()[0].state_changelog_topics[0].partitions;
        assert_eq!((&*group.group_state, changelog, group.members[0].assignment.active_tasks.len()), (state, 2, tasks));
    }
}

#[test]
fn members_are_asked_for_the_description_until_one_is_stored() {
    let mut bench = bench(1, 0);
    let mut client = Client::new("a");
    assert!(client.beat(&mut bench).topology_description_required);
    assert_eq!(bench.shard.describe_streams_group(GROUP, true).unwrap().topology_description_status, 1);
    assert_eq!(update(&mut bench, "b", 0, 1), Err(ErrorCode::UnknownMemberId));
    assert_eq!(update(&mut bench, "a", 1, 1), Err(ErrorCode::InvalidRequest));
    assert_eq!(update(&mut bench, "a", 0, 1), Ok(()));
    bench.fail_over();
    assert!(!client.beat(&mut bench).topology_description_required);
    let [without, with] = [false, true].map(|asks| bench.shard.describe_streams_group(GROUP, asks).unwrap());
    assert_eq!(
        (without.topology_description_status, without.topology_description, with.topology_description_status),
        (0, None, 3)
    );
    assert_eq!(with.topology_description.unwrap().subtopologies[0].nodes[0].source_topics, names(&[SOURCE]));

    client.leave(&mut bench, -1);
    bench.run(|shard, now, effects| shard.delete_group(now, GROUP, effects)).unwrap();
    bench.check_compacted();
}

#[test]
fn a_description_that_is_too_large_is_refused_and_not_asked_for_again() {
    let mut bench = bench(1, 0);
    let mut client = Client::new("a").joined(&mut bench);
    assert_eq!(update(&mut bench, "a", 0, 60_000), Err(ErrorCode::StreamsTopologyDescriptionUpdateFailed));
    assert!(!client.beat(&mut bench).topology_description_required);
}
