//! A group reads a partition that is added to its topic from the beginning, with either protocol.

use weir_coordinator::group::CoordinatorRecord;
use weir_protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use weir_protocol::messages::{OffsetDeleteRequest, TopicName};

use super::client::*;
use crate::harness::*;

/// A topic of two partitions.
const SMALL: &str = "small";

/// A group with an offset in the first partition of [`SMALL`].
fn committed() -> Bench {
    let mut bench = bench();
    bench.cluster.grow(SMALL, 2);
    bench.commit_simple(GROUP, SMALL, 0, 7);
    bench
}

fn delete(bench: &mut Bench, partitions: &[i32]) {
    let partitions = partitions.iter().map(|it| OffsetDeleteRequestPartition::default().with_partition_index(*it));
    let topic =
        OffsetDeleteRequestTopic::default().with_name(TopicName(text(SMALL))).with_partitions(partitions.collect());
    let request = OffsetDeleteRequest::default().with_group_id(group_id(GROUP)).with_topics(vec![topic]);
    bench.run(|shard, now, effects| shard.begin_added_offsets(now, GROUP, effects));
    bench.run(|shard, now, effects| shard.delete_offsets(now, &request, effects)).unwrap();
}

#[test]
fn only_the_partitions_added_since_the_first_commit_begin_at_0_whatever_happens_before_they_are_fetched() {
    let mut bench = committed();
    bench.cluster.grow(SMALL, 3);
    bench.commit_simple(GROUP, SMALL, 0, 8);
    bench.commit_simple("later", SMALL, 0, 1);
    bench.fail_over();
    bench.cluster.grow(SMALL, 4);
    assert_eq!(bench.fetched(GROUP, SMALL, 5), [8, -1, 0, 0, -1]);
    assert_eq!(bench.fetched("later", SMALL, 4), [1, -1, -1, 0]);
    assert_eq!(bench.fetched("new", SMALL, 4), [-1; 4]);
    bench.commit_simple(GROUP, SMALL, 2, 5);
    assert_eq!(bench.fetched(GROUP, SMALL, 4), [8, -1, 5, 0]);
    bench.check_compacted();
}

#[test]
fn the_periodic_check_writes_the_offsets_which_expire_with_the_others() {
    let mut bench = committed();
    bench.advance(bench.config.offsets_retention_ms / 2);
    bench.cluster.grow(SMALL, 3);
    bench.advance(bench.config.offsets_retention_check_interval_ms);
    assert_eq!(bench.durable().offsets().get(GROUP, SMALL, 2).map(|it| it.value.offset), Some(0));
    bench.advance(bench.config.offsets_retention_ms / 2);
    assert_eq!(bench.durable(), &Default::default());
}

#[test]
fn a_deleted_offset_stays_deleted_and_later_partitions_still_begin_at_0() {
    for (deleted, expected) in
        [(&[3][..], [7, -1, 0, -1, 0]), (&[2, 3], [7, -1, -1, -1, 0]), (&[0], [-1, -1, 0, 0, 0]), (&[0, 2, 3], [-1; 5])]
    {
        let mut bench = committed();
        bench.cluster.grow(SMALL, 4);
        delete(&mut bench, deleted);
        bench.fail_over();
        bench.cluster.grow(SMALL, 5);
        assert_eq!(bench.fetched(GROUP, SMALL, 5), expected);
    }
}

#[test]
fn a_new_topic_with_the_same_name_has_no_added_partitions() {
    let mut bench = bench();
    let mut request = commit_request(GROUP, TOPIC, 0, 7);
    request.topics[0].topic_id = bench.cluster.id(TOPIC);
    bench.commit(&request, 9);
    bench.cluster.delete(TOPIC);
    bench.cluster.grow(TOPIC, 7);
    assert_eq!(bench.fetched(GROUP, TOPIC, 7), [-1; 7]);
}

#[test]
fn offsets_that_the_log_has_refused_are_written_the_next_time() {
    let mut bench = committed();
    bench.cluster.grow(SMALL, 3);
    bench.refuses = true;
    bench.run(|shard, now, effects| shard.begin_added_offsets(now, GROUP, effects));
    bench.refuses = false;
    assert_eq!(bench.fetched(GROUP, SMALL, 3), [7, -1, 0]);
}

#[test]
fn offsets_without_the_number_of_partitions_get_it_when_they_are_loaded() {
    let mut bench = bench();
    bench.commit(&commit_request(GROUP, TOPIC, 0, 7).with_retention_time_ms(60_000), 4);
    bench.fail_over();
    bench.cluster.grow(TOPIC, 7);
    assert_eq!(bench.fetched(GROUP, TOPIC, 7), [7, -1, -1, -1, -1, -1, 0]);
}

#[test]
fn the_periodic_check_stores_the_number_for_a_group_that_commits_no_more() {
    let mut bench = committed();
    for record in &mut bench.log {
        if let CoordinatorRecord::OffsetCommit { value: Some(value), .. } = record {
            value.known_partitions = None;
        }
    }
    bench.fail_over();
    bench.advance(bench.config.offsets_retention_check_interval_ms);
    bench.cluster.grow(SMALL, 3);
    bench.fail_over();
    assert_eq!(bench.fetched(GROUP, SMALL, 3), [7, -1, 0]);
}

#[test]
fn members_that_have_not_committed_begin_an_added_partition_at_0() {
    let mut bench = bench();
    bench.cluster.grow(SMALL, 2);
    bench.settle([client("a").reading(&[SMALL])]);
    assert_eq!(bench.fetched(GROUP, SMALL, 2), [-1, -1]);
    bench.cluster.grow(SMALL, 3);
    bench.fail_over();
    assert_eq!(bench.fetched(GROUP, SMALL, 3), [-1, -1, 0]);
}

#[test]
fn members_that_never_commit_leave_no_offset_to_the_next_ones() {
    let mut bench = bench();
    bench.cluster.grow(SMALL, 2);
    bench.settle([client("a").reading(&[SMALL])]);
    bench.fetched(GROUP, SMALL, 2);
    bench.cluster.grow(SMALL, 3);
    assert_eq!(bench.fetched(GROUP, SMALL, 3), [-1, -1, 0]);
    bench.advance(60_000);
    bench.settle([client("b").reading(&[SMALL])]);
    assert_eq!(bench.fetched(GROUP, SMALL, 3), [-1; 3]);
}

#[test]
fn classic_members_that_have_not_committed_do_so_after_a_failover() {
    let mut bench = bench();
    bench.classic_group([(None, assignment(&[0, 5], None)), (None, assignment(&[1, 2, 3, 4], None))]);
    bench.cluster.grow(TOPIC, 7);
    bench.fail_over();
    assert_eq!(bench.fetched(GROUP, TOPIC, 8)[5..], [-1, 0, -1]);
}

#[test]
fn a_partition_that_the_first_assignment_lacks_begins_at_0() {
    let mut bench = bench();
    bench.cluster.grow(TOPIC, 7);
    bench.classic_group([(None, assignment(&[0, 5], None)), (None, assignment(&[1, 2, 3, 4], None))]);
    assert_eq!(bench.fetched(GROUP, TOPIC, 8)[5..], [-1, 0, -1]);
}

#[test]
fn an_assigned_partition_begins_at_0_before_the_coordinator_has_it() {
    let mut bench = bench();
    bench.classic_group([(None, assignment(&[0, 5, 6], None)), (None, assignment(&[1, 2, 3, 4], None))]);
    assert_eq!(bench.fetched(GROUP, TOPIC, 8)[5..], [-1, 0, -1]);
}
