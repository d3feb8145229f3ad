//! A member's subscription, and everything else that the member tells about itself.
//!
//! ```text
//! instance_id string?  rack_id string?  client_id string  client_host string  topics [string]  pattern string?
//! rebalance_timeout i32  assignor string?
//! tags: { 0: is_classic i8, and if that is 1: session_timeout i32  protocols [name string  metadata bytes  tags]  tags }
//! ```
//!
//! Tag 0 is always written: without it, Kafka reads a classic member that has no protocols.

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;

use crate::group::classic::Protocol;
use crate::group::epochs::Subscription;
use crate::group::ids::InstanceId;
use crate::group::record::epochs::{Value, put_names, read_names};

const TAG_CLASSIC: u32 = 0;

/// The description that a member of a consumer or share group gives of itself.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct MemberSubscription {
    /// Its instance id, if it is static.
    pub instance_id: Option<InstanceId>,
    /// Its `client.rack`.
    pub rack: Option<StrBytes>,
    /// Its client id.
    pub client_id: StrBytes,
    /// Its host, as `/127.0.0.1`.
    pub client_host: StrBytes,
    /// The topics that it names, sorted, each once.
    pub topics: Vec<StrBytes>,
    /// The regular expression for further topics; never empty.
    pub pattern: Option<StrBytes>,
    /// Time that the member may take to give up partitions.
    pub rebalance_timeout_ms: i32,
    /// The assignor that it asks for.
    pub assignor: Option<StrBytes>,
    /// Set if the member speaks the classic protocol.
    pub classic: Option<ClassicMembership>,
}

/// The data of a member that speaks the classic protocol in a consumer group.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ClassicMembership {
    /// Time that the member may be silent.
    pub session_timeout_ms: i32,
    /// The protocols of its JoinGroup, in the order of its preference.
    pub protocols: Vec<Protocol>,
}

impl MemberSubscription {
    /// Names in the order of [`MemberSubscription::topics`].
    pub(crate) fn sorted(mut names: Vec<StrBytes>) -> Vec<StrBytes> {
        names.sort_unstable();
        names.dedup();
        names.shrink_to_fit();
        names
    }
}

impl Subscription for MemberSubscription {
    fn client_id(&self) -> &str {
        &self.client_id
    }

    fn instance_id(&self) -> Option<&InstanceId> {
        self.instance_id.as_ref()
    }

    fn rebalance_timeout_ms(&self) -> i32 {
        self.rebalance_timeout_ms
    }

    fn classic_session_timeout_ms(&self) -> Option<i32> {
        self.classic.as_ref().map(|classic| classic.session_timeout_ms)
    }
}

impl Value for MemberSubscription {
    const NAME: &'static str = "ConsumerGroupMemberMetadataValue";

    fn put(&self, out: &mut Writer) {
        out.nullable_string(self.instance_id.as_deref());
        out.nullable_string(self.rack.as_deref());
        out.string(&self.client_id);
        out.string(&self.client_host);
        put_names(out, &self.topics);
        out.string(self.pattern.as_deref().unwrap_or_default());
        out.i32(self.rebalance_timeout_ms);
        out.nullable_string(self.assignor.as_deref());
        out.tags().with(TAG_CLASSIC, Some(self.classic.as_ref()), put_classic);
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let mut value = Self {
            instance_id: reader.nullable_string("MemberMetadata.instanceId")?,
            rack: reader.nullable_str_bytes("MemberMetadata.rackId")?,
            client_id: reader.str_bytes("MemberMetadata.clientId")?,
            client_host: reader.str_bytes("MemberMetadata.clientHost")?,
            topics: read_names(reader, "MemberMetadata.subscribedTopicNames")?,
            pattern: reader.nullable_str_bytes("MemberMetadata.subscribedTopicRegex")?.filter(|it| !it.is_empty()),
            rebalance_timeout_ms: reader.i32()?,
            assignor: reader.nullable_str_bytes("MemberMetadata.serverAssignor")?,
            classic: None,
        };
        reader.tags(|tag, field| {
            if tag == TAG_CLASSIC && field.i8()? > 0 {
                value.classic = Some(read_classic(field)?);
            }
            Ok(())
        })?;
        Ok(value)
    }
}

fn put_classic(out: &mut Writer, classic: Option<&ClassicMembership>) {
    out.bool(classic.is_some());
    let Some(classic) = classic else { return };
    out.i32(classic.session_timeout_ms);
    out.array(&classic.protocols, |out, protocol| {
        out.string(&protocol.name);
        out.bytes(&protocol.metadata);
        out.no_tags();
    });
    out.no_tags();
}

fn read_classic(reader: &mut Reader<'_>) -> Result<ClassicMembership, ReadError> {
    let session_timeout_ms = reader.i32()?;
    let protocols = reader.array_or_empty(|reader| {
        let name = reader.str_bytes("ClassicProtocol.name")?;
        let metadata = Bytes::copy_from_slice(reader.bytes("ClassicProtocol.metadata")?);
        reader.skip_tags().map(|()| Protocol { name, metadata })
    })?;
    reader.skip_tags().map(|()| ClassicMembership { session_timeout_ms, protocols })
}
