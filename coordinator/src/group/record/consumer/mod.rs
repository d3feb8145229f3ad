//! The records of a consumer group (KIP-848). Each part of a group has a key of its own, so a change writes only that part.
//!
//! ```text
//! type  key after "type i16  group string"  Kafka's name
//!    3                                      ConsumerGroupMetadata
//!    5  member string                       ConsumerGroupMemberMetadata
//!    6                                      ConsumerGroupTargetAssignmentMetadata
//!    7  member string                       ConsumerGroupTargetAssignmentMember
//!    8  member string                       ConsumerGroupCurrentMemberAssignment
//!   16  expression string                   ConsumerGroupRegularExpression
//! ```
//!
//! Every value has version 0, in compact form with tagged fields.

mod assignment;
mod group;
mod subscription;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;

pub use assignment::{CurrentAssignment, HeldPartitions, MemberState, Partitions, TopicIdPartition};
pub use group::{GroupEpoch, ResolvedPattern, TargetEpoch};
pub use subscription::{ClassicMembership, MemberSubscription};

use crate::group::ids::{GroupId, MemberId};

const GROUP_EPOCH: i16 = 3;
const SUBSCRIPTION: i16 = 5;
const TARGET_EPOCH: i16 = 6;
const TARGET: i16 = 7;
const CURRENT: i16 = 8;
const PATTERN: i16 = 16;

const VERSION: i16 = 0;

/// One part of a consumer group; `None` is a tombstone.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ConsumerRecord {
    /// The group's epoch. The tombstone removes the group.
    GroupEpoch(Option<GroupEpoch>),
    /// A member's subscription. The tombstone removes the member.
    Subscription(MemberId, Option<MemberSubscription>),
    /// The group epoch for which the members' targets were computed.
    TargetEpoch(Option<TargetEpoch>),
    /// The partitions that a member is to get.
    Target(MemberId, Option<Partitions>),
    /// The partitions that a member has.
    Current(MemberId, Option<CurrentAssignment>),
    /// The topics that match a regular expression.
    Pattern(StrBytes, Option<ResolvedPattern>),
}

/// The value of a record, after its version.
trait Value: Sized {
    /// Kafka's name of the value.
    const NAME: &'static str;

    fn put(&self, out: &mut Writer);

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError>;
}

impl ConsumerRecord {
    /// Whether the record removes its part.
    pub(crate) fn is_tombstone(&self) -> bool {
        matches!(
            self,
            Self::GroupEpoch(None)
                | Self::Subscription(_, None)
                | Self::TargetEpoch(None)
                | Self::Target(_, None)
                | Self::Current(_, None)
                | Self::Pattern(_, None)
        )
    }

    pub(super) fn encode_key(&self, group: &GroupId) -> Bytes {
        let (key_type, part) = match self {
            Self::GroupEpoch(_) => (GROUP_EPOCH, None),
            Self::Subscription(member, _) => (SUBSCRIPTION, Some(member.as_str())),
            Self::TargetEpoch(_) => (TARGET_EPOCH, None),
            Self::Target(member, _) => (TARGET, Some(member.as_str())),
            Self::Current(member, _) => (CURRENT, Some(member.as_str())),
            Self::Pattern(pattern, _) => (PATTERN, Some(pattern.as_str())),
        };
        let mut out = Writer::classic(Vec::new());
        out.i16(key_type);
        out.string(group);
        if let Some(part) = part {
            out.string(part);
        }
        out.freeze()
    }

    pub(super) fn encode_value(&self) -> Option<Bytes> {
        match self {
            Self::GroupEpoch(value) => value.as_ref().map(encode),
            Self::Subscription(_, value) => value.as_ref().map(encode),
            Self::TargetEpoch(value) => value.as_ref().map(encode),
            Self::Target(_, value) => value.as_ref().map(encode),
            Self::Current(_, value) => value.as_ref().map(encode),
            Self::Pattern(_, value) => value.as_ref().map(encode),
        }
    }

    /// Reads a record whose key is read up to its type; `None` if the type is not one of a consumer group.
    pub(super) fn decode(
        key_type: i16,
        key: &mut Reader<'_>,
        value: Option<Bytes>,
    ) -> Result<Option<(GroupId, Self)>, ReadError> {
        if ![GROUP_EPOCH, SUBSCRIPTION, TARGET_EPOCH, TARGET, CURRENT, PATTERN].contains(&key_type) {
            return Ok(None);
        }
        let group = key.string::<GroupId>("ConsumerGroupKey.groupId")?;
        let mut member = || key.string::<MemberId>("ConsumerGroupKey.memberId");
        let record = match key_type {
            GROUP_EPOCH => Self::GroupEpoch(decode(value)?),
            SUBSCRIPTION => Self::Subscription(member()?, decode(value)?),
            TARGET_EPOCH => Self::TargetEpoch(decode(value)?),
            TARGET => Self::Target(member()?, decode(value)?),
            CURRENT => Self::Current(member()?, decode(value)?),
            _ => Self::Pattern(key.str_bytes("ConsumerGroupKey.regularExpression")?, decode(value)?),
        };
        Ok(Some((group, record)))
    }
}

fn encode<V: Value>(value: &V) -> Bytes {
    let mut out = Writer::flexible(Vec::new());
    out.i16(VERSION);
    value.put(&mut out);
    out.freeze()
}

fn decode<V: Value>(value: Option<Bytes>) -> Result<Option<V>, ReadError> {
    let read = |bytes: Bytes| {
        let mut reader = Reader::classic(&bytes);
        reader.version(V::NAME, VERSION, VERSION)?;
        V::read(&mut reader)
    };
    value.map(read).transpose()
}

/// Reads names, and returns them sorted, each once.
fn read_names(reader: &mut Reader<'_>, field: &'static str) -> Result<Vec<StrBytes>, ReadError> {
    Ok(MemberSubscription::sorted(reader.array_or_empty(|reader| reader.str_bytes(field))?))
}

fn put_names(out: &mut Writer, names: &[StrBytes]) {
    out.array(names, |out, name| out.string(name));
}
