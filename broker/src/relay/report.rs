//! The relay's counters, and its findings for `weir health`. A fallback loses nothing but money, so it is a note.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use weir_controller::decide::common_bucket;
use weir_controller::image::{MetadataImage, RELAY_VERSION_FEATURE};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ids::BrokerId;

use super::Relay;
use super::decide::Direct;
use crate::durability::tiering::Requests;
use crate::partition::PartitionKey;

/// Findings cover the present period and the one before it.
const PERIOD_MS: i64 = 30_000;
/// The share of recent bytes in fallbacks from which `weir health` reports them.
const REPORTED_PERCENT: u64 = 10;
const COSTS_MORE: &str = "No record is at risk, but traffic between zones costs more than the bucket.";

/// A step of a record between zones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hop {
    /// From the leader to a follower.
    Follower,
    /// From a stand-in to the leader.
    Producer,
}

impl Hop {
    /// Every hop with its label in metrics.
    pub const ALL: [(Self, &'static str); 2] = [(Self::Follower, "follower"), (Self::Producer, "producer")];
}

/// The figures of one broker. The sender counts the bytes.
#[derive(Default)]
pub struct Report {
    pub puts: Requests,
    pub gets: Requests,
    /// By hop.
    pub relayed_bytes: [AtomicU64; Hop::ALL.len()],
    /// By hop and reason.
    pub direct_bytes: [[AtomicU64; Direct::ALL.len()]; Hop::ALL.len()],
    /// The size of the requests that wait to be forwarded, or are staged.
    pub queued_bytes: AtomicU64,
    pub(super) last_failure: Mutex<String>,
    pub(super) sweep_failure: Mutex<Option<String>>,
    /// The last even and the last odd period, each with its number.
    periods: Mutex<[(i64, Sent); 2]>,
    /// The zone of the last [`ClientFault::UnknownZone`], with its time.
    unknown_zone: Mutex<Option<(String, i64)>>,
    /// The topic of the last [`ClientFault::SharesWithZone`], with its time.
    shared_topic: Mutex<Option<(String, i64)>>,
    /// The last write from a zone without an in-sync replica: its partition, the zone and the time.
    far_write: Mutex<Option<(PartitionKey, Arc<str>, i64)>>,
    /// The last channel that could not be opened: its leader, the cause and the time.
    channel_failure: Mutex<Option<(BrokerId, String, i64)>>,
}

/// A mistake in the settings of a relayed topic's client.
pub(crate) enum ClientFault<'a> {
    /// It names a zone that no broker has.
    UnknownZone(&'a str),
    /// It is a share consumer of this topic, and would be sent to stand-ins.
    SharesWithZone(&'a str),
}

/// Bytes that were sent to other zones.
#[derive(Clone, Copy, Default)]
pub(super) struct Sent {
    pub(super) all: u64,
    in_fallback: u64,
}

impl Report {
    pub(super) fn recent_bytes(&self, now_ms: i64) -> Sent {
        let periods = *self.periods.lock();
        let recent = periods.into_iter().filter(|(number, _)| number + 1 >= now_ms / PERIOD_MS);
        recent.fold(Sent::default(), |sum, (_, it)| Sent {
            all: sum.all + it.all,
            in_fallback: sum.in_fallback + it.in_fallback,
        })
    }
}

impl Relay {
    /// Counts records that were sent through the bucket, or directly for a reason.
    pub(crate) fn count(&self, hop: Hop, direct: Option<Direct>, bytes: usize) {
        let counter = match direct {
            None => &self.report.relayed_bytes[hop as usize],
            Some(reason) => &self.report.direct_bytes[hop as usize][reason as usize],
        };
        counter.fetch_add(bytes as u64, Ordering::Relaxed);
        let present = self.now_ms() / PERIOD_MS;
        let mut periods = self.report.periods.lock();
        let (number, sent) = &mut periods[(present & 1) as usize];
        if std::mem::replace(number, present) != present {
            *sent = Sent::default();
        }
        sent.all += bytes as u64;
        if matches!(direct, Some(Direct::Late | Direct::Failed)) {
            sent.in_fallback += bytes as u64;
        }
    }

    pub(crate) fn note_client(&self, fault: ClientFault<'_>) {
        let (last, name) = match fault {
            ClientFault::UnknownZone(zone) => (&self.report.unknown_zone, zone),
            ClientFault::SharesWithZone(topic) => (&self.report.shared_topic, topic),
        };
        *last.lock() = Some((name.to_owned(), self.now_ms()));
    }

    /// Notes a producer's write if its zone has no in-sync replica of the relayed partition.
    pub(crate) fn note_write(&self, image: &MetadataImage, partition: PartitionKey, zone: &Arc<str>) {
        if lacks_replica(image, partition, zone) {
            *self.report.far_write.lock() = Some((partition, zone.clone(), self.now_ms()));
        }
    }

    pub(super) fn note_unreachable(&self, leader: BrokerId, error: &io::Error) {
        tracing::warn!(%leader, %error, "cannot forward a client's requests to the leader");
        *self.report.channel_failure.lock() = Some((leader, error.to_string(), self.now_ms()));
    }

    pub(super) fn troubles(&self) -> Vec<Trouble> {
        let mut troubles = Vec::new();
        if let Some(cause) = self.fallback() {
            let next = "run `weir bucket check` with each broker's settings; for a slow store, raise \
                        bucket.relay.timeout.ms and replica.lag.time.max.ms";
            troubles.push(note(format!("Relayed topics fall back to direct replication: {cause}"), COSTS_MORE, next));
        }
        if let Some(cause) = &*self.report.sweep_failure.lock() {
            let next = "run `weir bucket check` with this node's settings";
            troubles.push(note(format!("The relay's objects cannot be deleted: {cause}"), "The bucket grows.", next));
        }
        let image = self.parts.node.image();
        troubles.extend(self.client_troubles(&image));
        if let Some((leader, cause, at_ms)) = &*self.report.channel_failure.lock()
            && self.now_ms() - *at_ms < PERIOD_MS
            && image.broker(*leader).is_some_and(|it| it.is_active())
        {
            troubles.push(note(
                format!("Requests for relayed topics cannot be forwarded to broker {leader}: {cause}"),
                "Clients that name this broker's zone keep retrying, and writes with acks=0 are lost.",
                "check the network between the brokers, and that broker's max.connections.per.ip",
            ));
        }
        if lacks_zone(&image, self.parts.local.id()) {
            let what = "replication.path=bucket has no effect on a broker without a zone".to_owned();
            troubles.push(note(what, "Its replicas are copied directly.", "set broker.rack on every broker"));
        }
        if let Err(difference) = common_bucket(&image)
            && image.has_relayed_topic()
        {
            let what = format!("Relayed topics need one bucket. {difference}");
            troubles.push(note(what, COSTS_MORE, "correct bucket.url, and restart that broker"));
        }
        troubles
    }

    fn client_troubles(&self, image: &MetadataImage) -> Vec<Trouble> {
        /// Twice the interval at which clients refresh their metadata by default.
        const SHOWN_MS: i64 = 600_000;

        let recent = |last: &Mutex<Option<(String, i64)>>| {
            last.lock().clone().filter(|(_, at_ms)| self.now_ms() - *at_ms < SHOWN_MS).map(|(name, _)| name)
        };
        let mut troubles = Vec::new();
        // The mistake may have been in a broker's zone, and be corrected by now.
        if let Some(zone) = recent(&self.report.unknown_zone)
            && image.brokers().all(|broker| broker.rack.as_deref() != Some(zone.as_str()))
        {
            troubles.push(note(
                format!("A client of a relayed topic names the zone {zone:?}, which no broker has"),
                COSTS_MORE,
                "spell the client's zone like the broker.rack of the brokers there",
            ));
        }
        if let Some((partition, zone, at_ms)) = &*self.report.far_write.lock()
            && self.now_ms() - *at_ms < 2 * PERIOD_MS
            && lacks_replica(image, *partition, zone)
            && let Some(topic) = image.topic(partition.0)
        {
            troubles.push(note(
                format!(
                    "A producer in {zone} writes to {}-{}, which has no in-sync replica there",
                    topic.name, partition.1
                ),
                COSTS_MORE,
                "start that zone's broker, or add a replica there with `weir topic alter --replication-factor`",
            ));
        }
        if let Some(topic) = recent(&self.report.shared_topic) {
            troubles.push(note(
                format!("A share consumer of the relayed topic {topic} names a zone"),
                "Its subscription is rejected.",
                "give it a client.id and a listener without a zone",
            ));
        }
        troubles
    }

    fn fallback(&self) -> Option<String> {
        if self.breaker.lock().is_tripped() {
            return Some(self.report.last_failure.lock().clone());
        }
        let sent = self.report.recent_bytes(self.now_ms());
        let percent = (100 * sent.in_fallback).checked_div(sent.all).filter(|it| *it >= REPORTED_PERCENT)?;
        Some(if self.parts.tiering.store.is_own() {
            format!("the bucket was slow or failed for {percent} % of the last minute's bytes")
        } else {
            "the bucket is not confirmed as this cluster's".to_owned()
        })
    }
}

fn lacks_replica(image: &MetadataImage, (topic, index): PartitionKey, zone: &str) -> bool {
    let is_near = |id: &BrokerId| image.broker(*id).is_some_and(|broker| broker.rack.as_deref() == Some(zone));
    image.partition(topic, index).is_some_and(|partition| !partition.isr.iter().any(is_near))
}

/// Whether a topic asks for the relay, and the broker has no zone.
pub fn lacks_zone(image: &MetadataImage, broker: BrokerId) -> bool {
    image.broker(broker).is_some_and(|it| it.rack.is_none()) && image.has_relayed_topic()
}

/// The finding of a broker whose relay cannot start, although a topic asks for it.
pub fn without_effect(image: &MetadataImage, has_bucket: bool) -> Option<Trouble> {
    let (cause, next) = if !has_bucket {
        ("on a broker without a bucket".to_owned(), "set bucket.url on every broker")
    } else if image.feature_level(RELAY_VERSION_FEATURE) < 1 {
        (format!("until {RELAY_VERSION_FEATURE} is finalized"), "upgrade and start every controller")
    } else {
        return None;
    };
    image.has_relayed_topic().then(|| note(format!("replication.path=bucket has no effect {cause}"), COSTS_MORE, next))
}

fn note(what: String, effect: &str, next: &str) -> Trouble {
    Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what,
        effect: effect.to_owned(),
        next: next.to_owned(),
    }
}
