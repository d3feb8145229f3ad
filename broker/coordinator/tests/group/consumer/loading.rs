//! Another broker takes over a consumer group.

use weir_coordinator::group::{ConsumerRecord, CoordinatorRecord};

use super::client::*;

#[test]
fn members_go_on_where_they_were_and_nothing_is_written() {
    let mut bench = bench();
    let before = bench.settle([client("a").matching("to.*"), client("b").with_instance("i")]);
    bench.fail_over();
    let length = bench.log.len();
    let after = bench.settle(before.clone());
    assert_eq!(after.map(|it| (it.epoch(), it.owned)), before.map(|it| (it.epoch(), it.owned)));
    assert_eq!((bench.log.len(), bench.cause().as_str()), (length, "member b joined"));
}

#[test]
fn sessions_and_revocations_have_their_full_time_and_no_more() {
    let (mut bench, mut b) = (bench(), client("b"));
    let [a, _] = bench.settle([client("a"), client("silent").reading(&[])]);
    bench.beat(&mut b);
    bench.pass(30_000, &[&a, &b]);
    bench.fail_over();
    for (ms, left) in [(CONSUMER_SESSION_MS - 1, 3), (1, 2), (REBALANCE_MS - CONSUMER_SESSION_MS - 1, 2), (1, 1)] {
        bench.pass(ms, &[&a, &b]);
        assert_eq!(bench.member_ids().len(), left);
    }
}

#[test]
fn a_log_that_is_compacted_up_to_any_offset_gives_the_same_group() {
    let history = || {
        let mut bench = bench();
        let [a] = bench.settle([client("a").with_instance("i")]);
        bench.commit(&member_commit(GROUP, "a", a.epoch()), 9);
        let [a, b] = bench.settle([a, client("b").matching("to.*")]);
        bench.depart(&a, -2);
        bench.settle([client("c").with_instance("i"), b, client("a")]);
        bench
    };
    for end in 0..=history().log.len() {
        for drops_tombstones in [false, true] {
            let mut bench = history();
            bench.compact(end, drops_tombstones);
            assert_eq!(bench.replayed().durable().group(GROUP), bench.durable().group(GROUP), "up to {end}");
        }
    }
}

#[test]
fn partitions_that_a_lost_record_has_left_without_a_reader_are_assigned() {
    let mut bench = bench();
    let [a, b] = bench.settle([client("a"), client("b")]);
    bench.depart(&b, -1);
    let Some(CoordinatorRecord::Consumer { record, .. }) = bench.log.pop() else { panic!("no record of the group") };
    assert!(matches!(*record, ConsumerRecord::GroupEpoch(_)));
    bench.fail_over();
    assert_eq!(bench.settle([a])[0].owned.len(), 6);
    assert_eq!(bench.cause(), "the stored assignment was incomplete");
}
