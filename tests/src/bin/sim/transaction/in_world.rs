//! The world's part of transactions: their start, the producers' requests, and the checks at the end.

use rand::RngExt;
use weir_coordinator::Producer;
use weir_coordinator::transaction::shard::LAST_EPOCH;
use weir_coordinator::transaction::{Partitions, Transaction, TransactionRecord, TransactionState, TransactionVersion};
use weir_protocol::ids::LeaderEpoch;
use weir_protocol::messages::StrBytes;

use super::ledger::Ledger;
use super::node::Transactions;
use super::producer::Producers;
use super::rules::{Rule, TransactionRules};
use super::wire::{Answer, Call, Request};
use super::{IDS, TIMEOUT_MS};
use crate::broker::Broker;
use crate::coordination::clock::WALL_MS;
use crate::message::{Address, Message};
use crate::model_log::Entry;
use crate::planted::Bug;
use crate::topics::COORDINATOR_PARTITION;
use crate::world::{Event, World};

const PRODUCER_TICK_MS: i64 = 20;
/// The most epochs that an id has left at the start, so that they run out in most seeds.
const MAX_EPOCHS_LEFT: i16 = 30;

impl World {
    /// Gives each broker a coordinator, whose log knows the transactional ids already, and starts the producers.
    pub(crate) fn begin_transactions(&mut self, bug: Option<Bug>) {
        let ledger = self.ledger.clone();
        let known = IDS.map(|id| {
            let epoch = LAST_EPOCH - self.random.random_range(0..MAX_EPOCHS_LEFT);
            Entry {
                epoch: LeaderEpoch(0),
                value: ledger.states.add(used_before(id, epoch, &ledger)),
                continues_batch: false,
            }
        });
        for machine in &mut self.machines {
            machine.broker.replicas[COORDINATOR_PARTITION].log.append(&known);
            machine.broker.transactions = Some(Box::new(Transactions::new(ledger.clone(), bug)));
        }
        self.checker.transactions = Some(TransactionRules::new(ledger, bug.and_then(Bug::transaction_rule)));
        self.producers = (0..IDS.len()).map(Producers::new).collect();
        self.schedule(1_500, Event::Producers);
    }

    pub(crate) fn run_producers(&mut self) {
        for id in 0..self.producers.len() {
            self.producers[id].on_tick(self.now_ms, &mut self.random, &self.ledger);
            self.send_requests(id);
        }
        self.schedule(PRODUCER_TICK_MS, Event::Producers);
    }

    pub(crate) fn answer_producer(&mut self, call: Call, answer: Answer) {
        self.producers[call.id].on_answer(self.now_ms, call.number, answer, &mut self.random);
        self.send_requests(call.id);
    }

    fn send_requests(&mut self, id: usize) {
        for call in self.producers[id].requests(self.now_ms, &mut self.random, &self.ledger) {
            let leader = self.leader_for_client(call.partition());
            self.send(call.from, Address::Broker(leader), Message::AskTransactions(call).into());
        }
    }

    /// Whether a request is dropped because the defence of version 1 against it is not simulated. Its transactions share
    /// an epoch, so only the order of connections rejects an EndTxn that comes after the answer to its repetition
    /// (KAFKA-17754). For the same reason a coordinator that has been replaced takes the transaction that it knows for
    /// the present one, unless its broker refuses because it is cut off. Version 2 is spared nothing.
    pub(crate) fn is_spared(&self, call: &Call, to: &Broker) -> bool {
        let present = self.controller.partitions[COORDINATOR_PARTITION].leader_epoch;
        let is_replaced = to.replicas[COORDINATOR_PARTITION].leads().is_some_and(|epoch| epoch < present);
        match call.request {
            Request::End { instance, transaction, producer, version: TransactionVersion::One, .. } => {
                is_replaced || self.producers[call.id].has_gone_on(instance, transaction, producer)
            }
            Request::Verify { .. } => is_replaced,
            _ => false,
        }
    }

    /// Checks that the producers have been served, and that the transactions which they left open have ended.
    pub(crate) fn check_healed_transactions(&self, rules: &TransactionRules) -> Result<(), String> {
        let waiting = self.producers.iter().find(|producers| !producers.are_done());
        let ailing = waiting.map(|producers| format!("{producers:?}")).or_else(|| rules.open());
        ailing
            .filter(|_| rules.counts(Rule::NothingStaysOpen))
            .map_or(Ok(()), |it| Err(format!("NothingStaysOpen: {it}")))
    }

    /// Checks the real log of each leader, once the world has healed.
    pub(crate) fn check_indexes(&mut self) -> Result<(), String> {
        let Some(rules) = &self.checker.transactions else { return Ok(()) };
        for broker in self.machines.iter_mut().map(|machine| &mut machine.broker) {
            let Some(transactions) = &mut broker.transactions else { continue };
            for partition in (0..COORDINATOR_PARTITION).filter(|it| self.controller.leader_of(*it) == Some(broker.id)) {
                rules.check_index(partition, transactions.log(partition, &broker.replicas[partition]))?;
            }
        }
        Ok(())
    }
}

/// The state of an id whose last producer had this epoch.
fn used_before(id: &'static str, epoch: i16, ledger: &Ledger) -> TransactionRecord {
    let transaction = Transaction {
        producer: Producer::new(ledger.number() as i64, epoch),
        previous_id: None,
        next_id: None,
        last_epoch: None,
        timeout_ms: TIMEOUT_MS,
        state: TransactionState::CompleteCommit,
        partitions: Partitions::default(),
        updated_ms: WALL_MS,
        started_ms: WALL_MS,
        version: TransactionVersion::One,
        client: None,
    };
    TransactionRecord::State(StrBytes::from_static_str(id), Some(transaction))
}
