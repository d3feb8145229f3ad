//! The members of a share group (KIP-932, Kafka's `ShareGroup`): a group with epochs in which several members may have the
//! same partition. So no member gives one up first, or waits for one. [`crate::share`] hands out the records.

pub(crate) mod assignor;

use std::convert::Infallible;
use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::messages::StrBytes;

use super::epochs::{Counts, EpochGroup, EpochMember, Kind};
use super::group_type::GroupType;
use super::ids::GroupId;
use super::record::{CoordinatorRecord, MemberSubscription, ShareRecord, TopicIdPartition};
use super::state::Group;
use super::timeline::NamedUnit;

/// A share group.
pub type ShareGroup = EpochGroup<Share>;

/// The topics of a share group.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Share {
    /// Members that name each topic.
    topics: Counts<StrBytes>,
}

impl Kind for Share {
    const TYPE: GroupType = GroupType::Share;

    type Unit = TopicIdPartition;
    /// Only the rack, the client and the topics are set.
    type Subscription = MemberSubscription;
    type Own = Infallible;

    fn of(group: &Group) -> Option<&Arc<ShareGroup>> {
        if let Group::Share(group) = group { Some(group) } else { None }
    }

    fn record(group: GroupId, record: ShareRecord) -> CoordinatorRecord {
        CoordinatorRecord::Share { group, record: Box::new(record) }
    }

    fn topics(&self) -> impl Iterator<Item = &StrBytes> {
        self.topics.keys()
    }

    fn named<'a>(unit: &'a TopicIdPartition, image: &'a MetadataImage) -> Option<NamedUnit<'a>> {
        Some(NamedUnit { source: &image.topic(unit.topic)?.name, is_task: false, partition: unit.index })
    }

    fn replay(&mut self, record: Infallible) {
        match record {}
    }

    fn is_tombstone(record: &Infallible) -> bool {
        match *record {}
    }

    fn tombstones(&self) -> Vec<Infallible> {
        Vec::new()
    }

    fn index(&mut self, subscription: &MemberSubscription) {
        self.topics.extend(subscription.topics.iter().cloned());
    }

    fn forget(&mut self, subscription: &MemberSubscription) {
        subscription.topics.iter().for_each(|topic| self.topics.remove(topic));
    }

    fn is_blocked(_: &ShareGroup, _: &EpochMember<Self>, _: &TopicIdPartition) -> bool {
        false
    }
}

impl ShareGroup {
    /// Kafka's name of the group's state. Members read on while it rebalances, so Kafka has no name for that.
    pub fn state(&self) -> &'static str {
        if self.is_empty() { "Empty" } else { "Stable" }
    }
}
