//! The log refuses the records of a consumer group.

use super::client::*;
use super::mixed::mixed;

#[test]
fn a_join_that_is_not_stored_leaves_nothing_behind() {
    let mut bench = bench();
    bench.refuses = true;
    assert_eq!(bench.refusal(&client("a").full()), ErrorCode::CoordinatorNotAvailable);
    bench.refuses = false;
    bench.advance(CONSUMER_SESSION_MS);
    assert_eq!((bench.group_type(), bench.log.len()), (None, 0));
}

#[test]
fn a_member_whose_removal_is_not_stored_is_removed_soon() {
    let mut bench = bench();
    let [a, _] = bench.settle([client("a"), client("b")]);
    bench.refuses = true;
    bench.pass(CONSUMER_SESSION_MS, &[&a]);
    bench.refuses = false;
    assert_eq!(bench.member_ids(), ["a", "b"]);
    bench.advance(500);
    assert_eq!(bench.member_ids(), ["a"]);
}

#[test]
fn a_change_of_topics_that_is_not_stored_is_noticed_again() {
    let mut bench = bench();
    let [a] = bench.settle([client("a")]);
    bench.cluster.grow(TOPIC, 7);
    bench.refuses = true;
    bench.refusal(&a.brief());
    bench.refuses = false;
    assert_eq!(bench.settle([a])[0].owned.len(), 7);
}

#[test]
fn a_revocation_that_is_not_stored_has_no_deadline() {
    let (mut bench, mut b) = (bench(), client("b"));
    let [a] = bench.settle([client("a")]);
    bench.beat(&mut b);
    bench.refuses = true;
    bench.refusal(&a.brief());
    bench.refuses = false;
    bench.depart(&b, -1);
    let [a] = bench.settle([a]);
    bench.pass(2 * REBALANCE_MS, &[&a]);
    assert_eq!(bench.member_ids(), ["a"]);
}

#[test]
fn a_change_of_type_that_is_not_stored_leaves_the_group_as_it_was() {
    let mut upgraded = bench();
    let [classic] = upgraded.classic_group([(None, assignment(&[0], None))]);
    upgraded.refuses = true;
    upgraded.refusal(&client("a").full());
    assert_eq!((upgraded.classic_beat(&classic), upgraded.state(GROUP).as_str()), (ErrorCode::None, "Stable"));

    let mut downgraded = bench();
    let (a, classic) = mixed(&mut downgraded, client("a"));
    downgraded.refuses = true;
    downgraded.refusal(&a.brief().with_member_epoch(-1));
    downgraded.refuses = false;
    assert_eq!((downgraded.classic_beat(&classic), downgraded.member_ids().len()), (ErrorCode::None, 2));
    downgraded.pass(SESSION_MS, &[&a]);
    assert_eq!(downgraded.member_ids(), ["a"]);
}
