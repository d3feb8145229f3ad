//! Ties a queue to a topic.

use weir_admin::log_position::{self, LogPosition};
use weir_admin::queues::share_offsets::{begin_at, share_offsets};
use weir_client::{Admin, Isolation};
use weir_protocol::error_code::ErrorCode;

use super::topic_lookup;
use crate::error::CommandError;

/// Lets the group begin at the first record of each partition that it does not have yet, which also creates it.
pub async fn begin(admin: &Admin, name: &str, topic: &str) -> Result<(), CommandError> {
    let partitions = topic_lookup::partitions(admin, topic, &[]).await?;
    let begun = share_offsets(admin, name).await?;
    let new: Vec<_> = partitions.iter().filter(|partition| !begun.contains_key(partition)).cloned().collect();
    if !new.is_empty() {
        let starts = log_position::resolve(admin.client(), &new, LogPosition::Earliest, Isolation::ReadUncommitted);
        match begin_at(admin, name, &starts.await?).await {
            // Its members begin where its settings say.
            Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => {}
            begun => begun.map_err(|error| CommandError::client(format!("create group {name}"), error))?,
        }
    }
    Ok(())
}
