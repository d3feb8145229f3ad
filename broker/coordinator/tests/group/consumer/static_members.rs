//! Static members leave and return.

use super::client::*;

#[test]
fn a_successor_gets_the_same_partitions_and_no_other_member_notices() {
    let mut bench = bench();
    let [a, b] = bench.settle([client("a"), client("b").with_instance("i")]);
    bench.depart(&b, -2);
    bench.pass(CONSUMER_SESSION_MS - 1, &[&a]);
    let mut c = client("c").with_instance("i");
    bench.beat(&mut c);
    assert_eq!((c.epoch(), &c.owned, bench.described().group_epoch), (b.epoch(), &b.owned, a.epoch()));
    assert_eq!(bench.refusal(&b.full()), ErrorCode::FencedInstanceId);
    bench.pass(2 * CONSUMER_SESSION_MS, &[&a, &c]);
    assert_eq!(bench.member_ids(), ["a", "c"]);
}

#[test]
fn an_instance_id_is_not_taken_from_a_member_that_has_not_left() {
    let mut bench = bench();
    let [a] = bench.settle([client("a").with_instance("i")]);
    assert_eq!(bench.refusal(&client("b").with_instance("i").full()), ErrorCode::UnreleasedInstanceId);
    assert_eq!(bench.refusal(&a.clone().with_instance("j").full()), ErrorCode::UnknownMemberId);
    assert_eq!(bench.settle([client("a").with_instance("i")])[0].owned, a.owned, "the member itself may join again");
}

#[test]
fn a_member_that_is_away_loses_its_partitions_when_its_session_ends() {
    let mut bench = bench();
    let [a, b] = bench.settle([client("a"), client("b").with_instance("i")]);
    bench.depart(&b, -2);
    assert_eq!(bench.refusal(&b.full()), ErrorCode::FencedMemberEpoch);
    bench.pass(CONSUMER_SESSION_MS, &[&a]);
    assert_eq!(bench.settle([a])[0].owned.len(), 6);
}

#[test]
fn a_member_that_goes_away_while_it_revokes_has_let_go() {
    let (mut bench, mut b) = (bench(), client("b"));
    let [mut a] = bench.settle([client("a").with_instance("i")]);
    bench.beat(&mut b);
    bench.beat(&mut a);
    bench.depart(&a, -2);
    bench.beat(&mut b);
    assert_eq!(b.owned.len(), 3);
    assert_eq!(bench.settle([client("c").with_instance("i"), b])[0].owned, a.owned);
}

#[test]
fn a_member_that_changes_its_instance_id_frees_the_old_one() {
    let mut bench = bench();
    bench.settle([client("a").with_instance("i")]);
    let clients = bench.settle([client("a").with_instance("j"), client("b").with_instance("i")]);
    assert_eq!(clients.map(|client| client.owned.len()), [3, 3]);
}

#[test]
fn a_successor_with_other_topics_begins_an_epoch() {
    let mut bench = bench();
    let [a, b] = bench.settle([client("a"), client("b").with_instance("i")]);
    bench.depart(&b, -2);
    assert_eq!(bench.settle([a, client("c").with_instance("i").reading(&[])]).map(|it| it.owned.len()), [6, 0]);
}
