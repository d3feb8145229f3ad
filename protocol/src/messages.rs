//! The structs of all messages, by Kafka's names, and the traits that encode and decode them.
//!
//! Most are those of the codec crate, `kafka-protocol`, which the rest of Weir reaches only through this module. That
//! crate follows Kafka with a delay. For an API that is marked `codec=own`, the build script makes the structs of all
//! versions from the description in `apis/`, under the same names.
//!
//! Bytes from a socket never go to `Decodable` directly: [`crate::request`] and [`crate::response::decode`] walk them
//! first.

mod kinds;
#[macro_use]
mod own;
mod value;

pub use kafka_protocol::messages::{
    BrokerId, ConsumerProtocolAssignment, ConsumerProtocolSubscription, GroupId, ProducerId, RequestHeader,
    ResponseHeader, TopicName, TransactionalId, consumer_protocol_assignment, consumer_protocol_subscription,
};
use kafka_protocol::protocol::buf;
pub use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, Request, StrBytes, VersionRange};

pub use crate::api::ApiKey;
pub use kinds::{RequestKind, ResponseKind};

include!(concat!(env!("OUT_DIR"), "/messages.rs"));

#[cfg(test)]
mod tests;
