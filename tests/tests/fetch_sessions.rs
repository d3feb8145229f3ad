//! A fetch reads again only the partitions that have changed, and misses no record for it.

use bytes::Bytes;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use kafka_protocol::messages::{FetchRequest, FetchResponse};
use tempfile::TempDir;
use uuid::Uuid;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{self, NewTopic, Wire};
use weir_wait::until;

const TOPIC: &str = "many";
const PARTITIONS: i32 = 20;
/// The first version with topic ids.
const VERSION: i16 = 13;
/// Longer than a call waits for its answer: a record that wakes nobody fails the test.
const FOR_EVER_MS: i32 = 3_600_000;
const NO_SESSION_EPOCH: i32 = -1;

struct Ground {
    weir: Weir,
    topic_id: Uuid,
    _dir: TempDir,
}

impl Ground {
    fn new() -> Ground {
        let dir = TempDir::new().unwrap();
        let weir = Weir::start_ready(WeirOptions::new(dir.path()).unwrap()).unwrap();
        let mut wire = Wire::connect(&weir.bootstrap()).unwrap();
        wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: PARTITIONS as u32, configs: &[] }])
            .unwrap();
        wire.wait_for_leaders(TOPIC, PARTITIONS as u32).unwrap();
        Ground { topic_id: wire.topic_id(TOPIC).unwrap(), weir, _dir: dir }
    }

    fn wire(&self) -> Wire {
        Wire::connect(&self.weir.bootstrap()).unwrap()
    }

    fn write(&self, partition: i32) {
        assert_eq!(self.wire().produce(TOPIC, partition, batch()).unwrap().error_code, 0);
    }

    /// A request that names these partitions with their offsets, and waits for a record.
    fn request(&self, (id, epoch): (i32, i32), named: impl IntoIterator<Item = (i32, i64)>) -> FetchRequest {
        let partition = |(index, offset)| {
            FetchPartition::default().with_partition(index).with_fetch_offset(offset).with_partition_max_bytes(1 << 20)
        };
        let topic = FetchTopic::default()
            .with_topic_id(self.topic_id)
            .with_partitions(named.into_iter().map(partition).collect());
        let request = FetchRequest::default().with_session_id(id).with_session_epoch(epoch).with_topics(vec![topic]);
        request.with_min_bytes(1).with_max_wait_ms(FOR_EVER_MS)
    }

    /// Begins a session of all partitions, and goes on until they rest. Returns its id and next epoch.
    fn rested_session(&self, wire: &mut Wire) -> (i32, i32) {
        let first = self.request((0, 0), (0..PARTITIONS).map(|index| (index, 0)));
        let id = wire.call(&first.with_max_wait_ms(0), VERSION).unwrap().session_id;
        let answer = wire.call(&self.request((id, 1), []).with_max_wait_ms(0), VERSION).unwrap();
        assert_eq!((answer.session_id, answer.responses.len()), (id, 0));
        (id, 2)
    }
}

fn batch() -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(1_700_000_000_000, None, Some(b"record"), &[]).unwrap();
    builder.build().unwrap().freeze()
}

fn with_records(answer: &FetchResponse) -> Vec<i32> {
    assert_eq!(answer.error_code, 0);
    let partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
    let found = partitions.filter(|it| it.records.as_ref().is_some_and(|records| !records.is_empty()));
    let mut found: Vec<i32> = found.map(|it| it.partition_index).collect();
    found.sort_unstable();
    found
}

fn answer(wire: &mut Wire) -> FetchResponse {
    wire::decode::<FetchRequest>(wire.read_answer().unwrap(), VERSION).unwrap().1
}

#[test]
fn a_record_in_a_resting_partition_comes_whether_it_is_written_before_the_request_or_during_it() {
    let ground = Ground::new();
    let mut wire = ground.wire();
    let (id, epoch) = ground.rested_session(&mut wire);
    for partition in 0..PARTITIONS {
        let read = (partition > 0).then_some((partition - 1, 1));
        let (request, is_before) = (ground.request((id, epoch + partition), read), partition % 2 == 0);
        if is_before {
            ground.write(partition);
        }
        wire.send(&request, VERSION).unwrap();
        if !is_before {
            ground.write(partition);
        }
        assert_eq!(with_records(&answer(&mut wire)), [partition]);
    }
}

#[test]
fn a_partition_that_found_no_room_in_an_answer_does_not_rest() {
    let ground = Ground::new();
    let mut wire = ground.wire();
    let (id, epoch) = ground.rested_session(&mut wire);
    (0..PARTITIONS).for_each(|partition| ground.write(partition));
    let mut read: Vec<i32> = Vec::new();
    for step in 0..PARTITIONS {
        let request = ground.request((id, epoch + step), read.last().map(|last| (*last, 1)));
        read.extend(with_records(&wire.call(&request.with_max_bytes(1), VERSION).unwrap()));
    }
    read.sort_unstable();
    assert_eq!(read, Vec::from_iter(0..PARTITIONS));
}

#[test]
fn a_session_goes_on_over_another_connection_and_back() {
    let ground = Ground::new();
    let (mut first, mut second) = (ground.wire(), ground.wire());
    let (id, epoch) = ground.rested_session(&mut first);
    second.send(&ground.request((id, epoch), []), VERSION).unwrap();
    ground.write(3);
    assert_eq!(with_records(&answer(&mut second)), [3]);
    first.send(&ground.request((id, epoch + 1), [(3, 1)]), VERSION).unwrap();
    ground.write(4);
    assert_eq!(with_records(&answer(&mut first)), [4]);
}

#[test]
fn a_forgotten_partition_is_not_sent_and_one_that_is_named_again_is() {
    let ground = Ground::new();
    let mut wire = ground.wire();
    let (id, epoch) = ground.rested_session(&mut wire);
    let forgotten = ForgottenTopic::default().with_topic_id(ground.topic_id).with_partitions(vec![5]);
    wire.send(&ground.request((id, epoch), []).with_forgotten_topics_data(vec![forgotten]), VERSION).unwrap();
    ground.write(5);
    ground.write(6);
    assert_eq!(with_records(&answer(&mut wire)), [6]);
    assert_eq!(with_records(&wire.call(&ground.request((id, epoch + 1), [(5, 0), (6, 1)]), VERSION).unwrap()), [5]);
}

#[test]
fn a_connection_without_a_session_watches_the_partitions_of_its_last_fetch_until_it_ends() {
    let ground = Ground::new();
    let watched = || ground.weir.metric("weir_purgatory_watched").unwrap();
    let mut wire = ground.wire();
    for (asked, written) in [(0..10, 7), (8..12, 11), (12..13, 12)] {
        let request = ground.request((0, NO_SESSION_EPOCH), asked.clone().map(|index| (index, 0)));
        assert_eq!(with_records(&wire.call(&request.clone().with_max_wait_ms(1), VERSION).unwrap()), [0; 0]);
        assert_eq!(watched(), asked.len() as f64);
        wire.send(&request, VERSION).unwrap();
        ground.write(written);
        assert_eq!(with_records(&answer(&mut wire)), [written]);
    }
    drop(wire);
    until("the watch ends with its connection", || watched() == 0.0);
}
