//! Classic members in a consumer group.

use weir_coordinator::group::{ConsumerConfig, MigrationPolicy};

use super::client::*;

/// A stable group of one member of each protocol.
pub(super) fn mixed(bench: &mut Bench, mut a: Client) -> (Client, Classic) {
    let mut classic = Classic::default();
    bench.beat(&mut a);
    bench.rejoin(&mut classic);
    bench.beat(&mut a);
    assert_eq!((bench.classic_beat(&classic), classic.owned.len()), (ErrorCode::None, 0), "they are not free yet");
    bench.beat(&mut a);
    assert_eq!(bench.classic_beat(&classic), ErrorCode::RebalanceInProgress);
    bench.rejoin(&mut classic);
    assert_eq!((classic.owned.len(), bench.described().group_state.as_str()), (3, "Stable"));
    (a, classic)
}

#[test]
fn a_classic_member_is_checked_as_in_a_classic_group() {
    let mut bench = bench();
    let (a, classic) = mixed(&mut bench, client("a"));
    assert_eq!(bench.heartbeat(GROUP, &classic.id, 1), ErrorCode::IllegalGeneration);
    assert_eq!(bench.heartbeat(GROUP, "a", a.epoch()), ErrorCode::UnknownMemberId);
    let other_protocol = sync(GROUP, &classic.id, classic.generation).with_protocol_name(Some(text("other")));
    assert_eq!(code(bench.sync_now(other_protocol).error_code), ErrorCode::InconsistentGroupProtocol);
    assert_eq!(bench.commit(&member_commit(GROUP, &classic.id, classic.generation), 7), [ErrorCode::None]);
    assert_eq!(bench.commit(&member_commit(GROUP, &classic.id, 1), 7), [ErrorCode::IllegalGeneration]);
    assert_eq!(bench.described().members.iter().map(|it| it.member_type).collect::<Vec<_>>(), [0, 1]);
}

#[test]
fn a_join_that_does_not_fit_is_refused_and_writes_nothing() {
    let mut bench = bench();
    mixed(&mut bench, client("a"));
    let (length, new) = (bench.log.len(), || Classic::default().join());
    for join in [new().of_type("connect"), new().offering(&[("other", "")]), new().offering(&[("range", "broken")])] {
        assert_eq!(bench.join_error(join), ErrorCode::InconsistentGroupProtocol);
    }
    assert_eq!((bench.join_error(new().at_version(9)), bench.log.len()), (ErrorCode::MemberIdRequired, length));
}

#[test]
fn no_classic_member_joins_while_migration_is_disabled() {
    let mut bench = bench_with(ConsumerConfig { migration: MigrationPolicy::Disabled, ..ConsumerConfig::default() });
    bench.settle([client("a")]);
    assert_eq!(bench.join_error(Classic::default().join()), ErrorCode::InconsistentGroupProtocol);
}

#[test]
fn a_classic_member_has_its_own_session_timeout() {
    let mut bench = bench();
    let (a, _) = mixed(&mut bench, client("a"));
    bench.pass(SESSION_MS, &[&a]);
    assert_eq!(bench.member_ids(), ["a"]);
}

#[test]
fn a_classic_member_that_only_sends_heartbeats_in_a_rebalance_is_removed() {
    let mut bench = bench();
    let (mut a, classic) = mixed(&mut bench, client("a"));
    bench.cluster.grow(TOPIC, 8);
    bench.beat(&mut a);
    for _ in 0..REBALANCE_MS / 5_000 {
        assert_eq!(bench.classic_beat(&classic), ErrorCode::RebalanceInProgress);
        bench.pass(5_000, &[&a]);
    }
    assert_eq!(bench.member_ids(), ["a"]);
}

#[test]
fn classic_members_that_are_alone_in_a_consumer_group_still_get_the_partitions_of_those_that_left() {
    let mut bench = bench_with(ConsumerConfig { migration: MigrationPolicy::Upgrade, ..ConsumerConfig::default() });
    let (a, mut classic) = mixed(&mut bench, client("a"));
    bench.depart(&a, -1);
    assert_eq!(bench.classic_beat(&classic), ErrorCode::RebalanceInProgress);
    bench.rejoin(&mut classic);
    assert_eq!((classic.owned.len(), bench.group_type()), (6, Some("consumer")));
    assert_eq!(bench.classic_beat(&classic), ErrorCode::None);
}
