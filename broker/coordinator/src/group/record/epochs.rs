//! The records of a group with epochs. Each part of a group has a key of its own, so a change writes only that part.
//!
//! A key is "type i16  group string", and then the member if the part is a member's. Every value has version 0, in compact form
//! with tagged fields. `consumer`, `share` and `streams` have the types and the values.

use std::collections::BTreeSet;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;

use super::{CoordinatorRecord, CurrentAssignment, GroupEpoch, MemberSubscription, TargetEpoch};
use crate::group::epochs::Kind;
use crate::group::ids::{GroupId, MemberId};

const VERSION: i16 = 0;

/// The tag of an epoch's cause. It is Weir's own: Kafka's tools skip a tag that they do not know.
pub(super) const TAG_CAUSE: u32 = 10_000;

/// One part of a group; `None` is a tombstone.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum GroupRecord<K: Kind> {
    /// The group's epoch. The tombstone removes the group.
    GroupEpoch(Option<GroupEpoch>),
    /// A member's subscription. The tombstone removes the member.
    Subscription(MemberId, Option<K::Subscription>),
    /// The group epoch for which the members' targets were computed.
    TargetEpoch(Option<TargetEpoch>),
    /// The units that a member is to get.
    Target(MemberId, Option<BTreeSet<K::Unit>>),
    /// The units that a member has.
    Current(MemberId, Option<CurrentAssignment<K::Unit>>),
    /// A part that only this kind has.
    Own(K::Own),
}

impl<K: Kind> GroupRecord<K> {
    /// Whether the record removes its part.
    pub(crate) fn is_tombstone(&self) -> bool {
        match self {
            Self::GroupEpoch(value) => value.is_none(),
            Self::Subscription(_, value) => value.is_none(),
            Self::TargetEpoch(value) => value.is_none(),
            Self::Target(_, value) => value.is_none(),
            Self::Current(_, value) => value.is_none(),
            Self::Own(record) => K::is_tombstone(record),
        }
    }
}

/// The value of a record, after its version.
pub(super) trait Value: Sized {
    /// Kafka's name of the value.
    const NAME: &'static str;

    fn put(&self, out: &mut Writer);

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError>;
}

/// The key type of a part, and the bytes of its value.
pub(super) struct Codec<V> {
    pub(super) key_type: i16,
    pub(super) name: &'static str,
    pub(super) put: fn(&V, &mut Writer),
    pub(super) read: fn(&mut Reader<'_>) -> Result<V, ReadError>,
}

impl<V> Codec<V> {
    pub(super) const fn of(key_type: i16) -> Self
    where
        V: Value,
    {
        Self { key_type, name: V::NAME, put: V::put, read: V::read }
    }

    pub(super) fn encode(&self, value: &Option<V>) -> Option<Bytes> {
        let value = value.as_ref()?;
        let mut out = Writer::flexible(Vec::new());
        out.i16(VERSION);
        (self.put)(value, &mut out);
        Some(out.freeze())
    }

    pub(super) fn decode(&self, value: Option<Bytes>) -> Result<Option<V>, ReadError> {
        let Some(bytes) = value else { return Ok(None) };
        let mut reader = Reader::classic(&bytes);
        reader.version(self.name, VERSION, VERSION)?;
        (self.read)(&mut reader).map(Some)
    }
}

/// The records of one kind of group.
pub(super) trait Format: Kind {
    const GROUP_EPOCH: Codec<GroupEpoch>;
    const SUBSCRIPTION: Codec<Self::Subscription>;
    const TARGET_EPOCH: Codec<TargetEpoch>;
    const TARGET: Codec<BTreeSet<Self::Unit>>;
    const CURRENT: Codec<CurrentAssignment<Self::Unit>>;
    /// The key types of its own records.
    const OWN_TYPES: &[i16] = &[];

    /// The type of one of its own records, and the end of its key.
    fn own_key(record: &Self::Own) -> (i16, Option<&str>);

    fn own_value(record: &Self::Own) -> Option<Bytes>;

    /// Reads one of its own records, whose key is read up to the group.
    fn decode_own(_: i16, _: &mut Reader<'_>, _: Option<Bytes>) -> Result<Option<Self::Own>, ReadError> {
        Ok(None)
    }
}

pub(super) fn encode_key<K: Format>(group: &GroupId, record: &GroupRecord<K>) -> Bytes {
    let (key_type, part) = match record {
        GroupRecord::GroupEpoch(_) => (K::GROUP_EPOCH.key_type, None),
        GroupRecord::Subscription(member, _) => (K::SUBSCRIPTION.key_type, Some(member.as_str())),
        GroupRecord::TargetEpoch(_) => (K::TARGET_EPOCH.key_type, None),
        GroupRecord::Target(member, _) => (K::TARGET.key_type, Some(member.as_str())),
        GroupRecord::Current(member, _) => (K::CURRENT.key_type, Some(member.as_str())),
        GroupRecord::Own(record) => K::own_key(record),
    };
    let mut out = Writer::classic(Vec::new());
    out.i16(key_type);
    out.string(group);
    if let Some(part) = part {
        out.string(part);
    }
    out.freeze()
}

pub(super) fn encode_value<K: Format>(record: &GroupRecord<K>) -> Option<Bytes> {
    match record {
        GroupRecord::GroupEpoch(value) => K::GROUP_EPOCH.encode(value),
        GroupRecord::Subscription(_, value) => K::SUBSCRIPTION.encode(value),
        GroupRecord::TargetEpoch(value) => K::TARGET_EPOCH.encode(value),
        GroupRecord::Target(_, value) => K::TARGET.encode(value),
        GroupRecord::Current(_, value) => K::CURRENT.encode(value),
        GroupRecord::Own(record) => K::own_value(record),
    }
}

/// Whether keys of this type are those of a group of this kind.
pub(super) fn has_type<K: Format>(key_type: i16) -> bool {
    let of_group = [K::GROUP_EPOCH.key_type, K::TARGET_EPOCH.key_type];
    let of_member = [K::SUBSCRIPTION.key_type, K::TARGET.key_type, K::CURRENT.key_type];
    [&of_group[..], &of_member, K::OWN_TYPES].iter().any(|types| types.contains(&key_type))
}

/// Reads a record whose key is read up to its type.
pub(super) fn decode<K: Format>(
    key_type: i16,
    key: &mut Reader<'_>,
    value: Option<Bytes>,
) -> Result<CoordinatorRecord, ReadError> {
    let group = key.string::<GroupId>("GroupKey.groupId")?;
    let mut member = || key.string::<MemberId>("GroupKey.memberId");
    let record = match key_type {
        it if it == K::GROUP_EPOCH.key_type => GroupRecord::GroupEpoch(K::GROUP_EPOCH.decode(value)?),
        it if it == K::SUBSCRIPTION.key_type => GroupRecord::Subscription(member()?, K::SUBSCRIPTION.decode(value)?),
        it if it == K::TARGET_EPOCH.key_type => GroupRecord::TargetEpoch(K::TARGET_EPOCH.decode(value)?),
        it if it == K::TARGET.key_type => GroupRecord::Target(member()?, K::TARGET.decode(value)?),
        it if it == K::CURRENT.key_type => GroupRecord::Current(member()?, K::CURRENT.decode(value)?),
        _ => match K::decode_own(key_type, key, value)? {
            Some(record) => GroupRecord::Own(record),
            None => return Ok(CoordinatorRecord::Unknown { key_type }),
        },
    };
    Ok(K::record(group, record))
}

/// Reads names, and returns them sorted, each once.
pub(super) fn read_names(reader: &mut Reader<'_>, field: &'static str) -> Result<Vec<StrBytes>, ReadError> {
    Ok(MemberSubscription::sorted(reader.array_or_empty(|reader| reader.str_bytes(field))?))
}

pub(super) fn put_names(out: &mut Writer, names: &[StrBytes]) {
    out.array(names, |out, name| out.string(name));
}
