//! The wait between an append and its acknowledgement.

use std::io;

use tokio::sync::oneshot;
use tokio::time::Instant;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::{Partition, PartitionError};

impl Partition {
    /// Waits until everything below `required`, which was appended in `leader_epoch`, is `flushed`, if a flush was
    /// asked for, and acknowledged by the in-sync replicas. Ends at once when this broker no longer leads, or is cut
    /// off.
    pub async fn replicated(
        &self,
        (required, leader_epoch): (Offset, LeaderEpoch),
        flushed: Option<oneshot::Receiver<io::Result<()>>>,
        deadline: Instant,
    ) -> Result<(), PartitionError> {
        if let Some(flushed) = flushed {
            until_flushed(flushed, deadline).await?;
        }
        if self.is_committed(required, leader_epoch)? {
            return Ok(());
        }
        self.until(Some(deadline), || self.is_committed(required, leader_epoch)).await
    }
}

/// Waits for the outcome of a flush.
pub(crate) async fn until_flushed(
    flushed: oneshot::Receiver<io::Result<()>>,
    deadline: Instant,
) -> Result<(), PartitionError> {
    match tokio::time::timeout_at(deadline, flushed).await {
        Ok(Ok(Ok(()))) => Ok(()),
        Ok(Ok(Err(error))) => Err(PartitionError::new(ErrorCode::KafkaStorageError, error)),
        Ok(Err(_)) => Err(ErrorCode::KafkaStorageError.into()),
        Err(_) => Err(ErrorCode::RequestTimedOut.into()),
    }
}
