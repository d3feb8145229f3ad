//! Tells the zone of a request's sender, and counts the batches that cross zones.
//!
//! A connection remembers the outcome for each topic. So a batch usually costs a lookup and two atomic additions.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_controller::image::{AppliedPosition, MetadataImage};
use weir_private::clients::Kind;
use weir_private::cost::{Cause, Flow, Party, Via};
use weir_protocol::ids::{BrokerId, TopicId};

use super::call::Call;
use super::cluster::roster;
use super::limiting::broker_of_client_id;
use crate::metering::zones::{ClientZone, Tally};
use crate::security::refusals::kept_name;

/// The most tallies that a connection remembers. Further topics are looked up for each batch.
const MAX_TALLIES: usize = 1024;

/// The way in which batches travel.
#[derive(Clone, Copy)]
pub(super) enum Transfer<'a> {
    Produce,
    /// To a consumer with this `client.rack`, which may be empty.
    Fetch {
        rack: &'a str,
    },
    ShareFetch,
    /// Between this broker and another replica.
    Replica(BrokerId),
}

/// The tallies of a connection, with the facts from which they follow.
#[derive(Debug, Default)]
pub(super) struct Tallies {
    period: u64,
    /// The version of the metadata. In a later one, a broker may have gained or lost the zone that the client names.
    applied: Option<AppliedPosition>,
    client_id: String,
    rack: String,
    /// `None` for traffic within the zone.
    by_topic: BTreeMap<(TopicId, Peer), Option<Tally>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Peer {
    Client(Via),
    Replica(BrokerId),
}

impl Call {
    /// The zone that the client names in its id, or else by its listener.
    pub(super) fn client_zone(&self, image: &MetadataImage) -> ClientZone {
        let named = ClientZone::in_client_id(self.header.client_id.as_deref().unwrap_or_default(), zones(image));
        match self.node.zones.of_listeners.get(&*self.connection.listener) {
            Some(zone) => named.or(ClientZone::named(zone, zones(image))),
            None => named,
        }
    }

    /// Counts batches of this request or its response, unless they stay in this broker's zone.
    pub(super) fn count_transfer(&self, transfer: Transfer<'_>, topic: TopicId, bytes: usize) {
        let meter = &self.node.zones;
        if meter.own.is_none() || bytes == 0 || self.connection.in_process.is_some() {
            return;
        }
        let (peer, rack) = match transfer {
            Transfer::Produce => (Peer::Client(Via::Produce), None),
            Transfer::Fetch { rack } => (Peer::Client(Via::Fetch), Some(rack)),
            Transfer::ShareFetch => (Peer::Client(Via::ShareFetch), None),
            Transfer::Replica(broker) => (Peer::Replica(broker), None),
        };
        let image = self.image();
        let client_id = self.header.client_id.as_deref().unwrap_or_default();
        let mut tallies = self.connection.state.tallies.borrow_mut();
        let tallies = tallies.get_or_insert_default().valid_for(meter.period(), image.applied(), client_id, rack);
        match tallies.get(&(topic, peer)) {
            Some(Some(tally)) => return tally.add(bytes as u64),
            Some(None) => return,
            None => {}
        }
        let tally = self.flow(&image, peer, rack.unwrap_or_default(), topic).map(|flow| meter.tally(flow));
        if let Some(tally) = &tally {
            tally.add(bytes as u64);
        }
        if tallies.len() < MAX_TALLIES {
            tallies.insert((topic, peer), tally);
        }
    }

    /// `None` if the peer is in this broker's zone.
    #[cold]
    fn flow(&self, image: &MetadataImage, peer: Peer, rack: &str, topic: TopicId) -> Option<Flow> {
        let client_id = self.header.client_id.as_deref().unwrap_or_default();
        let of_broker = |broker: Option<BrokerId>| {
            let zone = broker.and_then(|id| image.broker(id)?.rack.as_deref());
            ClientZone::named(zone.unwrap_or_default(), zones(image))
        };
        let (cause, zone, via) = match peer {
            Peer::Replica(broker) => (Cause::Replication, of_broker(Some(broker)), None),
            Peer::Client(via) if roster::kind(&self.node, &self.connection, client_id) != Kind::Kafka => {
                let sender = self.connection.state.passed_on_by.get().or_else(|| broker_of_client_id(client_id));
                (Cause::Services, of_broker(sender), Some(via))
            }
            Peer::Client(via) if self.connection.state.is_forwarded() => {
                (Cause::Producers, of_broker(self.connection.state.passed_on_by.get()), Some(via))
            }
            Peer::Client(Via::Produce) => (Cause::Producers, self.client_zone(image), Some(Via::Produce)),
            Peer::Client(via) => match ClientZone::named(rack, zones(image)) {
                zone @ ClientZone::Known(_) => (Cause::Consumers, zone, Some(Via::FetchWithRack)),
                zone => (Cause::Consumers, zone.or(self.client_zone(image)), Some(via)),
            },
        };
        let (zone, is_certain) = match zone {
            ClientZone::Known(zone) if self.node.zones.own.as_ref() == Some(&zone) => return None,
            ClientZone::Known(zone) => (Some(zone), true),
            ClientZone::Unmatched(name) => (Some(name), false),
            ClientZone::Unnamed => (None, false),
        };
        let user = kept_name(self.principal().name());
        let client = via.map(|via| Arc::new(Party { client_id: kept_name(client_id), user, zone, via }));
        Some(Flow { cause, is_certain, topic: image.topic(topic).map(|topic| topic.name.clone()), client })
    }
}

impl Tallies {
    /// Forgets the tallies if one of these facts has changed. Only a consumer's Fetch has a `rack`.
    fn valid_for(
        &mut self,
        period: u64,
        applied: Option<AppliedPosition>,
        client_id: &str,
        rack: Option<&str>,
    ) -> &mut BTreeMap<(TopicId, Peer), Option<Tally>> {
        let rack = rack.unwrap_or(&self.rack);
        if self.period != period || self.applied != applied || self.client_id != client_id || self.rack != rack {
            *self = Self { period, applied, client_id: client_id.into(), rack: rack.into(), by_topic: BTreeMap::new() };
        }
        &mut self.by_topic
    }
}

/// The zone of each registered broker that has one.
pub fn zones(image: &MetadataImage) -> impl Iterator<Item = &Arc<str>> {
    image.brokers().filter_map(|broker| broker.rack.as_ref()).filter(|zone| !zone.is_empty())
}
