//! The limits and the usage of serverless mode at real brokers: each limit on one node, and their sum on three.

mod cluster;
mod one_node;

use std::process::Command;

use bytes::Bytes;
use serde_json::Value;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::paths;
use weir_tests::wire::{PRODUCE, Wire, produce_request};

const USAGE_TOPIC: &str = "__weir_usage";

/// A batch of exactly this size.
fn batch(bytes: usize) -> Bytes {
    let with_value = |value_bytes| {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(weir_protocol::clock::now_ms(), None, Some(&vec![7; value_bytes]), &[]).expect("it fits");
        builder.build().expect("a batch").freeze()
    };
    with_value(2 * bytes - with_value(bytes).len())
}

/// The output of a command of `weir`, or its error.
pub(crate) fn weir(bootstrap: &str, arguments: &str) -> Result<String, String> {
    let mut command = Command::new(paths::weir_binary());
    let output = command.args(arguments.split(' ')).args(["--bootstrap", bootstrap]).output().expect("weir runs");
    let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

fn usage(bootstrap: &str, arguments: &str) -> Value {
    let output = weir(bootstrap, &format!("cluster usage -o json{arguments}"));
    serde_json::from_str(&output.expect("the usage")).expect("JSON")
}

/// Writes a batch, which must be accepted. Returns the throttle time.
#[track_caller]
pub(crate) fn produce(wire: &mut Wire, (topic, partition): (&str, i32), bytes: usize) -> i32 {
    let response = wire.call(&produce_request(topic, partition, batch(bytes)), PRODUCE).expect("an answer");
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0, "{response:?}");
    response.throttle_time_ms
}
