//! Brokers that check records against their schemas: `rules` has what passes, `producers` order and repetition, and
//! `cluster` a registry whose topic is on another node.

mod cluster;
mod producers;
mod rules;

use bytes::Bytes;
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use serde_json::json;
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::{BatchBuilder, NO_TIMESTAMP};
use weir_tests::web::Web;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{NewTopic, Wire};
use weir_wait::{matching, until};

const VALUE: &str = "schema.validation.value";

/// A schema, with the bytes after the id of a record that fits it, and of one whose field `item` does not.
struct Sample<'a> {
    format: &'static str,
    text: &'a str,
    good: &'static [u8],
    bad: &'static [u8],
}

const AVRO: Sample<'_> = Sample {
    format: "AVRO",
    text: r#"{"type":"record","name":"shop.Order","fields":[{"name":"item","type":"string"}]}"#,
    good: b"\x06tea",
    bad: b"\x08tea",
};
const PROTOBUF: Sample<'_> = Sample {
    format: "PROTOBUF",
    text: r#"syntax = "proto3"; package shop; message Sale { string item = 1; } message Refund { string item = 1; }"#,
    good: b"\0\x0a\x03tea",
    bad: b"\0\x0a\x03te\xff",
};
const JSON: Sample<'_> = Sample {
    format: "JSON",
    text: r#"{"title":"Offer","type":"object","properties":{"item":{"type":"string"}}}"#,
    good: br#"{"item":"tea"}"#,
    bad: br#"{"item":["tea"]}"#,
};

struct World {
    weir: Weir,
    wire: Wire,
    _dir: TempDir,
}

impl World {
    fn start() -> Self {
        let dir = TempDir::new().unwrap();
        let options = WeirOptions::new(dir.path()).unwrap().with_setting("transaction.state.log.num.partitions=1");
        let weir = Weir::start_ready(options).unwrap();
        Self { wire: Wire::connect(&weir.bootstrap()).unwrap(), weir, _dir: dir }
    }

    fn create(&mut self, topic: &str, configs: &[(&str, &str)]) {
        self.wire.create_topics(&[NewTopic { name: topic.to_owned(), partitions: 2, configs }]).unwrap();
    }

    fn register(&self, subject: &str, sample: &Sample<'_>) -> i32 {
        register(&self.weir.web(), subject, sample)
    }

    /// Creates a topic with this mode and schema for its values, and returns the schema's id. The node has then caught up.
    fn prepare(&mut self, topic: &str, mode: &str, sample: &Sample<'_>) -> i32 {
        self.create(topic, &[(VALUE, mode)]);
        let id = self.register(&format!("{topic}-value"), sample);
        assert_eq!(code(&produce(&mut self.wire, topic, 1, &batch(&[&tagged(id, sample.good)]))), ErrorCode::None);
        id
    }

    fn produce(&mut self, topic: &str, batch: &Bytes) -> PartitionProduceResponse {
        produce(&mut self.wire, topic, 0, batch)
    }

    /// The indexes of the records for which a batch of `values` is refused.
    fn refused(&mut self, topic: &str, values: &[&[u8]]) -> Vec<i32> {
        refused(&self.produce(topic, &batch(values)))
    }

    fn takes(&mut self, topic: &str, value: &[u8]) -> bool {
        self.refused(topic, &[value]).is_empty()
    }
}

fn register(web: &Web, subject: &str, sample: &Sample<'_>) -> i32 {
    let (path, body) =
        (format!("/subjects/{subject}/versions"), json!({"schemaType": sample.format, "schema": sample.text}));
    let answer = until("a registration", || matching(web.post(&path, &body).unwrap(), |answer| answer.status < 500));
    answer.json()["id"].as_i64().expect(&answer.text) as i32
}

/// Retries as a producer does.
fn produce(wire: &mut Wire, topic: &str, partition: i32, batch: &Bytes) -> PartitionProduceResponse {
    until("a final answer", || {
        matching(wire.produce(topic, partition, batch.clone()).unwrap(), |it| !code(it).is_retriable())
    })
}

fn code(answer: &PartitionProduceResponse) -> ErrorCode {
    ErrorCode::from_code(answer.error_code)
}

fn refused(answer: &PartitionProduceResponse) -> Vec<i32> {
    let expected = if answer.record_errors.is_empty() { ErrorCode::None } else { ErrorCode::InvalidRecord };
    assert_eq!(code(answer), expected, "{answer:?}");
    answer.record_errors.iter().map(|record| record.batch_index).collect()
}

fn tagged(id: i32, rest: &[u8]) -> Vec<u8> {
    [&[0][..], &id.to_be_bytes(), rest].concat()
}

fn batch(values: &[&[u8]]) -> Bytes {
    built(BatchBuilder::new(Codec::None), values)
}

/// A batch of an idempotent producer.
fn sequenced(sequence: i32, value: &[u8]) -> Bytes {
    built(BatchBuilder::new(Codec::None).producer(7, 0, sequence), &[value])
}

fn built(mut builder: BatchBuilder, values: &[&[u8]]) -> Bytes {
    for value in values {
        builder.append(NO_TIMESTAMP, None, Some(value), &[]).unwrap();
    }
    builder.build().unwrap().freeze()
}
