//! Clients that repeat prepared requests, so that they need little CPU beside the broker.

use std::io::{self, Write};

use kafka_protocol::messages::ProduceRequest;
use serde_json::json;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_schema::Format;
use weir_tests::web::{Answer, Web};
use weir_tests::wire::{self, PRODUCE};

use crate::load::PARTITIONS;
use crate::subject::Subject;

/// A topic needs this setting for prepared batches, whose records are from 1970.
pub(super) const NO_RETENTION: (&str, &str) = ("retention.ms", "-1");

/// One connection. A call sends a request, and waits for an answer that is no refusal.
pub(super) type Client = Box<dyn FnMut() -> io::Result<()> + Send>;

/// A client that sends `requests` in a circle.
pub(super) fn http(web: &Web, requests: Vec<String>) -> io::Result<Client> {
    let (mut connection, mut sent) = (web.connect()?, 0);
    Ok(Box::new(move || {
        sent += 1;
        success(connection.exchange(&requests[sent % requests.len()])?).map(drop)
    }))
}

/// A producer for each partition of `topic`. It sends `values` in a circle, in batches of `records_per_batch`.
pub(super) fn producers(
    subject: &Subject,
    topic: &str,
    values: &[Vec<u8>],
    records_per_batch: usize,
) -> io::Result<Vec<Client>> {
    let producer = |partition| -> io::Result<Client> {
        let frames = values.chunks(records_per_batch).map(|values| produce_frame(topic, partition, values));
        let (frames, mut wire, mut sent) = (frames.collect::<io::Result<Vec<_>>>()?, subject.wire()?, 0);
        Ok(Box::new(move || {
            sent += 1;
            wire.stream().write_all(&frames[sent % frames.len()])?;
            let (_, response) = wire::decode::<ProduceRequest>(wire.read_answer()?, PRODUCE)?;
            match response.responses.first().and_then(|topic| topic.partition_responses.first()) {
                Some(answer) if answer.error_code == 0 => Ok(()),
                answer => Err(io::Error::other(format!("a batch was refused: {answer:?}"))),
            }
        }))
    };
    (0..PARTITIONS as i32).map(producer).collect()
}

fn produce_frame(topic: &str, partition: i32, values: &[Vec<u8>]) -> io::Result<Vec<u8>> {
    let mut batch = BatchBuilder::new(Codec::None);
    for value in values {
        batch.append(0, None, Some(value), &[]).map_err(io::Error::other)?;
    }
    let request = wire::produce_request(topic, partition, batch.build().map_err(io::Error::other)?.freeze());
    Ok(wire::encode(&request, PRODUCE, 0)?.into())
}

/// Registers a schema on a new connection, and returns its id.
pub(in crate::scenario) fn register(web: &Web, subject: &str, format: Format, text: &str) -> io::Result<i32> {
    let body = json!({"schemaType": format.name(), "schema": text});
    let answer = success(web.post(&format!("/subjects/{subject}/versions"), &body)?)?;
    Ok(serde_json::from_value(answer.json()["id"].take())?)
}

/// Turns a refusal into an error.
pub(super) fn success(answer: Answer) -> io::Result<Answer> {
    if answer.status != 200 {
        return Err(io::Error::other(format!("HTTP {}: {}", answer.status, answer.text)));
    }
    Ok(answer)
}
