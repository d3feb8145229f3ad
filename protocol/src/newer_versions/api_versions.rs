//! ApiVersions v5: the client may name the broker that it means to reach (KIP-1242).
//!
//! ```text
//! client_software_name string  client_software_version string  cluster_id string?  node_id i32  tags
//! ```

use anyhow::Result;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::ApiVersionsRequest;
use kafka_protocol::protocol::StrBytes;

use super::newer_fields;
use super::primitives::{int32, nullable_string, put_string, put_tagged_fields, string, tagged_fields};

/// The `node_id` of a client that names no broker.
const NO_NODE: i32 = -1;

/// The broker that a client means to reach. A valid request has both fields or neither.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IntendedBroker {
    /// The id of its cluster.
    pub cluster_id: Option<StrBytes>,
    /// Its id in that cluster.
    pub node_id: Option<i32>,
}

impl IntendedBroker {
    /// The broker that a decoded request of v5 or later names.
    pub fn of(request: &ApiVersionsRequest) -> Self {
        Self::decode(&mut newer_fields::get(&request.unknown_tagged_fields)).unwrap_or_default()
    }

    fn decode(body: &mut Bytes) -> Result<Self> {
        Ok(Self { cluster_id: nullable_string(body)?, node_id: Some(int32(body)?).filter(|id| *id != NO_NODE) })
    }
}

pub(super) fn decode(body: &mut Bytes) -> Result<ApiVersionsRequest> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(string(body)?)
        .with_client_software_version(string(body)?);
    let mut intended = body.clone();
    IntendedBroker::decode(body)?;
    intended.truncate(intended.len() - body.len());
    Ok(request.with_unknown_tagged_fields(newer_fields::with(tagged_fields(body)?, intended)))
}

pub(super) fn encode(request: &ApiVersionsRequest, out: &mut BytesMut) -> Result<()> {
    let intended = IntendedBroker::of(request);
    put_string(out, Some(&request.client_software_name))?;
    put_string(out, Some(&request.client_software_version))?;
    put_string(out, intended.cluster_id.as_deref())?;
    out.put_i32(intended.node_id.unwrap_or(NO_NODE));
    put_tagged_fields(out, &newer_fields::without(&request.unknown_tagged_fields))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(bytes: &'static [u8], cluster_id: Option<&'static str>, node_id: Option<i32>) {
        let request = decode(&mut Bytes::from_static(bytes)).expect("decodes");
        let expected = IntendedBroker { cluster_id: cluster_id.map(StrBytes::from_static_str), node_id };
        assert_eq!((IntendedBroker::of(&request), request.client_software_name.as_str()), (expected, "c"));
    }

    #[test]
    fn a_client_names_a_broker_or_none() {
        check(b"\x02c\x021\x03id\0\0\0\x07\0", Some("id"), Some(7));
        check(b"\x02c\x021\0\xff\xff\xff\xff\0", None, None);
    }
}
