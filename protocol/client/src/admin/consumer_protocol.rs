//! The assignments that the leader of a classic group sends to its members (Kafka's `ConsumerProtocolAssignment`). The
//! coordinator passes them on as bytes.
//!
//! ```text
//! version i16   topics [ name string   partitions [ i32 ] ]   user data, and more in later versions
//! ```

use bytes::{Buf, Bytes};
use std::sync::Arc;
use weir_protocol::ids::TopicPartition;

/// The partitions of an assignment. Members of other kinds write other bytes, which name no partitions.
pub(crate) fn assigned_partitions(assignment: Bytes) -> Vec<TopicPartition> {
    read(assignment).unwrap_or_default()
}

fn read(mut bytes: Bytes) -> Option<Vec<TopicPartition>> {
    let mut partitions = Vec::new();
    let _version = bytes.try_get_i16().ok()?;
    for _ in 0..bytes.try_get_i32().ok()? {
        let length = usize::try_from(bytes.try_get_i16().ok()?).ok()?;
        let name = bytes.get(..length).and_then(|name| std::str::from_utf8(name).ok())?;
        let topic: Arc<str> = name.into();
        bytes.advance(length);
        for _ in 0..bytes.try_get_i32().ok()? {
            partitions.push(TopicPartition::new(topic.clone(), bytes.try_get_i32().ok()?));
        }
    }
    Some(partitions)
}

#[cfg(test)]
mod tests {
    use weir_protocol::messages::consumer_protocol_assignment::TopicPartition as AssignedTopic;
    use weir_protocol::messages::{ConsumerProtocolAssignment, Encodable, StrBytes, TopicName};

    use super::*;
    use bytes::{BufMut, BytesMut};

    #[test]
    fn an_assignment_names_its_partitions() {
        let topic = |name, partitions| {
            AssignedTopic::default().with_topic(TopicName(StrBytes::from_static_str(name))).with_partitions(partitions)
        };
        let topics = vec![topic("orders", vec![0, 2]), topic("refunds", vec![1])];
        let mut bytes = BytesMut::new();
        bytes.put_i16(1);
        ConsumerProtocolAssignment::default().with_assigned_partitions(topics).encode(&mut bytes, 1).unwrap();
        let expected = [("orders", 0), ("orders", 2), ("refunds", 1)].map(|(name, at)| TopicPartition::new(name, at));
        assert_eq!(assigned_partitions(bytes.freeze()), expected);
    }

    #[test]
    fn bytes_of_another_kind_name_no_partitions() {
        let cut = [0, 1, 0, 0, 0, 1, 0, 9, b'o'];
        let endless = [0, 1, 0x7f, 0xff, 0xff, 0xff];
        for bytes in [&[][..], &cut, &endless, b"\0\x01 worker", &[0, 1, 0, 0, 0, 1, 0xff, 0xff]] {
            assert_eq!(assigned_partitions(Bytes::copy_from_slice(bytes)), [], "{bytes:?}");
        }
    }
}
