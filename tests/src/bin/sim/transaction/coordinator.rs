//! The real transaction coordinator of a broker, and a simulation of the threads that the broker runs beside it.
//!
//! A change of leadership reaches the coordinator with the next tick, and it reads its log a tick later. Its own limits on
//! waiting are in real time, which does not pass here: a request that has waited too long is dropped instead.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::{Bytes, BytesMut};
use tokio::sync::mpsc::UnboundedReceiver;
use weir_coordinator::Pending;
use weir_coordinator::transaction::shard::{Decision, End, Init, TransactionConfig};
use weir_coordinator::transaction::{Decided, Partitions, TransactionCoordinator, TransactionRecord, TransactionState};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, PartitionIndex};

use super::finisher::Finisher;
use super::ledger::Ledger;
use super::node::Surroundings;
use super::wire::{Answer, Call, Request};
use super::{IDS, TIMEOUT_MS};
use crate::coordination::clock::MachineClock;
use crate::coordination::log::ReplicaLog;
use crate::planted::Bug;
use crate::replica::Replica;
use crate::topics::{COORDINATOR_PARTITION, PARTITIONS};

/// The only partition of `__transaction_state`.
const PARTITION: PartitionIndex = PartitionIndex(0);
/// How long a request waits for markers and replicas.
const PATIENCE_MS: i64 = 2_000;
/// An id expires only where the clocks of two coordinators differ by much.
const CONFIG: TransactionConfig =
    TransactionConfig { max_timeout_ms: TIMEOUT_MS, id_expiration_ms: 5_400_000, expiration_interval_ms: 150 };

pub(super) struct Coordinator {
    real: Arc<TransactionCoordinator>,
    decisions: UnboundedReceiver<Decided>,
    log: Arc<ReplicaLog<TransactionRecord>>,
    pub(super) clock: MachineClock,
    ledger: Ledger,
    bug: Option<Bug>,
    /// The leader epoch that the coordinator's threads know of.
    leads: Option<LeaderEpoch>,
    /// The epoch whose log is to be read.
    to_load: Option<LeaderEpoch>,
    /// The requests under way, each with the time until which it waits.
    pending: Vec<(Call, i64, Pending<Answer>)>,
    finishers: Vec<Finisher>,
}

impl Coordinator {
    pub(super) fn new(ledger: Ledger, bug: Option<Bug>) -> Self {
        let (log, clock) = (Arc::new(ReplicaLog::new(ledger.states.clone(), bug)), MachineClock::default());
        let (real, decisions) = TransactionCoordinator::new(CONFIG, log.clone(), clock.clone());
        let (real, pending, finishers) = (Arc::new(real), Vec::new(), Vec::new());
        Self { real, decisions, log, clock, ledger, bug, leads: None, to_load: None, pending, finishers }
    }

    fn enter(&self, at: &Surroundings<'_>) {
        self.clock.advance_to(at.now_ms);
        self.log.see(&at.replicas[COORDINATOR_PARTITION]);
    }

    /// Does the work that other threads have had since the last tick, and everything that is due.
    pub(super) fn on_tick(&mut self, at: &Surroundings<'_>) {
        self.enter(at);
        let (replica, runtime) = (&at.replicas[COORDINATOR_PARTITION], self.real.runtime());
        match (self.to_load.take(), replica.leads()) {
            (Some(_), Some(epoch)) if runtime.begin_load(PARTITION, epoch) => {
                runtime.load(PARTITION, epoch, [Ok::<_, Infallible>(self.read(replica))]).expect("it can be read");
            }
            (Some(epoch), None) => runtime.unload(PARTITION, epoch),
            _ => {}
        }
        match (std::mem::replace(&mut self.leads, replica.leads()), self.leads) {
            (before, Some(epoch)) if before != Some(epoch) && runtime.begin_load(PARTITION, epoch) => {
                self.to_load = Some(epoch);
            }
            (Some(epoch), None) => runtime.unload(PARTITION, epoch),
            _ => {}
        }
        if self.bug != Some(Bug::IgnoreTimeouts) {
            runtime.run_due();
        }
    }

    /// The whole log, as batches.
    fn read(&self, replica: &Replica) -> Bytes {
        let mut chunk = BytesMut::new();
        for (offset, entry) in (0..).zip(replica.log.entries()) {
            let stored = self.ledger.states.get(entry.value);
            let is_of_init =
                matches!(&stored.record, TransactionRecord::State(_, Some(it)) if it.state == TransactionState::Empty);
            if !(is_of_init && self.bug == Some(Bug::ReuseEpoch)) {
                stored.put_at(offset, &mut chunk);
            }
        }
        chunk.freeze()
    }

    pub(super) fn ask(&mut self, call: Call, at: &mut Surroundings<'_>) {
        self.enter(at);
        let mut pending: Pending<Answer> = Box::pin(hand_over(self.real.clone(), self.ledger.clone(), call));
        self.log.say_all_is_replicated(
            self.bug == Some(Bug::AnswerEndOnAppend) && matches!(call.request, Request::End { .. }),
        );
        match poll(&mut pending) {
            Some(answer) => at.out.push(call.answered(answer)),
            None => self.pending.push((call, at.now_ms + PATIENCE_MS, pending)),
        }
        self.log.say_all_is_replicated(false);
    }

    /// Takes a partition's answer to a marker.
    pub(super) fn on_answer(&mut self, call: Call, answer: Answer) {
        if Decision::is_marked(answer.err().unwrap_or(ErrorCode::None)) || self.bug == Some(Bug::LoseMarker) {
            let finisher = self.finishers.iter_mut().find(|finisher| finisher.number == call.number);
            finisher.into_iter().for_each(|finisher| finisher.on_marked(call.request));
        }
    }

    /// Appends the records that the coordinator has written, and lets everything go on that waits.
    pub(super) fn settle(&mut self, at: &mut Surroundings<'_>) {
        if self.log.is_idle() && self.pending.is_empty() && self.finishers.is_empty() && self.decisions.is_empty() {
            return;
        }
        self.enter(at);
        loop {
            self.log.settle(COORDINATOR_PARTITION, &mut at.replicas[COORDINATOR_PARTITION], at.now_ms, at.out);
            self.take_decisions(&at.replicas[COORDINATOR_PARTITION]);
            self.finishers.retain_mut(|finisher| finisher.go_on(&self.real, &self.ledger, at));
            self.pending.retain_mut(|(call, until_ms, pending)| {
                at.now_ms < *until_ms && poll(pending).map(|answer| at.out.push(call.answered(answer))).is_none()
            });
            if !self.log.has_appended() {
                break;
            }
        }
        self.to_load = self.log.take_load_request().or(self.to_load);
    }

    fn take_decisions(&mut self, replica: &Replica) {
        let mut decided: Vec<_> = std::iter::from_fn(|| self.decisions.try_recv().ok()).collect();
        // A load finds them in the order of a hash table.
        decided.sort_by(|one, other| one.0.id.cmp(&other.0.id));
        for (decision, epoch) in decided {
            let is_its = |value: &u64| matches!(&self.ledger.states.get(*value).record, TransactionRecord::State(id, _) if *id == decision.id);
            let record = replica.log.entries().iter().rev().map(|entry| entry.value).find(is_its);
            let marker = decision.marker(epoch);
            let mut finisher = Finisher::new(self.ledger.number(), decision, record.expect("it is in the log"), marker);
            finisher.is_confirmed = self.bug == Some(Bug::MarkBeforeReplication);
            self.finishers.push(finisher);
        }
    }
}

/// The output of a future, if it is ready.
pub(super) fn poll<T>(pending: &mut Pending<T>) -> Option<T> {
    match pending.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}

async fn hand_over(coordinator: Arc<TransactionCoordinator>, ids: Ledger, call: Call) -> Answer {
    let id = IDS[call.id];
    let only = |it: usize| Partitions::from_iter([(PARTITIONS[it].topic.name, PARTITIONS[it].index)]);
    match call.request {
        Request::Init { current, .. } => {
            coordinator.init(&ids, Init { id, timeout_ms: TIMEOUT_MS, current, client: "producer" }).await.map(Some)
        }
        Request::Add { producer, partition, version } => {
            coordinator.add(&ids, (id, producer), &only(partition), version, None).await.map(|()| None)
        }
        Request::Verify { producer, partition } => {
            let missing = coordinator.verify(&ids, (id, producer), &only(partition)).await?;
            if missing.is_empty() { Ok(None) } else { Err(ErrorCode::TransactionAbortable) }
        }
        Request::End { producer, committed, version, .. } => {
            coordinator.end(&ids, End { id, producer, committed, version }, None).await.map(Some)
        }
        Request::Produce { .. } | Request::Marker { .. } => Err(ErrorCode::InvalidRequest),
    }
}
