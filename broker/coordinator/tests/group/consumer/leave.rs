//! Members leave, fall silent, or are removed by an administrator.

use weir_coordinator::CoordinatorShard;
use weir_coordinator::group::GroupTiming;

use super::client::*;

#[test]
fn the_partitions_of_a_member_that_leaves_go_on_with_the_next_heartbeat() {
    let mut bench = bench();
    let [mut a, b] = bench.settle([client("a"), client("b")]);
    bench.depart(&b, -1);
    bench.beat(&mut a);
    assert_eq!((a.owned.len(), bench.cause().as_str()), (6, "member b left"));
}

#[test]
fn a_silent_member_is_removed_after_the_groups_session_timeout() {
    let mut bench = bench();
    bench.cluster.set_timing(GroupTiming {
        heartbeat_interval_ms: 7,
        session_timeout_ms: 50_000,
        assignment_interval_ms: 0,
    });
    let [a, _] = bench.settle([client("a"), client("b")]);
    assert_eq!(bench.ask(&a.brief()).unwrap().heartbeat_interval_ms, 7);
    bench.pass(49_999, &[&a]);
    assert_eq!(bench.member_ids(), ["a", "b"]);
    bench.advance(1);
    assert_eq!((bench.member_ids().len(), bench.cause().as_str()), (1, "member b exceeded its session timeout"));
}

#[test]
fn members_that_fall_silent_together_leave_an_empty_group_whose_epochs_agree() {
    let mut bench = bench();
    let [a, ..] = bench.settle([client("a"), client("b"), client("c")]);
    bench.advance(CONSUMER_SESSION_MS);
    let group = bench.described();
    assert_eq!((group.group_state.as_str(), group.group_epoch), ("Empty", a.epoch() + 3));
    assert_eq!(group.assignment_epoch, group.group_epoch);
    bench.advance(500);
    assert_eq!(
        bench.shard.next_deadline_ms(),
        Some(bench.config.offsets_retention_check_interval_ms),
        "no timer is left"
    );
}

#[test]
fn an_administrator_removes_members_with_leave_group() {
    let mut bench = bench();
    let [.., c] = bench.settle([client("a"), client("b").with_instance("i"), client("c")]);
    let named = [("a", None), ("a", None), ("x", None), ("x", Some("i")), ("", Some("i")), ("", Some("j"))];
    let (none, unknown) = (ErrorCode::None, ErrorCode::UnknownMemberId);
    assert_eq!(bench.leave(GROUP, &named), [none, none, unknown, ErrorCode::FencedInstanceId, none, unknown]);
    assert_eq!((bench.member_ids(), bench.described().group_epoch), (vec!["c".to_owned()], c.epoch() + 1));
}

#[test]
fn only_an_empty_group_is_deleted_and_nothing_of_it_stays_in_the_log() {
    let mut bench = bench();
    let delete = |bench: &mut Bench| {
        bench.run(|shard, now, effects| shard.delete_group(now, GROUP, effects)).map_err(|it| it.code())
    };
    let [a] = bench.settle([client("a").matching("top.*")]);
    assert_eq!(bench.commit(&member_commit(GROUP, "a", a.epoch()), 9), [ErrorCode::None]);
    assert_eq!(delete(&mut bench), Err(ErrorCode::NonEmptyGroup));
    bench.depart(&a, -1);
    assert_eq!(delete(&mut bench), Ok(()));
    bench.compact(usize::MAX, true);
    assert_eq!((bench.group_type(), &bench.log), (None, &Vec::new()));
}

#[test]
fn a_member_that_joins_again_right_after_its_removal_stays() {
    let mut bench = bench();
    bench.settle([client("a")]);
    bench.advance(CONSUMER_SESSION_MS);
    assert!(bench.member_ids().is_empty());
    bench.beat(&mut client("a"));
    bench.advance(CONSUMER_SESSION_MS - 1);
    assert_eq!(bench.member_ids(), ["a"]);
}

#[test]
fn the_timeline_follows_a_leave_until_another_member_has_the_partitions() {
    let mut bench = bench();
    let [mut a, b] = bench.settle([client("a"), client("b")]);
    bench.depart(&b, -1);
    bench.advance(300);
    bench.beat(&mut a);
    let last = &bench.shard.history(GROUP).unwrap().rebalances[0];
    let shifts: Vec<_> = last.shifts.listed.iter().map(|it| (it.member.chars().last(), it.is_gain, it.count)).collect();
    assert_eq!((last.causes[0].event, last.took_ms), ("left", Some(300)));
    assert_eq!(shifts, [(Some('b'), false, 3), (Some('a'), true, 3)]);
}
