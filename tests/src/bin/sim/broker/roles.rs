//! The roles of a simulated broker. The core of replication decides them, as it does in the broker.
//!
//! The broker's own thread for roles (`replication::control`) does not take every role at once, nor in order: a role waits
//! while its disk does not answer, and where the thread is behind, it may get to a change of the metadata after it has
//! acted on a newer one.

use std::sync::Arc;

use weir_broker::partition::decide::{
    FollowerState, LeaderSettings, LeaderState, LocalLog, LogAtElection, RoleChange, RoleHolder, TakenRole,
};
use weir_controller::decide::IsrMember;
use weir_controller::image::{MetadataImage, PartitionRegistration};
use weir_protocol::ids::{BrokerEpoch, PartitionEpoch};

use super::{Broker, MAX_LAG_MS};
use crate::model_log::ModelLog;
use crate::planted::Bug;
use crate::replica::{Outbox, Role, without_eligible};
use crate::topics::{COORDINATOR_PARTITION, PARTITIONS};

/// The number of past changes that a broker may get to again.
pub(crate) const PAST_CHANGES: usize = 64;

impl Broker {
    /// Takes the roles that the newest metadata gives.
    pub(super) fn take_roles(&mut self, now_ms: i64, out: &mut Outbox) {
        let image = Arc::clone(&self.image);
        for partition in 0..self.replicas.len() {
            self.take_role(partition, &image, now_ms, out);
        }
    }

    /// The thread that takes roles gets to the change that came `changes` before the newest, and is held up there.
    /// Nothing happens if that was before the broker registered.
    pub(crate) fn hold_up_roles(&mut self, changes: usize, now_ms: i64, for_ms: i64, out: &mut Outbox) {
        let image = self.past.iter().rev().nth(changes).filter(|image| self.is_registered(image));
        let Some(image) = image.cloned() else { return };
        for partition in 0..self.replicas.len() {
            self.take_role(partition, &image, now_ms, out);
            self.replicas[partition].is_role_late = true;
        }
        self.roles_wait_until_ms = now_ms + for_ms;
    }

    /// Takes the role that the metadata in `image` gives, or leaves it for later.
    pub(super) fn take_role(&mut self, partition: usize, image: &MetadataImage, now_ms: i64, out: &mut Outbox) {
        if now_ms < self.roles_wait_until_ms || !self.answers(partition, now_ms) {
            self.replicas[partition].is_role_late = true;
            return;
        }
        let name = PARTITIONS[partition];
        if let Some(registration) = image.partition(name.topic.id, name.index) {
            self.change_role(partition, registration, image, now_ms, out);
            self.note_role(partition);
        }
    }

    pub(super) fn note_role(&mut self, partition: usize) {
        if self.has_groups && partition == COORDINATOR_PARTITION {
            self.groups.note_role(&self.replicas[partition]);
        }
    }

    fn change_role(
        &mut self,
        partition: usize,
        registration: &Arc<PartitionRegistration>,
        image: &MetadataImage,
        now_ms: i64,
        out: &mut Outbox,
    ) {
        let registration = Arc::clone(registration);
        let member = self.member();
        let holder = RoleHolder::new(member, image, false);
        let replica = &mut self.replicas[partition];
        let (taken, change) = match &mut replica.taken {
            Some(taken) => {
                if self.bug == Some(Bug::TakeOlderRole) {
                    // No registration is older than this one.
                    Arc::make_mut(&mut taken.registration).partition_epoch = PartitionEpoch(i32::MIN);
                }
                taken.next(registration, holder)
            }
            None => {
                let first = TakenRole::new(registration, holder);
                let change = first.since_idle();
                (first, change)
            }
        };
        let has_replica = taken.registration.replicas.contains(&self.id);
        let is_replaced = matches!(replica.role, Role::Leader { .. }) && change.ends_role();
        if is_replaced && holder.is_registered && has_replica && self.bug == Some(Bug::KeepLeadingAfterEpoch) {
            return;
        }
        if holder.is_registered && !has_replica {
            // The partition has no replica here any more.
            replica.log = ModelLog::default();
        }
        let (registration, min_insync) = match self.bug {
            Some(Bug::CommitBelowMinIsr) => (Arc::new(without_eligible(&taken.registration)), 1),
            _ => (Arc::clone(&taken.registration), replica.min_insync),
        };
        replica.taken = Some(taken);
        match change {
            RoleChange::None => {
                if let Role::Leader { state, .. } = &mut replica.role {
                    let moved = state.refresh(&registration, image, min_insync, now_ms);
                    replica.advance(partition, moved, out);
                }
            }
            RoleChange::Leads | RoleChange::LeadsOn => {
                let fails_writes = change == RoleChange::Leads && self.bug == Some(Bug::FailWritesOfEarlierEpoch);
                let waiting = if fails_writes { Vec::new() } else { replica.take_waiting() };
                replica.drop_role(partition, out);
                let log_end = replica.log.log_end_offset();
                let log = LogAtElection { log_end, stored_end: log_end, high_watermark: replica.log.high_watermark() };
                let settings = LeaderSettings { min_insync, max_lag_ms: MAX_LAG_MS };
                let state = Box::new(LeaderState::new(member, &registration, log, settings, now_ms));
                let high_watermark = state.high_watermark();
                replica.role = Role::Leader { state, waiting, asked_ms: now_ms };
                replica.advance(partition, Some(high_watermark), out);
            }
            RoleChange::Follows => {
                replica.drop_role(partition, out);
                replica.role = Role::Follower { state: FollowerState::new(&registration), asked: None };
            }
            RoleChange::Idles => replica.drop_role(partition, out),
        }
    }

    /// Whether the metadata has the registration of this process.
    pub(super) fn is_registered(&self, image: &MetadataImage) -> bool {
        RoleHolder::new(self.member(), image, false).is_registered
    }

    /// This broker in its present epoch.
    fn member(&self) -> IsrMember {
        IsrMember { broker: self.id, broker_epoch: self.epoch().unwrap_or(BrokerEpoch::NONE) }
    }
}
