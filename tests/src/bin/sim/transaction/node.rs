//! The part of a simulated broker that transactions add. It ends with the broker's process.

use weir_controller::image::MetadataImage;
use weir_protocol::ids::BrokerId;
use weir_storage::log::Log;

use super::coordinator::Coordinator;
use super::leader::Leader;
use super::ledger::Ledger;
use super::wire::{Call, Request};
use crate::message::{Address, Message};
use crate::planted::Bug;
use crate::replica::{Outbox, Replica};
use crate::topics::{COORDINATOR_PARTITION, PARTITIONS};

/// The rest of the broker, during one step.
pub(crate) struct Surroundings<'a> {
    pub(crate) id: BrokerId,
    pub(crate) now_ms: i64,
    pub(crate) image: &'a MetadataImage,
    pub(crate) replicas: &'a mut [Replica],
    /// For each replica, whether its disk answers.
    pub(crate) answers: [bool; PARTITIONS.len()],
    pub(crate) out: &'a mut Outbox,
}

impl Surroundings<'_> {
    /// Sends a request to the leader that this broker's metadata name, if there is one.
    pub(super) fn send(&mut self, number: u64, id: usize, request: Request) {
        let call = Call { from: Address::Broker(self.id), number, id, request };
        let partition = PARTITIONS[call.partition()];
        if let Some(known) = self.image.partition(partition.topic.id, partition.index).filter(|it| it.has_leader()) {
            self.out.push((Address::Broker(known.leader), Message::AskTransactions(call)));
        }
    }
}

pub(crate) struct Transactions {
    ledger: Ledger,
    bug: Option<Bug>,
    coordinator: Coordinator,
    leader: Leader,
}

impl Transactions {
    pub(crate) fn new(ledger: Ledger, bug: Option<Bug>) -> Self {
        Self {
            coordinator: Coordinator::new(ledger.clone(), bug),
            leader: Leader::new(ledger.clone(), bug),
            ledger,
            bug,
        }
    }

    pub(crate) fn restart(&mut self) {
        *self = Self::new(self.ledger.clone(), self.bug);
    }

    pub(crate) fn set_time_of_day(&self, by_ms: i64) {
        self.coordinator.clock.set_time_of_day(by_ms);
    }

    /// The real log with the batches of this replica.
    pub(super) fn log(&mut self, partition: usize, replica: &Replica) -> &Log {
        self.leader.log(partition, replica)
    }

    pub(crate) fn on_tick(&mut self, at: &mut Surroundings<'_>) {
        if at.answers[COORDINATOR_PARTITION] {
            self.coordinator.on_tick(at);
        }
        self.settle(at);
    }

    pub(crate) fn on_message(&mut self, message: &Message, at: &mut Surroundings<'_>) {
        match *message {
            Message::AskTransactions(call) if call.partition() == COORDINATOR_PARTITION => {
                self.coordinator.ask(call, at)
            }
            Message::AskTransactions(call) => self.leader.ask(call, at),
            Message::TransactionAnswered { call, answer } => match call.request {
                Request::Marker { .. } => self.coordinator.on_answer(call, answer),
                Request::Add { partition, .. } | Request::Verify { partition, .. } if at.answers[partition] => {
                    self.leader.on_answer(call.number, answer, at);
                }
                _ => {}
            },
            _ => {}
        }
    }

    /// Lets everything go on that waits.
    pub(crate) fn settle(&mut self, at: &mut Surroundings<'_>) {
        if at.answers[COORDINATOR_PARTITION] {
            self.coordinator.settle(at);
        }
        self.leader.settle(at);
    }
}
