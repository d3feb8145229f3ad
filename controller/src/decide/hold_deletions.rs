//! HoldDeletions (Weir's own): begins or ends the time in which nothing is deleted unless a command asks for it.

use serde::{Deserialize, Serialize};

use super::{Context, Decision, config_changes};
use crate::image::{ConfigResource, DELETION_HOLD, DeletionHold, MetadataImage};
use crate::record::MetadataRecord;

/// Changes the [`DeletionHold`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldDeletionsRequest {
    /// Begins a hold. It never shortens one that is in force.
    Begin(DeletionHold),
    /// Ends the hold.
    End {
        /// The present time.
        now_ms: i64,
    },
}

/// Answers the hold that was in force before.
pub(super) fn decide(
    image: &MetadataImage,
    request: &HoldDeletionsRequest,
    _context: &mut Context<'_>,
) -> Decision<Option<DeletionHold>> {
    match *request {
        HoldDeletionsRequest::Begin(hold) => {
            Decision { records: vec![begin(image, hold)], response: image.deletion_hold(hold.since_ms) }
        }
        HoldDeletionsRequest::End { now_ms } => {
            let before = image.deletion_hold(now_ms);
            // It ends at its start, so that no broker with a slower clock goes on holding.
            let ended = before.map(|hold| record(DeletionHold { until_ms: hold.since_ms.min(now_ms), ..hold }));
            Decision { records: Vec::from_iter(ended), response: before }
        }
    }
}

/// The record that begins `hold`.
pub(super) fn begin(image: &MetadataImage, hold: DeletionHold) -> MetadataRecord {
    let until_ms = image.last_deletion_hold().map_or(hold.until_ms, |last| last.until_ms.max(hold.until_ms));
    record(DeletionHold { until_ms, ..hold })
}

fn record(hold: DeletionHold) -> MetadataRecord {
    let value = Some(hold.to_string().into());
    config_changes::record(&ConfigResource::default_broker(), &DELETION_HOLD.into(), value).into()
}
