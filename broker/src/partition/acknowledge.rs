//! The wait between an append and its acknowledgement.
//!
//! `acks=all` means two brokers or a disk. So a leader that is the only in-sync replica flushes before it acknowledges, and
//! also when it has just become the only one. Kafka acknowledges from the page cache.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::log::{AppendInfo, Log};

use super::tenure::Tenure;
use super::{Partition, PartitionError};
use crate::partition::decide::Role;

/// Interval at which an append that waits at the limit of unflushed bytes looks again.
const UNFLUSHED_RECHECK: Duration = Duration::from_millis(2);

impl Partition {
    /// Follows an append of the only in-sync replica. With `acks_all` the acknowledgement waits for a flush; otherwise the
    /// flush follows within a second.
    #[inline]
    pub(super) fn flush_unreplicated(&self, log: &Arc<Log>, info: &mut AppendInfo, acks_all: bool) {
        if !self.local.flushes_unreplicated {
            return;
        }
        if acks_all {
            // The first attempt of a repeated batch may be flushed already.
            info.needs_fsync |= info.last_offset >= log.flushed_offset();
        } else {
            self.local.logs.flush_soon(log);
        }
    }

    /// Whether the records below `end` count as committed only after a flush that has not ended yet.
    pub(super) fn lacks_flush(&self, tenure: &Tenure, log: &Log, end: Offset) -> bool {
        self.local.flushes_unreplicated && log.flushed_offset() < end && is_alone(tenure)
    }

    /// Flushes the log if this broker has become its only in-sync replica. Writes that waited for a follower then wait for
    /// this flush, and earlier writes have lost their second copy.
    pub(crate) fn flush_if_alone(self: &Arc<Self>) {
        let held = self.hold_opened().filter(|held| self.local.flushes_unreplicated && is_alone(held.tenure()));
        // Also if all is flushed: a flush in the background may have just done that, and it wakes no request.
        if let Some(log_end) = held.map(|held| held.log().log_end_offset()) {
            self.flush_then(log_end, |_| {});
        }
    }

    /// Whether the records below `end` were committed in `leader_epoch`, however many replicas are in sync by now.
    pub(crate) fn has_committed(&self, end: Offset, leader_epoch: LeaderEpoch) -> bool {
        // The high watermark is read first: only this leadership moves it while it lasts.
        self.opened_log().filter(|log| log.high_watermark() >= end).is_some_and(|log| {
            self.replica.with_tenure(|it| it.check_leadership(leader_epoch).is_ok() && !self.lacks_flush(it, &log, end))
        })
    }

    /// Whether appends must wait, because the log's directory has as many unflushed bytes as it may have.
    pub(crate) fn is_at_unflushed_limit(&self) -> bool {
        self.opened_log().is_some_and(|log| {
            // A directory that has failed or is full rejects appends at once.
            let context = log.context();
            context.is_available() && !context.is_full() && context.is_at_unflushed_limit()
        })
    }

    /// Waits until `Self::is_at_unflushed_limit` is false.
    pub async fn until_below_unflushed_limit(&self) {
        while self.is_at_unflushed_limit() {
            tokio::time::sleep(UNFLUSHED_RECHECK).await;
        }
    }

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

    /// Waits like [`Self::replicated`], for a write with acks=1. Missing or slow followers fail no such write.
    pub(crate) async fn replicated_if_possible(
        &self,
        required: (Offset, LeaderEpoch),
        deadline: Instant,
    ) -> Result<(), PartitionError> {
        let is_under_min_isr =
            |it: &Tenure| it.known_leader_state().is_some_and(|state| state.lock().is_under_min_isr());
        if self.replica.with_tenure(|it| is_alone(it) || is_under_min_isr(it)) {
            return Ok(());
        }
        match self.replicated(required, None, deadline).await {
            Err(error)
                if matches!(error.code, ErrorCode::RequestTimedOut | ErrorCode::NotEnoughReplicasAfterAppend) =>
            {
                Ok(())
            }
            outcome => outcome,
        }
    }
}

/// Whether this broker leads, and no follower is certain to be in sync.
fn is_alone(tenure: &Tenure) -> bool {
    match tenure.known_leader_state() {
        Some(state) => state.lock().is_alone(),
        None => matches!(tenure.role(), Role::Sole | Role::Leader) && tenure.registration().isr.len() < 2,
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
