//! Subscribed topics are created, grow, and are deleted.

use super::client::*;

#[test]
fn a_topic_that_appears_or_grows_is_assigned_with_the_next_heartbeat() {
    let mut bench = bench();
    let [mut a] = bench.settle([client("a").reading(&["later"])]);
    for partitions in [2, 5] {
        bench.cluster.grow("later", partitions);
        a.obey(&bench.ask(&a.brief()).unwrap());
        assert_eq!(a.owned.len(), partitions as usize);
    }
    assert_eq!(bench.cause(), "a subscribed topic was created, deleted or given partitions");
}

#[test]
fn other_topics_begin_no_epoch() {
    let mut bench = bench();
    let [a] = bench.settle([client("a")]);
    bench.cluster.grow("other", 1);
    assert_eq!(bench.ask(&a.brief()).unwrap().member_epoch, a.epoch());
}

#[test]
fn a_topic_that_is_created_again_while_no_broker_runs_the_group_is_another_topic() {
    let mut bench = bench();
    let [a] = bench.settle([client("a")]);
    bench.cluster.delete(TOPIC);
    bench.cluster.grow(TOPIC, 6);
    bench.fail_over();
    let [a] = bench.settle([a]);
    assert_eq!(a.owned, (0..6).map(|index| (bench.cluster.id(TOPIC), index)).collect());
}
