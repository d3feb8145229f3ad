//! The committed offsets of a streams group.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;

use super::client::*;
use crate::harness::*;

#[test]
fn an_older_epoch_may_commit_for_a_task_that_the_member_has_had_since() {
    let mut bench = bench(2, 0);
    let mut clients = stable(&mut bench, ["a", "b"].map(Client::new));
    let old = clients[0].request.member_epoch;
    clients.pop().unwrap().leave(&mut bench, -1);
    let new = clients[0].beat(&mut bench).member_epoch;
    for (topic, partition, epoch, expected) in [
        (SOURCE, 0, old, ErrorCode::None),
        (SOURCE, 1, old, ErrorCode::StaleMemberEpoch),
        (CHANGELOG, 0, old, ErrorCode::StaleMemberEpoch),
        (SOURCE, 1, new, ErrorCode::None),
        (SOURCE, 0, new + 1, ErrorCode::StaleMemberEpoch),
    ] {
        let request = commit_request(GROUP, topic, partition, 1)
            .with_member_id(text("a"))
            .with_generation_id_or_member_epoch(epoch);
        let response = bench.run(|shard, now, effects| shard.commit_offsets_in_transaction(now, &request, effects));
        assert_eq!([bench.commit(&request, 9)[0], code(response.topics[0].partitions[0].error_code)], [expected; 2]);
    }
    assert_eq!(bench.commit(&commit_request(GROUP, SOURCE, 0, 1), 9), [ErrorCode::UnknownMemberId]);
    for (epoch, expected) in [(old, ErrorCode::StaleMemberEpoch), (new, ErrorCode::None)] {
        let fetch = OffsetFetchRequestGroup::default().with_group_id(group_id(GROUP)).with_member_id(Some(text("a")));
        assert_eq!(code(bench.shard.fetch_offsets(&fetch.with_member_epoch(epoch), false).error_code), expected);
    }
}

#[test]
fn offsets_stay_while_the_group_has_members_and_then_expire_with_it() {
    let mut bench = bench(1, 0);
    bench.commit_simple(GROUP, SOURCE, 0, 1);
    bench.advance(bench.config.offsets_retention_ms - 10_000);
    let client = Client::new("a").joined(&mut bench);
    bench.advance(20_000);
    assert!(bench.durable().offsets().of_group(GROUP).is_some());
    client.leave(&mut bench, -1);
    bench.advance(bench.config.offsets_retention_ms - 1);
    assert!(bench.durable().offsets().of_group(GROUP).is_some());
    bench.advance(bench.config.offsets_retention_check_interval_ms);
    assert_eq!(bench.durable(), &Default::default());
    bench.check_compacted();
}

#[test]
fn a_group_that_has_not_committed_begins_an_added_partition_at_0() {
    let mut bench = bench(1, 0);
    Client::new("a").joined(&mut bench);
    assert_eq!(bench.fetched(GROUP, SOURCE, 1), [-1]);
    bench.cluster.grow(SOURCE, 2);
    assert_eq!(bench.fetched(GROUP, SOURCE, 2), [-1, 0]);
}
