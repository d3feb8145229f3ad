//! The leaders that a client is given. Metadata, the hints in error responses and the stand-in itself all ask here.

use std::sync::Arc;

use weir_controller::decide::common_bucket;
use weir_controller::image::{MetadataImage, PartitionRegistration};
use weir_protocol::ids::{BrokerId, Offset, PartitionIndex, TopicId};

use crate::api::call::Call;
use crate::api::limiting::is_client_id_of_broker;
use crate::metering::zones::ClientZone;
use crate::partition::Partition;
use crate::relay::ClientFault;
use crate::relay::decide::stand_in;
use crate::replication::crosses_zones;

/// The routes of a client that names its zone, to one relayed topic.
pub(in crate::api) struct Routes<'a> {
    call: &'a Call,
    image: &'a MetadataImage,
    zone: Arc<str>,
}

impl Call {
    /// `None` if the client gets the true leaders of `topic`.
    pub(in crate::api) fn routes<'a>(&'a self, image: &'a MetadataImage, topic: &str) -> Option<Routes<'a>> {
        self.node.relay.get().filter(|_| image.is_relayed(topic)).and_then(|_| self.routes_if_relayed(image))
    }

    fn routes_if_relayed<'a>(&'a self, image: &'a MetadataImage) -> Option<Routes<'a>> {
        let relay = self.node.relay.get()?;
        match self.zone_for_routes(image) {
            // A broker without the bucket has no relay, and would forward nothing.
            ClientZone::Known(zone) => common_bucket(image).is_ok().then_some(Routes { call: self, image, zone }),
            ClientZone::Unmatched(zone) => {
                relay.note_client(ClientFault::UnknownZone(&zone));
                None
            }
            ClientZone::Unnamed => None,
        }
    }

    /// The broker that this client is given as the leader. The request names the topic by its id or by its name.
    pub(in crate::api) fn leader_to_name(
        &self,
        image: &MetadataImage,
        (id, name): (TopicId, &str),
        registration: &PartitionRegistration,
    ) -> BrokerId {
        let routes = self.routes(image, image.topic(id).map_or(name, |topic| &*topic.name));
        routes.and_then(|routes| routes.stand_in(registration)).unwrap_or(registration.leader)
    }

    /// The true leader of a partition, if this broker stands in for it.
    pub(in crate::api) fn stands_in_for(
        &self,
        image: &MetadataImage,
        topic: &str,
        index: PartitionIndex,
    ) -> Option<BrokerId> {
        let routes = self.routes(image, topic)?;
        let registration = image.partition_by_name(topic, index)?;
        (routes.stand_in(registration)? == self.node.id()).then_some(registration.leader)
    }

    /// The true leader, if this broker forwards the client's batches. It goes on after the key was switched off, and
    /// outside the ISR. A rejection would not help: librdkafka can stay at B after it was given the leaders A, B and A in
    /// quick succession, until it is given another.
    pub(in crate::api) fn forwards_to(&self, image: &MetadataImage, partition: &Partition) -> Option<BrokerId> {
        let registration =
            image.partition(partition.topic().id, partition.index()).filter(|_| partition.is_forwarded())?;
        self.routes_if_relayed(image)?.choose(registration.leader, &[self.node.id()]).map(|_| registration.leader)
    }

    /// Whether a consumer may take this follower for the leader, although it stands in no longer. The consumer would lag
    /// with the follower, and reset its position after OFFSET_OUT_OF_RANGE.
    pub(in crate::api) fn has_stale_route(
        &self,
        image: &MetadataImage,
        partition: &Partition,
        rack: &str,
        offset: Offset,
    ) -> bool {
        let this = self.node.id();
        let registration = image.partition(partition.topic().id, partition.index());
        let Some(registration) = registration.filter(|it| it.leader != this) else { return false };
        // The leader sends a consumer with a rack to such a follower (KIP-392).
        let may_be_preferred = !rack.is_empty()
            && registration.isr.contains(&this)
            && partition.log().is_ok_and(|log| offset <= log.log_end_offset());
        !may_be_preferred
            && matches!(self.zone_for_routes(image), ClientZone::Known(_))
            && self.stands_in_for(image, &partition.topic().name, partition.index()).is_none()
    }

    /// Nodes and their services need the true leaders, so no request is forwarded twice. Weir's client needs them too:
    /// a stand-in forwards neither conditional appends, seals nor Weir's own APIs.
    fn zone_for_routes(&self, image: &MetadataImage) -> ClientZone {
        let state = &self.connection.state;
        let client_id = self.header.client_id.as_deref().unwrap_or_default();
        let is_weir = state.client_software.get().is_some_and(|software| software.name == "weir");
        if is_weir || state.session.is_node() || state.session.acts_for_user() || is_client_id_of_broker(client_id) {
            ClientZone::Unnamed
        } else {
            self.client_zone(image)
        }
    }
}

impl Routes<'_> {
    /// The follower that the client is given instead of the leader.
    pub(in crate::api) fn stand_in(&self, registration: &PartitionRegistration) -> Option<BrokerId> {
        self.choose(registration.leader, &registration.isr)
    }

    fn choose(&self, leader: BrokerId, candidates: &[BrokerId]) -> Option<BrokerId> {
        let Self { call, image, zone } = self;
        let is_near = |id| {
            image.broker(id).is_some_and(|broker| {
                broker.is_active()
                    && broker.rack.as_ref() == Some(zone)
                    && broker.endpoint(&call.connection.listener).is_some()
            })
        };
        let chosen = stand_in(leader, candidates, is_near)?;
        // A broker that is cut off does not learn that it has left the ISR, and would keep its clients for ever. It names
        // no other stand-in either: without a quorum all brokers are cut off, and would send clients to each other.
        let is_cut_off = call.node.partitions.local().unheard_since_ms().is_some();
        (crosses_zones(image, chosen, leader) && !is_cut_off).then_some(chosen)
    }
}
