//! Heartbeats with an epoch that is not the member's.

use super::client::*;

#[test]
fn unknown_groups_and_members_are_told_so() {
    let mut bench = bench();
    let stranger = client("x").full().with_member_epoch(2);
    assert_eq!(bench.refusal(&stranger), ErrorCode::GroupIdNotFound);
    assert_eq!(bench.refusal(&stranger.clone().with_member_epoch(-1)), ErrorCode::GroupIdNotFound);
    bench.settle([client("a")]);
    assert_eq!(bench.refusal(&stranger), ErrorCode::UnknownMemberId);
    assert_eq!(bench.refusal(&stranger.with_member_epoch(-1)), ErrorCode::UnknownMemberId);
}

#[test]
fn a_greater_or_an_old_epoch_is_fenced_and_epoch_zero_never() {
    let mut bench = bench();
    let [a, _] = bench.settle([client("a"), client("b")]);
    assert_eq!(bench.refusal(&a.full().with_member_epoch(a.epoch() + 1)), ErrorCode::FencedMemberEpoch);
    assert_eq!(bench.refusal(&a.full().with_member_epoch(1)), ErrorCode::FencedMemberEpoch);
    let mut again = client("a");
    bench.beat(&mut again);
    assert_eq!((again.epoch(), &again.owned), (a.epoch(), &a.owned));
}

#[test]
fn the_previous_epoch_passes_only_for_a_member_that_reads_nothing_of_others() {
    let mut bench = bench();
    let [before] = bench.settle([client("a")]);
    let [a, _] = bench.settle([before.clone(), client("b")]);
    assert_eq!(bench.refusal(&before.full()), ErrorCode::FencedMemberEpoch);
    assert_eq!(bench.refusal(&before.brief()), ErrorCode::FencedMemberEpoch);
    assert_eq!(bench.ask(&a.full().with_member_epoch(before.epoch())).unwrap().member_epoch, a.epoch());
}
