//! Subscriptions by regular expression.

use super::client::*;

#[test]
fn an_expression_matches_nothing_until_its_search_returns() {
    let (mut bench, mut a) = (bench(), client("a").matching("to.*"));
    let first = bench.send(&a.full()).unwrap();
    a.obey(&first.response);
    let second = bench.send(&a.full()).unwrap();
    assert!(a.owned.is_empty() && second.search.is_none(), "one search at a time");
    bench.run(|shard, now, effects| shard.store_matches(now, first.search.unwrap().run(|_| true), effects));
    bench.beat(&mut a);
    assert_eq!((a.owned.len(), bench.cause().as_str()), (6, "a regular expression matches other topics"));
}

#[test]
fn topics_that_come_and_go_reach_the_group() {
    let mut bench = bench();
    let [a] = bench.settle([client("a").matching("to.*")]);
    bench.cluster.grow("tomatoes", 2);
    bench.cluster.grow("potatoes", 2);
    bench.advance(1_000);
    let [a] = bench.settle([a]);
    assert_eq!(a.owned.len(), 8);
    bench.cluster.delete(TOPIC);
    assert_eq!(bench.settle([a])[0].owned.len(), 2);
}

#[test]
fn a_search_finds_only_what_the_member_may_see_and_is_repeated_because_rights_change() {
    let (mut bench, mut a) = (bench(), client("a").matching(".*"));
    bench.cluster.grow("secret", 1);
    let answer = bench.send(&a.full()).unwrap();
    a.obey(&answer.response);
    let found = answer.search.unwrap().run(|topic| topic != "secret");
    bench.run(|shard, now, effects| shard.store_matches(now, found, effects));
    let [a] = bench.settle([a]);
    bench.cluster.grow(TOPIC, 6);
    bench.pass(599_000, &[&a]);
    let [a] = bench.settle([a]);
    assert_eq!(a.owned.len(), 6, "a change that creates no topic begins no search");
    bench.advance(1_000);
    assert_eq!(bench.settle([a])[0].owned.len(), 7);
}

#[test]
fn a_search_that_is_lost_is_begun_again() {
    let (mut bench, mut a) = (bench(), client("a").matching("to.*"));
    a.obey(&bench.send(&a.full()).unwrap().response);
    bench.pass(60_000, &[&a]);
    assert_eq!(bench.settle([a])[0].owned.len(), 6);
}

#[test]
fn a_member_that_changes_to_an_expression_without_topics_leaves_no_partition_unread() {
    let mut bench = bench();
    let [a, b] = bench.settle([client("a").matching("to.*"), client("b").matching("to.*")]);
    assert_eq!(bench.settle([a, b.matching("nothing")]).map(|it| it.owned.len()), [6, 0]);
}

#[test]
fn the_result_for_an_expression_that_no_member_has_any_more_is_dropped() {
    let (mut bench, mut a) = (bench(), client("a").matching("to.*"));
    let answer = bench.send(&a.full()).unwrap();
    a.obey(&answer.response);
    bench.settle([a.matching("")]);
    let length = bench.log.len();
    bench.run(|shard, now, effects| shard.store_matches(now, answer.search.unwrap().run(|_| true), effects));
    assert_eq!(bench.log.len(), length);
}

#[test]
fn a_search_that_returns_after_a_newer_one_is_dropped() {
    let (mut bench, mut a) = (bench(), client("a").matching("to.*"));
    let old = bench.send(&a.full()).unwrap();
    a.obey(&old.response);
    bench.cluster.grow("tomatoes", 2);
    bench.pass(60_000, &[&a]);
    let [a] = bench.settle([a]);
    bench.run(|shard, now, effects| shard.store_matches(now, old.search.unwrap().run(|_| true), effects));
    assert_eq!(bench.settle([a])[0].owned.len(), 8);
}

#[test]
fn an_expression_is_known_to_the_group_of_its_member_alone() {
    let mut bench = bench();
    bench.beat(&mut client("a").matching("to.*"));
    let is_known = |(group, pattern)| bench.shard.has_pattern(group, &text(pattern));
    assert_eq!([(GROUP, "to.*"), (GROUP, "t.*"), ("other", "to.*")].map(is_known), [true, false, false]);
}
