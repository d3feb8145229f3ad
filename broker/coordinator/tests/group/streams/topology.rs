//! A topology meets the cluster's topics.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::streams_group_heartbeat_request::{CopartitionGroup, Subtopology};

use super::client::*;
use crate::harness::Bench;

/// Repartitions [`SOURCE`] through `mid`, which has `fixed` partitions unless that is 0, and joins it with `others`.
fn joining(fixed: i32, others: &[&str]) -> Vec<Subtopology> {
    let group = CopartitionGroup::default().with_source_topics((0..others.len() as i16).collect());
    let join = reading("1", others)
        .with_repartition_source_topics(vec![internal("mid", fixed)])
        .with_state_changelog_topics(vec![internal("store", 0)])
        .with_copartition_groups(vec![group.with_repartition_source_topics(vec![0])]);
    vec![join, reading("0", &[SOURCE]).with_repartition_sink_topics(names(&["mid"]))]
}

/// The status of the first heartbeat, and the topics to create.
fn first_answer(subtopologies: Vec<Subtopology>) -> (i8, String, Vec<i32>) {
    let mut bench = bench(4, 0);
    [("two", 2), ("three", 3)].into_iter().for_each(|(topic, partitions)| bench.cluster.grow(topic, partitions));
    let answer = Client::new("a").running(subtopologies).send(&mut bench).unwrap();
    assert_eq!(state(&bench), "NotReady");
    let (code, detail) = statuses(&answer.response)[0];
    (code, detail.to_owned(), answer.missing_topics.iter().map(|topic| topic.partitions).collect())
}

#[test]
fn internal_topics_get_the_partitions_of_their_input_of_a_join_or_of_the_application() {
    for (fixed, others, expected) in [(0, &[][..], 4), (0, &["two"], 2), (7, &[], 7)] {
        assert_eq!(
            first_answer(joining(fixed, others)),
            (3, "Internal topics are missing: mid, store".into(), vec![expected; 2])
        );
    }
}

#[test]
fn topics_that_do_not_fit_are_named_and_nothing_is_created() {
    let existing = reading("0", &["two"]).with_state_changelog_topics(vec![internal(CHANGELOG, 0)]);
    for (topology, code, detail) in [
        (joining(0, &["e", "d", "c", "b"]), 1, "Source topics b, c, d and 1 additional topics are missing."),
        (
            joining(0, &["two", "three"]),
            2,
            "Following topics do not have the same number of partitions: [{three=3, two=2}]",
        ),
        (
            joining(7, &["two"]),
            2,
            "Number of partitions [7] of repartition topic [mid] doesn't match number of partitions [2]",
        ),
        (joining(i32::MAX, &[]), 2, "The topology would have more than 100000 tasks."),
        (vec![existing], 2, "Existing topic log has different number of partitions: expected 2, found 4"),
    ] {
        let answer = first_answer(topology);
        assert!(answer.0 == code && answer.1.starts_with(detail) && answer.2.is_empty(), "{answer:?}");
    }
}

#[test]
fn tasks_come_with_the_last_topic_and_go_with_the_first_that_is_deleted() {
    let mut bench = bench(2, 0);
    let mut client = Client::new("a").running(joining(0, &[]));
    for topic in ["mid", "store"] {
        assert_eq!((statuses(&client.beat(&mut bench)).len(), client.owned.len()), (1, 0));
        bench.cluster.grow(topic, 2);
    }
    assert_eq!((statuses(&client.beat(&mut bench)).len(), client.owned.len(), &*state(&bench)), (0, 4, "Stable"));
    bench.cluster.delete(SOURCE);
    assert_eq!((statuses(&client.beat(&mut bench))[0].0, client.owned.len(), &*state(&bench)), (1, 0, "NotReady"));
    // The list must be empty, because null would leave the missing source standing (KAFKA-19945).
    bench.cluster.grow(SOURCE, 2);
    assert_eq!((client.beat(&mut bench).status, client.owned.len(), &*state(&bench)), (Some(vec![]), 4, "Stable"));
}

fn refusal(bench: &mut Bench, subtopologies: Vec<Subtopology>) -> (ErrorCode, String) {
    let written = bench.log.len();
    let error = Client::new("z").running(subtopologies).send(bench).unwrap_err();
    assert_eq!(bench.log.len(), written);
    (error.code, error.message)
}

#[test]
fn a_topology_that_can_never_run_is_refused() {
    let from_mid = |id| reading(id, &[]).with_repartition_source_topics(vec![internal("mid", 0)]);
    let beyond = CopartitionGroup::default().with_source_topics(vec![-1]);
    for (topology, words) in [
        (vec![counting(), counting()], "occurs twice"),
        (vec![reading("0", &[])], "No source topics"),
        (vec![reading("0", &["__consumer_offsets"])], "internal topics __consumer_offsets"),
        (vec![reading("0", &["a b"])], "a b are not valid"),
        (vec![counting().with_state_changelog_topics(vec![internal(CHANGELOG, 3)])], "undefined partition count"),
        (vec![counting().with_copartition_groups(vec![beyond])], "does not read"),
        (joining(-1, &[]), "negative"),
        (vec![from_mid("0")], "never used as a sink"),
        (vec![from_mid("0").with_repartition_sink_topics(names(&["mid"]))], "loops"),
        ((0..1_001).map(|id| reading(&id.to_string(), &[SOURCE])).collect(), "may have 1000 subtopologies"),
        (vec![reading("0", &vec![&*"t".repeat(200); 3_000])], "524288 bytes"),
    ] {
        let (code, message) = refusal(&mut bench(1, 0), topology);
        assert!(code == ErrorCode::StreamsInvalidTopology && message.contains(words), "{message}");
    }
}

#[test]
fn a_member_may_bring_the_same_topology_in_any_order_or_an_older_one_but_no_other() {
    let mut bench = bench(1, 0);
    let at_epoch_1 = |id, subtopologies| {
        let mut client = Client::new(id).running(subtopologies);
        client.request.topology.as_mut().unwrap().epoch = 1;
        client
    };
    at_epoch_1("a", joining(0, &[])).joined(&mut bench);
    at_epoch_1("b", joining(0, &[]).into_iter().rev().collect()).joined(&mut bench);
    let error = at_epoch_1("c", vec![counting()]).send(&mut bench).unwrap_err();
    assert_eq!((error.code, &*error.message), (ErrorCode::InvalidRequest, "Topology updates are not supported yet."));
    let stale = Client::new("d").beat(&mut bench);
    assert_eq!(statuses(&stale)[0], (0, "The member's topology epoch 0 is behind the group's topology epoch 1."));
}
