//! Follows a redrive or an erasure, which the nodes carry out.

use std::ops::ControlFlow;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use weir_client::Client;
use weir_delivery::api::{self, ApiError, Description, Status};
use weir_protocol::error_code::ErrorCode;

use super::shown;

const POLL: Duration = Duration::from_millis(250);

/// Shows `look` the delivery until it breaks, `wait` has passed, or the delivery needs a command. Prints each new obstacle.
pub(super) async fn watch(
    client: &Client,
    name: &str,
    wait: Duration,
    mut look: impl FnMut(Description) -> ControlFlow<()>,
) -> Result<(), ApiError> {
    let watching = async {
        let mut told = Vec::new();
        loop {
            sleep(POLL).await;
            let delivery = match api::describe(client, name).await {
                Ok(delivery) => delivery,
                Err(ApiError::Refused(refused)) if refused.code == ErrorCode::ResourceNotFound => {
                    return Err(ApiError::Refused(refused));
                }
                Err(_) => continue,
            };
            shown::tell_new_obstacles(&delivery, &mut told);
            let needs_command = matches!(delivery.status, Status::Paused | Status::Stopped);
            if look(delivery).is_break() || needs_command {
                return Ok(());
            }
        }
    };
    timeout(wait, watching).await.unwrap_or(Ok(()))
}
