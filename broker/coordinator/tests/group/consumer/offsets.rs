//! Commits, fetches, deletions and expiry of a consumer group's offsets.

use weir_protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use weir_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use weir_protocol::messages::{OffsetDeleteRequest, TopicName};

use super::client::*;

fn commit(bench: &mut Bench, member: &str, epoch: i32, partition: i32, version: i16) -> ErrorCode {
    let mut request = commit_request(GROUP, TOPIC, partition, 7).with_member_id(text(member));
    request.topics[0].topic_id = bench.cluster.id(TOPIC);
    bench.commit(&request.with_generation_id_or_member_epoch(epoch), version)[0]
}

#[test]
fn only_members_commit_while_the_group_has_some() {
    let mut bench = bench();
    let [a] = bench.settle([client("a")]);
    assert_eq!(commit(&mut bench, "a", a.epoch(), 0, 9), ErrorCode::None);
    assert_eq!(commit(&mut bench, "a", a.epoch(), 0, 8), ErrorCode::UnsupportedVersion);
    assert_eq!(commit(&mut bench, "a", a.epoch() + 1, 0, 9), ErrorCode::StaleMemberEpoch);
    assert_eq!(commit(&mut bench, "", -1, 0, 9), ErrorCode::UnknownMemberId);
    bench.depart(&a, -1);
    assert_eq!(commit(&mut bench, "a", a.epoch(), 0, 9), ErrorCode::UnknownMemberId);
    assert_eq!((commit(&mut bench, "", -1, 0, 2), bench.group_type()), (ErrorCode::None, Some("consumer")));
}

#[test]
fn an_older_epoch_passes_for_partitions_that_the_member_has_held_since() {
    let mut bench = bench();
    let [first] = bench.settle([client("a")]);
    let [a, b] = bench.settle([first.clone(), client("b")]);
    let stale = |bench: &mut Bench| [0, 5].map(|partition| commit(bench, "a", first.epoch(), partition, 9));
    assert_eq!(stale(&mut bench), [ErrorCode::None, ErrorCode::StaleMemberEpoch]);
    bench.depart(&b, -1);
    bench.settle([a]);
    bench.fail_over();
    assert_eq!(stale(&mut bench), [ErrorCode::None, ErrorCode::StaleMemberEpoch], "another had it meanwhile");
}

#[test]
fn a_fetch_names_the_present_epoch_of_a_member_or_no_member() {
    let mut bench = bench();
    let [a] = bench.settle([client("a")]);
    let fetch = |member: Option<&str>, epoch| {
        let request = OffsetFetchRequestGroup::default().with_group_id(group_id(GROUP)).with_member_epoch(epoch);
        code(bench.shard.fetch_offsets(&request.with_member_id(member.map(text)), false).error_code)
    };
    assert_eq!([fetch(None, -1), fetch(Some("a"), a.epoch())], [ErrorCode::None; 2]);
    assert_eq!([fetch(Some("a"), 1), fetch(Some("x"), 2)], [ErrorCode::StaleMemberEpoch, ErrorCode::UnknownMemberId]);
}

#[test]
fn a_member_gets_no_offset_of_an_earlier_topic_with_the_same_name() {
    let mut bench = bench();
    let [a] = bench.settle([client("a")]);
    commit(&mut bench, "a", a.epoch(), 0, 9);
    let fetch = |topic_id| {
        let topic = OffsetFetchRequestTopics::default().with_name(TopicName(text(TOPIC))).with_topic_id(topic_id);
        let request = OffsetFetchRequestGroup::default()
            .with_group_id(group_id(GROUP))
            .with_member_id(Some(text("a")))
            .with_member_epoch(a.epoch())
            .with_topics(Some(vec![topic.with_partition_indexes(vec![0])]));
        bench.shard.fetch_offsets(&request, false).topics[0].partitions[0].committed_offset
    };
    assert_eq!([bench.cluster.id(TOPIC), uuid::Uuid::from_u128(7)].map(fetch), [7, -1]);
}

#[test]
fn offsets_of_subscribed_topics_are_neither_deleted_nor_expired() {
    let mut bench = bench();
    [TOPIC, "old"].into_iter().for_each(|topic| bench.commit_simple(GROUP, topic, 0, 1));
    let [a] = bench.settle([client("a").matching("to.*")]);
    let partitions = vec![OffsetDeleteRequestPartition::default()];
    let topic = OffsetDeleteRequestTopic::default().with_name(TopicName(text(TOPIC))).with_partitions(partitions);
    let request = OffsetDeleteRequest::default().with_group_id(group_id(GROUP)).with_topics(vec![topic]);
    let deleted = bench.run(|shard, now, effects| shard.delete_offsets(now, &request, effects)).unwrap();
    assert_eq!(code(deleted[0].partitions[0].error_code), ErrorCode::GroupSubscribedToTopic);

    bench.now.wall_ms += bench.config.offsets_retention_ms;
    bench.pass(bench.config.offsets_retention_check_interval_ms, &[&a]);
    let kept = |bench: &Bench| [TOPIC, "old"].map(|topic| bench.durable().offsets().get(GROUP, topic, 0).is_some());
    assert_eq!(kept(&bench), [true, false]);
    // The member's session ends. However old the commit is, the retention counts from then.
    bench.advance(bench.config.offsets_retention_check_interval_ms);
    bench.fail_over();
    bench.advance(bench.config.offsets_retention_check_interval_ms);
    assert_eq!(kept(&bench), [true, false]);
    bench.advance(bench.config.offsets_retention_ms);
    assert_eq!((kept(&bench), bench.group_type()), ([false, false], None));
}
