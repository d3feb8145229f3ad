//! The APIs that Weir's nodes use among themselves on controller listeners, and a few for `weir` on the others.
//!
//! ```text
//! request   int16 key   int16 version   int32 correlation id   nullable string client id   body
//! response  int32 correlation id   body
//! ```
//!
//! Their keys lie far above Kafka's ([`FIRST_KEY`] to [`LAST_KEY`]) and are never advertised. Their frames have Kafka's
//! header, so that one connection carries both kinds. Only sender and receiver know what a body means; each API has a
//! version of its own.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::frame::FRAME_LENGTH_BYTES;

/// The first key of the range.
pub const FIRST_KEY: i16 = 20_000;

/// The last key of the range.
pub const LAST_KEY: i16 = 20_099;

/// A tagged field of DescribeGroups and ConsumerGroupDescribe that only Weir knows. If the request has it, empty, each
/// described group has it too, with the cause of its last rebalance in UTF-8. Other brokers skip it.
pub const REBALANCE_CAUSE_TAG: i32 = 10_000;

/// A tagged field of DescribeTransactions that only Weir knows. If the request has it, empty, each described transaction
/// has it too, with the client id and the host of its producer in UTF-8.
pub const TRANSACTION_CLIENT_TAG: i32 = 10_000;

/// A tagged field of ListTransactions that only Weir knows: a partition's leader asks which of its open transactions the
/// coordinators will end. The answer has the same field, and lists nothing.
pub const OPEN_TRANSACTIONS_TAG: i32 = 10_000;

/// An empty tagged field of a marker in WriteTxnMarkers that only Weir knows: the marker's epoch is above that of its
/// transaction's batches. It stands for `TransactionVersion` 2, which brokers that speak only v1 cannot read.
pub const RAISING_MARKER_TAG: i32 = 10_000;

/// A tagged field of a topic in WriteTxnMarkers that only Weir knows, for markers that raise no epoch: one
/// [`MarkerAttempt`](crate::marker_attempt::MarkerAttempt) for each partition, by ascending index.
pub const MARKER_ATTEMPT_TAG: i32 = 10_000;

/// A tagged field of Produce that only Weir knows: the incarnation id of the broker that gets the request. No API tells
/// it to clients, so it shows that a node writes to [`crate::usage::USAGE_TOPIC`].
pub const LEADER_INCARNATION_TAG: i32 = 10_000;

/// The compacted topic with the state behind [`PrivateApi::Deliveries`]. Only nodes create and write it.
pub const DELIVERIES_TOPIC: &str = "__weir_deliveries";
/// The id of a delivery's group is this and the delivery's name. Users may only describe such a group.
pub const DELIVERY_GROUP_PREFIX: &str = "__weir_delivery.";

/// A tagged field of Produce that only Weir knows: the offset, as an int64, at which the log must end for the batch to be
/// appended. If it ends elsewhere, the answer is OFFSET_OUT_OF_RANGE. The request names its topic by id.
pub const LOG_END_TAG: i32 = 10_001;

/// The `acks` of a request with [`LOG_END_TAG`], which stand for `all`. A broker that would skip the tag refuses this
/// value, and so never appends without the condition.
pub const CONDITIONAL_ACKS: i16 = -2;

/// An API among Weir's nodes. The numbers go over the wire and never change their meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(i16)]
pub enum PrivateApi {
    /// A call between members of the metadata quorum.
    PeerCall = 20_000,
    /// A change of the metadata, forwarded to the active controller.
    Submit = 20_001,
    /// A member without a controller listener answers the previous call, and takes the next one that is meant for it.
    TakeCall = 20_002,
    /// A question or change that concerns the metadata quorum, forwarded to the active controller.
    Quorum = 20_003,
    /// A question of a client about users: see [`crate::accounts`].
    Accounts = 20_004,
    /// A question about the scaling of the cluster: from a client, and from its broker to the active controller.
    Autoscale = 20_005,
    /// A question of a client about the present use of the limits: see [`crate::usage`].
    Usage = 20_006,
    /// A broker names the user for whom all further requests of its connection to another broker are made.
    ActFor = 20_007,
    /// The broker that drives a backup has another take a step of it.
    Backup = 20_008,
    /// The leader of a partition reads or writes a share group's state at the group's coordinator.
    ShareState = 20_009,
    /// The clients of one broker. The crate `insight` has the bodies of this API and of the following ones.
    Clients = 20_010,
    /// The last requests that one broker has refused.
    Refusals = 20_011,
    /// The traffic, lag and disks of one broker over the last hours.
    History = 20_012,
    /// The sizes and the traffic of topics at one broker.
    Topics = 20_013,
    /// The groups that one broker coordinates, with their lag.
    Groups = 20_014,
    /// The last rebalances of a group, from its coordinator.
    Rebalances = 20_015,
    /// One step of a search in the partitions that a broker leads.
    Search = 20_016,
    /// A link that signs its caller in to the console once.
    SignIn = 20_017,
    /// A command or a question about deliveries. The crate `delivery` has its bodies.
    Deliveries = 20_018,
    /// A command or a question about links. The crate `insight` has its bodies.
    Links = 20_019,
    /// A broker has another take a step for a link.
    LinkStep = 20_020,
    /// A command or a question about backups, and the hold on deletions. The crate `insight` has the bodies of this API and of
    /// the following ones.
    Backups = 20_021,
    /// The restore of one topic from a backup.
    TopicRestore = 20_022,
    /// The check of a backup's objects, and the skipping of offsets that are lost.
    LostRecords = 20_023,
    /// The stored and the live bytes in the bucket.
    BucketUsage = 20_024,
}

impl PrivateApi {
    /// Every private API.
    pub const ALL: [Self; 25] = [
        Self::PeerCall,
        Self::Submit,
        Self::TakeCall,
        Self::Quorum,
        Self::Accounts,
        Self::Autoscale,
        Self::Usage,
        Self::ActFor,
        Self::Backup,
        Self::ShareState,
        Self::Clients,
        Self::Refusals,
        Self::History,
        Self::Topics,
        Self::Groups,
        Self::Rebalances,
        Self::Search,
        Self::SignIn,
        Self::Deliveries,
        Self::Links,
        Self::LinkStep,
        Self::Backups,
        Self::TopicRestore,
        Self::LostRecords,
        Self::BucketUsage,
    ];

    /// The API with this key.
    pub fn from_key(key: i16) -> Option<Self> {
        Self::ALL.into_iter().find(|api| *api as i16 == key)
    }
}

/// A request that has arrived.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrivateRequest {
    /// The API.
    pub api: PrivateApi,
    /// The version of the body.
    pub version: i16,
    /// The id that the answer repeats.
    pub correlation_id: i32,
    /// The bytes after the header.
    pub body: Bytes,
}

/// Why a request of a private API is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PrivateRequestError {
    /// The header does not end within the frame.
    #[error("a request of a private API ends within its header")]
    Truncated,
    /// No API has this key.
    #[error("no private API has key {0}; is the other node of a newer version?")]
    UnknownKey(i16),
}

/// Whether a frame, without its length, is a request of a private API.
pub fn is_private(frame: &[u8]) -> bool {
    let key = frame.first_chunk::<2>().map(|key| i16::from_be_bytes(*key));
    key.is_some_and(|key| (FIRST_KEY..=LAST_KEY).contains(&key))
}

/// Reads a request from its frame, without the length.
pub fn decode(mut frame: Bytes) -> Result<PrivateRequest, PrivateRequestError> {
    /// Key, version, correlation id, length of the client id.
    const FIXED_BYTES: usize = 2 + 2 + 4 + 2;
    if frame.len() < FIXED_BYTES {
        return Err(PrivateRequestError::Truncated);
    }
    let (key, version, correlation_id, client_id) =
        (frame.get_i16(), frame.get_i16(), frame.get_i32(), frame.get_i16());
    // A negative length means that there is no client id.
    let client_id = usize::try_from(client_id).unwrap_or(0);
    if frame.len() < client_id {
        return Err(PrivateRequestError::Truncated);
    }
    frame.advance(client_id);
    let api = PrivateApi::from_key(key).ok_or(PrivateRequestError::UnknownKey(key))?;
    Ok(PrivateRequest { api, version, correlation_id, body: frame })
}

/// Encodes a request as a frame, length included; `None` if the length does not fit its field. The client id is null.
pub fn encode(api: PrivateApi, version: i16, correlation_id: i32, body: &[u8]) -> Option<BytesMut> {
    const HEADER_BYTES: usize = 2 + 2 + 4 + 2;
    let size = i32::try_from(HEADER_BYTES + body.len()).ok()?;
    let mut frame = BytesMut::with_capacity(FRAME_LENGTH_BYTES + HEADER_BYTES + body.len());
    frame.put_i32(size);
    frame.put_i16(api as i16);
    frame.put_i16(version);
    frame.put_i32(correlation_id);
    frame.put_i16(-1);
    frame.put_slice(body);
    Some(frame)
}

/// The start of an answer's frame: its length and the correlation id. A body of `body_len` bytes must follow.
pub fn answer_head(correlation_id: i32, body_len: usize) -> Option<Bytes> {
    let size = i32::try_from(size_of::<i32>() + body_len).ok()?;
    let mut head = BytesMut::with_capacity(FRAME_LENGTH_BYTES + size_of::<i32>());
    head.put_i32(size);
    head.put_i32(correlation_id);
    Some(head.freeze())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_arrives_as_it_was_sent() {
        let frame = encode(PrivateApi::Submit, 3, 77, b"body").unwrap().freeze();
        assert_eq!(frame.len(), 4 + i32::from_be_bytes(*frame.first_chunk().unwrap()) as usize);
        let frame = frame.slice(4..);
        assert!(is_private(&frame));
        let expected = PrivateRequest {
            api: PrivateApi::Submit,
            version: 3,
            correlation_id: 77,
            body: Bytes::from_static(b"body"),
        };
        assert_eq!(decode(frame), Ok(expected));
    }

    #[test]
    fn a_client_id_is_passed_over() {
        let frame = Bytes::from_static(b"\x4e\x20\0\0\0\0\0\x01\0\x02idX");
        assert_eq!(decode(frame).unwrap().body, "X");
    }

    #[test]
    fn what_is_cut_off_or_unknown_is_refused() {
        let frame = encode(PrivateApi::PeerCall, 0, 1, b"").unwrap().freeze().slice(4..);
        for length in 0..frame.len() {
            assert_eq!(decode(frame.slice(..length)), Err(PrivateRequestError::Truncated));
        }
        let unheard_of = Bytes::from_static(b"\x4e\x7f\0\0\0\0\0\x01\xff\xff");
        assert!(is_private(&unheard_of));
        assert_eq!(decode(unheard_of), Err(PrivateRequestError::UnknownKey(20_095)));
        assert!(!is_private(&[0, 18, 0, 0]) && !is_private(&[0x4e]));
    }

    #[test]
    fn no_key_of_kafkas_is_private() {
        assert!(crate::api::all().all(|api| (api.key as i16) < FIRST_KEY));
        assert!(PrivateApi::ALL.iter().all(|api| (FIRST_KEY..=LAST_KEY).contains(&(*api as i16))));
    }
}
