//! A share group meets the requests of other kinds of group, and the reverse.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{ConsumerGroupHeartbeatRequest, OffsetDeleteRequest};

use super::client::*;
use crate::harness::*;

#[test]
fn the_requests_of_other_kinds_leave_a_share_group_as_it_is_even_if_it_is_empty() {
    let mut bench = bench(1);
    Client::joined(&mut bench, "a", &[TOPIC]).leave(&mut bench);
    let written = bench.log.len();
    assert_eq!(bench.join_error(join(GROUP, "")), ErrorCode::InconsistentGroupProtocol);
    assert_eq!(bench.heartbeat(GROUP, "a", 1), ErrorCode::UnknownMemberId);
    assert_eq!(code(bench.describe(GROUP).error_code), ErrorCode::GroupIdNotFound);

    let commit = commit_request(GROUP, TOPIC, 0, 1);
    assert_eq!(bench.commit(&commit, 9), [ErrorCode::GroupIdNotFound]);
    let response = bench.run(|shard, now, effects| shard.commit_offsets_in_transaction(now, &commit, effects));
    assert_eq!(code(response.topics[0].partitions[0].error_code), ErrorCode::GroupIdNotFound);
    let delete = OffsetDeleteRequest::default().with_group_id(group_id(GROUP));
    let deleted = bench.run(|shard, now, effects| shard.delete_offsets(now, &delete, effects));
    assert_eq!(deleted.unwrap_err().code(), ErrorCode::GroupIdNotFound);

    let join = ConsumerGroupHeartbeatRequest::default().with_group_id(group_id(GROUP)).with_member_id(text("m"));
    let joined = bench.run(|shard, now, effects| shard.consumer_heartbeat(now, &CONTEXT, &join, effects));
    assert_eq!(joined.unwrap_err().message, "Group g is not a consumer group.");
    assert_eq!(bench.log.len(), written);
}

#[test]
fn a_group_with_committed_offsets_does_not_become_a_share_group() {
    let mut bench = bench(1);
    bench.commit_simple(GROUP, TOPIC, 0, 1);
    let error = Client::new("a", &[TOPIC]).send(&mut bench).unwrap_err();
    assert_eq!((error.code, &*error.message), (ErrorCode::GroupIdNotFound, "Group g is not a share group."));
}
