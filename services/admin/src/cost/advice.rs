//! The change that would lower the cost of each flow.

use serde::Serialize;
use weir_private::cost::{Cause, Flow, Measurement, Prices, Via};

use super::{Amount, MONTH_SECONDS, seconds};

/// The uploads of a relaying broker, at the default of `bucket.relay.interval.ms`.
const RELAY_UPLOADS_PER_SECOND: f64 = 4.0;

/// A change, with the traffic that it concerns. It may save less than that traffic costs.
#[derive(Debug, Serialize)]
pub struct Advice {
    /// The traffic in words.
    pub finding: &'static str,
    /// The change.
    pub remedy: &'static str,
    /// The traffic.
    #[serde(flatten)]
    pub amount: Amount,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Remedy {
    Relay,
    CheckRelay,
    ShrinkReplication,
    ShrinkWrites,
    NameZone,
    SetRack,
    AddReplica,
    CheckStandIn,
    ShrinkQueues,
}

impl Remedy {
    pub(super) fn of(flow: &Flow, is_relayed: bool, relay_pays: bool) -> Option<Self> {
        if is_relayed && (flow.cause == Cause::Replication || (flow.cause == Cause::Producers && flow.is_certain)) {
            return Some(Self::CheckRelay);
        }
        if flow.cause == Cause::Replication {
            return Some(if relay_pays { Self::Relay } else { Self::ShrinkReplication });
        }
        Some(match (flow.cause, flow.client.as_ref()?.via) {
            (_, Via::ShareFetch) => Self::ShrinkQueues,
            (Cause::Services, _) => return None,
            (_, Via::Produce) if flow.is_certain => Self::ShrinkWrites,
            (_, Via::Produce) => Self::NameZone,
            (_, Via::Fetch) => Self::SetRack,
            (_, Via::FetchWithRack) if is_relayed => Self::CheckStandIn,
            (_, Via::FetchWithRack) => Self::AddReplica,
        })
    }

    pub(super) fn advice(self, amount: Amount) -> Advice {
        let (finding, remedy) = match self {
            Self::ShrinkReplication => (
                "Followers copy batches from leaders in other zones",
                "Compress in the producers. This traffic is too small to pay for the requests of a relay.",
            ),
            Self::Relay => (
                "Followers copy batches from leaders in other zones",
                "Compress in the producers. If their writes may be slower, give busy topics replication.path=bucket.",
            ),
            Self::CheckRelay => (
                "Some traffic of relayed topics has crossed zones directly",
                "A little always does, and the window may begin before their switch. Otherwise run weir health, and \
                 keep a replica in each producer's zone.",
            ),
            Self::ShrinkWrites => (
                "Producers write to leaders in other zones",
                "Compress in the producers. With replication.path=bucket, they write to a replica in their zone.",
            ),
            Self::NameZone => (
                "Producers name no zone of this cluster",
                "Add zone=ZONE to their client.id, after a comma. That replaces the estimate, and relayed topics need it.",
            ),
            Self::SetRack => (
                "Consumers read from leaders in any zone",
                "Set their client.rack to their zone, spelt as in broker.rack. They then read from a replica there, if any.",
            ),
            Self::AddReplica => (
                "Consumers with client.rack read from other zones",
                "Keep an in-sync replica of their topics in each zone. That pays if several groups read there.",
            ),
            Self::CheckStandIn => (
                "Consumers with client.rack read relayed topics from other zones",
                "Keep an in-sync replica in each zone, and name no other zone in their client.id or by their listener.",
            ),
            Self::ShrinkQueues => (
                "Share consumers read from leaders, as they must",
                "If the producers do not compress, set their compression.type=zstd.",
            ),
        };
        Advice { finding, remedy, amount }
    }
}

/// Whether a broker's replication costs more than the relay's requests would: its uploads, and a read from each other zone.
pub(super) fn relay_pays(answer: &Measurement, zones: usize, prices: &Prices) -> bool {
    let copies = answer.flows.iter().filter(|(flow, _)| flow.cause == Cause::Replication);
    let costs = copies.map(|(flow, bytes)| Amount::new(flow, *bytes, seconds(answer), zones, prices).per_month);
    let per_million = prices.writes_per_million + zones.saturating_sub(1) as f64 * prices.reads_per_million;
    costs.sum::<f64>() > RELAY_UPLOADS_PER_SECOND * MONTH_SECONDS / 1e6 * per_million
}
