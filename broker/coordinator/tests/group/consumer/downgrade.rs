//! A consumer group becomes a classic group.

use super::client::*;
use super::mixed::mixed;

#[test]
fn the_last_member_of_the_new_protocol_leaves_a_classic_group_that_rebalances() {
    let mut bench = bench();
    let (a, classic) = mixed(&mut bench, client("a"));
    bench.depart(&a, -1);
    assert_eq!((bench.group_type(), bench.cause().as_str()), (Some("classic"), "member a left"));
    assert_eq!(bench.commit(&member_commit(GROUP, &classic.id, classic.generation), 7), [ErrorCode::None]);
    assert_eq!(bench.classic_beat(&classic), ErrorCode::RebalanceInProgress);
    let joined = bench.join_now(classic.join());
    assert_eq!((joined.leader.as_str(), joined.generation_id), (&*classic.id, classic.generation + 1));
}

#[test]
fn the_rebalance_of_a_downgrade_is_not_lost_with_its_coordinator() {
    let mut bench = bench();
    let (a, classic) = mixed(&mut bench, client("a"));
    bench.depart(&a, -1);
    bench.fail_over();
    bench.advance(i64::from(bench.config.min_session_timeout_ms));
    assert_eq!(bench.classic_beat(&classic), ErrorCode::RebalanceInProgress);
}

#[test]
fn a_static_member_that_returns_with_the_classic_protocol_moves_nothing() {
    let mut bench = bench();
    let (a, classic) = mixed(&mut bench, client("a").with_instance("i"));
    let mut successor = Classic { instance: Some("i".to_owned()), ..Classic::default() };
    bench.rejoin(&mut successor);
    assert_eq!((successor.owned, bench.state(GROUP).as_str()), (a.indexes(), "Stable"));
    assert_eq!(bench.classic_beat(&classic), ErrorCode::None);
    assert_eq!(bench.refusal(&a.full()), ErrorCode::GroupIdNotFound);
}

#[test]
fn a_classic_successor_loses_the_expression_and_the_group_rebalances() {
    let mut bench = bench();
    bench.cluster.grow("tomatoes", 1);
    let [a, b] = bench.settle([client("a").matching("to.*").with_instance("i"), client("b").reading(&[])]);
    let mut successor = Classic { instance: Some("i".to_owned()), ..Classic::default() };
    bench.rejoin(&mut successor);
    assert_eq!((successor.owned.len(), successor.generation), (6, a.epoch() + 1));
    assert!(bench.described().members.iter().all(|it| it.subscribed_topic_regex.as_deref() == Some("")));
    bench.settle([b]);
}

#[test]
fn an_empty_consumer_group_gives_way_to_a_classic_one_that_keeps_its_offsets() {
    let mut bench = bench();
    let [a] = bench.settle([client("a")]);
    bench.commit(&member_commit(GROUP, "a", a.epoch()), 9);
    bench.depart(&a, -1);
    assert_eq!(bench.join_error(join(GROUP, "stranger")), ErrorCode::UnknownMemberId);
    assert_eq!(bench.group_type(), Some("consumer"));
    bench.stable_group(GROUP, 1);
    bench.compact(usize::MAX, true);
    assert_eq!((bench.group_type(), bench.log.len()), (Some("classic"), 2), "the offset and the generation");
}
