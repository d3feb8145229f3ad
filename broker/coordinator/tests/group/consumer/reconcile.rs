//! Partitions pass from one member to another.

use super::client::*;

#[test]
fn a_partition_is_given_only_after_its_owner_has_reported_that_it_let_go() {
    let (mut bench, mut b) = (bench(), client("b"));
    let [mut a] = bench.settle([client("a")]);
    bench.beat(&mut b);
    assert_eq!((b.epoch(), b.owned.len()), (3, 0));
    let told = bench.ask(&a.brief()).unwrap();
    assert_eq!(told.member_epoch, 2, "it keeps its epoch while it revokes");
    // Neither a brief heartbeat nor one with the old partitions is a report.
    for request in [a.brief(), a.full()] {
        assert_eq!(bench.ask(&request).unwrap().member_epoch, 2);
        bench.beat(&mut b);
        assert!(b.owned.is_empty());
    }
    let group = bench.described();
    let count = |it: &weir_protocol::messages::consumer_group_describe_response::Assignment| {
        it.topic_partitions[0].partitions.len()
    };
    assert_eq!((count(&group.members[0].assignment), count(&group.members[0].target_assignment)), (6, 3));
    assert_eq!(group.group_state.as_str(), "Reconciling");
    a.obey(&told);
    bench.beat(&mut a);
    bench.beat(&mut b);
    assert_eq!((a.epoch(), a.indexes(), b.indexes()), (3, vec![0, 1, 2], vec![3, 4, 5]));
}

#[test]
fn a_member_that_does_not_revoke_in_time_is_removed() {
    let (mut bench, mut b) = (bench(), client("b"));
    let [a] = bench.settle([client("a")]);
    bench.beat(&mut b);
    bench.pass(REBALANCE_MS - 1, &[&a, &b]);
    assert_eq!(bench.member_ids(), ["a", "b"]);
    bench.advance(1);
    assert_eq!(bench.cause(), "member a did not follow a rebalance within its rebalance timeout");
    assert_eq!(bench.settle([b])[0].owned.len(), 6);
}

#[test]
fn the_rebalance_timeout_does_not_run_for_a_member_that_waits_or_has_revoked() {
    let (mut bench, mut b) = (bench(), client("b"));
    b.request.rebalance_timeout_ms = 1;
    let [mut a] = bench.settle([client("a")]);
    bench.beat(&mut b);
    bench.beat(&mut a);
    bench.pass(REBALANCE_MS - 1, &[&a, &b]);
    let [a, b] = bench.settle([a, b]);
    bench.pass(2 * REBALANCE_MS, &[&a, &b]);
    assert_eq!(bench.member_ids(), ["a", "b"]);
}

#[test]
fn partitions_that_a_member_has_just_given_up_may_come_back_to_it_at_once() {
    let (mut bench, mut b) = (bench(), client("b"));
    let [mut a] = bench.settle([client("a")]);
    bench.beat(&mut b);
    bench.beat(&mut a);
    bench.depart(&b, -1);
    bench.beat(&mut a);
    assert_eq!((a.owned.len(), bench.described().group_state.as_str()), (6, "Stable"));
}

#[test]
fn a_member_that_has_revoked_and_must_revoke_more_keeps_its_epoch() {
    let mut bench = bench();
    let [mut a] = bench.settle([client("a")]);
    for (id, left) in [("b", 3), ("c", 2)] {
        bench.beat(&mut client(id));
        bench.beat(&mut a);
        assert_eq!((a.epoch(), a.owned.len()), (2, left));
    }
}

#[test]
fn a_topic_that_a_member_leaves_is_revoked_before_the_next_assignment() {
    let mut bench = bench();
    bench.cluster.set_timing(Default::default());
    let [a] = bench.settle([client("a")]);
    let mut a = a.reading(&[]);
    bench.beat(&mut a);
    assert_eq!((a.owned.len(), bench.described().group_state.as_str()), (0, "Assigning"));
    assert_eq!(bench.cause(), "member a changed its subscription");
}

#[test]
fn a_rolling_restart_of_forty_members_stops_only_the_partitions_of_the_one_that_restarts() {
    for partitions in [120, 100, 30] {
        let mut bench = bench();
        bench.cluster.grow(TOPIC, partitions);
        let mut clients = Vec::from(bench.settle::<40>(std::array::from_fn(|index| client(&format!("old-{index}")))));
        for index in 0..40 {
            bench.depart(&clients.remove(0), -1);
            let before = clients.clone();
            for newcomer in [None, Some(client(&format!("new-{index}")))] {
                clients.extend(newcomer);
                for place in (0..3).flat_map(|_| 0..clients.len()).collect::<Vec<_>>() {
                    bench.beat(&mut clients[place]);
                    assert!(before.get(place).is_none_or(|before| before.owned.is_subset(&clients[place].owned)));
                }
                assert_eq!(clients.iter().map(|client| client.owned.len()).sum::<usize>(), partitions as usize);
            }
        }
    }
}
