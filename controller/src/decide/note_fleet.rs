//! NoteFleet: records the stages of the brokers that serverless mode has added, the zones of those that are starting, and
//! the brokers that are short of disk.
//!
//! This is the one place that lets a disk be released: it retires a broker only if no partition has a replica there, and
//! placement gives none to a retired broker. Only the active controller itself makes this request.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;

use super::{ApiError, Context, Decision, config_changes};
use crate::image::{ConfigResource, FLEET, Fleet, MetadataImage, SHORT_OF_DISK, STARTING_ZONES, Stage, StartingZones};

/// Replaces the notes of serverless mode.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteFleetRequest {
    /// The fleet on which the change is based.
    pub before: Fleet,
    /// The new fleet.
    pub after: Fleet,
    /// The brokers that keep only as much of each topic as the topic demands.
    pub short_of_disk: BTreeSet<BrokerId>,
    /// The zones in which the unregistered brokers of the new fleet are started.
    #[serde(default)]
    pub starting_zones: StartingZones,
}

/// An error if the metadata have changed since the request was made. Nothing is noted then.
pub type NoteFleetResponse = Result<(), ApiError>;

pub(super) fn decide(
    image: &MetadataImage,
    request: &NoteFleetRequest,
    _context: &mut Context<'_>,
) -> Decision<NoteFleetResponse> {
    if let Err(message) = check(image, request) {
        return Decision::unchanged(Err(ApiError::new(ErrorCode::InvalidRequest, message)));
    }
    let short_of_disk: Vec<_> = request.short_of_disk.iter().map(ToString::to_string).collect();
    let cluster = ConfigResource::default_broker();
    let notes = [
        (FLEET, request.after.to_string()),
        (SHORT_OF_DISK, short_of_disk.join(",")),
        (STARTING_ZONES, request.starting_zones.to_string()),
    ];
    let records = notes.into_iter().filter_map(|(key, text)| {
        let value = (!text.is_empty()).then(|| Arc::from(text));
        let is_news = image.configs(&cluster).and_then(|configs| configs.get(key)) != value.as_ref();
        is_news.then(|| config_changes::record(&cluster, &key.into(), value).into())
    });
    Decision { records: records.collect(), response: Ok(()) }
}

fn check(image: &MetadataImage, NoteFleetRequest { before, after, .. }: &NoteFleetRequest) -> Result<(), String> {
    if Fleet::of(image) != *before {
        return Err("The added brokers have changed meanwhile.".to_owned());
    }
    if let Some(id) = before.in_stage(Stage::Retired).find(|id| after.stage(*id).is_some_and(|it| it != Stage::Retired))
    {
        return Err(format!("Broker {id} is retired, and its disk may be gone."));
    }
    let is_gone = |id: &BrokerId| before.stage(*id) == Some(Stage::Retired) && image.broker(*id).is_none();
    if let Some(id) = before.0.keys().find(|id| after.stage(**id).is_none() && !is_gone(id)) {
        return Err(format!("Broker {id} is not retired and unregistered, so it would count as an operator's."));
    }
    // Stored metadata may have a replica on a broker that was retired before, so only newly retired brokers
    // are checked. Otherwise that replica would block every change of the fleet.
    let retired: Vec<_> =
        after.in_stage(Stage::Retired).filter(|id| before.stage(*id) != Some(Stage::Retired)).collect();
    let mut replicas = image.topics().flat_map(|topic| topic.partitions()).flat_map(|(_, it)| &it.replicas);
    match replicas.find(|id| retired.contains(id)) {
        Some(id) => Err(format!("Broker {id} still has replicas.")),
        None => Ok(()),
    }
}
