//! Only the leader tells a consumer with a rack that its offset is out of range, and no broker leaves it stranded.

use kafka_protocol::messages::FetchRequest;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use tempfile::TempDir;
use weir_protocol::error_code::ErrorCode;
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::weir;
use weir_tests::wire::Wire;
use weir_wait::{matching, until};

const TOPIC: &str = "near";
/// The first version with topic ids.
const VERSION: i16 = 13;

#[test]
fn a_broker_that_lacks_the_offset_sends_a_consumer_with_a_rack_to_the_leader() {
    let dir = TempDir::new().unwrap();
    let roles = [Roles::Controller, Roles::Broker, Roles::Broker, Roles::Broker];
    let mut cluster = Cluster::of(NodeOptions::of(dir.path(), &roles, &[]).unwrap()).unwrap();
    let create = format!("topic create {TOPIC} -p 1 -r 2 --if-not-exists");
    until("the topic", || matching(weir::command(&cluster.bootstrap(), &create).output()?, |it| it.status.success()));
    for broker in 2..=4 {
        let index = broker as usize - 1;
        let mut wire = Wire::connect(&cluster.node(index).options().bootstrap()).unwrap();
        until("the answers for an offset beyond the log", || {
            let partition = matching(cluster.watch_from(index).partitions(TOPIC)?, |it| !it.is_empty())?.remove(0);
            let topic = FetchTopic::default().with_topic_id(wire.topic_id(TOPIC)?);
            let clients = [("a", partition.leader_epoch), ("a", -1), ("", partition.leader_epoch)];
            let answers = clients.map(|(rack, epoch)| {
                let wanted = FetchPartition::default().with_current_leader_epoch(epoch).with_fetch_offset(7);
                let request = FetchRequest::default().with_topics(vec![topic.clone().with_partitions(vec![wanted])]);
                let answer = wire.call(&request.with_rack_id(rack.into()), VERSION).unwrap();
                let data = &answer.responses[0].partitions[0];
                (data.error_code, data.preferred_read_replica.0)
            });
            let is_replica = partition.replicas.contains(&broker);
            let error =
                (if is_replica { ErrorCode::OffsetOutOfRange } else { ErrorCode::NotLeaderOrFollower }.code(), -1);
            let with_rack = if broker == partition.leader { error } else { (0, partition.leader) };
            matching(answers, |it| *it == [with_rack, error, error])
        });
    }
}
