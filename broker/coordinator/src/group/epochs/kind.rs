//! The differences between consumer, share and streams groups, as far as the code that they share must know them.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::messages::StrBytes;

use super::{EpochGroup, EpochMember};
use crate::group::group_type::GroupType;
use crate::group::ids::{GroupId, InstanceId};
use crate::group::record::{CoordinatorRecord, GroupRecord};
use crate::group::state::Group;
use crate::group::timeline::NamedUnit;

/// A kind of group with epochs. A value of it is the part of a group that only this kind has.
pub trait Kind: Clone + Debug + Default + Eq {
    /// The type in ListGroups and in messages.
    const TYPE: GroupType;

    /// The thing that is assigned: a partition or a task.
    type Unit: Clone + Debug + Hash + Ord;
    /// The description that a member gives of itself.
    type Subscription: Subscription;
    /// A record that only this kind has.
    type Own: Clone + Debug + Eq;

    /// The group, if it is of this kind.
    fn of(group: &Group) -> Option<&Arc<EpochGroup<Self>>>;

    /// A group's record as the log takes it.
    fn record(group: GroupId, record: GroupRecord<Self>) -> CoordinatorRecord;

    /// The topics on which the targets depend, each once and in no order.
    fn topics(&self) -> impl Iterator<Item = &StrBytes>;

    /// A unit as the timeline names it; `None` if the timeline leaves it out.
    fn named<'a>(unit: &'a Self::Unit, image: &'a MetadataImage) -> Option<NamedUnit<'a>>;

    /// Applies one of its own records.
    fn replay(&mut self, record: Self::Own);

    /// Whether one of its own records removes its part.
    fn is_tombstone(record: &Self::Own) -> bool;

    /// The tombstones of its own records.
    fn tombstones(&self) -> Vec<Self::Own>;

    /// Adds a member's subscription to the indexes.
    fn index(&mut self, _: &Self::Subscription) {}

    /// Takes a member's subscription out of the indexes.
    fn forget(&mut self, _: &Self::Subscription) {}

    /// Whether a member must wait for another before it gets the unit.
    fn is_blocked(group: &EpochGroup<Self>, member: &EpochMember<Self>, unit: &Self::Unit) -> bool {
        group.is_held_by_other(member, unit)
    }

    /// The unit for which a member may exchange this one without giving it up first.
    fn promoted(_: &Self::Unit) -> Option<Self::Unit> {
        None
    }
}

/// The facts that members of all kinds tell about themselves.
pub trait Subscription: Clone + Debug + Default + Eq {
    /// The `client.id` of the member.
    fn client_id(&self) -> &str;

    /// The instance id of a static member.
    fn instance_id(&self) -> Option<&InstanceId>;

    /// Time that the member may take to give up units.
    fn rebalance_timeout_ms(&self) -> i32;

    /// The session timeout of a member that speaks the classic protocol.
    fn classic_session_timeout_ms(&self) -> Option<i32> {
        None
    }
}
