//! BrokerHeartbeat: a broker reports that it is alive and which state it wants, and gets the state it has (KIP-631).
//!
//! Counterpart of the durable part of Kafka's `BrokerHeartbeatManager.calculateNextBrokerState`. The time of a broker's
//! last heartbeat is soft state of the active controller. A controlled shutdown moves leaderships away first.
//! Partitions that no other replica can lead stay with the broker, as its logs are intact when it returns. So do
//! leaderships in a full directory as long as no other replica in sync has room.

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_protocol::ids::{BrokerEpoch, BrokerId, Offset};

use super::election::{self, Departure, Logs};
use super::register_broker::{after, check_broker_epoch};
use super::{ApiError, Context, Decision};
use crate::image::{BrokerRegistration, MetadataImage, PartitionRegistration};
use crate::record::{BrokerRegistrationChangeRecord, MetadataRecord};

/// A broker's heartbeat.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerHeartbeatRequest {
    /// The broker.
    pub broker: BrokerId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
    /// Offset up to which it has applied the metadata log.
    pub current_metadata_offset: Offset,
    /// Whether it wants to be fenced.
    pub want_fence: bool,
    /// Whether it wants to stop.
    pub want_shut_down: bool,
    /// Its log directories that failed since it registered.
    pub offline_log_dirs: Vec<Uuid>,
    /// Its log directories that take no new replicas (KIP-1066); `None` from a node that does not report them.
    #[serde(default)]
    pub cordoned_log_dirs: Option<Vec<Uuid>>,
    /// Its log directories that refuse clients for lack of room, or are about to.
    #[serde(default)]
    pub full_log_dirs: Vec<Uuid>,
}

/// The state of the broker, or the reason why the heartbeat was refused.
pub type BrokerHeartbeatResponse = Result<BrokerState, ApiError>;

/// A broker's state, as the controller reports it to the broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerState {
    /// Whether it has applied its own registration.
    pub is_caught_up: bool,
    /// Whether it is fenced, and so out of service.
    pub is_fenced: bool,
    /// Whether it should stop now: no leadership is left that could move to another broker.
    pub should_shut_down: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Next {
    Fenced,
    Unfenced,
    ControlledShutdown,
    ShutdownNow,
}

pub(super) fn decide(
    image: &MetadataImage,
    request: &BrokerHeartbeatRequest,
    context: &mut Context<'_>,
) -> Decision<BrokerHeartbeatResponse> {
    let broker = match check_broker_epoch(image, request.broker, request.broker_epoch) {
        Ok(broker) => broker,
        Err(error) => return Decision::unchanged(Err(error)),
    };
    let mut records = offline_directories(image, broker, request, context);
    records.extend(cordoned_directories(broker, request));
    let is_caught_up = request.current_metadata_offset.get() >= broker.epoch.get();
    if !request.full_log_dirs.is_empty() {
        let updates = |working: &MetadataImage| election::room_updates(working, context.of_elections(), broker.id);
        let moves = after(image, &records, updates);
        records.extend(moves);
    }
    let next = next_state(image, broker, request, is_caught_up, context);
    let moves = after(image, &records, |working| transition(working, broker, next, context));
    records.extend(moves);
    let state = BrokerState {
        is_caught_up,
        is_fenced: matches!(next, Next::Fenced | Next::ShutdownNow),
        should_shut_down: next == Next::ShutdownNow,
    };
    Decision { records, response: Ok(state) }
}

fn next_state(
    image: &MetadataImage,
    broker: &BrokerRegistration,
    request: &BrokerHeartbeatRequest,
    is_caught_up: bool,
    context: &Context<'_>,
) -> Next {
    let still_leads = || !leaderships_that_can_move(image, broker.id, context).is_empty();
    if broker.fenced {
        match (request.want_shut_down, request.want_fence) {
            (true, _) => Next::ShutdownNow,
            (false, false) if is_caught_up => Next::Unfenced,
            _ => Next::Fenced,
        }
    } else if broker.in_controlled_shutdown {
        if still_leads() { Next::ControlledShutdown } else { Next::ShutdownNow }
    } else {
        match (request.want_shut_down, request.want_fence) {
            (true, true) => Next::ShutdownNow,
            (false, true) => Next::Fenced,
            (true, false) if still_leads() => Next::ControlledShutdown,
            (true, false) => Next::ShutdownNow,
            (false, false) => Next::Unfenced,
        }
    }
}

/// Returns the changes that move leaderships away from a broker; empty once none is left that can move.
fn leaderships_that_can_move(image: &MetadataImage, broker: BrokerId, context: &Context<'_>) -> Vec<MetadataRecord> {
    let departure = Departure { broker, logs: Logs::Kept };
    election::departure_updates(image, context.of_elections(), departure, |partition| partition.leader == broker)
}

fn transition(
    image: &MetadataImage,
    broker: &BrokerRegistration,
    next: Next,
    context: &Context<'_>,
) -> Vec<MetadataRecord> {
    let mut change = BrokerRegistrationChangeRecord::new(broker.id, broker.epoch);
    let departure = Departure { broker: broker.id, logs: Logs::Kept };
    match next {
        Next::Fenced | Next::ShutdownNow if !broker.fenced => {
            let logs = if next == Next::ShutdownNow { Logs::Kept } else { Logs::Unknown };
            let departure = Departure { broker: broker.id, logs };
            fence(image, broker, departure, context)
        }
        Next::Unfenced if broker.fenced => {
            change.fenced = Some(false);
            let mut records = vec![change.into()];
            let arrivals = after(image, &records, |working| election::arrival_updates(working, context.of_elections()));
            records.extend(arrivals);
            records
        }
        Next::ControlledShutdown => {
            let mut records = Vec::new();
            if !broker.in_controlled_shutdown {
                change.in_controlled_shutdown = true;
                records.push(change.into());
            }
            records.extend(election::departure_updates(image, context.of_elections(), departure, |_| true));
            records
        }
        Next::Fenced | Next::ShutdownNow | Next::Unfenced => Vec::new(),
    }
}

/// Records a change of the cordoned directories, for placement to avoid them.
fn cordoned_directories(broker: &BrokerRegistration, request: &BrokerHeartbeatRequest) -> Option<MetadataRecord> {
    let cordoned = request.cordoned_log_dirs.as_ref()?;
    let is_news = *cordoned != *broker.cordoned_log_dirs.as_deref().unwrap_or_default();
    let change = BrokerRegistrationChangeRecord {
        cordoned_log_dirs: Some(cordoned.clone()),
        ..BrokerRegistrationChangeRecord::new(broker.id, broker.epoch)
    };
    is_news.then(|| change.into())
}

/// Fences a broker, after removing it from leaderships and ISRs.
pub(super) fn fence(
    image: &MetadataImage,
    broker: &BrokerRegistration,
    departure: Departure,
    context: &Context<'_>,
) -> Vec<MetadataRecord> {
    let mut records = election::departure_updates(image, context.of_elections(), departure, |_| true);
    let change = BrokerRegistrationChangeRecord {
        fenced: Some(true),
        ..BrokerRegistrationChangeRecord::new(broker.id, broker.epoch)
    };
    records.push(change.into());
    records
}

/// Removes failed directories from the registration, and the replicas in them from their ISRs. Nothing changes if no
/// directory is left online: such a broker asks to be fenced instead.
fn offline_directories(
    image: &MetadataImage,
    broker: &BrokerRegistration,
    request: &BrokerHeartbeatRequest,
    context: &Context<'_>,
) -> Vec<MetadataRecord> {
    let (offline, online): (Vec<Uuid>, Vec<Uuid>) =
        broker.log_dirs.iter().copied().partition(|directory| request.offline_log_dirs.contains(directory));
    if offline.is_empty() || online.is_empty() {
        return Vec::new();
    }
    // Records written to a directory that failed may be missing when it works again.
    let departure = Departure { broker: broker.id, logs: Logs::MayBeLost };
    let in_offline_directory = |partition: &PartitionRegistration| {
        partition.directory_of(broker.id).is_some_and(|directory| offline.contains(&directory))
    };
    let mut records = election::departure_updates(image, context.of_elections(), departure, in_offline_directory);
    // This record comes last because the change may be applied in parts: until then, the next heartbeat finds the
    // partitions that an interruption left.
    let change = BrokerRegistrationChangeRecord::new(broker.id, broker.epoch);
    records.push(BrokerRegistrationChangeRecord { log_dirs: online, ..change }.into());
    records
}
