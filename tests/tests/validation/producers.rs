//! Order, sequences and transactions, while some batches pass at once and others wait. A payload of JSON Schema always waits.

use kafka_protocol::messages::ProduceRequest;
use weir_protocol::records::{RecordIter, batches};
use weir_tests::transactional::{Protocol, Transactional};
use weir_tests::wire::{self, PRODUCE};
use weir_wait::{PATIENCE, until};

use super::*;

/// Creates the topic `t`. Returns a value that waits for its verdict, and one that does not.
fn slow_and_quick(world: &mut World) -> [Vec<u8>; 2] {
    assert_eq!(world.weir.web().send("PUT", "/config", r#"{"compatibility":"NONE"}"#).unwrap().status, 200);
    [tagged(world.prepare("t", "payload", &JSON), JSON.good), tagged(world.register("t-value", &AVRO), AVRO.good)]
}

fn stored_values(world: &mut World) -> Vec<Bytes> {
    let stored = world.wire.fetch("t", 0, 0, 1 << 20).unwrap().records.unwrap();
    let data = batches(&stored).map(Result::unwrap).filter(|(header, _)| !header.is_control());
    let records = data.flat_map(|(_, batch)| RecordIter::new(stored.slice_ref(batch), 1 << 20).unwrap());
    records.map(|record| record.unwrap().value.unwrap()).collect()
}

#[test]
fn requests_in_flight_keep_their_order_also_without_acks_and_after_the_producer_has_gone() {
    let mut world = World::start();
    let values: Vec<_> = slow_and_quick(&mut world).into_iter().cycle().take(40).collect();
    let mut producer = Wire::connect(&world.weir.bootstrap()).unwrap();
    for (sequence, value) in (0..).zip(&values[..20]) {
        producer.send(&wire::produce_request("t", 0, sequenced(sequence, value)), PRODUCE).unwrap();
    }
    for offset in 0..20 {
        let (_, response) = wire::decode::<ProduceRequest>(producer.read_answer().unwrap(), PRODUCE).unwrap();
        assert_eq!(response.responses[0].partition_responses[0].base_offset, offset);
    }
    for value in &values[20..] {
        producer.send(&wire::produce_request("t", 0, batch(&[value])).with_acks(0), PRODUCE).unwrap();
    }
    drop(producer);
    assert_eq!(until("all records", || Some(stored_values(&mut world)).filter(|it| it.len() == values.len())), values);
}

#[test]
fn each_part_of_a_request_gets_its_own_verdict_in_its_place() {
    let mut world = World::start();
    let [slow, quick] = slow_and_quick(&mut world);
    world.create("free", &[]);
    let data = |topic, value: &[u8]| wire::produce_request(topic, 0, batch(&[value])).topic_data.remove(0);
    let mut several = data("t", &slow);
    several.partition_data.extend([&b"tea"[..], &quick, &slow].into_iter().flat_map(|it| data("t", it).partition_data));
    let topics = vec![data("free", b"tea"), several, data("t", b"tea"), data("free", b"tea")];
    let response = world.wire.call(&ProduceRequest::default().with_acks(-1).with_topic_data(topics), PRODUCE).unwrap();
    let parts = response
        .responses
        .iter()
        .flat_map(|topic| topic.partition_responses.iter().map(|it| (topic.name.as_str(), it.base_offset)));
    assert_eq!(
        parts.collect::<Vec<_>>(),
        [("free", 0), ("t", 0), ("t", -1), ("t", 1), ("t", 2), ("t", -1), ("free", 1)]
    );
}

#[test]
fn a_batch_that_is_in_the_log_is_not_refused_when_it_is_repeated_and_a_refused_one_uses_no_sequence() {
    let mut world = World::start();
    let id = world.prepare("t", "off", &AVRO);
    for sequence in [0, 1] {
        assert_eq!(world.produce("t", &sequenced(sequence, b"tea")).base_offset, i64::from(sequence));
    }
    world.wire.set_topic_config("t", VALUE, "id").unwrap();
    world.weir = Weir::start_ready(world.weir.stop().unwrap()).unwrap();
    world.wire = Wire::connect(&world.weir.bootstrap()).unwrap();
    for sequence in [0, 1] {
        assert_eq!(world.produce("t", &sequenced(sequence, b"tea")).base_offset, i64::from(sequence));
    }
    assert_eq!(refused(&world.produce("t", &sequenced(2, b"tea"))), [0]);
    assert_eq!(world.produce("t", &sequenced(2, &tagged(id, AVRO.good))).base_offset, 2);
}

#[test]
fn a_transaction_waits_for_coordinator_and_validator_and_its_markers_pass() {
    let mut world = World::start();
    let values = slow_and_quick(&mut world);
    for protocol in [Protocol::ONE, Protocol::TWO] {
        let mut producer = Transactional::start(&world.weir.bootstrap(), "till", "t", protocol, PATIENCE).unwrap();
        values.iter().try_for_each(|value| producer.write(&[0, 1], value)).unwrap();
        let bad = producer.request(&[0, 1], b"tea").unwrap();
        assert_eq!(producer.send(&bad).unwrap(), [ErrorCode::InvalidRecord; 2]);
        assert_eq!(producer.end(true).unwrap(), ErrorCode::None);
    }
    until("the markers", || world.wire.fetch("t", 0, 0, 1).unwrap().last_stable_offset >= 6);
    assert_eq!(stored_values(&mut world), [values.clone(), values].concat());
}
