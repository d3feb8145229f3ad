//! RegisterBroker: a broker process registers under its node id (KIP-631).
//!
//! Counterpart of Kafka's `ClusterControlManager.registerBroker`. The epoch of a registration is the offset of its
//! record, or of the first record if the change is made in parts.
//!
//! A new incarnation ends the earlier one first: its partitions move to other members of their ISRs. If there is no
//! other member, Kafka leaves the partition without a leader until the broker is unfenced, and then elects the broker
//! again: two changes for each partition. Here a broker whose logs are intact keeps such partitions, so that the
//! restart of a single node writes one record. A broker whose logs may have lost their ends is treated as in Kafka:
//! that raises the leader epoch, by which consumers detect the loss (KIP-320).

mod master_key;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId};
use weir_protocol::ordered::Ordered;

use super::election::{self, Departure, Logs};
use super::lost_directories;
use super::{ApiError, Context, Decision, Defaults};
use crate::image::{
    BrokerRegistration, DIRECTORY_LOST, METADATA_VERSION_FEATURE, MetadataImage, PartitionRegistration,
    STORAGE_VERSION_FEATURE,
};
use crate::record::{BrokerEndpoint, BrokerFeature, MetadataRecord, RegisterBrokerRecord};

/// Number of the lowest directory ids, which do not name directories (`DirectoryId.reserved`).
const RESERVED_DIRECTORY_IDS: u128 = 100;

/// Registers a broker that starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterBrokerRequest {
    /// Its node id.
    pub broker: BrokerId,
    /// The cluster id that the broker knows.
    pub cluster_id: Arc<str>,
    /// The incarnation of the process.
    pub incarnation_id: Uuid,
    /// Its listeners.
    pub endpoints: Vec<BrokerEndpoint>,
    /// The feature levels it supports.
    pub features: Vec<BrokerFeature>,
    /// Its zone.
    pub rack: Option<Arc<str>>,
    /// Its log directories that are online.
    pub log_dirs: Vec<Uuid>,
    /// Whether it starts fenced and is unfenced only by a heartbeat; a combined node that is up to date need not.
    pub fenced: bool,
    /// The state of its logs since its last registration.
    pub log_state: LogState,
    /// The broker epoch in which its logs were last closed cleanly, if they were.
    #[serde(default)]
    pub previous_broker_epoch: Option<BrokerEpoch>,
    /// Whether the session of the earlier incarnation is still open; the controller sets this, not the broker.
    pub earlier_session_open: bool,
}

/// State of a broker's logs after it was away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogState {
    /// They are complete: the broker stopped cleanly, or the operating system has not restarted since.
    Intact,
    /// They may have lost their ends.
    TailsMayBeLost,
}

/// The epoch of the registration, or the reason why it was refused.
pub type RegisterBrokerResponse = Result<BrokerEpoch, ApiError>;

pub(super) fn decide(
    image: &MetadataImage,
    request: &RegisterBrokerRequest,
    context: &mut Context<'_>,
) -> Decision<RegisterBrokerResponse> {
    let existing = image.broker(request.broker).map(|existing| &**existing);
    if let Err(error) = check(image, request, existing, context.defaults) {
        return Decision::unchanged(Err(error));
    }
    let mut record = RegisterBrokerRecord {
        broker: request.broker,
        is_migrating_zk_broker: false,
        incarnation_id: request.incarnation_id,
        broker_epoch: BrokerEpoch(context.next_offset.get()),
        endpoints: request.endpoints.clone(),
        features: request.features.clone(),
        rack: request.rack.clone(),
        fenced: request.fenced,
        in_controlled_shutdown: false,
        log_dirs: request.log_dirs.clone(),
        cordoned_log_dirs: None,
    };
    let mut records = match existing.filter(|existing| existing.incarnation_id == request.incarnation_id) {
        // The same process updates its registration: it keeps its epoch and its state.
        Some(same) => {
            record.broker_epoch = same.epoch;
            record.fenced = same.fenced;
            record.in_controlled_shutdown = same.in_controlled_shutdown;
            record.cordoned_log_dirs.clone_from(&same.cordoned_log_dirs);
            // A directory may have failed since the process registered, without a heartbeat to report it.
            departure_of_others(image, request, context)
        }
        None => {
            // Kept until this process reports its own: a restart is no reason to place replicas on a broker that is
            // being drained.
            record.cordoned_log_dirs = existing.and_then(|existing| existing.cordoned_log_dirs.clone());
            let lost_all = lost_directories::lost_all(image, request);
            let intact = request.log_state == LogState::Intact && !lost_all && !is_older_copy(existing, request);
            let logs = if intact { Logs::Kept } else { Logs::MayBeLost };
            let mut records = departure(image, request, logs, context);
            if lost_all {
                let anew = after(image, &records, |working| lost_directories::reset_lost_directories(working, request));
                records.extend(anew);
            }
            records
        }
    };
    let epoch = record.broker_epoch;
    let serves = !record.fenced;
    records.push(record.into());
    if serves {
        let arrivals = after(image, &records, |working| election::arrival_updates(working, context.of_elections()));
        records.extend(arrivals);
    }
    Decision { records, response: Ok(epoch) }
}

/// Ends the earlier incarnation. Replicas in directories that the new one does not have are lost in any case.
fn departure(
    image: &MetadataImage,
    request: &RegisterBrokerRequest,
    logs: Logs,
    context: &Context<'_>,
) -> Vec<MetadataRecord> {
    let departure = Departure { broker: request.broker, logs };
    let is_brought = |partition: &PartitionRegistration| is_brought(request, partition);
    let mut records = election::departure_updates(image, context.of_elections(), departure, is_brought);
    records.extend(departure_of_others(image, request, context));
    records
}

/// Removes the broker from the leaderships and ISRs of replicas whose directories it does not have.
fn departure_of_others(
    image: &MetadataImage,
    request: &RegisterBrokerRequest,
    context: &Context<'_>,
) -> Vec<MetadataRecord> {
    let departure = Departure { broker: request.broker, logs: Logs::MayBeLost };
    election::departure_updates(image, context.of_elections(), departure, |partition| !is_brought(request, partition))
}

/// Whether the broker has the directory of its replica of a partition, or the metadata names none.
fn is_brought(request: &RegisterBrokerRequest, partition: &PartitionRegistration) -> bool {
    let directory = partition.directory_of(request.broker).filter(|directory| !is_reserved(*directory));
    directory.is_none_or(|directory| request.log_dirs.contains(&directory))
}

/// Whether the logs were last closed in another epoch than that of the last registration: they are a copy, or the last
/// incarnation did not close them cleanly (KIP-966).
fn is_older_copy(existing: Option<&BrokerRegistration>, request: &RegisterBrokerRequest) -> bool {
    existing.zip(request.previous_broker_epoch).is_some_and(|(existing, closed_by)| existing.epoch != closed_by)
}

/// Whether a directory id is reserved and names no directory.
pub(super) fn is_reserved(directory: Uuid) -> bool {
    directory.as_u128() < RESERVED_DIRECTORY_IDS
}

/// Calls `look` with the image as it will be after `records`.
pub(super) fn after<T>(image: &MetadataImage, records: &[MetadataRecord], look: impl FnOnce(&MetadataImage) -> T) -> T {
    if records.is_empty() {
        return look(image);
    }
    let mut working = image.clone();
    for record in records {
        working.apply(record).expect("a decision's records apply to the image that it was decided against");
    }
    look(&working)
}

fn check(
    image: &MetadataImage,
    request: &RegisterBrokerRequest,
    existing: Option<&BrokerRegistration>,
    defaults: &Defaults,
) -> Result<(), ApiError> {
    let cluster_id = image.cluster_id().map_or("", |id| id);
    if *cluster_id != *request.cluster_id {
        let message = format!("Expected cluster ID {cluster_id}, but got cluster ID {}", request.cluster_id);
        return Err(ApiError::new(ErrorCode::InconsistentClusterId, message));
    }
    let other_incarnation = existing.is_some_and(|existing| existing.incarnation_id != request.incarnation_id);
    if other_incarnation && request.earlier_session_open {
        let message = "Another broker is registered with that broker id. If the broker was recently restarted this \
                       should self-resolve once the heartbeat manager expires the broker's session.";
        return Err(ApiError::new(ErrorCode::DuplicateBrokerRegistration, message));
    }
    check_directories(image, request)?;
    check_release(request, defaults)?;
    check_features(image, request)?;
    master_key::check_registration(image, request, defaults.has_master_key)?;
    super::common_bucket::check_registration(image, request)
}

fn check_directories(image: &MetadataImage, request: &RegisterBrokerRequest) -> Result<(), ApiError> {
    let invalid = |message: String| Err(ApiError::new(ErrorCode::InvalidRegistration, message));
    if request.log_dirs.is_empty() {
        return invalid("No directories specified in request".to_owned());
    }
    if request.log_dirs.iter().copied().any(is_reserved) {
        return invalid("Reserved directory ID in request".to_owned());
    }
    if request.log_dirs.iter().into_set().len() != request.log_dirs.len() {
        return invalid("Duplicate directory ID in request".to_owned());
    }
    for other in image.brokers().filter(|broker| broker.id != request.broker) {
        if let Some(directory) = request.log_dirs.iter().find(|directory| other.log_dirs.contains(directory)) {
            return invalid(format!("Broker {} is already registered with directory {directory}", other.id));
        }
    }
    Ok(())
}

/// Rejects a broker that is too old to run beside this controller. Every broker that can names [`STORAGE_VERSION_FEATURE`].
fn check_release(request: &RegisterBrokerRequest, defaults: &Defaults) -> Result<(), ApiError> {
    let names_feature = request.features.iter().any(|feature| &*feature.name == STORAGE_VERSION_FEATURE);
    if names_feature || !defaults.supported_features.contains_key(STORAGE_VERSION_FEATURE) {
        return Ok(());
    }
    let message = format!(
        "Broker {} runs a release that is too old for the active controller. Stop all nodes, upgrade each, and start \
         them again.",
        request.broker
    );
    Err(ApiError::new(ErrorCode::UnsupportedVersion, message))
}

/// Checks that the broker supports the finalized level of every feature. A feature that it does not name is supported
/// only at level zero.
fn check_features(image: &MetadataImage, request: &RegisterBrokerRequest) -> Result<(), ApiError> {
    let range = |name: &str| request.features.iter().find(|feature| &*feature.name == name);
    if range(METADATA_VERSION_FEATURE).is_none() {
        let message = format!("Request features do not contain '{METADATA_VERSION_FEATURE}'");
        return Err(ApiError::new(ErrorCode::InvalidRegistration, message));
    }
    let finalized = image.features().map(|(name, level)| (name.clone(), level));
    let disabled = request.features.iter().map(|feature| (feature.name.clone(), image.feature_level(&feature.name)));
    for (name, level) in finalized.chain(disabled) {
        let (min, max) = range(&name).map_or((0, 0), |range| (range.min_supported_level, range.max_supported_level));
        // Level zero means that a feature is off. It is allowed even below the supported minimum, as in Kafka.
        if !(min..=max).contains(&level) && level != 0 {
            let message = format!(
                "Unable to register because the broker does not support finalized version {level} of {name}. The broker \
                 wants a version between {min} and {max}, inclusive."
            );
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
        }
    }
    Ok(())
}

/// Returns the registration of a requesting broker, or an error unless the request has its current epoch (Kafka's
/// `checkBrokerEpoch`).
pub(super) fn check_broker_epoch(
    image: &MetadataImage,
    id: BrokerId,
    epoch: BrokerEpoch,
) -> Result<&BrokerRegistration, ApiError> {
    let stale = |message: String| Err(ApiError::new(ErrorCode::StaleBrokerEpoch, message));
    match image.broker(id) {
        None => stale(format!("No broker registration found for broker id {id}")),
        Some(broker) if broker.epoch != epoch => {
            stale(format!("Expected broker epoch {}, but got broker epoch {epoch}", broker.epoch))
        }
        Some(broker) => Ok(broker),
    }
}

const _: () = assert!(DIRECTORY_LOST.as_u128() < RESERVED_DIRECTORY_IDS);
