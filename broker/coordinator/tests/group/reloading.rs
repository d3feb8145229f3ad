//! Failed loads, overtaken loads, and shards whose partition has moved away.

use std::cell::Cell;

use bytes::Bytes;
use weir_coordinator::group::GroupConfig;
use weir_coordinator::{DeletedTopic, LoadError};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::LeaderEpoch;
use weir_protocol::messages::ListGroupsRequest;

use crate::fake_broker::*;
use crate::harness::*;

#[test]
fn a_load_that_fails_is_tried_again_and_requests_wait() {
    let broker = Broker::started(GroupConfig::default());
    let partition = broker.coordinator.runtime().partition_of("g");
    let fail =
        || broker.coordinator.runtime().load(partition, EPOCH, [Err::<Bytes, _>("too many open files")]).is_err();
    let mut asked = 0;
    for delay_ms in [1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000] {
        assert!(fail());
        assert_eq!(commit_code(&ready(broker.commit("g", 1))), ErrorCode::CoordinatorLoadInProgress);
        broker.clock.advance(delay_ms - 1);
        broker.coordinator.runtime().run_due();
        assert_eq!(broker.log.reloads().len(), asked);
        broker.clock.advance(1);
        broker.coordinator.runtime().run_due();
        broker.coordinator.runtime().run_due();
        asked += 1;
        assert_eq!(broker.log.reloads(), vec![(partition, EPOCH); asked], "once each time");
    }
    broker.load(partition, EPOCH).expect("loads");
    assert_eq!(commit_code(&ready(broker.commit("g", 1))), ErrorCode::None);
}

#[test]
fn a_load_goes_on_when_it_is_announced_once_more() {
    let broker = Broker::started(GroupConfig::default());
    let partition = broker.coordinator.runtime().partition_of("g");
    let coordinator = &broker.coordinator;
    let announced_in = |epoch| {
        std::iter::from_fn(move || {
            assert!(coordinator.runtime().begin_load(partition, epoch));
            None::<Result<Bytes, &str>>
        })
    };
    let next = LeaderEpoch(EPOCH.0 + 1);
    let outcome = broker.coordinator.runtime().load(partition, EPOCH, announced_in(next));
    assert!(matches!(outcome, Err(LoadError::Superseded)), "the log of a later epoch may be another: {outcome:?}");
    broker.coordinator.runtime().load(partition, next, announced_in(next)).expect("loads");
    assert_eq!(commit_code(&ready(broker.commit("g", 1))), ErrorCode::None);
}

#[test]
fn a_load_that_failed_is_tried_again_though_it_is_announced_once_more() {
    let broker = Broker::started(GroupConfig::default());
    let partition = broker.coordinator.runtime().partition_of("g");
    assert!(broker.coordinator.runtime().load(partition, EPOCH, [Err::<Bytes, _>("no disk")]).is_err());
    assert!(broker.coordinator.runtime().begin_load(partition, EPOCH));
    broker.clock.advance(1_000);
    broker.coordinator.runtime().run_due();
    assert_eq!(broker.log.reloads(), [(partition, EPOCH)]);
}

#[test]
fn what_an_overtaken_load_has_read_is_never_taken() {
    let broker = Broker::started(GroupConfig::default());
    let partition = broker.coordinator.runtime().partition_of("g");
    let overtaken = Cell::new(false);
    // The log as it was before the commit.
    let slow = std::iter::from_fn(|| {
        if !overtaken.replace(true) {
            broker.load(partition, EPOCH).expect("loads");
            assert_eq!(commit_code(&ready(broker.commit("g", 42))), ErrorCode::None);
            broker.log.cut_off(true);
            broker.coordinator.runtime().check_cut_off();
            broker.log.cut_off(false);
            broker.coordinator.runtime().check_cut_off();
        }
        None::<Result<Bytes, &str>>
    });
    let outcome = broker.coordinator.runtime().load(partition, EPOCH, slow);
    assert!(matches!(outcome, Err(LoadError::Superseded)), "{outcome:?}");
    broker.load(partition, EPOCH).expect("loads");
    assert_eq!(broker.fetched("g"), 42);
}

#[test]
fn offsets_of_a_topic_that_is_deleted_during_a_load_are_forgotten() {
    let broker = Broker::leading();
    let partition = broker.coordinator.runtime().partition_of("g");
    assert_eq!(commit_code(&ready(broker.commit("g", 42))), ErrorCode::None);
    let next = LeaderEpoch(EPOCH.0 + 1);
    assert!(broker.coordinator.runtime().begin_load(partition, next));
    broker
        .coordinator
        .runtime()
        .on_topics_deleted(&[DeletedTopic { name: text("topic"), id: uuid::Uuid::from_u128(1) }]);
    broker.load(partition, next).expect("loads");
    assert_eq!(broker.fetched("g"), -1);
}

#[test]
fn groups_whose_partition_has_moved_away_are_sent_after_it() {
    let asks: [fn(&Broker) -> ErrorCode; 4] = [
        |broker| broker.heartbeat("g"),
        |broker| commit_code(&ready(broker.commit("g", 43))),
        |broker| code(ready(broker.fetch("g")).groups[0].error_code),
        |broker| code(ready(broker.join(join("g", ""))).error_code),
    ];
    for ask in asks {
        let broker = Broker::leading();
        broker.log.move_away();
        assert_eq!(ask(&broker), ErrorCode::NotCoordinator);
        assert_eq!(
            broker.log.reloads(),
            [(broker.coordinator.runtime().partition_of("g"), EPOCH)],
            "the broker is to look"
        );
    }
}

#[test]
fn a_list_of_groups_leaves_out_nothing_that_is_still_loaded() {
    let broker = Broker::started(GroupConfig::default());
    let partition = broker.coordinator.runtime().partition_of("g");
    assert!(broker.coordinator.runtime().load(partition, EPOCH, [Err::<Bytes, _>("no disk")]).is_err());
    let listed = broker.coordinator.list_groups(&ListGroupsRequest::default());
    assert_eq!(code(listed.error_code), ErrorCode::CoordinatorLoadInProgress);
}
