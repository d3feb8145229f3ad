//! A member joins.

use weir_coordinator::group::{ConsumerConfig, GroupTiming, ListFilter};
use weir_protocol::messages::ListGroupsRequest;

use super::client::*;

#[test]
fn the_first_member_gets_everything_with_its_first_answer() {
    let (mut bench, mut a) = (bench(), client("a"));
    let response = bench.ask(&a.full()).unwrap();
    a.obey(&response);
    assert_eq!((a.epoch(), a.indexes(), response.heartbeat_interval_ms), (2, vec![0, 1, 2, 3, 4, 5], 5_000));
    let group = bench.described();
    assert_eq!((group.group_state.as_str(), group.group_epoch, group.assignment_epoch), ("Stable", 2, 2));
    assert_eq!((group.assignor_name.as_str(), bench.cause().as_str()), ("uniform", "member a joined"));
}

#[test]
fn the_assignment_is_sent_only_when_it_is_new_or_may_have_been_missed() {
    let mut bench = bench();
    let [a] = bench.settle([client("a")]);
    let length = bench.log.len();
    assert!(bench.ask(&a.brief()).unwrap().assignment.is_none());
    assert!(bench.ask(&a.full().with_rebalance_timeout_ms(-1)).unwrap().assignment.is_none());
    assert!(bench.ask(&a.full()).unwrap().assignment.is_some());
    assert!(bench.ask(&client("a").full()).unwrap().assignment.is_some());
    assert_eq!(bench.log.len(), length, "none of them writes");
}

#[test]
fn a_member_without_an_id_is_given_one() {
    let response = bench().ask(&client("").full()).unwrap();
    assert_eq!(response.member_id.as_deref(), Some("_____________________w"));
}

#[test]
fn a_subscription_that_matches_nothing_is_stable_without_partitions() {
    let mut bench = bench();
    let [a, b] = bench.settle([client("a").reading(&[]), client("b").reading(&["missing"])]);
    assert!(a.owned.is_empty() && b.owned.is_empty() && a.epoch() > 0);
}

#[test]
fn a_full_group_takes_only_its_own_members() {
    let mut bench = bench_with(ConsumerConfig { max_size: 2, ..ConsumerConfig::default() });
    let [_, b] = bench.settle([client("a"), client("b").with_instance("i")]);
    assert_eq!(bench.refusal(&client("c").full()), ErrorCode::GroupMaxSizeReached);
    assert!(bench.ask(&client("a").full()).is_ok());
    bench.depart(&b, -2);
    assert!(bench.ask(&client("c").with_instance("i").full()).is_ok());
}

#[test]
fn members_that_start_together_share_one_assignment() {
    let mut bench = bench();
    bench.cluster.set_timing(GroupTiming::default());
    let [mut a] = bench.settle([client("a")]);
    for id in ["b", "c"] {
        bench.advance(499);
        assert_eq!(bench.ask(&client(id).full()).unwrap().member_epoch, 2);
    }
    assert_eq!((bench.described().group_state.as_str(), bench.described().group_epoch), ("Assigning", 4));
    bench.advance(2);
    bench.beat(&mut a);
    assert_eq!((a.owned.len(), bench.described().assignment_epoch), (2, 4));
}

#[test]
fn a_clock_that_is_set_back_holds_up_no_assignment() {
    let mut bench = bench();
    bench.cluster.set_timing(GroupTiming::default());
    let [a] = bench.settle([client("a")]);
    bench.now.wall_ms -= 3_600_000;
    assert_eq!(bench.settle([a, client("b")]).map(|it| it.owned.len()), [3, 3]);
}

#[test]
fn the_assignor_is_that_of_the_majority_and_its_change_begins_an_epoch() {
    let mut bench = bench();
    let [mut a, b] = bench.settle([client("a"), client("b")]);
    a.request.server_assignor = Some(text("range"));
    let [a, mut b] = bench.settle([a, b]);
    assert_eq!((a.indexes(), bench.described().assignor_name.as_str()), (vec![0, 1, 2], "range"));
    assert_eq!(bench.cause(), "member a requested another assignor");
    b.request.server_assignor = Some(text("range"));
    bench.beat(&mut b);
    assert_eq!(bench.described().group_epoch, a.epoch(), "the majority is the same");
}

#[test]
fn a_consumer_group_is_listed_by_type_and_state_and_is_no_classic_group() {
    let mut bench = bench();
    bench.settle([client("a")]);
    bench.commit_simple("simple", TOPIC, 0, 1);
    let request =
        ListGroupsRequest::default().with_types_filter(vec![text("Consumer")]).with_states_filter(vec![text("stable")]);
    let mut listed = Vec::new();
    bench.shard.list_groups(&ListFilter::of(&request), &mut listed);
    let listed: Vec<_> =
        listed.iter().map(|it| [&*it.group_id.0, &it.group_type, &it.protocol_type, &it.group_state]).collect();
    assert_eq!(listed, [[GROUP, "consumer", "consumer", "Stable"]]);
    assert_eq!(bench.describe(GROUP).error_message.as_deref(), Some("Group g is not a classic group."));
    let message = |group| bench.shard.describe_consumer_group(&group_id(group)).error_message.unwrap().to_string();
    assert_eq!(
        [message("simple"), message("none")],
        ["Group simple is not a consumer group.", "Group none not found."]
    );
}
