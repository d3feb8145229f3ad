//! TxnOffsetCommit v6: v5 with a topic's id in the place of its name (KIP-1319).
//!
//! ```text
//! transactional_id string  group_id string  producer_id i64  producer_epoch i16
//! generation_id_or_member_epoch i32  member_id string  group_instance_id string?
//! topics [ topic_id uuid  partitions [ as in v5 ]  tags ]  tags
//! ```

use anyhow::Result;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    self, GroupId, OffsetCommitResponse, ProducerId, TransactionalId, TxnOffsetCommitRequest,
};
use kafka_protocol::protocol::buf::ByteBufMut;
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion};
use uuid::Uuid;

use super::newer_fields;
use super::primitives::{
    array, int16, int32, int64, nullable_string, put_array, put_string, put_tagged_fields, string, tagged_fields, uuid,
};

/// The codec crate's version whose partitions have the same layout.
const PARTITION_VERSION: i16 = 5;

/// The ids of the topics of a decoded request, in their order, and then nil without end. Before v6 all are nil.
pub fn committed_topic_ids(request: &TxnOffsetCommitRequest) -> impl Iterator<Item = Uuid> + use<> {
    let mut ids = newer_fields::get(&request.unknown_tagged_fields);
    std::iter::repeat_with(move || uuid(&mut ids).unwrap_or_default())
}

pub(super) fn decode(body: &mut Bytes) -> Result<TxnOffsetCommitRequest> {
    let mut ids = BytesMut::new();
    let decode_topic = |body: &mut Bytes| {
        ids.put_u128(uuid(body)?.as_u128());
        Ok(TxnOffsetCommitRequestTopic::default()
            .with_partitions(array(body, |body| TxnOffsetCommitRequestPartition::decode(body, PARTITION_VERSION))?)
            .with_unknown_tagged_fields(tagged_fields(body)?))
    };
    let request = TxnOffsetCommitRequest::default()
        .with_transactional_id(TransactionalId(string(body)?))
        .with_group_id(GroupId(string(body)?))
        .with_producer_id(ProducerId(int64(body)?))
        .with_producer_epoch(int16(body)?)
        .with_generation_id(int32(body)?)
        .with_member_id(string(body)?)
        .with_group_instance_id(nullable_string(body)?)
        .with_topics(array(body, decode_topic)?);
    Ok(request.with_unknown_tagged_fields(newer_fields::with(tagged_fields(body)?, ids.freeze())))
}

pub(super) fn encode(request: &TxnOffsetCommitRequest, out: &mut BytesMut) -> Result<()> {
    put_string(out, Some(&request.transactional_id))?;
    put_string(out, Some(&request.group_id))?;
    out.put_i64(request.producer_id.0);
    out.put_i16(request.producer_epoch);
    out.put_i32(request.generation_id);
    put_string(out, Some(&request.member_id))?;
    put_string(out, request.group_instance_id.as_deref())?;
    let mut ids = committed_topic_ids(request);
    put_array(out, Some(&request.topics), |out, topic| {
        out.put_u128(ids.next().unwrap_or_default().as_u128());
        put_array(out, Some(&topic.partitions), |out, partition| partition.encode(out, PARTITION_VERSION))?;
        put_tagged_fields(out, &topic.unknown_tagged_fields)
    })?;
    put_tagged_fields(out, &newer_fields::without(&request.unknown_tagged_fields))
}

/// The response v0–v6. Each version has the layout of a response to OffsetCommit, whose struct has topic ids.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TxnOffsetCommitResponse(pub OffsetCommitResponse);

impl TxnOffsetCommitResponse {
    /// Decodes the body of a response. The bytes must have been admitted.
    pub fn decode(body: &mut Bytes, version: i16) -> Result<Self> {
        OffsetCommitResponse::decode(body, offset_commit_version(version)).map(Self)
    }
}

/// The version of OffsetCommit whose response has the same layout.
const fn offset_commit_version(version: i16) -> i16 {
    match version {
        ..=2 => 3,
        3..=5 => 8,
        6.. => 10,
    }
}

impl Encodable for TxnOffsetCommitResponse {
    fn encode<B: ByteBufMut>(&self, out: &mut B, version: i16) -> Result<()> {
        self.0.encode(out, offset_commit_version(version))
    }

    fn compute_size(&self, version: i16) -> Result<usize> {
        self.0.compute_size(offset_commit_version(version))
    }
}

impl HeaderVersion for TxnOffsetCommitResponse {
    fn header_version(version: i16) -> i16 {
        messages::TxnOffsetCommitResponse::header_version(version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_topic_keeps_its_id() {
        let bytes = b"\x02t\x02g\0\0\0\0\0\0\0\x09\0\x01\0\0\0\x07\x02m\0\x03\
            \0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x2a\x01\0\
            \0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x2b\x01\0\0";
        let request = decode(&mut Bytes::from_static(bytes)).expect("decodes");
        assert_eq!((request.producer_id.0, request.generation_id, request.topics.len()), (9, 7, 2));
        let ids: Vec<u128> = committed_topic_ids(&request).take(3).map(|id| id.as_u128()).collect();
        assert_eq!(ids, [42, 43, 0]);
    }
}
