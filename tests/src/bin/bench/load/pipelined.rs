//! Produces full batches to one partition, with a fixed number of requests in flight, as Java's producer does.
//!
//! librdkafka would measure itself: with idempotence it sends a partition's next batch only after the answer to the last,
//! and spins meanwhile.

use std::error::Error;
use std::io;
use std::time::{Instant, SystemTime};

use kafka_protocol::messages::{InitProducerIdRequest, ProduceRequest};
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::wire::{PRODUCE, Wire, decode, produce_request, topic_name};
use weir_wait::{matching, try_until};

use super::{Both, Load, LoadRun, PATIENCE, VALUE_BYTES, values};

/// The most requests in flight that idempotence allows.
pub(crate) const IDEMPOTENT_IN_FLIGHT: u64 = 5;
const BATCH_BYTES: usize = 1_000_000;
/// The most bytes of a record beside its value.
const FRAMING_BYTES: usize = 10;
const BATCH_RECORDS: usize = BATCH_BYTES / (VALUE_BYTES + FRAMING_BYTES);
const INIT_PRODUCER_ID: i16 = 1;

struct Producer<'a> {
    wire: Wire,
    topic: &'a str,
    /// Set if it is idempotent.
    id: Option<i64>,
    values: Vec<Vec<u8>>,
}

pub(super) fn run(load: &Load, topic: &str, in_flight: u64, bytes: u64) -> Result<LoadRun, Box<dyn Error>> {
    let mut wire = connect(load, topic)?;
    let id = (in_flight <= IDEMPOTENT_IN_FLIGHT).then(|| producer_id(&mut wire)).transpose()?;
    let mut producer = Producer { wire, topic, id, values: values() };
    // A new partition may ask for a retry. This batch is not counted.
    try_until(PATIENCE, || producer.send(0).and_then(|()| producer.await_answer()))?;
    let values_bytes = (BATCH_RECORDS * VALUE_BYTES) as u64;
    let batches = bytes.div_ceil(values_bytes);
    let before = Both::now(&load.broker_pids)?;
    let started = Instant::now();
    for number in 1..=batches + in_flight {
        if number > in_flight {
            producer.await_answer()?;
        }
        if number <= batches {
            producer.send(number as usize)?;
        }
    }
    Ok(before.until_now(&load.broker_pids, started.elapsed().as_secs_f64(), batches * values_bytes)?)
}

/// Connects to the broker that this client is given as the leader.
fn connect(load: &Load, topic: &str) -> Result<Wire, Box<dyn Error>> {
    let client_id = load.settings.iter().find(|(key, _)| key == "client.id").map(|(_, id)| &*id.clone().leak());
    let metadata = Wire::connect(&load.bootstrap)?.with_client_id(client_id).metadata()?;
    let topic = metadata.topics.iter().find(|it| it.name == Some(topic_name(topic)));
    let partition = topic.and_then(|topic| topic.partitions.first()).ok_or("the topic is unknown")?;
    let leader = metadata.brokers.iter().find(|it| it.node_id == partition.leader_id).ok_or("there is no leader")?;
    Ok(Wire::connect(&format!("{}:{}", leader.host.as_str(), leader.port))?.with_client_id(client_id))
}

fn producer_id(wire: &mut Wire) -> io::Result<i64> {
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    let answer = try_until(PATIENCE, || matching(wire.call(&request, INIT_PRODUCER_ID)?, |it| it.error_code == 0))?;
    Ok(answer.producer_id.0)
}

impl Producer<'_> {
    fn send(&mut self, number: usize) -> io::Result<()> {
        let now_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
        let mut batch = BatchBuilder::with_capacity(Codec::None, BATCH_BYTES);
        if let Some(id) = self.id {
            batch = batch.producer(id, 0, (number * BATCH_RECORDS) as i32);
        }
        for value in self.values.iter().cycle().take(BATCH_RECORDS) {
            batch.append(now_ms, None, Some(value), &[]).map_err(io::Error::other)?;
        }
        let batch = batch.build().map_err(io::Error::other)?.freeze();
        self.wire.send(&produce_request(self.topic, 0, batch), PRODUCE).map(drop)
    }

    fn await_answer(&mut self) -> io::Result<()> {
        let (_, response) = decode::<ProduceRequest>(self.wire.read_answer()?, PRODUCE)?;
        let answer = response.responses.first().and_then(|topic| topic.partition_responses.first());
        match answer {
            Some(answer) if answer.error_code == 0 => Ok(()),
            _ => Err(io::Error::other(format!("a batch was rejected: {answer:?}"))),
        }
    }
}
