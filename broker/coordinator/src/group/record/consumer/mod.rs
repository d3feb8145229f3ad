//! The records of a consumer group (KIP-848).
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

mod assignment;
mod group;
mod subscription;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader};

pub use assignment::{HeldPartitions, Partitions, TopicIdPartition};
pub(super) use assignment::{TAG_ASSIGNMENT_EPOCHS, put_partitions, read_epochs, read_held};
pub use group::ResolvedPattern;
pub use subscription::{ClassicMembership, MemberSubscription};

use super::epochs::{Codec, Format, GroupRecord};
use super::{CurrentAssignment, GroupEpoch, TargetEpoch};
use crate::group::consumer::Consumer;

/// One part of a consumer group.
pub type ConsumerRecord = GroupRecord<Consumer>;

const PATTERN: Codec<ResolvedPattern> = Codec::of(16);

impl Format for Consumer {
    const GROUP_EPOCH: Codec<GroupEpoch> = Codec::of(3);
    const SUBSCRIPTION: Codec<MemberSubscription> = Codec::of(5);
    const TARGET_EPOCH: Codec<TargetEpoch> = Codec::of(6);
    const TARGET: Codec<Partitions> = Codec::of(7);
    const CURRENT: Codec<CurrentAssignment> = Codec::of(8);
    const OWN_TYPES: &[i16] = &[PATTERN.key_type];

    fn own_key((pattern, _): &Self::Own) -> (i16, Option<&str>) {
        (PATTERN.key_type, Some(pattern))
    }

    fn own_value((_, resolved): &Self::Own) -> Option<Bytes> {
        PATTERN.encode(resolved)
    }

    fn decode_own(_: i16, key: &mut Reader<'_>, value: Option<Bytes>) -> Result<Option<Self::Own>, ReadError> {
        Ok(Some((key.str_bytes("ConsumerGroupKey.regularExpression")?, PATTERN.decode(value)?)))
    }
}
