//! The rules of transactions. They are checked against the committed logs, which are read here as a consumer would.
//!
//! | rule | broken when |
//! |---|---|
//! | one outcome | a marker commits one record of a transaction, and a marker aborts another |
//! | as acknowledged | the outcome is not the acknowledged one, or a commit that was not asked for; an acknowledged record is not in the log; a record is there twice |
//! | epochs are unique | two instances of producers are given the same producer id and epoch |
//! | the decision comes first | a marker is sent whose decision is not committed |
//! | nothing stays open | after healing, a transaction lacks a marker or is not complete, or a producer cannot commit |
//! | the index is the log's | the real log has another last stable offset, or other aborted transactions, than its batches give |

use std::collections::{BTreeMap, BTreeSet};

use weir_coordinator::Producer;
use weir_coordinator::transaction::{TransactionRecord, TransactionState};
use weir_protocol::ids::{Offset, ProducerEpoch, ProducerId};
use weir_storage::log::Log;

use super::ledger::{Content, Ledger};
use super::wire::{Answer, Call, Request};
use crate::message::Message;
use crate::topics::{COORDINATOR_PARTITION, PARTITIONS};

/// A rule that a planted bug can name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    OneOutcome,
    AsAcknowledged,
    EpochsAreUnique,
    DecisionComesFirst,
    NothingStaysOpen,
}

/// The end of a transaction, as far as it is known. `true` stands for a commit.
#[derive(Clone, Copy, Debug, Default)]
struct Fate {
    is_commit_asked: bool,
    acknowledged: Option<bool>,
    marked: Option<bool>,
}

pub(crate) struct TransactionRules {
    ledger: Ledger,
    /// Number of committed records of each partition that have been read.
    read: [usize; PARTITIONS.len()],
    /// The numbers of the coordinator's committed records.
    replicated: BTreeSet<u64>,
    /// The transactional ids whose last committed state is unfinished.
    unfinished: BTreeMap<String, TransactionState>,
    /// For each partition and producer, the first offset without a marker, and the transactions from there on.
    open: BTreeMap<(usize, ProducerId), (Offset, Vec<u64>)>,
    /// The committed records, by transaction, partition and sequence.
    written: BTreeSet<(u64, usize, i32)>,
    /// The aborted transactions, by partition and first offset.
    aborted: BTreeMap<(usize, Offset), ProducerId>,
    fates: BTreeMap<u64, Fate>,
    /// The instance that was given each epoch.
    holders: BTreeMap<(ProducerId, ProducerEpoch), u64>,
    /// The only rule that counts, where a bug is planted to break it.
    only: Option<Rule>,
    pub(crate) broken: Option<String>,
}

impl TransactionRules {
    pub(super) fn new(ledger: Ledger, only: Option<Rule>) -> Self {
        let (read, replicated, unfinished, open, written, aborted, fates, holders) = Default::default();
        Self { ledger, read, replicated, unfinished, open, written, aborted, fates, holders, only, broken: None }
    }

    pub(super) fn counts(&self, rule: Rule) -> bool {
        self.only.is_none_or(|only| only == rule)
    }

    fn break_rule(&mut self, rule: Rule, what: &str) {
        if self.counts(rule) {
            self.broken.get_or_insert_with(|| format!("{rule:?}: {what}"));
        }
    }

    /// The number of transactions that markers have ended.
    pub(crate) fn ended(&self) -> usize {
        self.fates.values().filter(|fate| fate.marked.is_some()).count()
    }

    /// Takes newly committed records of a partition: `committed` has all that there are.
    pub(crate) fn check_log(&mut self, partition: usize, committed: &[u64]) {
        for (offset, value) in committed.iter().enumerate().skip(self.read[partition]) {
            match partition {
                COORDINATOR_PARTITION => self.take_state(*value),
                _ => self.take_batch(partition, Offset(offset as i64), self.ledger.batch(*value).0),
            }
        }
        self.read[partition] = committed.len();
    }

    fn take_state(&mut self, number: u64) {
        self.replicated.insert(number);
        match &self.ledger.states.get(number).record {
            TransactionRecord::State(id, Some(it)) if it.state.is_unfinished() => {
                self.unfinished.insert(id.to_string(), it.state);
            }
            TransactionRecord::State(id, _) => drop(self.unfinished.remove(id.as_str())),
            TransactionRecord::Unknown(_) => {}
        }
    }

    fn take_batch(&mut self, partition: usize, offset: Offset, content: Content) {
        let marker = match content {
            Content::Marker(marker) => marker,
            Content::Write(write) => {
                if !self.written.insert((write.transaction, partition, write.sequence)) {
                    self.break_rule(Rule::AsAcknowledged, &format!("partition {partition} has {write:?} twice"));
                }
                let open = self.open.entry((partition, write.producer.id)).or_insert((offset, Vec::new()));
                return open.1.push(write.transaction);
            }
        };
        let Some((first, transactions)) = self.open.remove(&(partition, marker.producer.id)) else { return };
        if !marker.committed {
            self.aborted.insert((partition, first), marker.producer.id);
        }
        for transaction in transactions {
            if self.fates.entry(transaction).or_default().marked.replace(marker.committed) == Some(!marker.committed) {
                let what = format!("transaction {transaction} ends the other way at {offset} of partition {partition}");
                self.break_rule(Rule::OneOutcome, &format!("{what}: {marker:?}"));
            }
            self.check_fate(transaction);
        }
    }

    fn check_fate(&mut self, transaction: u64) {
        let fate = self.fates[&transaction];
        let Some(committed) = fate.marked else { return };
        if fate.acknowledged == Some(!committed) || committed && !fate.is_commit_asked {
            self.break_rule(Rule::AsAcknowledged, &format!("transaction {transaction} has {fate:?}"));
        }
    }

    /// Checks a message as it is sent.
    pub(crate) fn check_message(&mut self, message: &Message) {
        match *message {
            Message::AskTransactions(call) => match call.request {
                Request::End { transaction, committed: true, .. } => {
                    self.fates.entry(transaction).or_default().is_commit_asked = true;
                }
                Request::Marker { marker, decision, .. } if !self.replicated.contains(&decision) => {
                    self.break_rule(
                        Rule::DecisionComesFirst,
                        &format!("{marker:?} is sent, and its decision can be lost"),
                    );
                }
                _ => {}
            },
            Message::TransactionAnswered { call, answer } => self.check_answer(call, answer),
            _ => {}
        }
    }

    fn check_answer(&mut self, call: Call, answer: Answer) {
        match (call.request, answer) {
            (Request::Init { instance, .. }, Ok(Some(given))) => self.give(given, instance),
            (Request::End { instance, transaction, committed, .. }, Ok(Some(given))) => {
                self.give(given, instance);
                self.fates.entry(transaction).or_default().acknowledged = Some(committed);
                self.check_fate(transaction);
            }
            (Request::Produce { partition, write, .. }, Ok(_))
                if !self.written.contains(&(write.transaction, partition, write.sequence)) =>
            {
                self.break_rule(Rule::AsAcknowledged, &format!("partition {partition} lacks {write:?}"));
            }
            _ => {}
        }
    }

    fn give(&mut self, producer: Producer, instance: u64) {
        let holder = *self.holders.entry((producer.id, producer.epoch)).or_insert(instance);
        if holder != instance {
            self.break_rule(Rule::EpochsAreUnique, &format!("instances {holder} and {instance} get {producer:?}"));
        }
    }

    /// The transactions that are still open, if there are any.
    pub(super) fn open(&self) -> Option<String> {
        let Self { open, unfinished, .. } = self;
        (!open.is_empty() || !unfinished.is_empty())
            .then(|| format!("without markers {open:?}, not complete {unfinished:?}"))
    }

    /// Checks what the real log of a partition tells readers of committed records, once no transaction is open.
    pub(super) fn check_index(&self, partition: usize, log: &Log) -> Result<(), String> {
        let end = Offset(self.read[partition] as i64);
        log.set_high_watermark(end);
        let indexed = log.aborted_transactions(Offset(0), end).map_err(|error| error.to_string())?;
        let aborted =
            self.aborted.range((partition, Offset(0))..(partition, end)).map(|((_, first), id)| (*first, *id));
        let is_same = aborted.eq(indexed.iter().map(|it| (it.first_offset, it.producer_id)));
        match log.last_stable_offset() {
            stable if stable == end && is_same || self.only.is_some() => Ok(()),
            stable => Err(format!("partition {partition} is stable to {stable} of {end}, and has aborted {indexed:?}")),
        }
    }
}
