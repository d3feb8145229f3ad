//! A classic group becomes a consumer group.

use bytes::Bytes;
use weir_coordinator::group::{ConsumerConfig, MigrationPolicy};

use super::client::*;

fn halves(bench: &mut Bench) -> [Classic; 2] {
    bench.classic_group([(None, assignment(&[0, 1, 2], None)), (Some("i"), assignment(&[3, 4, 5], None))])
}

#[test]
fn classic_members_keep_their_partitions_until_they_have_given_some_up() {
    let (mut bench, mut c) = (bench(), client("c"));
    let mut classic = halves(&mut bench);
    bench.beat(&mut c);
    assert_eq!((bench.group_type(), c.epoch(), c.owned.len()), (Some("consumer"), 2, 0));
    for member in &mut classic {
        for generation in [1, 2] {
            assert_eq!(bench.classic_beat(member), ErrorCode::RebalanceInProgress);
            bench.rejoin(member);
            assert_eq!((member.generation, member.owned.len()), (generation, 2));
        }
        assert_eq!(bench.classic_beat(member), ErrorCode::None);
    }
    assert_eq!(bench.settle([c])[0].indexes(), [2, 5]);
}

#[test]
fn a_static_member_that_returns_with_the_new_protocol_moves_nothing() {
    let mut bench = bench();
    let [a, b] = halves(&mut bench);
    let [c] = bench.settle([client("c").with_instance("i")]);
    assert_eq!((c.epoch(), c.indexes()), (1, b.owned.clone()));
    assert_eq!([bench.classic_beat(&a), bench.classic_beat(&b)], [ErrorCode::None, ErrorCode::UnknownMemberId]);
}

#[test]
fn partitions_that_the_classic_group_had_not_given_out_are_assigned() {
    let mut bench = bench();
    bench.classic_group([(Some("i"), Bytes::new())]);
    assert_eq!(bench.settle([client("c").with_instance("i")])[0].owned.len(), 6);
}

#[test]
fn a_parked_join_is_told_to_join_again_also_before_the_first_generation() {
    let mut bench = bench();
    let ticket = bench.send_join(Classic::default().join());
    let mut c = client("c");
    bench.beat(&mut c);
    let answer = bench.joined(ticket).unwrap();
    assert_eq!(code(answer.error_code), ErrorCode::RebalanceInProgress);
    let mut a = Classic { id: answer.member_id.to_string(), ..Classic::default() };
    bench.rejoin(&mut a);
    assert_eq!((a.owned.len(), c.owned.len()), (3, 3));
}

#[test]
fn an_empty_classic_group_changes_whatever_the_policy_and_keeps_its_offsets() {
    let mut bench = bench_with(ConsumerConfig { migration: MigrationPolicy::Disabled, ..ConsumerConfig::default() });
    bench.commit_simple(GROUP, TOPIC, 0, 7);
    bench.settle([client("a")]);
    assert_eq!(bench.replayed().durable().offsets().get(GROUP, TOPIC, 0).map(|it| it.value.offset), Some(7));
}

#[test]
fn a_group_that_cannot_be_upgraded_goes_on_as_it_was() {
    let default = ConsumerConfig::default;
    let cases = [
        (
            ConsumerConfig { migration: MigrationPolicy::Downgrade, ..default() },
            None,
            usize::MAX,
            ErrorCode::GroupIdNotFound,
        ),
        (default(), Some(Bytes::from_static(b"own")), usize::MAX, ErrorCode::GroupIdNotFound),
        (default(), None, 400, ErrorCode::GroupIdNotFound),
        (ConsumerConfig { max_size: 1, ..default() }, None, usize::MAX, ErrorCode::GroupMaxSizeReached),
    ];
    for (config, user_data, max_batch_bytes, expected) in cases {
        let mut bench = bench_with(config);
        let [a] = bench.classic_group([(None, assignment(&[0], user_data))]);
        bench.max_batch_bytes = max_batch_bytes;
        assert_eq!(bench.refusal(&client("c").full()), expected);
        assert_eq!((bench.classic_beat(&a), bench.state(GROUP).as_str()), (ErrorCode::None, "Stable"));
    }
}

#[test]
fn a_group_of_another_kind_or_with_broken_metadata_is_not_upgraded() {
    for protocol_type in ["connect", "consumer"] {
        let mut bench = bench();
        bench.send_join(join(GROUP, "").at_version(3).of_type(protocol_type));
        assert_eq!(bench.refusal(&client("c").full()), ErrorCode::GroupIdNotFound);
    }
}

/// Lets a second rebalance interrupt one, which clears the assignments. In it the members report these partitions.
fn rejoined(bench: &mut Bench, owned: [&[i32]; 2]) -> [Classic; 2] {
    let mut classic = halves(bench);
    for owned in [[&[][..]; 2], owned] {
        for (member, owned) in classic.iter_mut().zip(owned) {
            member.owned = owned.to_vec();
            bench.send_join(member.join());
        }
        assert_eq!(bench.state(GROUP), "CompletingRebalance");
    }
    classic
}

#[test]
fn partitions_that_classic_members_read_during_a_rebalance_go_to_no_other_member() {
    let (mut bench, mut c) = (bench(), client("c"));
    let mut classic = rejoined(&mut bench, [&[0, 1, 2], &[3, 4, 5]]);
    bench.beat(&mut c);
    assert!(c.owned.is_empty());
    for _ in 0..3 {
        classic.iter_mut().for_each(|member| bench.rejoin(member));
    }
    assert_eq!((bench.settle([c])[0].owned.len(), classic.map(|it| it.owned.len())), (2, [2, 2]));
}

#[test]
fn a_partition_that_two_classic_members_claim_is_free_once_both_have_given_it_up() {
    let mut bench = bench();
    let [mut stale, mut reader] = rejoined(&mut bench, [&[0, 1, 2, 3, 4, 5]; 2]);
    bench.beat(&mut client("c"));
    (0..3).for_each(|_| bench.rejoin(&mut stale));
    assert!(stale.owned.is_empty());
    (0..2).for_each(|_| bench.rejoin(&mut reader));
    bench.rejoin(&mut stale);
    assert_eq!((stale.owned.len(), reader.owned.len()), (2, 2));
}

#[test]
fn a_member_that_the_log_cannot_hold_does_not_disturb_a_classic_group() {
    let mut bench = bench();
    let ticket = bench.send_join(Classic::default().join());
    bench.max_batch_bytes = 5_000;
    let large = client("c").full().with_rack_id(Some(text(&"r".repeat(5_000))));
    assert_eq!(bench.refusal(&large), ErrorCode::UnknownServerError);
    bench.advance(1);
    assert_eq!(code(bench.joined(ticket).unwrap().error_code), ErrorCode::None);
}
