//! The subscriptions that members of a group send to its leader, and the assignments that it sends back (Kafka's
//! `ConsumerProtocol`).
//!
//! ```text
//! version i16   ConsumerProtocolSubscription or ConsumerProtocolAssignment at that version
//! ```
//!
//! A later version only adds fields at the end, so a newer one than ours is read as ours.

use weir_protocol::admission;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, Decodable, Encodable, Message, StrBytes,
    consumer_protocol_assignment as assignment,
};
use weir_protocol::ordered::Ordered;

use crate::cluster::topic_name;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Topics and present partitions of a member, from which the leader assigns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Subscription {
    /// The topics that it reads.
    pub(super) topics: BTreeSet<Arc<str>>,
    /// The partitions that it goes on reading while the group rebalances (KIP-429).
    pub(super) owned: BTreeSet<TopicPartition>,
    /// The generation in which it got them, or -1.
    pub(super) generation: i32,
}

impl Subscription {
    pub(super) fn encode(&self) -> Bytes {
        let topics = self.topics.iter().map(|name| StrBytes::from_string(name.to_string()));
        debug_assert!(self.owned.is_empty(), "this client gives up its partitions before it joins");
        let message =
            ConsumerProtocolSubscription::default().with_topics(topics.collect()).with_generation_id(self.generation);
        with_version(&message, ConsumerProtocolSubscription::VERSIONS.max)
    }

    /// `None` if the bytes are not a subscription.
    pub(super) fn decode(bytes: &Bytes) -> Option<Self> {
        let mut body = bytes.clone();
        let version = body.try_get_i16().ok().filter(|&version| version >= 0)?;
        let version = version.min(ConsumerProtocolSubscription::VERSIONS.max);
        let read = |version| {
            admission::admit_subscription(version, &body).ok()?;
            ConsumerProtocolSubscription::decode(&mut body.clone(), version).ok()
        };
        // Some clients name a later version than they write, and every version begins as the first.
        let message = read(version).or_else(|| read(0))?;
        let owned = message.owned_partitions.iter().flat_map(|topic| partitions(&topic.topic, &topic.partitions));
        // Until version 2, Kafka's cooperative assignor wrote the generation into the user data.
        let in_user_data = message.user_data.as_ref().filter(|_| version < 2).and_then(|data| data.first_chunk::<4>());
        Some(Self {
            topics: message.topics.iter().map(|name| Arc::from(&**name)).into_set(),
            owned: owned.into_set(),
            generation: in_user_data.map_or(message.generation_id, |bytes| i32::from_be_bytes(*bytes)),
        })
    }
}

/// The bytes that tell a member its partitions. All versions have one layout, and every client reads the first.
pub(super) fn encode_assignment(assigned: &BTreeSet<TopicPartition>) -> Bytes {
    let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for partition in assigned {
        by_topic.entry(&partition.topic).or_default().push(partition.partition.get());
    }
    let topic = |(name, partitions): (&str, Vec<i32>)| {
        assignment::TopicPartition::default().with_topic(topic_name(name)).with_partitions(partitions)
    };
    let topics = by_topic.into_iter().map(topic).collect();
    with_version(&ConsumerProtocolAssignment::default().with_assigned_partitions(topics), 0)
}

fn partitions(topic: &str, indexes: &[i32]) -> impl Iterator<Item = TopicPartition> {
    let topic: Arc<str> = Arc::from(topic);
    indexes.iter().map(move |&index| TopicPartition::new(topic.clone(), index))
}

fn with_version(message: &impl Encodable, version: i16) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(version);
    // Topic names are shorter than 32 KiB: brokers allow 249 bytes.
    message.encode(&mut bytes, version).expect("every field exists at this version");
    bytes.freeze()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscription_is_written_as_java_writes_it() {
        let subscription =
            Subscription { topics: BTreeSet::from([Arc::from("t")]), generation: 5, ..Subscription::default() };
        let written = subscription.encode();
        let expected = b"\0\x03\0\0\0\x01\0\x01t\xff\xff\xff\xff\0\0\0\0\0\0\0\x05\xff\xff";
        assert_eq!(written[..], expected[..]);
        assert_eq!(Subscription::decode(&written), Some(subscription));
    }

    #[test]
    fn owned_partitions_and_their_generation_are_read_at_every_version() {
        let owned = b"\0\0\0\x01\0\x01t\0\0\0\x02\0\0\0\0\0\0\0\x03";
        let expected = BTreeSet::from([TopicPartition::new("t", 0), TopicPartition::new("t", 3)]);
        let read = |start: &[u8], end: &[u8]| Subscription::decode(&[start, owned, end].concat().into()).unwrap();
        let generation_after = read(b"\0\x02\0\0\0\0\xff\xff\xff\xff", b"\0\0\0\x07");
        assert_eq!((generation_after.owned, generation_after.generation), (expected.clone(), 7));
        let generation_in_user_data = read(b"\0\x01\0\0\0\0\0\0\0\x04\0\0\0\x08", b"");
        assert_eq!((generation_in_user_data.owned, generation_in_user_data.generation), (expected, 8));
    }

    #[test]
    fn a_member_that_names_a_later_version_than_it_writes_is_understood() {
        let short = Subscription::decode(&Bytes::from_static(b"\0\x01\0\0\0\x01\0\x01t\xff\xff\xff\xff")).unwrap();
        assert_eq!(short.topics, BTreeSet::from([Arc::from("t")]));
        assert_eq!(Subscription::decode(&Bytes::from_static(b"\0\x00\x7f\xff\xff\xff")), None);
    }
}
