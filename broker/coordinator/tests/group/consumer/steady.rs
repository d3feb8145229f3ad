//! Heartbeats in a stable group. They take a short path, which must miss no change.

use uuid::Uuid;
use weir_coordinator::group::{GroupTiming, JoinContext};
use weir_protocol::messages::{ConsumerGroupHeartbeatRequest, TopicName};

use super::client::*;
use super::mixed::mixed;

#[test]
fn a_heartbeat_that_tells_nothing_writes_nothing_and_begins_a_whole_session() {
    let mut bench = bench();
    bench.cluster.set_timing(GroupTiming { session_timeout_ms: 50_000, ..GroupTiming::default() });
    let [a] = bench.settle([client("a")]);
    let length = bench.log.len();
    bench.advance(10_000);
    let answer = bench.ask(&a.brief()).unwrap();
    assert_eq!((answer.member_id, answer.member_epoch, answer.assignment), (Some(text("a")), a.epoch(), None));
    bench.advance(49_999);
    assert_eq!(bench.log.len(), length);
    bench.advance(1);
    assert!(bench.member_ids().is_empty());
}

#[test]
fn it_brings_the_partitions_of_a_member_that_has_left() {
    let mut bench = bench();
    let [mut a, b] = bench.settle([client("a"), client("b")]);
    bench.depart(&b, -1);
    a.obey(&bench.ask(&a.brief()).unwrap());
    assert_eq!(a.owned.len(), 6);
}

#[test]
fn it_begins_the_search_of_another_members_expression() {
    let mut bench = bench();
    let [a, b] = bench.settle([client("a"), client("b").matching("to.*")]);
    bench.pass(600_000, &[&a, &b]);
    assert!(bench.send(&a.brief()).unwrap().search.is_some());
}

#[test]
fn it_is_refused_with_the_wrong_instance_id() {
    let mut bench = bench();
    let [a, _] = bench.settle([client("a").with_instance("i"), client("b").with_instance("j")]);
    let refusal = |instance| bench.refusal(&a.brief().with_instance_id(Some(text(instance))));
    assert_eq!(["j", "k"].map(refusal), [ErrorCode::FencedInstanceId, ErrorCode::UnknownMemberId]);
}

#[test]
fn each_field_is_stored_when_it_comes_alone() {
    let changes: [fn(ConsumerGroupHeartbeatRequest) -> ConsumerGroupHeartbeatRequest; 5] = [
        |it| it.with_subscribed_topic_names(Some(vec![TopicName(text("other"))])),
        |it| it.with_subscribed_topic_regex(Some(text("to.*"))),
        |it| it.with_rebalance_timeout_ms(1),
        |it| it.with_rack_id(Some(text("zone"))),
        |it| it.with_server_assignor(Some(text("range"))),
    ];
    for change in changes {
        let mut bench = bench();
        let [a] = bench.settle([client("a")]);
        let (length, request) = (bench.log.len(), change(a.brief()));
        bench.ask(&request).unwrap();
        assert!(bench.log.len() > length, "{request:?}");
    }
}

#[test]
fn another_client_id_or_host_is_stored() {
    for (client_id, client_host) in [("other", "/127.0.0.1"), ("app", "/127.0.0.2")] {
        let mut bench = bench();
        let [a] = bench.settle([client("a")]);
        let context = JoinContext { client_id, client_host, api_version: 1, random: Uuid::nil() };
        bench.run(|shard, now, effects| shard.consumer_heartbeat(now, &context, &a.brief(), effects)).unwrap();
        let member = bench.described().members.remove(0);
        assert_eq!((member.client_id.as_str(), member.client_host.as_str()), (client_id, client_host));
    }
}

#[test]
fn a_classic_member_that_sends_it_is_classic_no_more() {
    let mut bench = bench();
    let (_, classic) = mixed(&mut bench, client("a"));
    let member = bench.described().members.into_iter().find(|it| *it.member_id == *classic.id).unwrap();
    let context =
        JoinContext { client_id: &member.client_id, client_host: "/127.0.0.1", api_version: 1, random: Uuid::nil() };
    let request = client(&classic.id).brief().with_member_epoch(classic.generation);
    bench.run(|shard, now, effects| shard.consumer_heartbeat(now, &context, &request, effects)).unwrap();
    assert_eq!(bench.classic_beat(&classic), ErrorCode::UnknownMemberId);
}
