//! The producers of one transactional id. An instance hangs now and then, a successor takes its id, and it comes back as
//! a zombie that goes on until it is fenced.
//!
//! An instance has one request under way, and repeats it until it is answered. It may abort without waiting for its last
//! batch. After an error that no repetition cures, it asks for a new epoch (KIP-360). Once the world is healed, it commits
//! a transaction, and vanishes in the middle of the next.

use std::collections::VecDeque;

use rand::RngExt;
use rand::rngs::SmallRng;
use weir_coordinator::Producer;
use weir_coordinator::transaction::TransactionVersion::{self, One, Two};

use super::TIMEOUT_MS;
use super::ledger::Ledger;
use super::wire::{Answer, Call, Request, Write};
use crate::message::Address;
use crate::topics::COORDINATOR_PARTITION;
use crate::world::FAULTS_MS;

/// How long an instance waits for an answer, and how long after a refusal.
const REQUEST_TIMEOUT_MS: i64 = 300;
const BACKOFF_MS: i64 = 50;
/// The longest pause between two transactions.
const MAX_PAUSE_MS: i64 = 120;
const MAX_INSTANCES: usize = 3;

#[derive(Clone, Copy, Debug)]
enum Step {
    Init,
    Add(usize),
    Produce(usize),
    End { committed: bool },
    Vanish,
}

#[derive(Debug)]
struct Instance {
    number: u64,
    version: TransactionVersion,
    producer: Option<Producer>,
    /// The next sequence of each partition.
    sequences: [i32; COORDINATOR_PARTITION],
    transaction: u64,
    /// Whether the transaction began after the last fault.
    is_after_faults: bool,
    /// The steps that are left of the transaction.
    plan: VecDeque<Step>,
    /// The request for the first step, once it has been sent.
    call: Option<Call>,
    due_ms: i64,
    hangs_until_ms: i64,
}

#[derive(Debug)]
pub(crate) struct Producers {
    id: usize,
    instances: Vec<Instance>,
    /// Whether a transaction that began after the last fault has been committed.
    is_served: bool,
}

impl Producers {
    pub(super) fn new(id: usize) -> Self {
        Self { id, instances: Vec::new(), is_served: false }
    }

    pub(super) fn are_done(&self) -> bool {
        self.is_served && self.instances.is_empty()
    }

    /// Whether the sender of an EndTxn may have begun another transaction in the same epoch.
    pub(super) fn has_gone_on(&self, instance: u64, transaction: u64, producer: Producer) -> bool {
        let sender = self.instances.iter().find(|it| it.number == instance);
        sender.is_none_or(|it| it.producer == Some(producer) && it.transaction != transaction)
    }

    /// Lets an instance hang, and starts another.
    pub(super) fn on_tick(&mut self, now_ms: i64, random: &mut SmallRng, ledger: &Ledger) {
        let mut starts = self.instances.is_empty() && !self.is_served;
        if let Some(newest) = self.instances.last_mut().filter(|_| now_ms < FAULTS_MS && random.random_ratio(1, 120)) {
            newest.hangs_until_ms = now_ms + random.random_range(0..2 * i64::from(TIMEOUT_MS));
            starts = self.instances.len() < MAX_INSTANCES && random.random_ratio(2, 3);
        }
        if starts {
            let version = [One, Two, if random.random() { One } else { Two }][self.id];
            self.instances.push(Instance::new(ledger.number(), version));
        }
    }

    /// The requests that are due.
    pub(super) fn requests(&mut self, now_ms: i64, random: &mut SmallRng, ledger: &Ledger) -> Vec<Call> {
        self.instances.retain(|instance| !matches!(instance.plan.front(), Some(Step::Vanish)));
        let due = self.instances.iter_mut().filter(|it| it.due_ms.max(it.hangs_until_ms) <= now_ms);
        let request = |instance: &mut Instance| {
            if instance.plan.is_empty() {
                instance.begin(now_ms, self.is_served, random, ledger);
            }
            let call = instance.call.or_else(|| {
                let request = instance.request()?;
                Some(Call { from: Address::Producer(self.id), number: ledger.number(), id: self.id, request })
            })?;
            (instance.call, instance.due_ms) = (Some(call), now_ms + REQUEST_TIMEOUT_MS);
            if matches!(call.request, Request::Produce { .. }) && now_ms < FAULTS_MS && random.random_ratio(1, 15) {
                instance.abort();
            }
            Some(call)
        };
        due.filter_map(request).collect()
    }

    pub(super) fn on_answer(&mut self, now_ms: i64, number: u64, answer: Answer, random: &mut SmallRng) {
        let is_asker = |instance: &Instance| instance.call.is_some_and(|call| call.number == number);
        let Some(place) = self.instances.iter().position(is_asker) else { return };
        let instance = &mut self.instances[place];
        match (instance.plan[0], answer) {
            (step, Ok(given)) => {
                self.is_served |= matches!(step, Step::End { committed: true }) && instance.is_after_faults;
                instance.advance(given);
                instance.due_ms =
                    now_ms + if instance.plan.is_empty() { random.random_range(0..MAX_PAUSE_MS) } else { 0 };
            }
            (_, Err(code)) if code.is_retriable() => instance.due_ms = now_ms + BACKOFF_MS,
            (Step::Init, Err(_)) => drop(self.instances.remove(place)),
            (Step::Produce(_), Err(_)) => instance.abort(),
            (_, Err(_)) => instance.replan(&[Step::Init]),
        }
    }
}

impl Instance {
    fn new(number: u64, version: TransactionVersion) -> Self {
        Self {
            number,
            version,
            producer: None,
            sequences: Default::default(),
            transaction: 0,
            is_after_faults: false,
            plan: VecDeque::from([Step::Init]),
            call: None,
            due_ms: 0,
            hangs_until_ms: 0,
        }
    }

    /// Plans the next transaction.
    fn begin(&mut self, now_ms: i64, is_last: bool, random: &mut SmallRng, ledger: &Ledger) {
        (self.transaction, self.is_after_faults) = (ledger.number(), now_ms >= FAULTS_MS);
        let mut is_added = [self.version == Two; COORDINATOR_PARTITION];
        for _ in 0..random.random_range(1..=4) {
            let partition = random.random_range(0..COORDINATOR_PARTITION);
            self.plan.extend((!std::mem::replace(&mut is_added[partition], true)).then_some(Step::Add(partition)));
            self.plan.push_back(Step::Produce(partition));
        }
        self.plan.push_back(if is_last { Step::Vanish } else { Step::End { committed: random.random_ratio(2, 3) } });
    }

    /// The request for the first step.
    fn request(&self) -> Option<Request> {
        let Instance { number: instance, transaction, version, .. } = *self;
        Some(match *self.plan.front()? {
            Step::Init => Request::Init { instance, current: self.producer },
            Step::Add(partition) => Request::Add { producer: self.producer?, partition, version },
            Step::Produce(partition) => {
                let write = Write { transaction, producer: self.producer?, sequence: self.sequences[partition] };
                Request::Produce { partition, write, version }
            }
            Step::End { committed } => {
                Request::End { instance, transaction, producer: self.producer?, committed, version }
            }
            Step::Vanish => return None,
        })
    }

    /// The first step has succeeded.
    fn advance(&mut self, given: Option<Producer>) {
        self.call = None;
        if let Some(Step::Produce(partition)) = self.plan.pop_front() {
            self.sequences[partition] += 1;
        }
        if given.is_some() && given != self.producer {
            (self.producer, self.sequences) = (given, Default::default());
        }
    }

    /// Aborts without knowing whether the last batch is written. With version 1 only a new epoch settles its sequence.
    fn abort(&mut self) {
        let abort = Step::End { committed: false };
        match self.version {
            One => self.replan(&[abort, Step::Init]),
            Two => self.replan(&[abort]),
        }
    }

    fn replan(&mut self, steps: &[Step]) {
        (self.plan, self.call, self.due_ms) = (steps.iter().copied().collect(), None, 0);
    }
}
