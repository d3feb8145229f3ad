//! The states of a group's partitions: their beginning, resets, and their end.

use weir_coordinator::{CoordinatorShard, DeletedTopic};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use weir_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use weir_protocol::messages::{AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, TopicName};

use super::client::*;
use crate::harness::{Bench, group_id, text};

const UNKNOWN: i16 = 3;

fn offsets(bench: &Bench) -> Vec<i64> {
    starts(bench).into_values().collect()
}

fn alter(bench: &mut Bench, topic: &str, offsets: &[(i32, i64)]) -> Result<Vec<i16>, ErrorCode> {
    let partitions = offsets.iter().map(|(index, offset)| {
        AlterShareGroupOffsetsRequestPartition::default().with_partition_index(*index).with_start_offset(*offset)
    });
    let topic = AlterShareGroupOffsetsRequestTopic::default().with_topic_name(TopicName(text(topic)));
    let request = AlterShareGroupOffsetsRequest::default().with_group_id(group_id(GROUP));
    let request = request.with_topics(vec![topic.with_partitions(partitions.collect())]);
    let topics =
        bench.run(|shard, now, effects| shard.alter_share_offsets(now, &request, effects)).map_err(|it| it.code)?;
    Ok(topics[0].partitions.iter().map(|partition| partition.error_code).collect())
}

fn delete(bench: &mut Bench, topic: &str) -> Result<i16, ErrorCode> {
    let topic = DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(TopicName(text(topic)));
    let request = DeleteShareGroupOffsetsRequest::default().with_group_id(group_id(GROUP)).with_topics(vec![topic]);
    let topics = bench.run(|shard, _, effects| shard.delete_share_offsets(&request, effects));
    topics.map(|topics| topics[0].error_code).map_err(|error| error.code)
}

#[test]
fn a_new_topic_begins_by_the_setting_and_an_added_partition_at_0() {
    let mut bench = bench(2);
    let mut client = Client::joined(&mut bench, "a", &[TOPIC]);
    bench.cluster.grow(TOPIC, 3);
    client.beat(&mut bench);
    assert_eq!((offsets(&bench), client.owned.len()), (vec![-1, -1, 0], 3));
}

#[test]
fn offsets_can_be_set_before_the_first_member_which_leaves_them_alone() {
    let mut bench = bench(3);
    assert_eq!((alter(&mut bench, "missing", &[(0, 1)]), bench.listed().len()), (Ok(vec![UNKNOWN]), 0));
    assert_eq!(alter(&mut bench, TOPIC, &[(1, 5), (3, 5), (-1, 5), (1, 7)]), Ok(vec![0, UNKNOWN, UNKNOWN, 0]));
    assert_eq!(bench.listed(), ["share share Empty"]);
    Client::joined(&mut bench, "a", &[TOPIC]);
    assert_eq!(offsets(&bench), [-1, 7, -1]);
    bench.check_compacted();
}

#[test]
fn offsets_are_altered_and_deleted_only_in_an_empty_group() {
    let mut bench = bench(1);
    assert_eq!(delete(&mut bench, TOPIC), Err(ErrorCode::GroupIdNotFound));
    let client = Client::joined(&mut bench, "a", &[TOPIC]);
    assert_eq!(alter(&mut bench, TOPIC, &[(0, 1)]), Err(ErrorCode::NonEmptyGroup));
    assert_eq!(delete(&mut bench, TOPIC), Err(ErrorCode::NonEmptyGroup));
    client.leave(&mut bench);
    assert_eq!([delete(&mut bench, TOPIC), delete(&mut bench, TOPIC)], [Ok(0), Ok(UNKNOWN)]);
    assert!(offsets(&bench).is_empty());
}

#[test]
fn a_group_never_expires_and_its_deletion_leaves_nothing() {
    let mut bench = bench(2);
    let client = Client::joined(&mut bench, "a", &[TOPIC]);
    assert!(bench.run(|shard, now, effects| shard.delete_group(now, GROUP, effects)).is_err());
    client.leave(&mut bench);
    bench.advance(2 * bench.config.offsets_retention_ms);
    assert_eq!((bench.listed().len(), offsets(&bench).len()), (1, 2));
    bench.run(|shard, now, effects| shard.delete_group(now, GROUP, effects)).unwrap();
    assert_eq!(bench.durable(), &Default::default());
    bench.check_compacted();
}

#[test]
fn the_states_of_a_deleted_topic_go_and_heartbeats_go_on() {
    let mut bench = bench(2);
    let mut client = Client::joined(&mut bench, "a", &[TOPIC]);
    let deleted = DeletedTopic { id: bench.cluster.id(TOPIC), name: text(TOPIC) };
    bench.cluster.delete(TOPIC);
    bench.run(|shard, _, effects| shard.on_topics_deleted(&[deleted], effects));
    client.beat(&mut bench);
    assert_eq!((offsets(&bench).len(), client.owned.len()), (0, 0));

    // This time the shard is not told.
    bench.cluster.grow(TOPIC, 1);
    client.beat(&mut bench);
    assert_eq!(offsets(&bench), [-1]);
    bench.cluster.delete(TOPIC);
    bench.advance(bench.config.offsets_retention_check_interval_ms);
    assert!(offsets(&bench).is_empty());
}

#[test]
fn a_topic_that_no_member_reads_any_more_begins_no_epoch() {
    let mut bench = bench(1);
    bench.cluster.grow("u", 1);
    Client::joined(&mut bench, "a", &["u"]).leave(&mut bench);
    let mut client = Client::joined(&mut bench, "b", &[TOPIC]);
    let written = bench.log.len();
    bench.cluster.grow("u", 2);
    client.beat(&mut bench);
    assert_eq!(bench.log.len(), written);
}
