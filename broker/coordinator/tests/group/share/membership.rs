//! Members join, stay, leave and fall silent.

use weir_coordinator::group::GroupConfig;
use weir_protocol::error_code::ErrorCode;

use super::client::*;
use crate::harness::Bench;

#[test]
fn a_steady_heartbeat_writes_nothing_and_tells_nothing_even_at_a_new_coordinator() {
    let mut bench = bench(2);
    let mut client = Client::joined(&mut bench, "a", &[TOPIC]);
    let written = bench.log.len();
    for _ in 0..2 {
        let response = client.beat(&mut bench);
        assert_eq!((response.assignment, response.heartbeat_interval_ms, bench.log.len()), (None, 5_000, written));
        bench.fail_over();
    }
}

#[test]
fn a_member_that_missed_an_answer_gets_its_partitions_again_and_other_epochs_are_fenced() {
    let mut bench = bench(2);
    let mut client = Client::joined(&mut bench, "a", &[TOPIC]);
    Client::joined(&mut bench, "b", &[TOPIC]);
    client.send(&mut bench).unwrap();
    assert!(client.beat(&mut bench).assignment.is_some());
    assert_eq!((client.owned.len(), client.request.member_epoch), (2, 3));
    for epoch in [1, 4] {
        client.request.member_epoch = epoch;
        assert_eq!(client.send(&mut bench).unwrap_err().code, ErrorCode::FencedMemberEpoch);
    }
}

#[test]
fn a_silent_member_is_removed_also_after_a_change_of_coordinator() {
    let mut bench = bench(2);
    let [mut a, b] = ["a", "b"].map(|id| Client::joined(&mut bench, id, &[TOPIC]));
    bench.fail_over();
    bench.advance(44_999);
    a.beat(&mut bench);
    assert_eq!(bench.shard.describe_share_group(GROUP).unwrap().members.len(), 2);
    bench.advance(1);
    a.beat(&mut bench);
    assert_eq!((a.owned.len(), b.send(&mut bench).unwrap_err().code), (2, ErrorCode::UnknownMemberId));
}

#[test]
fn a_full_group_refuses_new_members_only() {
    let mut bench = Bench::with(GroupConfig { share_max_size: 1, ..GroupConfig::default() });
    Client::joined(&mut bench, "a", &[TOPIC]);
    let error = Client::new("b", &[TOPIC]).send(&mut bench).unwrap_err();
    assert_eq!(error.message, "The share group has reached its maximum capacity of 1 members.");
    assert!(Client::new("a", &[TOPIC]).send(&mut bench).is_ok());
}

#[test]
fn a_description_has_the_members_with_their_partitions() {
    let mut bench = bench(2);
    assert_eq!(bench.shard.describe_share_group(GROUP).unwrap_err().message, "Group g not found.");
    Client::joined(&mut bench, "a", &[TOPIC]);
    let group = bench.shard.describe_share_group(GROUP).unwrap();
    assert_eq!(
        (&*group.group_state, &*group.assignor_name, group.group_epoch, group.assignment_epoch),
        ("Stable", "simple", 2, 2)
    );
    let topic = &group.members[0].assignment.topic_partitions[0];
    assert_eq!((topic.topic_name.as_str(), &topic.partitions[..]), (TOPIC, &[0, 1][..]));
}
