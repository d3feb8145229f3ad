//! The replica on this broker: its log, and the tenure under which the broker acts on it.
//!
//! A move to another directory replaces the log while it holds the tenure for writing. Code that changes the log, or
//! draws conclusions from it, needs both at once: [`Partition::hold`]. Both are private to this file, so that no other
//! code holds the tenure and another log than the current one.
//!
//! The lock of the tenure is not re-entrant: a second read waits behind a role change that waits for the first. Code
//! that has a [`Held`], or is called by [`Replica::with_tenure`], neither holds nor asks again.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use weir_storage::log::Log;

use super::tenure::Tenure;
use super::{LogRef, Partition, PartitionError};
use crate::partition::decide::{LeaderState, LogAtElection};

/// The log of a replica, and this broker's tenure.
#[derive(Debug)]
pub(super) struct Replica {
    log: ArcSwapOption<Log>,
    /// Held for reading during an append, so that no record is written under a leadership that has ended.
    tenure: RwLock<Tenure>,
}

impl Replica {
    /// A replica whose log is still to be opened.
    pub(super) fn new(tenure: Tenure) -> Self {
        Self { log: ArcSwapOption::empty(), tenure: RwLock::new(tenure) }
    }

    /// The current log, if it has been opened. It may be replaced at any time.
    pub(super) fn opened_log(&self) -> Option<LogRef> {
        LogRef::of(&self.log)
    }

    /// Sets the log when it is opened.
    pub(super) fn open(&self, log: Arc<Log>) {
        debug_assert!(self.log.load().is_none(), "only a move replaces an open log");
        self.log.store(Some(log));
    }

    /// Answers a question about the tenure alone.
    pub(super) fn with_tenure<T>(&self, read: impl FnOnce(&Tenure) -> T) -> T {
        read(&self.tenure.read())
    }

    /// The same, for checks of many partitions, which must not wait: `None` while a role changes or a move takes its last
    /// step. On a disk that does not answer, that step does not end.
    pub(super) fn try_with_tenure<T>(&self, read: impl FnOnce(&Tenure) -> T) -> Option<T> {
        self.tenure.try_read().map(|tenure| read(&tenure))
    }

    /// Changes the tenure. Returns `None` if the tenure is held for longer than `patience`.
    pub(super) fn change_tenure<T>(&self, patience: Duration, change: impl FnOnce(&mut Tenure) -> T) -> Option<T> {
        self.tenure.try_write_for(patience).map(|mut tenure| change(&mut tenure))
    }

    /// Calls `replace` with the log while the tenure is held for writing, and installs the log that it returns. Returns
    /// `None` if the tenure is held for longer than `patience`, or if there is no log.
    pub(super) fn replace_log<E>(
        &self,
        patience: Duration,
        replace: impl FnOnce(&Log) -> Result<Option<Arc<Log>>, E>,
    ) -> Option<Result<Option<Arc<Log>>, E>> {
        let original = self.opened_log()?;
        let _tenure = self.tenure.try_write_for(patience)?;
        let replacement = replace(&original);
        if let Ok(Some(log)) = &replacement {
            self.log.store(Some(Arc::clone(log)));
        }
        Some(replacement)
    }
}

/// The tenure and the log of a replica. While this exists, the role does not change and the log is not replaced.
#[derive(Debug)]
pub(super) struct Held<'a> {
    partition: &'a Partition,
    tenure: RwLockReadGuard<'a, Tenure>,
    log: LogRef,
}

impl Partition {
    /// Holds the tenure and the log, which is opened or created if need be.
    pub(super) fn hold(&self) -> Result<Held<'_>, PartitionError> {
        // Opening a log reads the tenure, so the log is opened before the tenure is held. This also refuses a directory
        // that does not answer without waiting: its appends hold up role changes, and those hold up readers here.
        self.log()?;
        let tenure = self.replica.tenure.read();
        // A move may have replaced the log that was opened above.
        let log = self.log()?;
        Ok(Held { partition: self, tenure, log })
    }

    /// Holds the tenure and the log, in whatever state its directory is, if the log has been opened and does
    /// not wait for its start from the bucket.
    pub(super) fn hold_opened(&self) -> Option<Held<'_>> {
        let tenure = self.replica.tenure.read();
        let log = self.replica.opened_log().filter(|_| !self.awaits_bucket())?;
        Some(Held { partition: self, tenure, log })
    }
}

impl Held<'_> {
    pub(super) fn tenure(&self) -> &Tenure {
        &self.tenure
    }

    pub(super) fn log(&self) -> &Arc<Log> {
        &self.log
    }

    /// Lets go of the tenure and keeps the log, for a caller that only reads it.
    pub(super) fn into_log(self) -> LogRef {
        self.log
    }

    /// The state of the leadership, if this broker leads followers. It is created when it is first needed, before
    /// anything is appended under it.
    pub(super) fn leader_state(&self) -> Option<&Mutex<LeaderState>> {
        self.tenure.leader_state_or(|| {
            let (log, registration, local) = (&self.log, self.tenure.registration(), &self.partition.local);
            debug_assert_eq!(registration.leader, local.id(), "only the elected broker has a leader state");
            let log_end = log.log_end_offset();
            self.partition.begin_epoch(log, registration.leader_epoch);
            let is_flushed = log.config().flush_messages == 1;
            let at_election = LogAtElection {
                log_end,
                stored_end: if is_flushed { log.flushed_offset().min(log_end) } else { log_end },
                high_watermark: log.high_watermark(),
            };
            LeaderState::new(
                local.member(),
                registration,
                at_election,
                self.partition.leader_settings(),
                local.now_ms(),
            )
        })
    }
}
