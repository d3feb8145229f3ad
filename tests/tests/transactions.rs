//! Transactions over the wire, in the protocols of the oldest and the newest clients: what readers of committed records
//! see, and what zombies and late requests are told.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, CreateTopicsRequest, EndTxnRequest, FindCoordinatorRequest, GroupId,
    ListTransactionsRequest, OffsetFetchRequest, ProduceRequest, TopicName, TxnOffsetCommitRequest,
    UpdateFeaturesRequest,
};
use kafka_protocol::protocol::StrBytes;
use serde_json::{Value, json};
use tempfile::TempDir;
use weir_private::numbers::{MARKER_ATTEMPT_TAG, OPEN_TRANSACTIONS_TAG};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, LeaderEpoch};
use weir_protocol::marker_attempt::{AttemptNumber, MarkerAttempt};
use weir_protocol::messages::WriteTxnMarkersRequest;
use weir_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use weir_protocol::records::{RecordIter, batch};
use weir_tests::cluster::Cluster;
use weir_tests::paths;
use weir_tests::transactional::{Protocol, Transactional};
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{self, NewTopic, Wire};
use weir_wait::{PATIENCE, matching, until};

const TOPIC: &str = "payments";
const GROUP: &str = "billing";
const ALL: [Protocol; 3] = [Protocol::OLDEST, Protocol::ONE, Protocol::TWO];
const OK: ErrorCode = ErrorCode::None;
/// A timeout that no test reaches.
const LONG: Duration = Duration::from_secs(600);

struct World {
    weir: Weir,
    wire: Wire,
    dir: TempDir,
}

impl World {
    fn start() -> World {
        let dir = TempDir::new().expect("a directory");
        let options = WeirOptions::new(dir.path()).expect("free ports");
        let options = options.with_setting("transaction.state.log.num.partitions=2");
        let mut world = World::with(options.with_setting("offsets.topic.num.partitions=2"), dir);
        world.wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 2, configs: &[] }]).expect("created");
        world
    }

    fn with(options: WeirOptions, dir: TempDir) -> World {
        let weir = Weir::start_ready(options).expect("the broker starts");
        World { wire: Wire::connect(&weir.bootstrap()).expect("connected"), weir, dir }
    }

    fn crash(self) -> World {
        World::with(self.weir.kill().expect("killed"), self.dir)
    }

    fn log_ends(&self, topics: &[&str]) -> LogEnds {
        LogEnds::now(&[self.weir.options().data_dir()], topics)
    }

    fn cut_power(self, kept: &LogEnds) -> World {
        let options = self.weir.kill().expect("killed");
        kept.restore();
        World::with(options, self.dir)
    }

    fn producer(&self, id: &str, protocol: Protocol, timeout: Duration) -> Transactional {
        Transactional::start(&self.weir.bootstrap(), id, TOPIC, protocol, timeout).expect("a producer")
    }

    /// Gives the producer a new connection, and returns its old one.
    fn reconnect(&self, producer: &mut Transactional) -> Wire {
        let mut wire = Wire::connect(&self.weir.bootstrap()).expect("connected");
        wire.api_versions().expect("answered");
        std::mem::replace(&mut producer.wire, wire)
    }

    fn committed(&mut self, partition: i32) -> (Vec<String>, bool) {
        committed(&mut self.wire, partition)
    }

    /// The leader epoch of the topic's partitions.
    fn leader_epoch(&mut self) -> i32 {
        let topics = self.wire.metadata().expect("answered").topics;
        topics.iter().find(|it| it.name == Some(topic())).expect("the topic").partitions[0].leader_epoch
    }

    /// The committed values, once no transaction is open in the partition.
    fn settled(&mut self, partition: i32) -> Vec<String> {
        until("no transaction is open", || matching(self.committed(partition), |(_, is_settled)| *is_settled)).0
    }

    /// The group's stable offset in partition 0.
    fn offset(&mut self) -> Result<i64, ErrorCode> {
        let topic = OffsetFetchRequestTopic::default().with_name(topic()).with_partition_indexes(vec![0]);
        let request = OffsetFetchRequest::default().with_group_id(group()).with_require_stable(true);
        let request = request.with_topics(Some(vec![topic]));
        let find = FindCoordinatorRequest::default().with_key(group().0);
        let answer = until("the group's coordinator", || {
            self.wire.call(&find, 1).expect("answered");
            Some(self.wire.call(&request, 7).expect("answered")).filter(|answer| answer.error_code == 0)
        });
        let partition = &answer.topics[0].partitions[0];
        if partition.error_code == 0 {
            Ok(partition.committed_offset)
        } else {
            Err(ErrorCode::from_code(partition.error_code))
        }
    }

    /// The same, once no transaction has an offset of the group.
    fn stable_offset(&mut self) -> i64 {
        until("a stable offset", || self.offset().ok())
    }

    /// Runs `weir transaction`; returns whether it succeeded, and all that it printed.
    fn command(&self, arguments: &[&str]) -> (bool, String) {
        let mut command = Command::new(paths::weir_binary());
        command.arg("transaction").args(arguments).args(["--bootstrap", &self.weir.bootstrap()]);
        let output = command.output().expect("it runs");
        (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }
}

/// The values that a reader of committed records gets, and whether nothing else is in the log.
fn committed(wire: &mut Wire, partition: i32) -> (Vec<String>, bool) {
    let request = wire::fetch_request(TOPIC, partition, 0, 1 << 20).with_isolation_level(1);
    let answer = wire.call(&request, 12).expect("fetched").responses.remove(0).partitions.remove(0);
    let aborted = answer.aborted_transactions.unwrap_or_default();
    let (records, mut values) = (answer.records.unwrap_or_default(), Vec::new());
    let mut is_aborted = BTreeMap::new();
    for found in batch::batches(&records) {
        let (header, bytes) = found.expect("a batch");
        let begins_abort =
            aborted.iter().any(|it| (it.producer_id.0, it.first_offset) == (header.producer_id, header.base_offset));
        let is_aborted = is_aborted.entry(header.producer_id).or_insert(false);
        *is_aborted = !header.is_control() && (*is_aborted || begins_abort);
        if !header.is_control() && !*is_aborted {
            let read = RecordIter::new(records.slice_ref(bytes), 1 << 20).expect("records");
            values.extend(read.map(|it| String::from_utf8_lossy(&it.unwrap().value.unwrap()).into_owned()));
        }
    }
    (values, answer.error_code == 0 && answer.last_stable_offset == answer.high_watermark)
}

/// The ends of some logs at one moment.
struct LogEnds(Vec<(PathBuf, u64)>);

impl LogEnds {
    /// Notes where the log of each replica of `topics` ends.
    fn now(data_dirs: &[PathBuf], topics: &[&str]) -> Self {
        let is_wanted = |log: &Path| topics.iter().any(|it| log.file_name().unwrap().to_string_lossy().starts_with(it));
        let logs = data_dirs.iter().flat_map(|dir| fs::read_dir(dir).unwrap()).map(|entry| entry.unwrap().path());
        let segments = logs.filter(|log| is_wanted(log)).map(|log| log.join("00000000000000000000.log"));
        LogEnds(segments.filter_map(|path| Some((path.metadata().ok()?.len(), path))).map(|it| (it.1, it.0)).collect())
    }

    /// Removes what was written since, as a power cut may.
    fn restore(&self) {
        assert!(!self.0.is_empty());
        for (path, length) in &self.0 {
            fs::File::options().write(true).open(path).unwrap().set_len(*length).unwrap();
        }
    }
}

fn assert_closed<T: std::fmt::Debug>(answer: io::Result<T>) {
    assert_eq!(answer.expect_err("no answer").kind(), ErrorKind::UnexpectedEof);
}

fn topic() -> TopicName {
    TopicName(StrBytes::from_static_str(TOPIC))
}

fn group() -> GroupId {
    GroupId(StrBytes::from_static_str(GROUP))
}

fn group_addition(producer: &Transactional) -> AddOffsetsToTxnRequest {
    AddOffsetsToTxnRequest::default()
        .with_transactional_id(producer.id.clone())
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.epoch)
        .with_group_id(group())
}

fn add_group(producer: &mut Transactional, protocol: Protocol) {
    let Some(version) = protocol.add else { return };
    let request = group_addition(producer);
    until("the group is added", || producer.wire.call(&request, version).expect("answered").error_code == 0);
}

fn commit_offset(producer: &mut Transactional, protocol: Protocol, offset: i64) -> ErrorCode {
    let partition = TxnOffsetCommitRequestPartition::default().with_committed_offset(offset);
    let request = TxnOffsetCommitRequest::default()
        .with_transactional_id(producer.id.clone())
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.epoch)
        .with_group_id(group())
        .with_topics(vec![TxnOffsetCommitRequestTopic::default().with_name(topic()).with_partitions(vec![partition])]);
    until("a final answer", || {
        let answer = producer.wire.call(&request, protocol.commit).expect("answered");
        Some(ErrorCode::from_code(answer.topics[0].partitions[0].error_code)).filter(|code| !code.is_retriable())
    })
}

#[test]
fn records_and_offsets_count_together_or_not_at_all() {
    for protocol in ALL {
        let mut world = World::start();
        let mut producer = world.producer("app", protocol, LONG);
        assert_eq!(world.offset(), Ok(-1));
        for (value, offset, committed) in [("first", 1, true), ("dropped", 2, false), ("last", 3, true)] {
            let before = (world.settled(0), world.stable_offset());
            producer.write(&[0, 1], value.as_bytes()).unwrap();
            add_group(&mut producer, protocol);
            assert_eq!(commit_offset(&mut producer, protocol, offset), OK);
            assert_eq!((world.committed(0), world.offset()), ((before.0, false), Err(ErrorCode::UnstableOffsetCommit)));
            assert_eq!(producer.end(committed).unwrap(), OK);
            assert_eq!(world.stable_offset(), if committed { offset } else { before.1 });
        }
        let mut world = world.crash();
        assert_eq!([world.settled(0), world.settled(1)], [["first", "last"]; 2], "{protocol:?}");
        assert_eq!(world.stable_offset(), 3);
    }
}

#[test]
fn a_new_producer_aborts_what_the_old_one_left_and_the_old_one_is_refused_everywhere() {
    for protocol in ALL {
        let mut world = World::start();
        let mut old = world.producer("app", protocol, LONG);
        old.write(&[0], b"old").unwrap();
        let mut new = world.producer("app", protocol, LONG);
        let late = old.request(&[0, 1], b"zombie").unwrap();
        assert_eq!(old.send(&late).unwrap(), [ErrorCode::InvalidProducerEpoch; 2]);
        assert_eq!(world.offset(), Ok(-1));
        assert_eq!(commit_offset(&mut old, protocol, 9), ErrorCode::InvalidProducerEpoch);
        let fenced = if protocol.end < 2 { ErrorCode::InvalidProducerEpoch } else { ErrorCode::ProducerFenced };
        assert_eq!(old.end(true).unwrap(), fenced);
        new.write(&[0], b"new").unwrap();
        assert_eq!(new.end(true).unwrap(), OK);
        assert_eq!((world.settled(0), world.settled(1)), (vec!["new".to_owned()], Vec::new()));
    }
}

#[test]
fn a_batch_outside_its_transaction_holds_no_partition() {
    use ErrorCode::{InvalidProducerEpoch, InvalidTxnState, TransactionAbortable};
    let mut world = World::start();
    for (protocol, refusal) in ALL.into_iter().zip([InvalidTxnState, TransactionAbortable, InvalidProducerEpoch]) {
        let mut producer = world.producer(&format!("{protocol:?}"), protocol, LONG);
        producer.write(&[0], b"aborted").unwrap();
        if protocol.add.is_some() {
            let not_added = producer.request(&[0, 1], b"aborted").unwrap();
            assert_eq!(producer.send(&not_added).unwrap(), [OK, refusal]);
        }
        let late = producer.request(&[0], b"late").unwrap();
        assert_eq!(producer.end(false).unwrap(), OK);
        world.settled(0);
        let refused =
            until("a final answer", || Some(producer.send(&late).unwrap()[0]).filter(|code| !code.is_retriable()));
        assert_eq!(refused, refusal);
        let nameless = late.with_transactional_id(None);
        assert_eq!(producer.send(&nameless).unwrap(), [ErrorCode::TransactionalIdAuthorizationFailed]);
        assert_eq!([world.committed(0), world.committed(1)], [(Vec::new(), true), (Vec::new(), true)]);
    }
}

#[test]
fn an_end_of_version_1_that_comes_after_its_repetition_does_not_end_the_next_transaction() {
    for (protocol, is_first_committed) in [(Protocol::OLDEST, false), (Protocol::ONE, true)] {
        let mut world = World::start();
        let mut producer = world.producer("app", protocol, LONG);
        producer.write(&[0], b"first").unwrap();
        let mut abandoned = world.reconnect(&mut producer);
        assert_eq!(producer.end(is_first_committed).unwrap(), OK);
        producer.write(&[0], b"second").unwrap();
        assert_closed(abandoned.call(&producer.end_request(is_first_committed), protocol.end));
        assert_eq!(producer.end(!is_first_committed).unwrap(), OK);
        assert_eq!(world.settled(0), [if is_first_committed { "first" } else { "second" }]);
    }
}

#[test]
fn a_late_addition_of_version_1_begins_no_transaction() {
    let world = World::start();
    let mut producer = world.producer("app", Protocol::ONE, LONG);
    let [mut oldest, mut older] = [(); 2].map(|()| world.reconnect(&mut producer));
    add_group(&mut producer, Protocol::ONE);
    assert_eq!(producer.end(true).unwrap(), OK);
    assert_closed(oldest.call(&producer.add_request(&[0]), 3));
    assert_closed(older.call(&group_addition(&producer), 3));
    assert_eq!(producer.end(false).unwrap(), ErrorCode::InvalidTxnState);
}

#[test]
fn neither_batches_on_a_newer_connection_nor_a_fenced_producer_make_a_request_late() {
    let mut world = World::start();
    let mut producer = world.producer("app", Protocol::ONE, LONG);
    let older = world.reconnect(&mut producer);
    producer.write(&[0], b"fenced").unwrap();
    let mut successor = world.producer("app", Protocol::ONE, LONG);
    let newer = std::mem::replace(&mut successor.wire, older);
    assert_eq!(successor.add(&[0]).unwrap(), OK);
    let older = std::mem::replace(&mut successor.wire, newer);
    let request = successor.request(&[0], b"kept").unwrap();
    assert_eq!(successor.send(&request).unwrap(), [OK]);
    assert_eq!(producer.end(true).unwrap(), ErrorCode::ProducerFenced);
    successor.wire = older;
    assert_eq!(successor.end(true).unwrap(), OK);
    assert_eq!(world.settled(0), ["kept"]);
}

#[test]
fn an_abort_does_not_overtake_an_addition_that_waits_for_markers() {
    let mut world = World::start();
    let mut producer = world.producer("app", Protocol::ONE, LONG);
    producer.write(&[0], b"committed").unwrap();
    let requests = [
        wire::encode(&producer.end_request(true), 4, 1),
        wire::encode(&producer.add_request(&[1]), 3, 2),
        wire::encode(&producer.end_request(false), 4, 3),
    ];
    producer.wire.stream().write_all(&requests.map(Result::unwrap).concat()).unwrap();
    let [commit, _, abort] = [(); 3].map(|()| producer.wire.read_answer().unwrap());
    assert_eq!([commit, abort].map(|it| wire::decode::<EndTxnRequest>(it, 4).unwrap().1.error_code), [0, 0]);
    assert_eq!(world.settled(0), ["committed"]);
    until("no transaction is open", || world.weir.metric("weir_transactions_unfinished").unwrap() == 0.0);
}

#[test]
fn batches_that_are_sent_together_keep_their_order_behind_the_one_that_waits_for_the_coordinator() {
    let mut world = World::start();
    let mut producer = world.producer("app", Protocol::TWO, LONG);
    let values: Vec<String> = (0..100).map(|number| number.to_string()).collect();
    for transaction in values.chunks(5) {
        let requests: Vec<_> =
            transaction.iter().map(|value| producer.request(&[0], value.as_bytes()).unwrap()).collect();
        for request in &requests {
            producer.wire.send(request, 12).unwrap();
        }
        let mut code = |_| {
            let (_, answer) = wire::decode::<ProduceRequest>(producer.wire.read_answer().unwrap(), 12).unwrap();
            ErrorCode::from_code(answer.responses[0].partition_responses[0].error_code)
        };
        assert_eq!([(); 5].map(&mut code), [OK; 5]);
        assert_eq!(producer.end(true).unwrap(), OK);
    }
    assert_eq!(world.settled(0), values);
}

#[test]
fn after_a_crash_an_open_transaction_goes_on_or_is_aborted_at_its_timeout() {
    let world = World::start();
    let mut gone = world.producer("gone", Protocol::ONE, Duration::from_secs(6));
    let mut patient = world.producer("patient", Protocol::TWO, LONG);
    gone.write(&[0], b"abandoned").unwrap();
    patient.write(&[0], b"kept").unwrap();
    let mut world = world.crash();
    patient.wire = Wire::connect(&world.weir.bootstrap()).unwrap();
    patient.write(&[0, 1], b"more").unwrap();
    assert_eq!(patient.end(true).unwrap(), OK);
    assert_eq!(world.settled(0), ["kept", "more"]);
}

#[test]
fn an_operator_sees_who_holds_a_partition_and_aborts_the_transaction() {
    let mut world = World::start();
    let mut producer = world.producer("stuck", Protocol::TWO, LONG);
    world.producer("idle", Protocol::ONE, LONG);
    producer.write(&[1], b"held").unwrap();
    assert_eq!(world.weir.metric("weir_transactions_unfinished").unwrap(), 1.0);
    let (_, listed) = world.command(&["list"]);
    for part in ["stuck", "Ongoing", "at 127.0.0.1", "payments-1"] {
        assert!(listed.contains(part) && !listed.contains("idle"), "{listed}");
    }
    assert!(world.command(&["list", "--all", "-o", "json"]).1.contains(r#""id": "idle""#));
    for (id, reason) in [("idle", "has no open transaction"), ("unheard-of", "there is no transactional id")] {
        let (succeeded, printed) = world.command(&["abort", id, "--yes"]);
        assert!(!succeeded && printed.contains(reason), "{printed}");
    }
    assert!(world.command(&["abort", "stuck", "--yes"]).0);
    assert_eq!((world.committed(1), producer.end(true).unwrap()), ((Vec::new(), true), ErrorCode::ProducerFenced));
}

#[test]
fn a_transaction_whose_markers_are_lost_holds_neither_records_nor_offsets_back() {
    let mut world = World::start();
    assert_eq!(world.offset(), Ok(-1));
    let mut producer = world.producer("app", Protocol::TWO, LONG);
    producer.write(&[0], b"aborted").unwrap();
    assert_eq!(commit_offset(&mut producer, Protocol::TWO, 1), OK);
    let kept = world.log_ends(&[TOPIC, "__consumer_offsets"]);
    assert_eq!(producer.end(false).unwrap(), OK);
    // It begins only after the markers of the last one.
    producer.write(&[1], b"open").unwrap();
    let mut world = world.cut_power(&kept);
    assert_eq!((world.settled(0), world.stable_offset()), (Vec::new(), -1));
    producer.wire = Wire::connect(&world.weir.bootstrap()).unwrap();
    producer.write(&[0], b"more").unwrap();
    assert_eq!(producer.end(true).unwrap(), OK);
    assert_eq!([world.settled(0), world.settled(1)], [["more"], ["open"]]);
}

#[test]
fn records_whose_marker_is_lost_do_not_count_for_the_next_transaction() {
    for protocol in ALL {
        let world = World::start();
        world.producer("app", protocol, LONG).write(&[0], b"aborted").unwrap();
        let kept = world.log_ends(&[TOPIC]);
        world.producer("app", protocol, LONG);
        let mut world = world.cut_power(&kept);
        let mut producer = world.producer("app", protocol, LONG);
        producer.write(&[0], b"next").unwrap();
        assert_eq!(producer.end(true).unwrap(), OK);
        assert_eq!(world.settled(0), ["next"], "{protocol:?}");
    }
}

#[test]
fn leaders_abort_a_transaction_that_its_coordinator_has_lost_and_no_other() {
    let dir = TempDir::new().unwrap();
    let settings = ["transaction.state.log.num.partitions=3", "default.replication.factor=3", "num.partitions=3"];
    let mut cluster = Cluster::start(dir.path(), 3, &settings.map(str::to_owned)).unwrap();
    let (watch, nodes) = (cluster.watch(), cluster.bootstrap());
    let connect = |id: i32| Wire::connect(nodes.split(',').nth(usize::try_from(id - 1).ok()?)?).ok();
    let leader = |partition| {
        until("a leader", || connect(watch.partitions(TOPIC).ok()?.iter().find(|it| it.partition == partition)?.leader))
    };
    let coordinator = |id: &'static str| {
        let find = FindCoordinatorRequest::default().with_key_type(1).with_key(StrBytes::from_static_str(id));
        until("a coordinator", || connect(connect(1)?.call(&find, 1).ok()?.node_id.0))
    };
    let start = |id, timeout| {
        let address = coordinator(id).stream().peer_addr().unwrap().to_string();
        Transactional::start(&address, id, TOPIC, Protocol::TWO, timeout).unwrap()
    };
    let write_everywhere = |producer: &mut Transactional, value: &[u8]| {
        for partition in 0..3 {
            producer.wire = leader(partition);
            producer.write(&[partition], value).unwrap();
        }
    };
    let created = CreatableTopic::default().with_name(topic()).with_num_partitions(-1).with_replication_factor(-1);
    let create = CreateTopicsRequest::default().with_topics(vec![created]).with_timeout_ms(30_000);
    assert_eq!(connect(1).unwrap().call(&create, 5).unwrap().topics[0].error_code, 0);
    let (mut known, mut lost) = (start("known", LONG), start("lost", LONG));
    write_everywhere(&mut known, b"known");
    watch.wait_until_all_whole(PATIENCE).unwrap();
    let kept = LogEnds::now(&cluster.data_dirs(), &["__transaction_state"]);
    write_everywhere(&mut lost, b"lost");
    (0..3).for_each(|place| cluster.node(place).kill().unwrap());
    kept.restore();
    cluster.start_all().unwrap();
    watch.wait_until_all_whole(PATIENCE).unwrap();
    // Fences the old producer, which would otherwise have its timeout.
    start("lost", LONG);
    until("three aborts", || cluster.complaints(&["that no coordinator knows is aborted"]).unwrap().len() >= 3);
    until("a commit", || {
        known.wire = coordinator("known");
        known.end(true).unwrap() == OK
    });
    for partition in 0..3 {
        let settled =
            until("no transaction is open", || matching(committed(&mut leader(partition), partition), |it| it.1));
        assert_eq!(settled.0, ["known"]);
    }
}

#[test]
fn the_coordinators_topic_alone_does_not_turn_transactions_on() {
    let dir = TempDir::new().unwrap();
    let options = WeirOptions::new(dir.path()).unwrap().with_setting("auto.finalize.features.enable=false");
    let mut world = World::with(options, dir);
    world.wire.create_topics(&[NewTopic { name: "__transaction_state".into(), partitions: 1, configs: &[] }]).unwrap();
    let find = FindCoordinatorRequest::default().with_key_type(1).with_key(StrBytes::from_static_str("app"));
    let refused = ErrorCode::TransactionalIdAuthorizationFailed.code();
    assert_eq!(world.wire.call(&find, 3).unwrap().error_code, refused);

    // Once they were on, level 0 stands for version 1, as in Kafka.
    for (level, upgrade_type) in [(2, 1), (0, 2)] {
        let update = FeatureUpdateKey::default().with_feature(StrBytes::from_static_str("transaction.version"));
        let update = update.with_max_version_level(level).with_upgrade_type(upgrade_type);
        let request = UpdateFeaturesRequest::default().with_timeout_ms(30_000).with_feature_updates(vec![update]);
        assert_eq!(world.wire.call(&request, 1).unwrap().error_code, 0);
        until("a coordinator", || world.wire.call(&find, 3).unwrap().error_code == 0);
    }
}

#[test]
fn a_coordinator_lets_only_the_present_leader_of_a_partition_abort_a_transaction() {
    let mut world = World::start();
    world.producer("app", Protocol::TWO, LONG);
    let present = world.leader_epoch();
    let transactions = [(0, present - 1), (0, present), (0, present + 1), (9, present)].map(|(partition, epoch)| {
        json!({
            "producer_id": 12345, "epoch": 0, "topic": TOPIC, "partition": partition, "leader_epoch": epoch, "open_ms": 0
        })
    });
    let mut request = ListTransactionsRequest::default();
    let question = json!({ "transactions": transactions, "is_final": true });
    request.unknown_tagged_fields.insert(OPEN_TRANSACTIONS_TAG, question.to_string().into());
    let answer = world.wire.call(&request, 0).unwrap();
    let claims: Value = serde_json::from_slice(&answer.unknown_tagged_fields[&OPEN_TRANSACTIONS_TAG]).unwrap();
    assert_eq!(claims["claimed"], json!([0, 2, 3]));
}

#[test]
fn a_marker_of_version_1_that_comes_after_its_repetition_does_not_end_the_next_transaction() {
    let mut world = World::start();
    let mut producer = world.producer("app", Protocol::ONE, LONG);
    let (present, id, epoch) = (world.leader_epoch(), producer.producer_id, producer.epoch);
    let topic_id = world.wire.topic_id(TOPIC).unwrap();
    let mut abort = |field: &[u8]| {
        let mut marked = WritableTxnMarkerTopic::default().with_name(topic()).with_partition_indexes(vec![0]);
        marked.unknown_tagged_fields.insert(MARKER_ATTEMPT_TAG, field.to_vec().into());
        let marker = WritableTxnMarker::default().with_producer_id(id).with_producer_epoch(epoch);
        let request = WriteTxnMarkersRequest::default().with_markers(vec![marker.with_topics(vec![marked])]);
        ErrorCode::from_code(world.wire.call(&request, 1).unwrap().markers[0].topics[0].partitions[0].error_code)
    };
    let attempt = |topic_id, leader_epoch, broker_epoch, count| {
        let (mut field, number) = (Vec::new(), AttemptNumber { broker_epoch: BrokerEpoch(broker_epoch), count });
        MarkerAttempt { topic_id, leader_epoch: LeaderEpoch(leader_epoch), number }.write(&mut field);
        field
    };
    assert_eq!(abort(&attempt(topic_id, present, 4, 9)), OK);
    assert_eq!(abort(&attempt(topic_id, present, 5, 2)), OK, "a coordinator that has restarted counts anew");
    producer.write(&[0], b"next").unwrap();
    for (leader_epoch, broker_epoch, count) in
        [(present, 5, 1), (present, 5, 2), (present, 4, 10), (present - 1, 5, 3), (present + 1, 5, 3)]
    {
        let late = attempt(topic_id, leader_epoch, broker_epoch, count);
        assert_eq!(abort(&late), ErrorCode::TransactionCoordinatorFenced);
    }
    assert_eq!(abort(&attempt(uuid::Uuid::from_u128(7), present, 5, 3)), ErrorCode::UnknownTopicOrPartition);
    assert_eq!(abort(&[0; 35]), ErrorCode::InvalidRequest);
    assert_eq!(producer.end(true).unwrap(), OK);
    assert_eq!(world.settled(0), ["next"]);
}

#[test]
fn a_marker_that_names_transaction_version_2_must_raise_the_epoch() {
    let mut world = World::start();
    let mut producer = world.producer("app", Protocol::TWO, LONG);
    producer.write(&[0], b"aborted").unwrap();
    for (epoch, code) in [(producer.epoch, ErrorCode::InvalidProducerEpoch), (producer.epoch + 1, OK)] {
        let marked = WritableTxnMarkerTopic::default().with_name(topic()).with_partition_indexes(vec![0]);
        let marker = WritableTxnMarker::default().with_producer_id(producer.producer_id).with_producer_epoch(epoch);
        let marker = marker.with_transaction_version(2).with_topics(vec![marked]);
        let answer = world.wire.call(&WriteTxnMarkersRequest::default().with_markers(vec![marker]), 2).unwrap();
        assert_eq!(ErrorCode::from_code(answer.markers[0].topics[0].partitions[0].error_code), code);
    }
    assert!(world.settled(0).is_empty());
}
