//! A partition and its new replicas, as `weir partition move` takes them.

use weir_protocol::ids::{BrokerId, TopicPartition};

/// Writes a partition and its replicas as `orders-0=1,2`.
pub fn assignment(partition: &TopicPartition, replicas: &[BrokerId]) -> String {
    let replicas: Vec<_> = replicas.iter().map(ToString::to_string).collect();
    format!("{partition}={}", replicas.join(","))
}
