//! API versions of Kafka 4.2 to 4.4 that the codec crate lacks, because it is made from Kafka 4.1.
//!
//! Encodes and decodes those messages by hand, with the crate's own structs and traits, each in a file that can be
//! deleted once the crate catches up. A version with the layout of the one before it, which only allows new values, is
//! a line in `request_layout` or [`response_layout`]. Nothing here trusts a length, although [`crate::admission`] has
//! already walked all bytes from a socket.
//!
//! | API | version | what is new |
//! |---|---|---|
//! | ListOffsets | 11 | the timestamp -6, the earliest offset that is still to be uploaded (KIP-1023) |
//! | OffsetCommit, OffsetFetch | 10 | topics by id and not by name (KIP-848); the crate has the responses |
//! | DescribeLogDirs | 5 | whether a directory is cordoned (KIP-1066), in the response |
//! | ApiVersions | 5 | the cluster and the broker that the client means to reach (KIP-1242) |
//! | TxnOffsetCommit | 6 | topics by id and not by name (KIP-1319) |
//! | DeleteGroups | 3 | a message with each error (KIP-1331), in the response |

mod api_versions;
mod delete_groups;
mod describe_log_dirs;
mod newer_fields;
mod offset_commit;
mod offset_fetch;
mod primitives;
mod txn_offset_commit;

use anyhow::Result;
use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::{ApiKey, RequestKind};

pub use api_versions::IntendedBroker;
pub use delete_groups::{DeleteGroupsResponse, DeletedGroup};
pub use describe_log_dirs::{DescribeLogDirsResponse, DescribedLogDir};
pub use txn_offset_commit::{TxnOffsetCommitResponse, committed_topic_ids};

/// The first version of OffsetCommit and of OffsetFetch with topic ids.
const TOPIC_IDS: i16 = 10;
/// The first version of TxnOffsetCommit with topic ids.
const TRANSACTIONAL_TOPIC_IDS: i16 = 6;
/// The first version of ApiVersions that names a broker.
const INTENDED_BROKER: i16 = 5;

/// The version by which the codec crate knows the layout of a request at `version`.
const fn request_layout(key: ApiKey, version: i16) -> i16 {
    match (key, version) {
        (ApiKey::ListOffsets, 11) => 10,
        (ApiKey::DescribeLogDirs, 5) => 4,
        (ApiKey::DeleteGroups, 3) => 2,
        _ => version,
    }
}

/// The version by which the codec crate knows the layout of a response at `version`.
pub const fn response_layout(key: ApiKey, version: i16) -> i16 {
    match (key, version) {
        (ApiKey::ListOffsets, 11) => 10,
        (ApiKey::ApiVersions, INTENDED_BROKER) => 4,
        _ => version,
    }
}

/// Decodes the body of a request at any version of [`crate::api`]'s table. The bytes must have been admitted.
pub fn decode_request(key: ApiKey, version: i16, body: &mut Bytes) -> Result<RequestKind> {
    match (key, version) {
        (ApiKey::OffsetCommit, TOPIC_IDS) => offset_commit::decode(body).map(RequestKind::OffsetCommit),
        (ApiKey::OffsetFetch, TOPIC_IDS) => offset_fetch::decode(body).map(RequestKind::OffsetFetch),
        (ApiKey::TxnOffsetCommit, TRANSACTIONAL_TOPIC_IDS) => {
            txn_offset_commit::decode(body).map(RequestKind::TxnOffsetCommit)
        }
        (ApiKey::ApiVersions, INTENDED_BROKER) => api_versions::decode(body).map(RequestKind::ApiVersions),
        _ => RequestKind::decode(key, body, request_layout(key, version)),
    }
}

/// Encodes the body of a request at any version of [`crate::api`]'s table.
pub fn encode_request(request: &RequestKind, version: i16, out: &mut BytesMut) -> Result<()> {
    match request {
        RequestKind::OffsetCommit(request) if version == TOPIC_IDS => offset_commit::encode(request, out),
        RequestKind::OffsetFetch(request) if version == TOPIC_IDS => offset_fetch::encode(request, out),
        RequestKind::TxnOffsetCommit(request) if version == TRANSACTIONAL_TOPIC_IDS => {
            txn_offset_commit::encode(request, out)
        }
        RequestKind::ApiVersions(request) if version == INTENDED_BROKER => api_versions::encode(request, out),
        RequestKind::DeleteGroups(_) => request.encode(out, request_layout(ApiKey::DeleteGroups, version)),
        RequestKind::ListOffsets(_) => request.encode(out, request_layout(ApiKey::ListOffsets, version)),
        RequestKind::DescribeLogDirs(_) => request.encode(out, request_layout(ApiKey::DescribeLogDirs, version)),
        _ => request.encode(out, version),
    }
}
