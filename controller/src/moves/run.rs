//! Decides the order of planned moves.

use std::collections::{BTreeMap, VecDeque};

use weir_protocol::ids::TopicPartition;

use super::throttle::{Throttle, ThrottleChange};
use crate::balance::PlannedMove;

/// Moves that are being carried out.
#[derive(Debug)]
pub struct MoveRun {
    waiting: VecDeque<PlannedMove>,
    under_way: BTreeMap<TopicPartition, PlannedMove>,
    max_under_way: usize,
    throttle: Throttle,
    /// The rate of the throttle, until the first step sets it.
    unset_bytes_per_s: Option<u64>,
    total: Progress,
    moved: Progress,
    is_planned: bool,
}

/// Something to do for a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MoveStep {
    /// Set the throttle, in this order. If that fails, no move may begin.
    Throttle(Vec<ThrottleChange>),
    /// Elect the preferred leaders of partitions whose moves have ended. One that cannot lead yet is elected later, as
    /// after any outage.
    ElectPreferredLeaders(Vec<TopicPartition>),
    /// Request these reassignments, and report those that were accepted to [`MoveRun::on_started`].
    Reassign(Vec<PlannedMove>),
}

/// Partitions and copied bytes, of all moves or of those that have ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Number of partitions.
    pub partitions: usize,
    /// Bytes that their moves copy.
    pub bytes: u64,
}

impl MoveRun {
    /// Prepares moves, of which at most `max_under_way` are under way at once. With a rate, each broker sends and
    /// fetches at most that many bytes a second for all of them.
    pub fn new(moves: Vec<PlannedMove>, max_under_way: usize, throttle_bytes_per_s: Option<u64>) -> Self {
        Self {
            throttle: throttle_bytes_per_s.map_or_else(Throttle::default, |_| Throttle::of(&moves)),
            unset_bytes_per_s: throttle_bytes_per_s,
            total: Progress::of(&moves),
            moved: Progress::default(),
            max_under_way,
            under_way: BTreeMap::new(),
            waiting: moves.into(),
            is_planned: true,
        }
    }

    /// The same run, for replicas that an operator has chosen. The balancer leaves those where they are.
    pub fn pinning(self) -> Self {
        Self { is_planned: false, ..self }
    }

    /// Whether the planner has chosen the replicas.
    pub fn is_planned(&self) -> bool {
        self.is_planned
    }

    /// Returns the next steps, in order; none while there is nothing to do but wait.
    ///
    /// `is_moving` tells whether a partition is being reassigned, as of a time after the last steps were done.
    pub fn advance(&mut self, is_moving: impl Fn(&TopicPartition) -> bool) -> Vec<MoveStep> {
        let mut steps = Vec::new();
        if let Some(bytes_per_s) = self.unset_bytes_per_s.take() {
            steps.push(MoveStep::Throttle(self.throttle.set(bytes_per_s)));
        }
        let ended = self.under_way.extract_if(.., |partition, _| !is_moving(partition));
        let (partitions, moves): (Vec<_>, Vec<_>) = ended.unzip();
        if !partitions.is_empty() {
            let ended = Progress::of(&moves);
            self.moved.partitions += ended.partitions;
            self.moved.bytes += ended.bytes;
            steps.push(MoveStep::ElectPreferredLeaders(partitions));
        }
        let room = self.max_under_way.saturating_sub(self.under_way.len()).min(self.waiting.len());
        if room > 0 {
            steps.push(MoveStep::Reassign(self.waiting.drain(..room).collect()));
        }
        steps
    }

    /// Notes the moves that have begun. A move that was refused is not tried again.
    pub fn on_started(&mut self, moves: Vec<PlannedMove>) {
        self.under_way.extend(moves.into_iter().map(|it| (it.partition.clone(), it)));
    }

    /// Replaces the moves that have not begun, in a run without a throttle.
    pub fn replace_waiting(&mut self, moves: Vec<PlannedMove>) {
        self.waiting = moves.into();
    }

    /// Whether a move has yet to begin.
    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Whether the move of a partition has begun and not ended.
    pub fn is_under_way(&self, partition: &TopicPartition) -> bool {
        self.under_way.contains_key(partition)
    }

    /// Whether every move has ended or was refused.
    pub fn is_done(&self) -> bool {
        self.waiting.is_empty() && self.under_way.is_empty()
    }

    /// The throttle of the run; empty if it has none. It stays set until the caller removes it: once the run is done, or
    /// after a failure that ends it early.
    pub fn throttle(&self) -> &Throttle {
        &self.throttle
    }

    /// All moves, including refused ones.
    pub fn total(&self) -> Progress {
        self.total
    }

    /// The moves that have ended.
    pub fn moved(&self) -> Progress {
        self.moved
    }
}

impl Progress {
    fn of(moves: &[PlannedMove]) -> Self {
        Self { partitions: moves.len(), bytes: moves.iter().map(PlannedMove::copied_bytes).sum() }
    }
}
