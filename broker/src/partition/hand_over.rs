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
use crate::partition::decide::hand_over::{Gate, HandOver, Stage, Unfinished, Write};

/// The counters behind [`Unfinished`].
#[derive(Debug, Default)]
pub(super) struct Counters {
    relayed: AtomicU32,
    to_be_rejected: AtomicU32,
}

/// Counts a request among the [`Unfinished`] ones of a partition, until it is dropped.
#[derive(Debug)]
pub(crate) struct Counted {
    partition: Arc<Partition>,
    counter: fn(&Counters) -> &AtomicU32,
}

impl Drop for Counted {
    fn drop(&mut self) {
        (self.counter)(&self.partition.unfinished).fetch_sub(1, Ordering::Release);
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
        // The held writes, and the followers of a relayed partition, which get the rest of the log directly.
        self.wake_all();
        taken.is_some()
    }

    /// Whether a step that was taken is done.
    pub(crate) fn is_hand_over_step_done(&self, step: Step) -> bool {
        let is_done = |tenure: &Tenure| {
            let unfinished = Unfinished {
                relayed: self.unfinished.relayed.load(Ordering::Acquire),
                to_be_rejected: self.unfinished.to_be_rejected.load(Ordering::Acquire),
            };
            let leader = tenure.known_leader_state().map(|state| state.lock());
            tenure.hand_over().is_none_or(|it| it.is_done(step, unfinished, leader.as_deref()))
        };
        self.replica.try_with_tenure(is_done).unwrap_or(false)
    }

    /// Whether a hand-over of this replica is under way.
    pub(crate) fn is_in_hand_over(&self) -> bool {
        self.replica.with_tenure(|tenure| {
            tenure.hand_over().is_some_and(|it| it.lasts(tenure.registration().leader_epoch, self.local.now_ms()))
        })
    }

    /// Counts a request that is about to be forwarded or uploaded. The caller asks [`Self::gate`] afterwards: so a step
    /// either finds the request counted, or holds it.
    pub(crate) fn count_relayed(self: &Arc<Self>) -> Counted {
        self.count(|counters| &counters.relayed)
    }

    fn count(self: &Arc<Self>, counter: fn(&Counters) -> &AtomicU32) -> Counted {
        counter(&self.unfinished).fetch_add(1, Ordering::AcqRel);
        Counted { partition: Arc::clone(self), counter }
    }

    /// The treatment of a client's batch.
    pub(crate) fn gate(&self, write: Write) -> Gate {
        self.replica.with_tenure(|tenure| self.gate_in(tenure, write))
    }

    /// Fails unless a client's `batch` may be appended now.
    #[cold]
    pub(super) fn pass_gate(&self, tenure: &Tenure, batch: &[u8]) -> Result<(), PartitionError> {
        match self.gate_in(tenure, Write::new(batch, Stage::Append)) {
            Gate::Open => Ok(()),
            Gate::Held { .. } => Err(PartitionError::in_hand_over()),
            Gate::Closed => Err(ErrorCode::NotLeaderOrFollower.into()),
        }
    }

    fn gate_in(&self, tenure: &Tenure, write: Write) -> Gate {
        let gate = |it: &HandOver| it.gate(write, tenure.registration().leader_epoch, self.local.now_ms());
        tenure.hand_over().map_or(Gate::Open, gate)
    }

    /// Waits while `write` is held. The caller keeps the result until it has rejected the batch, or passed it on.
    pub(crate) async fn while_held(self: &Arc<Self>, write: Write) -> Result<Option<Counted>, PartitionError> {
        let mut watch = self.local.committed().watch([self.key()], None);
        let mut counted = None;
        while let Gate::Held { until_ms, is_to_be_rejected } = self.gate(write) {
            if is_to_be_rejected {
                counted.get_or_insert_with(|| self.count(|counters| &counters.to_be_rejected));
            }
            let left_ms = (until_ms - self.local.now_ms()).max(1);
            watch.set_deadline(Instant::now() + Duration::from_millis(left_ms.unsigned_abs()));
            if matches!(watch.wake().await, Wake::Closed | Wake::Full) {
                return Err(ErrorCode::NotLeaderOrFollower.into());
            }
        }
        Ok(counted)
    }
}
