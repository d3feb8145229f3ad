//! A request that names one partition many times gets each answer, and takes memory in proportion to its size.

use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{BrokerId, ListOffsetsRequest};
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::usage::peak_resident_bytes;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{NewTopic, Wire, topic_name};
use weir_wait::{matching, until};

const TOPIC: &str = "times";
const PARTITIONS: i32 = 3;
const RECORDS: i64 = 5;
const ENTRIES: i32 = 50_000;
const LIST_OFFSETS: i16 = 7;

/// The timestamp of a record. No two are equal.
fn time_ms(partition: i32, offset: i64) -> i64 {
    1_700_000_000_000 + i64::from(partition) * 100 + offset
}

#[test]
fn list_offsets_by_time_answers_each_entry_in_its_place_and_in_little_memory() {
    let dir = TempDir::new().unwrap();
    let mut weir = Weir::start_ready(WeirOptions::new(dir.path()).unwrap()).unwrap();
    let mut wire = Wire::connect(&weir.bootstrap()).unwrap();
    let configs = &[("retention.ms", "-1")];
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: PARTITIONS as u32, configs }]).unwrap();
    for partition in 0..PARTITIONS {
        let mut builder = BatchBuilder::new(Codec::None);
        (0..RECORDS).for_each(|offset| builder.append(time_ms(partition, offset), None, None, &[]).unwrap());
        let batch = builder.build().unwrap().freeze();
        until("a leader", || matching(wire.produce(TOPIC, partition, batch.clone())?, |it| it.error_code == 0));
    }
    let places = || (0..ENTRIES).map(|entry| (entry % PARTITIONS, i64::from(entry) % RECORDS));
    let asked = places().map(|(partition, offset)| {
        ListOffsetsPartition::default().with_partition_index(partition).with_timestamp(time_ms(partition, offset))
    });
    let topic = ListOffsetsTopic::default().with_name(topic_name(TOPIC)).with_partitions(asked.collect());
    let request = ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![topic]);

    let pid = weir.process().pid();
    let before = peak_resident_bytes(pid).unwrap();
    let response = wire.call(&request, LIST_OFFSETS).unwrap();
    let bytes_per_entry = (peak_resident_bytes(pid).unwrap() - before) / f64::from(ENTRIES);

    let found = response.topics[0].partitions.iter().map(|it| (it.partition_index, it.offset, it.timestamp));
    assert!(found.eq(places().map(|(partition, offset)| (partition, offset, time_ms(partition, offset)))));
    assert!(bytes_per_entry < 600.0, "{bytes_per_entry:.0} bytes for each entry");
}
