//! Has the active controller record a sign-out, or the key of a voucher.

use std::time::Duration;

use tokio::time::Instant;
use weir_controller::decide::NoteSessionRequest;

use crate::cluster::administration::Administration;

/// The longest wait of a user for the active controller. An election takes less.
const PATIENCE: Duration = Duration::from_secs(5);

/// Returns whether the note is durable.
pub async fn record(node: &Administration, note: NoteSessionRequest) -> bool {
    let outcome = node.controller_client.submit_by(note.into(), Instant::now() + PATIENCE).await;
    outcome.inspect_err(|error| tracing::warn!(%error, "the controller did not record a sign-in or a sign-out")).is_ok()
}
