//! Handling of a coordinator that is cut off: its broker runs and believes that it leads, but reaches no other node,
//! and another broker may lead by now.
//!
//! All clients are told to look for their coordinator, including those whose requests are parked: answered heartbeats,
//! for instance, would keep a consumer at a broker that cannot serve it. The shard is dropped, so none of its timers
//! expires meanwhile. If it turns out that this broker still leads, it reads the log again.

use parking_lot::MutexGuard;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;

use super::CoordinatorRuntime;
use super::slot::Slot;
use crate::CoordinatorShard;
use crate::clock::Now;

impl<S: CoordinatorShard> CoordinatorRuntime<S> {
    /// Checks every partition. Requests that wait at a partition that is cut off are refused, and a partition that is
    /// no longer cut off is loaded again. Never waits for an append: a busy partition is checked the next time.
    pub fn check_cut_off(&self) {
        let now = self.clock.now();
        for partition in self.partitions() {
            if let Some(locked) = self.slot(partition).and_then(|slot| slot.try_lock()) {
                // The check itself does what is needed; there is no client to answer.
                drop(self.unless_cut_off(locked, now, partition));
            }
        }
    }

    /// The slot, or the error for clients while it is cut off or has just ceased to be.
    pub(super) fn unless_cut_off<'a>(
        &self,
        locked: MutexGuard<'a, Slot<S>>,
        now: Now,
        partition: PartitionIndex,
    ) -> Result<MutexGuard<'a, Slot<S>>, ErrorCode> {
        let is_cut_off = !matches!(*locked, Slot::Absent) && self.log.is_cut_off(partition);
        match &*locked {
            Slot::Active(shard) if is_cut_off => {
                let leader_epoch = shard.leader_epoch;
                Slot::replace(locked, Slot::CutOff { leader_epoch }, now);
                Err(ErrorCode::NotCoordinator)
            }
            _ if is_cut_off => Err(ErrorCode::NotCoordinator),
            Slot::CutOff { leader_epoch } => {
                let leader_epoch = *leader_epoch;
                self.load_again(locked, now, partition, leader_epoch);
                Err(ErrorCode::CoordinatorLoadInProgress)
            }
            _ => Ok(locked),
        }
    }
}
