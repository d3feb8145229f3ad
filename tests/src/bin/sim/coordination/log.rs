//! The partition of an internal topic as its coordinator sees it: the counterpart of the broker's
//! `partition_log`, over a simulated replica.
//!
//! The replica belongs to its broker. The broker reports the replica's state here before it calls the coordinator, and
//! takes the appended records afterwards. `append`, `is_replicated` and `on_replicated` answer as their namesakes in
//! `weir_broker::coordinators::partition_log` do.

use std::sync::Mutex;

use bytes::BytesMut;
use weir_broker::partition::decide::LocalLog;
use weir_coordinator::{CoordinatorLog, LogRecord, ReplicatedCallback};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};

use super::records::{MAX_BATCH_BYTES, Records};
use crate::model_log::Entry;
use crate::planted::Bug;
use crate::replica::{Outbox, Replica};

/// State of the replica, as far as the coordinator may know it.
#[derive(Clone, Copy, Debug, Default)]
struct ReplicaState {
    /// The epoch in which it leads, if it does.
    leads: Option<LeaderEpoch>,
    log_end: Offset,
    high_watermark: Offset,
    is_under_min_isr: bool,
}

struct Waiting {
    leader_epoch: LeaderEpoch,
    end: Offset,
    callback: ReplicatedCallback,
}

#[derive(Default)]
struct State {
    replica_state: ReplicaState,
    appended: Vec<Entry>,
    waiting: Vec<Waiting>,
    load_requested: Option<LeaderEpoch>,
    says_all_is_replicated: bool,
}

pub(crate) struct ReplicaLog<R> {
    records: Records<R>,
    bug: Option<Bug>,
    state: Mutex<State>,
}

impl<R> ReplicaLog<R> {
    pub(crate) fn new(records: Records<R>, bug: Option<Bug>) -> Self {
        Self { records, bug, state: Mutex::default() }
    }

    fn state(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().expect("nobody panics holding it")
    }

    /// Notes the state of the replica.
    pub(crate) fn see(&self, replica: &Replica) {
        let is_under_min_isr = replica.is_under_min_isr();
        let (log_end, high_watermark) = (replica.log.log_end_offset(), replica.log.high_watermark());
        self.state().replica_state = ReplicaState { leads: replica.leads(), log_end, high_watermark, is_under_min_isr };
    }

    /// Makes every record count as replicated, for planted bugs.
    pub(crate) fn say_all_is_replicated(&self, yes: bool) {
        self.state().says_all_is_replicated = yes;
    }

    /// Whether nothing was appended or asked for, and nothing waits.
    pub(crate) fn is_idle(&self) -> bool {
        let state = self.state();
        state.appended.is_empty() && state.waiting.is_empty() && state.load_requested.is_none()
    }

    /// Whether the replica lacks records that the coordinator has written.
    pub(crate) fn has_appended(&self) -> bool {
        !self.state().appended.is_empty()
    }

    /// Appends the records that the coordinator has written, and tells it which waits for replicas are over.
    pub(crate) fn settle(&self, partition: usize, replica: &mut Replica, now_ms: i64, out: &mut Outbox) {
        loop {
            let appended = std::mem::take(&mut self.state().appended);
            replica.append(partition, &appended, now_ms, out);
            self.see(replica);
            let done = self.take_done();
            if done.is_empty() && appended.is_empty() {
                break;
            }
            done.into_iter().for_each(|(callback, outcome)| callback(outcome));
        }
    }

    pub(crate) fn take_load_request(&self) -> Option<LeaderEpoch> {
        self.state().load_requested.take()
    }

    /// Takes the callbacks whose wait is over, each with its outcome.
    fn take_done(&self) -> Vec<(ReplicatedCallback, Result<(), ErrorCode>)> {
        let mut state = self.state();
        if state.waiting.is_empty() {
            return Vec::new();
        }
        let replica_state = state.replica_state;
        let is_done = |waiting: &Waiting| {
            waiting.leader_epoch_is_over(replica_state) || replica_state.high_watermark >= waiting.end
        };
        let (done, waiting): (Vec<_>, Vec<_>) = std::mem::take(&mut state.waiting).into_iter().partition(is_done);
        state.waiting = waiting;
        let end = |waiting: Waiting| {
            let outcome = waiting.outcome(replica_state);
            (waiting.callback, outcome)
        };
        done.into_iter().map(end).collect()
    }
}

impl Waiting {
    fn leader_epoch_is_over(&self, replica_state: ReplicaState) -> bool {
        replica_state.leads != Some(self.leader_epoch)
    }

    fn outcome(&self, replica_state: ReplicaState) -> Result<(), ErrorCode> {
        if self.leader_epoch_is_over(replica_state) {
            Err(ErrorCode::NotLeaderOrFollower)
        } else if replica_state.is_under_min_isr {
            Err(ErrorCode::NotEnoughReplicasAfterAppend)
        } else {
            Ok(())
        }
    }
}

impl<R: LogRecord + Sync> CoordinatorLog for ReplicaLog<R> {
    fn partition_count(&self) -> usize {
        1
    }

    fn append(&self, _: PartitionIndex, leader_epoch: LeaderEpoch, batch: BytesMut) -> Result<Offset, ErrorCode> {
        let mut state = self.state();
        if state.replica_state.leads != Some(leader_epoch) {
            // `NotLeaderOrFollower` would make the coordinator release its groups, so a planted bug hides it.
            let is_hidden = self.bug == Some(Bug::AnswerWhenDeposed);
            return Err(if is_hidden { ErrorCode::NotEnoughReplicas } else { ErrorCode::NotLeaderOrFollower });
        }
        if state.replica_state.is_under_min_isr {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let first = state.replica_state.log_end;
        let numbers = self.records.keep(batch.freeze());
        state.replica_state.log_end = first + numbers.len() as i64;
        state.appended.extend(numbers.into_iter().enumerate().map(|(place, value)| Entry {
            epoch: leader_epoch,
            value,
            continues_batch: place > 0,
        }));
        Ok(first)
    }

    fn max_batch_bytes(&self, _: PartitionIndex) -> Result<usize, ErrorCode> {
        Ok(MAX_BATCH_BYTES)
    }

    fn is_replicated(&self, _: PartitionIndex, leader_epoch: LeaderEpoch, end: Offset) -> bool {
        let state = self.state();
        let leads = state.replica_state.leads == Some(leader_epoch) || self.bug == Some(Bug::AnswerWhenDeposed);
        state.says_all_is_replicated || leads && state.replica_state.high_watermark >= end
    }

    fn on_replicated(&self, _: PartitionIndex, leader_epoch: LeaderEpoch, end: Offset, callback: ReplicatedCallback) {
        self.state().waiting.push(Waiting { leader_epoch, end, callback });
    }

    /// Always false: the simulation has no leaders that lead and are not heard.
    fn is_cut_off(&self, _: PartitionIndex) -> bool {
        false
    }

    fn request_load(&self, _: PartitionIndex, leader_epoch: LeaderEpoch) {
        self.state().load_requested = Some(leader_epoch);
    }
}
