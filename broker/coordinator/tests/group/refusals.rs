//! Group records that the log refuses: the group concerned tries again, and all others go on.

use weir_coordinator::group::{CoordinatorRecord, GroupConfig};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::leave_group_request::MemberIdentity;
use weir_protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use weir_protocol::messages::{
    DeleteGroupsRequest, HeartbeatRequest, LeaveGroupRequest, OffsetDeleteRequest, TopicName,
};

use crate::fake_broker::*;
use crate::harness::*;

/// The log's error while too few replicas are in sync, and the error that clients get.
const REFUSAL: (ErrorCode, ErrorCode) = (ErrorCode::NotEnoughReplicas, ErrorCode::CoordinatorNotAvailable);

fn member_heartbeat(broker: &Broker, group: &str, member: &str, generation: i32) -> ErrorCode {
    let request = HeartbeatRequest::default()
        .with_group_id(group_id(group))
        .with_member_id(text(member))
        .with_generation_id(generation);
    code(broker.coordinator.heartbeat(&request).error_code)
}

/// Joins as the only member and takes its assignment. Returns the member's id.
fn form(broker: &Broker, joining: Join) -> String {
    let group = joining.request.group_id.to_string();
    let joined = ready(broker.join(joining));
    let member = joined.member_id.to_string();
    let synced = ready(broker.sync(sync(&group, &member, joined.generation_id).assigning(&[&member])));
    assert_eq!(code(synced.error_code), ErrorCode::None);
    member
}

/// The member leaves the group `g`.
fn leave(broker: &Broker, member: &str) -> ErrorCode {
    let identity = MemberIdentity::default().with_member_id(text(member));
    let request = LeaveGroupRequest::default().with_group_id(group_id("g")).with_members(vec![identity]);
    code(ready(broker.coordinator.leave_group(&context(5), request)).error_code)
}

#[tokio::test]
async fn a_group_that_cannot_begin_disturbs_no_other() {
    let broker = Broker::started(GroupConfig::default());
    broker.load_all(EPOCH);
    ready(broker.commit("g", 42));
    let parked = broker.join(join("g", "").at_version(3));
    assert!(is_later(&parked));
    let other = same_partition(&broker);
    broker.log.refuse(Some(REFUSAL.0));
    assert_eq!(code(ready(broker.join(join(&other, "").at_version(3))).error_code), REFUSAL.1);
    assert_eq!(code(ready(broker.join(join(&other, ""))).error_code), REFUSAL.1, "no id is handed out in vain");
    assert_eq!(broker.log.reloads(), []);
    assert_eq!(broker.fetched("g"), 42);
    broker.log.refuse(None);
    assert_eq!(code(ready(broker.join(join(&other, ""))).error_code), ErrorCode::MemberIdRequired);
    broker.clock.advance(INITIAL_DELAY_MS);
    broker.coordinator.runtime().run_due();
    assert_eq!(parked.await.generation_id, 1);
}

#[test]
fn members_whose_generation_is_refused_stay_and_join_again() {
    let broker = Broker::leading();
    let neighbour = same_partition(&broker);
    let neighbour_member = form(&broker, join(&neighbour, "").at_version(3));
    let member = ready(broker.join(join("g", "").at_version(3))).member_id;
    let ask = |generation| ready(broker.sync(sync("g", &member, generation).assigning(&[&member])));
    broker.log.refuse(Some(REFUSAL.0));
    assert_eq!(code(ask(1).error_code), REFUSAL.1);
    assert_eq!(member_heartbeat(&broker, "g", &member, 1), ErrorCode::RebalanceInProgress);
    assert_eq!(member_heartbeat(&broker, &neighbour, &neighbour_member, 1), ErrorCode::None);
    broker.log.refuse(None);
    let joined = ready(broker.join(join("g", &member)));
    assert_eq!((code(joined.error_code), joined.generation_id), (ErrorCode::None, 2));
    assert_eq!(ask(2).assignment.as_ref(), member.as_bytes());
    assert_eq!(broker.log.reloads(), []);
}

#[test]
fn a_static_member_whose_return_is_refused_may_try_again_and_unsettles_nobody() {
    let broker = Broker::leading();
    let returning = || join("g", "").with_instance("a");
    let member = form(&broker, returning());
    broker.log.refuse(Some(REFUSAL.0));
    assert_eq!(code(ready(broker.join(returning())).error_code), REFUSAL.1);
    assert_eq!(member_heartbeat(&broker, "g", &member, 1), ErrorCode::None, "the predecessor has its place");
    broker.log.refuse(None);
    let joined = ready(broker.join(returning()));
    assert_eq!((code(joined.error_code), joined.generation_id), (ErrorCode::None, 1));
    assert_eq!(member_heartbeat(&broker, "g", &member, 1), ErrorCode::UnknownMemberId);
}

#[test]
fn nobody_waits_for_members_whose_leaving_was_refused_and_the_log_learns_of_it_later() {
    let broker = Broker::leading();
    let partition = broker.coordinator.runtime().partition_of("g");
    let member = form(&broker, join("g", "").at_version(3));
    broker.log.refuse(Some(REFUSAL.0));
    assert_eq!(leave(&broker, &member), REFUSAL.1);
    broker.log.refuse(None);
    let next = form(&broker, join("g", "").at_version(3));

    broker.log.refuse(Some(REFUSAL.0));
    assert_eq!(leave(&broker, &next), REFUSAL.1);
    broker.log.refuse(None);
    broker.clock.advance(GroupConfig::default().offsets_retention_check_interval_ms);
    broker.coordinator.runtime().run_due();
    let last = broker.log.records(partition).pop();
    let Some(CoordinatorRecord::GroupMetadata { value: Some(stored), .. }) = last else { panic!("{last:?}") };
    assert_eq!((stored.members.len(), stored.protocol_type.as_deref()), (0, Some("consumer")));
}

#[test]
fn offsets_are_kept_for_their_whole_retention_after_a_departure_that_was_refused() {
    let (check_ms, checks) = (SESSION_MS / 2, 20);
    let config = GroupConfig {
        initial_rebalance_delay_ms: 0,
        offsets_retention_ms: checks * check_ms,
        offsets_retention_check_interval_ms: check_ms,
        ..GroupConfig::default()
    };
    let broker = Broker::started(config);
    broker.load_all(EPOCH);
    let member = form(&broker, join("g", "").at_version(3));
    let commit = broker.coordinator.offset_commit(&context(9), &member_commit("g", &member, 1));
    assert_eq!(commit_code(&ready(commit)), ErrorCode::None);
    let check = || {
        broker.clock.advance(check_ms);
        broker.coordinator.runtime().run_due();
    };
    for _ in 0..=checks {
        check();
        assert_eq!(member_heartbeat(&broker, "g", &member, 1), ErrorCode::None);
    }
    broker.log.refuse(Some(REFUSAL.0));
    assert_eq!(leave(&broker, &member), REFUSAL.1);
    broker.log.refuse(None);
    // The next member is given an id, and the check runs before it joins.
    assert_eq!(code(ready(broker.join(join("g", ""))).error_code), ErrorCode::MemberIdRequired);
    for _ in 1..checks {
        check();
        assert_eq!(broker.fetched("g"), 7);
    }
    check();
    assert_eq!(broker.fetched("g"), -1);
}

#[test]
fn the_log_learns_of_a_refused_departure_before_offsets_are_deleted() {
    let broker = Broker::leading();
    let partition = broker.coordinator.runtime().partition_of("g");
    let member = form(&broker, join("g", "").at_version(3));
    let commit = broker.coordinator.offset_commit(&context(9), &member_commit("g", &member, 1));
    assert_eq!(commit_code(&ready(commit)), ErrorCode::None);
    broker.log.refuse(Some(REFUSAL.0));
    assert_eq!(leave(&broker, &member), REFUSAL.1);
    broker.log.refuse(None);
    let before = broker.log.records(partition).len();
    ready(broker.coordinator.delete_groups(&DeleteGroupsRequest::default().with_groups_names(vec![group_id("g")])));
    let members = |record: &CoordinatorRecord| match record {
        CoordinatorRecord::GroupMetadata { value, .. } => value.as_ref().map(|value| value.members.len()),
        _ => None,
    };
    let records = broker.log.records(partition);
    let told: Vec<_> = records[before..].iter().map(members).collect();
    assert_eq!(told, [Some(0), None, None], "the departure, the offset and the group");
}

#[tokio::test]
async fn nor_are_offsets_deleted_before_it_does_while_the_next_members_join() {
    let broker = Broker::started(GroupConfig::default());
    broker.load_all(EPOCH);
    let partition = broker.coordinator.runtime().partition_of("g");
    let parked = broker.join(join("g", "").at_version(3));
    broker.clock.advance(INITIAL_DELAY_MS);
    broker.coordinator.runtime().run_due();
    let member = parked.await.member_id.to_string();
    ready(broker.sync(sync("g", &member, 1).assigning(&[&member])));
    let commit = broker.coordinator.offset_commit(&context(9), &member_commit("g", &member, 1));
    assert_eq!(commit_code(&ready(commit)), ErrorCode::None);
    broker.log.refuse(Some(REFUSAL.0));
    assert_eq!(leave(&broker, &member), REFUSAL.1);
    broker.log.refuse(None);
    let _parked = broker.join(join("g", "").at_version(3).subscribing(&["another"]));
    let before = broker.log.records(partition).len();
    let index = OffsetDeleteRequestPartition::default();
    let topic = OffsetDeleteRequestTopic::default().with_name(TopicName(text("topic"))).with_partitions(vec![index]);
    let request = OffsetDeleteRequest::default().with_group_id(group_id("g")).with_topics(vec![topic]);
    ready(broker.coordinator.offset_delete(&request));
    let records = broker.log.records(partition);
    let Some(CoordinatorRecord::GroupMetadata { value: Some(stored), .. }) = records.get(before) else {
        panic!("{records:?}")
    };
    assert_eq!(stored.members.len(), 0);
    assert!(matches!(records[before + 1..], [CoordinatorRecord::OffsetCommit { value: None, .. }]), "{records:?}");
}

#[test]
fn offsets_expire_beside_a_group_whose_end_is_too_large_for_the_log() {
    let config = GroupConfig { initial_rebalance_delay_ms: 0, offsets_retention_ms: 1, ..GroupConfig::default() };
    let check_interval_ms = config.offsets_retention_check_interval_ms;
    let broker = Broker::started(config);
    broker.load_all(EPOCH);
    let neighbour = same_partition(&broker);
    assert_eq!(commit_code(&ready(broker.commit(&neighbour, 42))), ErrorCode::None);
    let member = form(&broker, join("g", "").at_version(3));
    // Enough for the tombstone of an offset, but not for the record of a group.
    broker.log.state.lock().expect("unpoisoned").max_batch_bytes = Some(100);
    assert_eq!(leave(&broker, &member), ErrorCode::None);
    broker.clock.advance(check_interval_ms);
    broker.coordinator.runtime().run_due();
    assert_eq!(broker.fetched(&neighbour), -1);
}
