//! The Kafka wire protocol: frames, headers, versions, record batches, error codes.
//!
//! # Invariants
//!
//! - No byte from a socket is decoded before `admission` has checked the message that it belongs to.
//! - A request makes the broker allocate at most a small multiple of its own size. Only a zstd batch with a window of
//!   over 8 MiB may take more: 64 times its compressed size, and 128 MiB at most.

pub mod acl;
pub mod admission;
pub mod answer;
pub mod api;
pub mod backoff;
pub mod bucket;
pub mod clock;
pub mod codec;
pub mod compression;
pub mod crc;
pub mod error_code;
pub mod fetch_response;
pub mod frame;
pub mod ids;
pub mod link;
pub mod marker_attempt;
pub mod messages;
pub mod ordered;
pub mod own_topics;
pub mod quota;
pub mod records;
pub mod request;
pub mod response;
pub mod sasl;
pub mod share;
