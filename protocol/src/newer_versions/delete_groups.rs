//! The DeleteGroups response v0–v3. v3 adds a message to each group's error code (KIP-1331).
//!
//! ```text
//! v3:  throttle_time_ms i32  results [ group_id string  error_code i16  error_message string?  tags ]  tags
//! ```

use std::collections::BTreeMap;

use anyhow::Result;
use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::delete_groups_response::DeletableGroupResult;
use kafka_protocol::messages::{self, GroupId};
use kafka_protocol::protocol::buf::ByteBufMut;
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, StrBytes};

use super::primitives::{
    array, int16, int32, nullable_string, put_array, put_string, put_tagged_fields, string, tagged_fields,
};

/// The last version that the codec crate has.
const CRATE_VERSION: i16 = 2;

/// The codec crate's struct, with the field that v3 adds to its results.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DeleteGroupsResponse {
    /// Time that the request was held back for a quota.
    pub throttle_time_ms: i32,
    /// One for each group.
    pub results: Vec<DeletedGroup>,
    /// Tagged fields that are not known.
    pub unknown_tagged_fields: BTreeMap<i32, Bytes>,
}

/// The answer for one group.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DeletedGroup {
    /// The fields that the codec crate knows.
    pub result: DeletableGroupResult,
    /// The cause of the error, where the code does not tell it; from v3 on.
    pub error_message: Option<StrBytes>,
}

impl From<messages::DeleteGroupsResponse> for DeleteGroupsResponse {
    fn from(response: messages::DeleteGroupsResponse) -> Self {
        Self {
            throttle_time_ms: response.throttle_time_ms,
            results: response.results.into_iter().map(|result| DeletedGroup { result, error_message: None }).collect(),
            unknown_tagged_fields: response.unknown_tagged_fields,
        }
    }
}

impl DeleteGroupsResponse {
    /// Decodes the body of a response. The bytes must have been admitted.
    pub fn decode(body: &mut Bytes, version: i16) -> Result<Self> {
        if version <= CRATE_VERSION {
            return messages::DeleteGroupsResponse::decode(body, version).map(Self::from);
        }
        Ok(Self {
            throttle_time_ms: int32(body)?,
            results: array(body, decode_group)?,
            unknown_tagged_fields: tagged_fields(body)?,
        })
    }

    fn to_crate(&self) -> messages::DeleteGroupsResponse {
        messages::DeleteGroupsResponse::default()
            .with_throttle_time_ms(self.throttle_time_ms)
            .with_results(self.results.iter().map(|group| group.result.clone()).collect())
            .with_unknown_tagged_fields(self.unknown_tagged_fields.clone())
    }
}

fn decode_group(body: &mut Bytes) -> Result<DeletedGroup> {
    let result = DeletableGroupResult::default().with_group_id(GroupId(string(body)?)).with_error_code(int16(body)?);
    let error_message = nullable_string(body)?;
    Ok(DeletedGroup { result: result.with_unknown_tagged_fields(tagged_fields(body)?), error_message })
}

impl Encodable for DeleteGroupsResponse {
    fn encode<B: ByteBufMut>(&self, out: &mut B, version: i16) -> Result<()> {
        if version <= CRATE_VERSION {
            return self.to_crate().encode(out, version);
        }
        out.put_i32(self.throttle_time_ms);
        put_array(out, Some(&self.results), |out, DeletedGroup { result, error_message }| {
            put_string(out, Some(&result.group_id))?;
            out.put_i16(result.error_code);
            put_string(out, error_message.as_deref())?;
            put_tagged_fields(out, &result.unknown_tagged_fields)
        })?;
        put_tagged_fields(out, &self.unknown_tagged_fields)
    }

    /// Encodes the response to measure it: administrators do not ask often.
    fn compute_size(&self, version: i16) -> Result<usize> {
        let mut out = BytesMut::new();
        self.encode(&mut out, version)?;
        Ok(out.len())
    }
}

impl HeaderVersion for DeleteGroupsResponse {
    fn header_version(version: i16) -> i16 {
        messages::DeleteGroupsResponse::header_version(version)
    }
}
