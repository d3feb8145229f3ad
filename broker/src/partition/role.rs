//! Takes the roles that the metadata gives this broker for a partition. [`TakenRole`](crate::partition::decide::TakenRole)
//! decides which role that is; this file waits for appends, and tells those who depend on the role.

use std::sync::Arc;
use std::time::Duration;

use weir_controller::image::{MetadataImage, PartitionRegistration};
use weir_protocol::ids::Offset;

use super::tenure::Tenure;
use super::{Partition, PartitionError};
use crate::partition::decide::{LeaderSettings, Role, RoleChange, RollCall};

impl Partition {
    /// Takes the role that new metadata about this partition, or about the brokers that replicate it, gives this
    /// broker. Waits for running appends, but no longer than `patience`, because an append to a disk that does not
    /// answer does not end. Returns `None` if that was too short.
    ///
    /// A registration that is older than the known one does not change the leader, so code that acts on the change uses
    /// [`Self::registration`].
    pub fn take_role(
        self: &Arc<Self>,
        registration: Arc<PartitionRegistration>,
        image: &MetadataImage,
        patience: Duration,
    ) -> Option<RoleChange> {
        let mut ends_hold = false;
        let change = self.replica.change_tenure(patience, |tenure| {
            ends_hold = tenure.hand_over().is_some_and(|it| it.has_ended(registration.leader_epoch));
            if tenure.registration().leader_epoch < registration.leader_epoch {
                self.local.recent_markers.on_leader_change(self.key());
            }
            if tenure.registration().leader != registration.leader && registration.replicas.len() > 1 {
                self.continuations.on_new_route(self.local.now_ms());
            }
            let holder = self.local.role_holder(image, self.is_gone());
            let change = tenure.take(registration, holder, self.committed_end(tenure));
            if let Some(log) = self.opened_log().filter(|_| change != RoleChange::None) {
                self.compare_with_bucket(tenure.role(), &log);
            }
            change
        })?;
        if let Some(log) = self.opened_log() {
            self.report_directory(&log);
        }
        self.refresh_leadership(image);
        self.local.transaction_news().notify_one();
        if change.ends_role() || ends_hold {
            // Waiting requests find the new role.
            self.wake_all();
        }
        Some(change)
    }

    /// The end of the records that a leader may acknowledge.
    fn committed_end(&self, tenure: &Tenure) -> Offset {
        let Some(log) = self.opened_log() else { return Offset::NONE };
        let high_watermark = log.high_watermark();
        if self.lacks_flush(tenure, &log, high_watermark) { log.flushed_offset() } else { high_watermark }
    }

    /// The role since the partition was created, and the registration it follows from.
    pub(crate) fn first_role(&self) -> (RoleChange, Arc<PartitionRegistration>) {
        self.replica.with_tenure(|tenure| (tenure.taken().since_idle(), tenure.registration().clone()))
    }

    /// Ends the role of a replica that is no longer here, and wakes the requests that wait on it. Returns false if
    /// running appends last longer than `patience`.
    pub(crate) fn leave(&self, patience: Duration) -> bool {
        let left = self.replica.change_tenure(patience, |tenure| tenure.end(self.committed_end(tenure))).is_some();
        self.wake_all();
        left
    }

    /// Opens the log, and creates the leader state if the role needs it.
    pub(crate) fn open(self: &Arc<Self>) -> Result<(), PartitionError> {
        let held = self.hold()?;
        if let Some(state) = held.leader_state() {
            let high_watermark = state.lock().high_watermark();
            self.advance_high_watermark(held.log(), Some(high_watermark));
        }
        drop(held);
        self.flush_if_alone();
        Ok(())
    }

    /// Updates the leader state from the current metadata and topic settings, and creates it if the log is open.
    pub(crate) fn refresh_leadership(self: &Arc<Self>, image: &MetadataImage) {
        let Some(held) = self.hold_opened() else { return };
        let (mut is_pending, mut has_called_roll) = (false, false);
        let high_watermark = match held.leader_state() {
            Some(state) => {
                let mut state = state.lock();
                let (registration, min_insync) = (held.tenure().registration(), self.leader_settings().min_insync);
                state.refresh(registration, image, min_insync, self.local.now_ms());
                is_pending = state.proposal().is_some();
                has_called_roll = state.roll_call() != RollCall::NONE;
                Some(state.high_watermark())
            }
            None => (held.tenure().role() == Role::Sole).then(|| self.sole_high_watermark(held.log())),
        };
        self.advance_high_watermark(held.log(), high_watermark);
        drop(held);
        self.flush_if_alone();
        if has_called_roll {
            // The follower that it waits for may have left the ISR.
            self.local.committed().notify(&self.key());
        }
        if is_pending {
            self.local.request_isr_change(self.clone());
        }
    }

    pub(super) fn leader_settings(&self) -> LeaderSettings {
        LeaderSettings { min_insync: self.topic.config.load().min_insync_replicas, max_lag_ms: self.local.max_lag_ms }
    }
}
