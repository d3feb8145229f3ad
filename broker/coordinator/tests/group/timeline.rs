//! The timeline of classic groups, and its limits.

use weir_coordinator::group::Rebalance;
use weir_protocol::messages::LeaveGroupRequest;
use weir_protocol::messages::leave_group_request::MemberIdentity;

use crate::harness::*;

fn rebalances(bench: &Bench, group: &str) -> Vec<Rebalance> {
    bench.shard.history(group).expect("a group").rebalances
}

fn leave(bench: &mut Bench, group: &str, member: &str, reason: &str) {
    let member = MemberIdentity::default().with_member_id(text(member)).with_reason(Some(text(reason)));
    let request = LeaveGroupRequest::default().with_group_id(group_id(group)).with_members(vec![member]);
    bench.run(|shard, now, effects| shard.leave_group(now, &request, effects));
}

fn come_and_go(bench: &mut Bench, group: &str) {
    let ids = bench.stable_group(group, 1);
    leave(bench, group, &ids[0], &"é".repeat(10_000));
}

#[test]
fn a_rebalance_has_its_member_and_its_reason_and_lasts_until_the_assignment() {
    let mut bench = Bench::new();
    let ids = bench.stable_group("g", 2);
    leave(&mut bench, "g", &ids[0], "the consumer is being closed");
    bench.advance(700);
    assert_eq!(rebalances(&bench, "g")[0].took_ms, None);
    assert_eq!(bench.shard.history("g").unwrap().awaited.as_deref(), Some(&*ids[1]));
    let joined = bench.join_now(join("g", &ids[1]));
    bench.sync_all("g", &[joined]);
    let Rebalance { took_ms, causes, .. } = &rebalances(&bench, "g")[0];
    let causes: Vec<_> = causes.iter().map(|it| (it.member.as_deref(), it.event, it.reason.as_deref())).collect();
    assert_eq!((*took_ms, causes), (Some(700), vec![(Some(&*ids[0]), "left", Some("the consumer is being closed"))]));
}

#[test]
fn members_that_start_together_make_one_rebalance() {
    let mut bench = Bench::new();
    bench.stable_group("g", 7);
    let counts: Vec<_> = rebalances(&bench, "g").iter().map(|it| (it.causes.len(), it.more_causes)).collect();
    assert_eq!(counts, [(4, 3)]);
}

#[test]
fn texts_groups_and_the_whole_are_bounded_and_the_latest_of_a_group_goes_last() {
    let mut bench = Bench::new();
    // An offset keeps the empty group from expiring.
    bench.commit_simple("g", "topic", 0, 0);
    (0..15).for_each(|_| come_and_go(&mut bench, "g"));
    let kept = rebalances(&bench, "g");
    assert_eq!((kept.len(), kept[0].causes[0].reason.as_deref().map(str::len)), (20, Some(254)));
    (0..15).for_each(|_| (0..10).for_each(|number| come_and_go(&mut bench, &format!("restless-{number}"))));
    assert_eq!(rebalances(&bench, "g"), kept[..1]);
    (0..200).for_each(|number| come_and_go(&mut bench, &format!("other-{number}")));
    assert_eq!(rebalances(&bench, "g"), []);
}
