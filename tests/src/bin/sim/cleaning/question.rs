//! The question of a broker, before it removes tombstones and markers: how far were the other replicas cleaned?

use std::sync::Arc;

use weir_broker::partition::decide::{CleanedReplica, cleaned_by_all};
use weir_controller::image::PartitionRegistration;
use weir_protocol::ids::{BrokerId, Offset};

/// A question and its answers. They are read in any order, late, or not at all.
pub(super) struct Question {
    me: BrokerId,
    /// The partition's registration by which the others were asked.
    asked: Arc<PartitionRegistration>,
    /// The brokers whose answers are still to come.
    pub(super) waiting: Vec<BrokerId>,
    pub(super) answers: Vec<CleanedReplica>,
}

impl Question {
    pub(super) fn new(me: BrokerId, asked: Arc<PartitionRegistration>) -> Self {
        let waiting = asked.replicas.iter().copied().filter(|replica| *replica != me).collect();
        Self { me, asked, waiting, answers: Vec::new() }
    }

    /// The offset up to which all others were cleaned, as the broker decides it once its metadata holds `known`.
    pub(super) fn outcome(&self, known: &PartitionRegistration) -> Result<Offset, String> {
        cleaned_by_all(self.me, &self.asked, known, &self.answers)
    }
}
