//! Replaces a partition's log by its copy in another directory of this broker (KIP-113).

use std::sync::Arc;
use std::time::Duration;

use weir_storage::log::Log;

use super::Partition;

impl Partition {
    /// Calls `replace` while nothing can append to the log or truncate it, and installs the log that it returns;
    /// `replace` returns `None` if the log is not to be replaced yet. Readers continue with either log. Returns `None`
    /// if running appends last longer than `patience`, or if there is no log.
    pub(crate) fn replace_log<E>(
        &self,
        patience: Duration,
        replace: impl FnOnce(&Log) -> Result<Option<Arc<Log>>, E>,
    ) -> Option<Result<bool, E>> {
        let _files = self.files.lock();
        let replace = |log: &Log| Ok(replace(log)?.inspect(|copy| self.hide_in(copy)));
        let replaced = self.replica.replace_log(patience, replace)?;
        if let Ok(Some(log)) = &replaced {
            self.hide_in(log);
            self.report_directory(log);
            // Requests that wait on the old log look at the new one.
            self.wake_all();
        }
        Some(replaced.map(|replacement| replacement.is_some()))
    }

    /// Calls `change`, which begins, continues or cancels a move, while the log is neither replaced nor deleted. Returns
    /// `None` if the replica is no longer here, or if a replacement or another change lasts longer than `patience`.
    pub(crate) fn change_move<T>(&self, patience: Duration, change: impl FnOnce() -> T) -> Option<T> {
        let _files = self.files.try_lock_for(patience)?;
        (!self.is_gone()).then(change)
    }
}
