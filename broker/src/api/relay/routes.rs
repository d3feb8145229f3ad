//! The leaders that a client is given. Metadata, the hints in error responses and the stand-in itself all ask here.

use std::sync::Arc;

use weir_controller::decide::common_bucket;
use weir_controller::image::{MetadataImage, PartitionRegistration};
use weir_protocol::ids::{BrokerId, Offset, PartitionIndex, TopicId};

use crate::api::call::Call;
use crate::api::connection_state::ClientSoftware;
use crate::api::limiting::is_client_id_of_broker;
use crate::metering::zones::ClientZone;
use crate::partition::Partition;
use crate::relay::decide::{RouteVersion, stand_in};
use crate::relay::{ClientFault, Relay};
use crate::replication::crosses_zones;

/// The routes of a client that names its zone.
pub(in crate::api) struct Routes<'a> {
    call: &'a Call,
    image: &'a MetadataImage,
    pub(super) zone: Arc<str>,
}

impl Call {
    /// `None` if the client gets the true leaders of `topic`.
    pub(in crate::api) fn routes<'a>(&'a self, image: &'a MetadataImage, topic: &str) -> Option<Routes<'a>> {
        let relay = self.node.relay.get().filter(|_| image.is_relayed(topic))?;
        let routes = self.zone_routes(image);
        if routes.is_none()
            && let ClientZone::Unmatched(zone) = self.zone_for_routes(image)
        {
            relay.note_client(ClientFault::UnknownZone(&zone));
        }
        routes
    }

    /// `None` if the client gets the true leaders of all topics. Only for a broker whose relay runs.
    pub(in crate::api) fn zone_routes<'a>(&'a self, image: &'a MetadataImage) -> Option<Routes<'a>> {
        let ClientZone::Known(zone) = self.zone_for_routes(image) else { return None };
        // A broker without the bucket has no relay, and would forward nothing.
        common_bucket(image).is_ok().then_some(Routes { call: self, image, zone })
    }

    /// The relay, if this client's routes can change within a leader epoch.
    pub(in crate::api) fn needs_agreement(&self, image: &MetadataImage) -> Option<&Arc<Relay>> {
        self.node.relay.get().filter(|_| self.zone_routes(image).is_some())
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

    /// The true leader, if a consumer may take this follower for it although it stands in no longer. The consumer would
    /// lag with the follower, and reset its position after OFFSET_OUT_OF_RANGE.
    pub(super) fn stood_in_for(
        &self,
        image: &MetadataImage,
        partition: &Partition,
        rack: &str,
        offset: Offset,
    ) -> Option<BrokerId> {
        let this = self.node.id();
        let registration = image.partition(partition.topic().id, partition.index()).filter(|it| it.leader != this)?;
        // The leader sends a consumer with a rack to such a follower (KIP-392).
        let may_be_preferred = !rack.is_empty()
            && registration.isr.contains(&this)
            && partition.log().is_ok_and(|log| offset <= log.log_end_offset());
        let is_stale = !may_be_preferred
            && matches!(self.zone_for_routes(image), ClientZone::Known(_))
            && self.stands_in_for(image, &partition.topic().name, partition.index()).is_none();
        is_stale.then_some(registration.leader)
    }

    /// Nodes and their services need the true leaders, so no request is forwarded twice. Weir's client needs them too:
    /// a stand-in forwards neither conditional appends nor Weir's own APIs.
    fn zone_for_routes(&self, image: &MetadataImage) -> ClientZone {
        let state = &self.connection.state;
        let client_id = self.header.client_id.as_deref().unwrap_or_default();
        let is_weir = state.client_software.get().is_some_and(ClientSoftware::is_weir);
        if is_weir || state.session.is_internal() || is_client_id_of_broker(client_id) {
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

    /// The true leader, if this broker forwards the client's batches. Every follower in the client's zone does, so that an
    /// old route rejects nothing.
    pub(super) fn forwards_to(&self, partition: &Partition) -> Option<BrokerId> {
        let leader = self.registration(partition)?.leader;
        self.choose(leader, &[self.call.node.id()]).map(|_| leader)
    }

    /// The version of the routes, if Metadata gives the client this broker.
    pub(super) fn version_if_named(&self, partition: &Partition) -> Option<RouteVersion> {
        let registration = self.registration(partition)?;
        let near = self.stand_in(registration).filter(|_| self.image.is_relayed(&partition.topic().name));
        let version =
            RouteVersion { path_switches: partition.reroutes(), partition_epoch: registration.partition_epoch };
        (near.unwrap_or(registration.leader) == self.call.node.id()).then_some(version)
    }

    /// The other brokers that may have accepted batches of the client.
    pub(super) fn others(&self, partition: &Partition) -> Vec<BrokerId> {
        let Some(registration) = self.registration(partition) else { return Vec::new() };
        let replicas = registration.replicas.iter().filter_map(|id| self.image.broker(*id));
        let routes = replicas.filter(|it| it.id == registration.leader || it.rack.as_ref() == Some(&self.zone));
        routes.filter(|it| !it.fenced && it.id != self.call.node.id()).map(|it| it.id).collect()
    }

    /// `None` for a topic that shows no sign of having been relayed. It behaves as in a cluster without the relay.
    fn registration(&self, partition: &Partition) -> Option<&Arc<PartitionRegistration>> {
        let topic = partition.topic();
        let has_key = || self.image.topic_configs(&topic.name).is_some_and(|it| it.contains_key("replication.path"));
        let has_routes = partition.is_relayed() || partition.reroutes() > 0 || has_key();
        self.image.partition(topic.id, partition.index()).filter(|_| has_routes)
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
