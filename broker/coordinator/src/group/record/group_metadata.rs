//! A classic group's last stable generation: `GroupMetadataKey` (type 2) and `GroupMetadataValue` v0–v4, written as v3.
//!
//! ```text
//! key:    type i16 (2)  group string
//! v3:     version i16 (3)  protocol_type string  generation i32  protocol string?  leader string?
//!         current_state_timestamp i64  members [ member_id string  group_instance_id string?  client_id string
//!         client_host string  rebalance_timeout i32  session_timeout i32  subscription bytes  assignment bytes ]
//! v4 is v3 in compact form with tagged fields; v2 lacks the instance id, v1 the timestamp, v0 the rebalance timeout.
//! ```

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;

use crate::group::ids::{GroupId, InstanceId, MemberId};

/// A classic group as stored in the log.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct GroupMetadataValue {
    /// `consumer`, `connect`, ...; `None` for a group that only commits offsets (written as the empty string).
    pub protocol_type: Option<StrBytes>,
    /// The generation.
    pub generation: i32,
    /// The chosen assignment protocol, if there are members.
    pub protocol: Option<StrBytes>,
    /// The leading member.
    pub leader: Option<MemberId>,
    /// Wall-clock time at which the group entered its state.
    pub current_state_timestamp_ms: Option<i64>,
    /// The members, with their subscription under `protocol` and their assignment.
    pub members: Vec<MemberMetadata>,
}

/// One member of [`GroupMetadataValue`].
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct MemberMetadata {
    /// The member.
    pub member_id: MemberId,
    /// Its instance id, if it is static.
    pub instance_id: Option<InstanceId>,
    /// The client id it joined with.
    pub client_id: StrBytes,
    /// The host it joined from, as `/127.0.0.1`.
    pub client_host: StrBytes,
    /// Time that a rebalance waits for the member.
    pub rebalance_timeout_ms: i32,
    /// Time that the member may be silent.
    pub session_timeout_ms: i32,
    /// Its metadata under the chosen protocol.
    pub subscription: Bytes,
    /// Its assignment, made by the leader.
    pub assignment: Bytes,
}

const WRITTEN_VERSION: i16 = 3;
const LATEST_VERSION: i16 = 4;

/// The type that leads a `GroupMetadataKey`.
pub(super) const KEY_TYPE: i16 = 2;

pub(super) fn key_size_bytes(group: &GroupId) -> usize {
    2 + 2 + group.len()
}

pub(super) fn encode_key(group: &GroupId) -> Bytes {
    let mut out = Writer::classic(Vec::with_capacity(key_size_bytes(group)));
    out.i16(KEY_TYPE);
    out.string(group);
    out.freeze()
}

pub(super) fn decode_key(reader: &mut Reader<'_>) -> Result<GroupId, ReadError> {
    reader.string("GroupMetadataKey.group")
}

impl GroupMetadataValue {
    /// The group without members, after the last one has left at `since_ms`.
    pub(crate) fn emptied(&self, since_ms: Option<i64>) -> Self {
        GroupMetadataValue {
            protocol_type: self.protocol_type.clone(),
            generation: self.generation.checked_add(1).unwrap_or(1),
            protocol: None,
            leader: None,
            current_state_timestamp_ms: since_ms,
            members: Vec::new(),
        }
    }

    pub(super) fn size_bound_bytes(&self) -> usize {
        let names = [self.protocol_type.as_deref(), self.protocol.as_deref(), self.leader.as_deref()];
        let names: usize = names.iter().map(|name| 2 + name.map_or(0, str::len)).sum();
        2 + names + 4 + 8 + 4 + self.members.iter().map(MemberMetadata::size_bytes).sum::<usize>()
    }

    pub(super) fn encode(&self) -> Bytes {
        let mut out = Writer::classic(Vec::with_capacity(self.size_bound_bytes()));
        out.i16(WRITTEN_VERSION);
        out.string(self.protocol_type.as_deref().unwrap_or(""));
        out.i32(self.generation);
        out.nullable_string(self.protocol.as_deref());
        out.nullable_string(self.leader.as_deref());
        out.i64(self.current_state_timestamp_ms.unwrap_or(-1));
        out.array(&self.members, |out, member| member.encode(out));
        out.freeze()
    }

    pub(super) fn decode(bytes: Bytes) -> Result<Self, ReadError> {
        let mut reader = Reader::classic(&bytes);
        let version = reader.version("GroupMetadataValue", LATEST_VERSION, 4)?;
        let protocol_type = Some(reader.str_bytes("GroupMetadataValue.protocolType")?).filter(|name| !name.is_empty());
        let generation = reader.i32()?;
        let protocol = reader.nullable_str_bytes("GroupMetadataValue.protocol")?;
        let leader = reader.nullable_string("GroupMetadataValue.leader")?;
        let current_state_timestamp_ms = if version >= 2 { Some(reader.i64()?).filter(|at| *at != -1) } else { None };
        let members = reader.array_or_empty(|reader| MemberMetadata::decode(reader, version))?;
        reader.skip_tags()?;
        Ok(GroupMetadataValue { protocol_type, generation, protocol, leader, current_state_timestamp_ms, members })
    }
}

impl MemberMetadata {
    fn size_bytes(&self) -> usize {
        let instance_id = self.instance_id.as_deref().map_or(0, str::len);
        let names = self.member_id.len() + instance_id + self.client_id.len() + self.client_host.len();
        4 * 2 + names + 4 + 4 + 4 + self.subscription.len() + 4 + self.assignment.len()
    }

    fn encode(&self, out: &mut Writer) {
        out.string(&self.member_id);
        out.nullable_string(self.instance_id.as_deref());
        out.string(&self.client_id);
        out.string(&self.client_host);
        out.i32(self.rebalance_timeout_ms);
        out.i32(self.session_timeout_ms);
        out.bytes(&self.subscription);
        out.bytes(&self.assignment);
    }

    fn decode(reader: &mut Reader<'_>, version: i16) -> Result<Self, ReadError> {
        let member_id = reader.string("MemberMetadata.memberId")?;
        let instance_id = if version >= 3 { reader.nullable_string("MemberMetadata.groupInstanceId")? } else { None };
        let client_id = reader.str_bytes("MemberMetadata.clientId")?;
        let client_host = reader.str_bytes("MemberMetadata.clientHost")?;
        let rebalance_timeout_ms = if version >= 1 { reader.i32()? } else { -1 };
        let session_timeout_ms = reader.i32()?;
        let member = MemberMetadata {
            member_id,
            instance_id,
            client_id,
            client_host,
            // Version 0 has only the session timeout, which serves for both.
            rebalance_timeout_ms: if rebalance_timeout_ms == -1 { session_timeout_ms } else { rebalance_timeout_ms },
            session_timeout_ms,
            subscription: Bytes::copy_from_slice(reader.bytes("MemberMetadata.subscription")?),
            assignment: Bytes::copy_from_slice(reader.bytes("MemberMetadata.assignment")?),
        };
        reader.skip_tags()?;
        Ok(member)
    }
}
