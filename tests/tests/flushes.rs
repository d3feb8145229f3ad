//! `acks=all` means two brokers or a disk, and appends wait for a disk that is behind. The tests hold the node's flushes.

use std::{io, thread};

use bytes::Bytes;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{ListOffsetsRequest, ProduceRequest};
use tempfile::TempDir;
use weir_broker::net::SHUTDOWN_BOUND;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::BatchBuilder;
use weir_storage::manager::MAX_UNFLUSHED_BYTES;
use weir_tests::cluster::{Cluster, NodeOptions};
use weir_tests::hold_points::{Hold, HoldPoints};
use weir_tests::wire::{NewTopic, PRODUCE, Wire, decode, produce_request, topic_name};
use weir_wait::{PATIENCE, matching, until};

const TOPIC: &str = "orders";
const ALL: i16 = -1;
/// The timeout of a request that must wait for a flush that is held.
const BRIEF_MS: i32 = 100;
const LONG_MS: i32 = 30_000;

/// A lone node with one partition.
struct Lone {
    wire: Wire,
    points: HoldPoints,
    cluster: Cluster,
    _dir: TempDir,
}

impl Lone {
    fn start(settings: &[String]) -> Self {
        let dir = TempDir::new().expect("a directory");
        let points = HoldPoints::new(&dir.path().join("points")).expect("a folder");
        let mut nodes = NodeOptions::combined(dir.path(), 1, settings).expect("free ports");
        nodes[0].environment.push(points.variable());
        let cluster = Cluster::of(nodes).expect("the node starts");
        let mut wire = Wire::connect(&cluster.bootstrap()).expect("connected");
        wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).expect("created");
        until("the node leads", || matching(wire.fetch(TOPIC, 0, 0, 1)?.error_code, |code| *code == 0));
        Self { wire, points, cluster, _dir: dir }
    }

    fn hold_flushes(&self) -> Hold {
        self.points.hold("before-flush").expect("held")
    }

    fn produce(&mut self, batch: &Bytes, acks: i16, timeout_ms: i32) -> ErrorCode {
        let request = produce_request(TOPIC, 0, batch.clone()).with_acks(acks).with_timeout_ms(timeout_ms);
        let response = self.wire.call(&request, PRODUCE).expect("an answer");
        ErrorCode::from_code(response.responses[0].partition_responses[0].error_code)
    }

    fn latest_offset(&mut self) -> io::Result<(ErrorCode, i64)> {
        let partition = ListOffsetsPartition::default().with_timestamp(-1);
        let topic = ListOffsetsTopic::default().with_name(topic_name(TOPIC)).with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default().with_replica_id((-1).into()).with_topics(vec![topic]);
        let answer = &self.wire.call(&request, 7)?.topics[0].partitions[0];
        Ok((ErrorCode::from_code(answer.error_code), answer.offset))
    }

    fn high_watermark(&mut self) -> i64 {
        self.wire.fetch(TOPIC, 0, 0, 1).expect("an answer").high_watermark
    }
}

fn batch(value_bytes: usize) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(1_700_000_000_000, None, Some(&vec![7; value_bytes]), &[]).expect("it fits");
    builder.build().expect("a batch").freeze()
}

#[test]
fn a_lone_node_acknowledges_acks_all_only_after_a_flush() {
    let mut node = Lone::start(&[]);
    let hold = node.hold_flushes();
    assert_eq!((node.produce(&batch(10), ALL, BRIEF_MS), node.high_watermark()), (ErrorCode::RequestTimedOut, 0));
    hold.release();
    assert_eq!((node.produce(&batch(10), ALL, LONG_MS), node.high_watermark()), (ErrorCode::None, 2));
}

#[test]
fn a_lone_node_acknowledges_acks_1_at_once_and_flushes_afterwards() {
    let mut node = Lone::start(&[]);
    let hold = node.hold_flushes();
    assert_eq!((node.produce(&batch(10), 1, BRIEF_MS), node.high_watermark()), (ErrorCode::None, 1));
    hold.wait_until_reached(PATIENCE).expect("a flush");
}

#[test]
fn the_end_that_consumers_have_seen_does_not_go_back_after_a_kill() {
    let mut node = Lone::start(&[]);
    let hold = node.hold_flushes();
    assert_eq!((node.produce(&batch(10), 1, BRIEF_MS), node.high_watermark()), (ErrorCode::None, 1));
    node.cluster.node(0).kill().expect("killed");
    node.cluster.node(0).start(PATIENCE).expect("started");
    node.wire = Wire::connect(&node.cluster.bootstrap()).expect("connected");
    let answers = [ErrorCode::None, ErrorCode::OffsetNotAvailable];
    let (error, end) =
        until("the node leads", || matching(node.latest_offset()?, |(error, _)| answers.contains(error)));
    assert!(error == ErrorCode::OffsetNotAvailable || end == 1, "the log ends at {end}");
    hold.release();
    until("the end is known", || matching(node.latest_offset()?, |answer| *answer == (ErrorCode::None, 1)));
}

#[test]
fn a_stop_waits_for_the_flush_of_a_write_and_acknowledges_it() {
    let mut node = Lone::start(&[]);
    let mut reader = Wire::connect(&node.cluster.bootstrap()).expect("connected");
    reader.api_versions().expect("an answer");
    let hold = node.hold_flushes();
    node.wire.send(&produce_request(TOPIC, 0, batch(10)), PRODUCE).expect("sent");
    hold.wait_until_reached(PATIENCE).expect("a flush");
    thread::scope(|scope| {
        scope.spawn(|| node.cluster.node(0).stop().expect("a clean stop"));
        assert!(reader.read_answer().is_err(), "the stop closes an idle connection");
        node.wire.stream().set_read_timeout(Some(2 * SHUTDOWN_BOUND)).expect("a timeout");
        let early = node.wire.read_answer().expect_err("no answer before the flush");
        assert_eq!(early.kind(), io::ErrorKind::WouldBlock, "the producer's connection stays");
        hold.release();
        node.wire.stream().set_read_timeout(Some(PATIENCE)).expect("a timeout");
        let answer = node.wire.read_answer().expect("an answer");
        let (_, response) = decode::<ProduceRequest>(answer, PRODUCE).expect("a response");
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    });
}

#[test]
fn without_the_flush_appends_wait_only_at_the_limit_of_unflushed_bytes() {
    let mut node = Lone::start(&["log.flush.unreplicated.enable=false".to_owned()]);
    let hold = node.hold_flushes();
    let batch = batch(1_000_000);
    let fitting = MAX_UNFLUSHED_BYTES.div_ceil(batch.len() as u64) as i64;
    for _ in 0..fitting {
        assert_eq!(node.produce(&batch, ALL, BRIEF_MS), ErrorCode::None);
    }
    assert_eq!((node.produce(&batch, 1, BRIEF_MS), node.high_watermark()), (ErrorCode::RequestTimedOut, fitting));
    hold.release();
    assert_eq!(node.produce(&batch, 1, LONG_MS), ErrorCode::None);
}
