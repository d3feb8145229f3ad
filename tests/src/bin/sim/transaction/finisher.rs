//! Brings the markers of one decision to its partitions: the counterpart of the broker's `finisher`, in simulated time.

use std::sync::Arc;

use weir_coordinator::transaction::TransactionCoordinator;
use weir_coordinator::transaction::shard::Decision;
use weir_coordinator::{Marker, Pending};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerEpoch;
use weir_protocol::marker_attempt::{AttemptNumber, MarkerAttempt};

use super::IDS;
use super::coordinator::poll;
use super::ledger::Ledger;
use super::node::Surroundings;
use super::wire::Request;
use crate::topics::PARTITIONS;

/// Time between two tries.
const RETRY_MS: i64 = 200;

pub(super) struct Finisher {
    /// The number of its requests.
    pub(super) number: u64,
    decision: Decision,
    /// The number of the decision's record.
    record: u64,
    marker: Marker,
    /// Whether the coordinator has said that the decision is replicated.
    pub(super) is_confirmed: bool,
    /// The partitions that lack their marker.
    left: Vec<usize>,
    /// The number of the last try. The earlier ones are given up, as in the broker, and their answers do not count.
    attempt: AttemptNumber,
    /// The call of the coordinator that is under way.
    step: Option<Pending<Result<(), ErrorCode>>>,
    /// Time of the next try; `None` if nothing has failed since the last success.
    retry_ms: Option<i64>,
}

impl Finisher {
    pub(super) fn new(number: u64, decision: Decision, record: u64, marker: Marker) -> Self {
        let is_named = |it: &usize| decision.partitions.contains(PARTITIONS[*it].topic.name, PARTITIONS[*it].index);
        let left = (0..PARTITIONS.len()).filter(is_named).collect();
        let attempt = AttemptNumber::NONE;
        Self { number, decision, record, marker, is_confirmed: false, left, attempt, step: None, retry_ms: None }
    }

    /// Notes that a partition has the marker of this request.
    pub(super) fn on_marked(&mut self, request: Request) {
        let Request::Marker { partition, marker, .. } = request else { return };
        if marker.attempt.is_some_and(|attempt| attempt.number != self.attempt) {
            return;
        }
        self.left.retain(|left| *left != partition);
        if self.left.is_empty() {
            self.retry_ms = None;
        }
    }

    /// Does what can be done now. Returns whether anything is left to do.
    pub(super) fn go_on(
        &mut self,
        coordinator: &Arc<TransactionCoordinator>,
        ledger: &Ledger,
        at: &mut Surroundings<'_>,
    ) -> bool {
        loop {
            if let Some(step) = &mut self.step {
                match poll(step) {
                    None => return true,
                    Some(Ok(())) if self.is_confirmed => return false,
                    Some(Ok(())) => (self.is_confirmed, self.retry_ms) = (true, None),
                    Some(Err(_)) => self.retry_ms = Some(at.now_ms + RETRY_MS),
                }
                self.step = None;
            }
            match self.retry_ms {
                Some(retry_ms) if at.now_ms < retry_ms => return true,
                Some(_) if !coordinator.awaits(&self.decision) => return false,
                _ => {}
            }
            let (coordinator, decision, ledger) = (coordinator.clone(), self.decision.clone(), ledger.clone());
            if !self.is_confirmed {
                self.step = Some(Box::pin(async move { coordinator.confirm(&decision).await }));
            } else if self.left.is_empty() {
                self.step = Some(Box::pin(async move { coordinator.complete(&ledger, &decision).await }));
            } else {
                let broker_epoch = at.image.broker(at.id).map_or(BrokerEpoch::NONE, |it| it.epoch);
                self.send(coordinator.next_attempt(broker_epoch), at);
            }
        }
    }

    fn send(&mut self, number: AttemptNumber, at: &mut Surroundings<'_>) {
        let id = IDS.iter().position(|id| *id == self.decision.id.as_str()).expect("an id of this world");
        for &partition in &self.left {
            let topic_id = PARTITIONS[partition].topic.id;
            let known = at.image.partition(topic_id, PARTITIONS[partition].index);
            let attempt = known.map(|known| MarkerAttempt { topic_id, leader_epoch: known.leader_epoch, number });
            let marker = Marker { attempt: attempt.filter(|_| !self.marker.raises_epoch), ..self.marker };
            at.send(self.number, id, Request::Marker { partition, marker, decision: self.record });
        }
        (self.attempt, self.retry_ms) = (number, Some(at.now_ms + RETRY_MS));
    }
}
