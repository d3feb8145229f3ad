//! Takes the steps of a hand-over with one replica, and holds its clients' writes: the shell around [`HandOver`].

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tokio::time::Instant;
use weir_controller::hand_over::{Notice, Step};
use weir_protocol::error_code::ErrorCode;

use super::purgatory::Wake;
use super::tenure::Tenure;
use super::{Partition, PartitionError};
use crate::partition::decide::hand_over::{HandOver, Stage};

/// Counts a request among those that a step waits for, until it is dropped.
#[derive(Debug)]
pub(crate) struct Counted {
    partition: Arc<Partition>,
    counter: fn(&Partition) -> &AtomicU32,
}

impl Drop for Counted {
    fn drop(&mut self) {
        let before = (self.counter)(&self.partition).fetch_sub(1, Ordering::Release);
        debug_assert!(before > 0, "a request is counted until it is dropped");
    }
}

impl Partition {
    /// Takes a step. Returns false, and does nothing, while an append runs: the caller must not wait for a disk.
    pub(crate) fn take_hand_over_step(&self, step: Step, notice: &Notice) -> bool {
        let taken = self.replica.change_tenure(Duration::ZERO, |tenure| {
            let leader = tenure.known_leader_state().map(|state| state.lock());
            let leader_epoch = tenure.registration().leader_epoch;
            let before = tenure.hand_over().copied();
            let after =
                HandOver::after_step(before, step, notice, leader_epoch, leader.as_deref(), self.local.now_ms());
            drop(leader);
            tenure.set_hand_over(after);
        });
        // The held writes, and the delayed followers, which get the rest of the log at once.
        self.wake_all();
        taken.is_some()
    }

    /// Whether a step that was taken is done.
    pub(crate) fn is_hand_over_step_done(&self, step: Step) -> bool {
        let is_done = |tenure: &Tenure| {
            let in_transit = self.in_transit.load(Ordering::Acquire);
            let leader = tenure.known_leader_state().map(|state| state.lock());
            self.lasting(tenure).is_none_or(|it| it.is_done(step, in_transit, leader.as_deref()))
        };
        self.replica.try_with_tenure(is_done).unwrap_or(false)
    }

    /// Whether a hand-over of this replica is under way.
    pub(crate) fn is_in_hand_over(&self) -> bool {
        self.replica.with_tenure(|tenure| self.lasting(tenure).is_some())
    }

    fn lasting<'t>(&self, tenure: &'t Tenure) -> Option<&'t HandOver> {
        tenure.hand_over().filter(|it| it.lasts(tenure.registration().leader_epoch, self.local.now_ms()))
    }

    /// Counts a request whose batch is about to leave for the leader's log; `None` if it is held.
    pub(crate) fn enter_transit(self: &Arc<Self>) -> Option<Counted> {
        // Counted first, so that a step either finds the request or holds it.
        let counted = self.count(|partition| &partition.in_transit);
        self.replica.with_tenure(|tenure| self.holds_until_ms(tenure, Stage::Transit)).is_none().then_some(counted)
    }

    fn count(self: &Arc<Self>, counter: fn(&Partition) -> &AtomicU32) -> Counted {
        counter(self).fetch_add(1, Ordering::AcqRel);
        Counted { partition: Arc::clone(self), counter }
    }

    #[inline]
    pub(super) fn holds_until_ms(&self, tenure: &Tenure, stage: Stage) -> Option<i64> {
        tenure.hand_over()?.holds_until_ms(stage, tenure.registration().leader_epoch, self.local.now_ms())
    }

    /// Waits while batches at this stage are held. The caller keeps the result until it has passed its batch on, or rejected it.
    pub(crate) async fn while_held(self: &Arc<Self>, stage: Stage) -> Result<Counted, PartitionError> {
        let counted = self.count(|partition| &partition.local.held_writes);
        let mut watch = self.local.committed().watch([self.key()], None);
        while let Some(until_ms) = self.replica.with_tenure(|tenure| self.holds_until_ms(tenure, stage)) {
            let left_ms = (until_ms - self.local.now_ms()).max(1);
            watch.set_deadline(Instant::now() + Duration::from_millis(left_ms.unsigned_abs()));
            if matches!(watch.wake().await, Wake::Closed | Wake::Full) {
                return Err(ErrorCode::NotLeaderOrFollower.into());
            }
        }
        Ok(counted)
    }
}
