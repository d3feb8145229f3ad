//! The records of a share group's members (KIP-932).
//!
//! ```text
//! type  Kafka's name                         value
//!   10  ShareGroupMemberMetadata             rack_id string?  client_id string  client_host string  topics [string]  tags
//!   11  ShareGroupMetadata                   epoch i32  metadata_hash i64  tags: { 10000: cause string }
//!   12  ShareGroupTargetAssignmentMetadata   as in a consumer group
//!   13  ShareGroupTargetAssignmentMember     as in a consumer group
//!   14  ShareGroupCurrentMemberAssignment    epoch i32  previous_epoch i32  state i8  [topic_id uuid  partitions [i32]  tags]  tags
//! ```
//!
//! Kafka's type 15 lists the partitions that have a state elsewhere. Here the states lie with the group, in `share_state`.

use std::convert::Infallible;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};

use super::consumer::{put_partitions, read_held};
use super::epochs::{Codec, Format, GroupRecord, TAG_CAUSE, put_names, read_names};
use super::{CurrentAssignment, GroupEpoch, MemberSubscription, Partitions, TargetEpoch};
use crate::group::share::Share;

/// One part of a share group.
pub type ShareRecord = GroupRecord<Share>;

impl Format for Share {
    const SUBSCRIPTION: Codec<MemberSubscription> =
        Codec { key_type: 10, name: "ShareGroupMemberMetadataValue", put: put_subscription, read: read_subscription };
    const GROUP_EPOCH: Codec<GroupEpoch> =
        Codec { key_type: 11, name: "ShareGroupMetadataValue", put: put_epoch, read: read_epoch };
    const TARGET_EPOCH: Codec<TargetEpoch> = Codec::of(12);
    const TARGET: Codec<Partitions> = Codec { name: "ShareGroupTargetAssignmentMemberValue", ..Codec::of(13) };
    const CURRENT: Codec<CurrentAssignment> =
        Codec { key_type: 14, name: "ShareGroupCurrentMemberAssignmentValue", put: put_current, read: read_current };

    fn own_key(record: &Infallible) -> (i16, Option<&str>) {
        match *record {}
    }

    fn own_value(record: &Infallible) -> Option<Bytes> {
        match *record {}
    }
}

fn put_subscription(value: &MemberSubscription, out: &mut Writer) {
    out.nullable_string(value.rack.as_deref());
    out.string(&value.client_id);
    out.string(&value.client_host);
    put_names(out, &value.topics);
    out.no_tags();
}

fn read_subscription(reader: &mut Reader<'_>) -> Result<MemberSubscription, ReadError> {
    let value = MemberSubscription {
        rack: reader.nullable_str_bytes("MemberMetadata.rackId")?,
        client_id: reader.str_bytes("MemberMetadata.clientId")?,
        client_host: reader.str_bytes("MemberMetadata.clientHost")?,
        topics: read_names(reader, "MemberMetadata.subscribedTopicNames")?,
        ..MemberSubscription::default()
    };
    reader.skip_tags().map(|()| value)
}

fn put_epoch(value: &GroupEpoch, out: &mut Writer) {
    out.i32(value.epoch);
    out.i64(value.metadata_hash);
    out.tags().with(TAG_CAUSE, value.cause.as_deref(), Writer::string);
}

fn read_epoch(reader: &mut Reader<'_>) -> Result<GroupEpoch, ReadError> {
    let mut value = GroupEpoch { epoch: reader.i32()?, metadata_hash: reader.i64()?, ..GroupEpoch::default() };
    reader.tags(|tag, field| {
        if tag == TAG_CAUSE {
            value.cause = field.nullable_str_bytes("ShareGroupMetadataValue.cause")?;
        }
        Ok(())
    })?;
    Ok(value)
}

fn put_current(value: &CurrentAssignment, out: &mut Writer) {
    out.i32(value.epoch);
    out.i32(value.previous_epoch);
    out.i8(value.state as i8);
    put_partitions(out, value.assigned.keys().copied());
    out.no_tags();
}

/// A member of a share group is always stable, and its partitions have no epochs.
fn read_current(reader: &mut Reader<'_>) -> Result<CurrentAssignment, ReadError> {
    let (epoch, previous_epoch, _state) = (reader.i32()?, reader.i32()?, reader.i8()?);
    let assigned = read_held(reader, 0)?;
    reader.skip_tags().map(|()| CurrentAssignment { epoch, previous_epoch, assigned, ..CurrentAssignment::default() })
}
