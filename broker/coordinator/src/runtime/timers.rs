//! One task for the deadlines of all shards. It sleeps until the first deadline, or until there is one.

use std::sync::atomic::Ordering;
use std::time::Duration;

use weir_protocol::ids::PartitionIndex;

use super::slot::Slot;
use super::{CoordinatorRuntime, NO_DEADLINE};
use crate::CoordinatorShard;

/// Time after which a shard that was busy is looked at again.
const BUSY_RETRY_MS: i64 = 100;

impl<S: CoordinatorShard> CoordinatorRuntime<S> {
    /// Runs forever; drop or abort it to stop. Needs a runtime with time.
    pub async fn run_timers(&self) {
        loop {
            // From here on, every operation that finds an earlier deadline notes it and wakes the sleep below.
            self.wakes_at_ms.store(NO_DEADLINE, Ordering::SeqCst);
            self.run_due();
            let wakes_at_ms = self.wakes_at_ms.load(Ordering::SeqCst);
            let woken = self.wake.notified();
            if wakes_at_ms == NO_DEADLINE {
                woken.await;
                continue;
            }
            let sleep_ms = u64::try_from(wakes_at_ms - self.clock.now().monotonic_ms).unwrap_or(0);
            // The shards are checked again after a wake-up and after a timeout.
            let _ = tokio::time::timeout(Duration::from_millis(sleep_ms), woken).await;
        }
    }

    /// Handles everything that is due in any shard: one round of [`CoordinatorRuntime::run_timers`], for callers with a
    /// clock of their own.
    pub fn run_due(&self) {
        for partition in self.partitions() {
            self.run_due_in(partition);
        }
    }

    /// Handles what is due in one shard. An operation on it may wait for a disk that does not answer; the other shards do
    /// not wait for that.
    fn run_due_in(&self, partition: PartitionIndex) {
        let Some(slot) = self.slot(partition) else { return };
        let now = self.clock.now();
        let Some(mut locked) = slot.try_lock() else {
            self.wakes_at_ms.fetch_min(now.monotonic_ms + BUSY_RETRY_MS, Ordering::SeqCst);
            return;
        };
        if let Slot::Loading(loading) = &mut *locked {
            let Some(due_ms) = loading.retry_at_ms() else { return };
            if due_ms > now.monotonic_ms {
                self.wakes_at_ms.fetch_min(due_ms, Ordering::SeqCst);
                return;
            }
            let leader_epoch = loading.leader_epoch;
            loading.retried();
            drop(locked);
            return self.log.request_load(partition, leader_epoch);
        }
        let Ok(mut locked) = self.unless_cut_off(locked, now, partition) else { return };
        let Some(due_ms) = locked.active().ok().and_then(|shard| shard.core.next_deadline_ms()) else { return };
        if due_ms <= now.monotonic_ms {
            // The operation itself handles what is due, and logs failed writes.
            let _ = self.run_locked(locked, now, partition, None, |_, _, _| ());
        } else {
            // Not `wake_timers_by`: a task that wakes itself never sleeps.
            self.wakes_at_ms.fetch_min(due_ms, Ordering::SeqCst);
        }
    }

    /// Makes the task wake by `due_ms` at the latest.
    pub(super) fn wake_timers_by(&self, due_ms: Option<i64>) {
        let Some(due_ms) = due_ms else { return };
        if due_ms < self.wakes_at_ms.load(Ordering::Relaxed)
            && due_ms < self.wakes_at_ms.fetch_min(due_ms, Ordering::SeqCst)
        {
            self.wake.notify_one();
        }
    }
}
