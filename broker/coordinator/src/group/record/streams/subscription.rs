//! The description that a member of a streams group gives of itself.
//!
//! ```text
//! instance_id string?  rack_id string?  client_id string  client_host string  rebalance_timeout i32  topology_epoch i32
//! process_id string  has_endpoint i8, and if that is 1: host string  port u16  tags;  client_tags pairs  tags
//! ```

use std::collections::BTreeMap;

use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;

use super::{put_pairs, read_pairs};
use crate::group::epochs::Subscription;
use crate::group::ids::InstanceId;
use crate::group::record::epochs::Value;

/// The description that a member of a streams group gives of itself.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct StreamsSubscription {
    /// Its instance id, if it is static.
    pub instance_id: Option<InstanceId>,
    /// Its `client.rack`.
    pub rack: Option<StrBytes>,
    /// Its client id.
    pub client_id: StrBytes,
    /// Its host, as `/127.0.0.1`.
    pub client_host: StrBytes,
    /// Time that the member may take to give up tasks.
    pub rebalance_timeout_ms: i32,
    /// The epoch of the topology with which it joined.
    pub topology_epoch: i32,
    /// The instance of the application in which it is a thread.
    pub process_id: StrBytes,
    /// The host and the port for interactive queries.
    pub endpoint: Option<(StrBytes, u16)>,
    /// Its `client.tag.*` settings.
    pub tags: BTreeMap<StrBytes, StrBytes>,
}

impl Subscription for StreamsSubscription {
    fn client_id(&self) -> &str {
        &self.client_id
    }

    fn instance_id(&self) -> Option<&InstanceId> {
        self.instance_id.as_ref()
    }

    fn rebalance_timeout_ms(&self) -> i32 {
        self.rebalance_timeout_ms
    }
}

impl Value for StreamsSubscription {
    const NAME: &'static str = "StreamsGroupMemberMetadataValue";

    fn put(&self, out: &mut Writer) {
        out.nullable_string(self.instance_id.as_deref());
        out.nullable_string(self.rack.as_deref());
        out.string(&self.client_id);
        out.string(&self.client_host);
        out.i32(self.rebalance_timeout_ms);
        out.i32(self.topology_epoch);
        out.string(&self.process_id);
        out.i8(if self.endpoint.is_some() { 1 } else { -1 });
        if let Some((host, port)) = &self.endpoint {
            out.string(host);
            out.u16(*port);
            out.no_tags();
        }
        put_pairs(out, &self.tags);
        out.no_tags();
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let value = Self {
            instance_id: reader.nullable_string("MemberMetadata.instanceId")?,
            rack: reader.nullable_str_bytes("MemberMetadata.rackId")?,
            client_id: reader.str_bytes("MemberMetadata.clientId")?,
            client_host: reader.str_bytes("MemberMetadata.clientHost")?,
            rebalance_timeout_ms: reader.i32()?,
            topology_epoch: reader.i32()?,
            process_id: reader.str_bytes("MemberMetadata.processId")?,
            endpoint: read_endpoint(reader)?,
            tags: read_pairs(reader)?,
        };
        reader.skip_tags().map(|()| value)
    }
}

fn read_endpoint(reader: &mut Reader<'_>) -> Result<Option<(StrBytes, u16)>, ReadError> {
    if reader.i8()? < 0 {
        return Ok(None);
    }
    let endpoint = (reader.str_bytes("Endpoint.host")?, reader.u16()?);
    reader.skip_tags().map(|()| Some(endpoint))
}
