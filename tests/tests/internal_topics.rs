//! The coordinators' topics: clients may read them, but neither write to them nor delete records from them. A foreign
//! record in a stored log takes no group out of service.

use std::fs::OpenOptions;
use std::io::Write;
use std::process::Command;

use kafka_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use kafka_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use kafka_protocol::messages::{DeleteRecordsRequest, FindCoordinatorRequest, GroupId, OffsetCommitRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::{BatchBuilder, batches, patch};
use weir_tests::paths;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{self, NewTopic, Wire};
use weir_wait::{matching, until};

const OFFSETS: &str = "__consumer_offsets";
const TOPIC: &str = "committed";
/// The first and the last version of Produce that name topics.
const PRODUCE_VERSIONS: [i16; 2] = [3, 12];
const FIND_COORDINATOR: i16 = 3;
const OFFSET_COMMIT: i16 = 8;
const DELETE_RECORDS: i16 = 2;

fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

/// A record that no coordinator reads: its key is shorter than the type with which every key begins.
fn foreign() -> BatchBuilder {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(1, Some(b"1"), Some(b"hello"), &[]).expect("fits");
    builder
}

/// Commits an offset for a group without members, once the coordinator is available.
fn commit(wire: &mut Wire, group: &str) {
    let partition = OffsetCommitRequestPartition::default().with_committed_offset(7);
    let topic = OffsetCommitRequestTopic::default().with_name(TopicName(text(TOPIC))).with_partitions(vec![partition]);
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(vec![topic]);
    until(&format!("a commit of {group}"), || {
        wire.call(&FindCoordinatorRequest::default().with_key(text(group)), FIND_COORDINATOR).expect("an answer");
        let response = wire.call(&request, OFFSET_COMMIT).expect("an answer");
        matching(ErrorCode::from_code(response.topics[0].partitions[0].error_code), |code| *code == ErrorCode::None)
    });
}

fn start(dir: &TempDir) -> (Weir, Wire) {
    let options = WeirOptions::new(dir.path()).expect("free ports").with_setting("offsets.topic.num.partitions=1");
    let weir = Weir::start_ready(options).expect("the broker starts");
    let wire = Wire::connect(&weir.bootstrap()).expect("connected");
    (weir, wire)
}

#[test]
fn clients_write_no_internal_topic_and_delete_nothing_there() {
    let dir = TempDir::new().expect("a directory");
    let (_weir, mut wire) = start(&dir);
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).expect("created");
    commit(&mut wire, "group");
    for version in PRODUCE_VERSIONS {
        let request = wire::produce_request(OFFSETS, 0, foreign().build().expect("builds").freeze());
        let mut response = wire.call(&request, version).expect("an answer");
        let refused = response.responses.remove(0).partition_responses.remove(0);
        assert_eq!(ErrorCode::from_code(refused.error_code), ErrorCode::InvalidTopicException);
        assert_eq!(refused.base_offset, -1);
    }
    let delete = |index| {
        let partition = DeleteRecordsPartition::default().with_partition_index(index).with_offset(-1);
        let topic = DeleteRecordsTopic::default().with_name(TopicName(text(OFFSETS))).with_partitions(vec![partition]);
        DeleteRecordsRequest::default().with_topics(vec![topic]).with_timeout_ms(1_000)
    };
    for (index, code) in [(0, ErrorCode::InvalidTopicException), (1, ErrorCode::UnknownTopicOrPartition)] {
        let response = wire.call(&delete(index), DELETE_RECORDS).expect("an answer");
        assert_eq!(ErrorCode::from_code(response.topics[0].partitions[0].error_code), code);
    }
    let fetched = wire.fetch(OFFSETS, 0, 0, 1 << 20).expect("an answer");
    assert_eq!(ErrorCode::from_code(fetched.error_code), ErrorCode::None, "reading is allowed");
}

/// Runs a command; returns whether it succeeded, and its errors.
fn command(weir: &Weir, line: &str) -> (bool, String) {
    let mut command = Command::new(paths::weir_binary());
    let output = command.args(line.split(' ')).args(["--bootstrap", &weir.bootstrap()]).output().expect("it runs");
    (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn the_topic_of_offsets_is_neither_extended_nor_deleted() {
    let dir = TempDir::new().expect("a directory");
    let (weir, mut wire) = start(&dir);
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).expect("created");
    commit(&mut wire, "b");
    let (succeeded, said) = command(&weir, "topic alter __consumer_offsets --partitions 3");
    assert!(!succeeded && said.contains("would lose those that exist"), "{said}");

    let (succeeded, said) = command(&weir, "topic delete __consumer_offsets --yes");
    assert!(!succeeded && said.contains("has the offsets of all groups, and cannot be deleted"), "{said}");
}

#[test]
fn a_foreign_record_takes_no_group_out_of_service_at_the_next_start() {
    let dir = TempDir::new().expect("a directory");
    let (weir, mut wire) = start(&dir);
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).expect("created");
    commit(&mut wire, "group");
    weir.stop().expect("it stops");

    let log = dir.path().join("data").join(format!("{OFFSETS}-0")).join(format!("{:020}.log", 0));
    let written = std::fs::read(&log).expect("the log");
    let (last, _) = batches(&written).last().expect("a batch").expect("a sound one");
    let mut batch = foreign().build().expect("builds");
    patch::set_base_offset(&mut batch, last.next_offset());
    patch::set_partition_leader_epoch(&mut batch, last.partition_leader_epoch);
    let mut log = OpenOptions::new().append(true).open(log).expect("the log");
    log.write_all(&batch).expect("written");

    let (_weir, mut wire) = start(&dir);
    for group in ["group", "another"] {
        commit(&mut wire, group);
    }
}
