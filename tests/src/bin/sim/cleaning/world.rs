//! The steps of the world, and its end: everything comes back, and what can go goes.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use weir_protocol::ids::{BrokerId, Offset};
use weir_storage::config::{CleanupPolicy, LogConfig};
use weir_storage::producer_state::DEFAULT_PRODUCER_ID_EXPIRATION_MS;

use super::batch::Batch;
use super::committed::{Committed, Facts};
use super::maker::Maker;
use super::node::Node;
use super::producer::Producer;
use super::question::Question;
use super::reader::Reader;
use super::topic::{NAME, TOPIC};
use super::{careless, rules};
use crate::plain_controller::Metadata;
use crate::planted::Bug;
use crate::stored::stored;

const STEPS: usize = 600;
const BROKERS: i32 = 4;
/// The number of replicas at the beginning, and the fewest that there are.
const REPLICAS: i32 = 3;
const MIN_REPLICAS: usize = 2;
/// Whether each producer uses transactions.
const PRODUCERS: [bool; 4] = [true, true, false, false];

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const START_MS: i64 = 1_700_000_000_000;
/// A step takes up to this long, unless hours pass.
const MAX_STEP_MS: i64 = 2_000;
/// A value of `delete.retention.ms` for each seed.
const DELETE_RETENTIONS_MS: [i64; 3] = [MINUTE_MS, HOUR_MS, 24 * HOUR_MS];
/// Memory of a cleaner for its keys: for hardly any, so that it needs a file for the rest, and for all.
const MEMORIES_BYTES: [u64; 2] = [0, 1 << 20];
/// Sizes of a fetch: one batch, a few, and all that a segment has.
const FETCHES_BYTES: [u32; 3] = [1, 600, 1 << 20];

/// The most rounds until all replicas of a healed partition have the same.
const HEALING_ROUNDS: usize = 200;
/// How often all replicas are cleaned in the end: to remove old records, to give a date to what has become useless, to
/// remove that, and once more for what had to wait for another replica.
const LAST_PASSES: usize = 4;

/// Something that happens in a step, most of it to one broker.
#[derive(Clone, Copy, Debug)]
enum Event {
    Produce,
    Fetch,
    /// The cleaner of a broker begins to ask the others.
    Clean,
    ReadSlowly,
    Stop,
    Start,
    Elect,
    MoveReplica,
    CheckLag,
    PassHours,
}

/// The events, and how often each comes among a hundred.
const EVENTS: [(Event, u32); 10] = [
    (Event::Produce, 30),
    (Event::Fetch, 30),
    (Event::Clean, 14),
    (Event::ReadSlowly, 5),
    (Event::Stop, 3),
    (Event::Start, 5),
    (Event::Elect, 4),
    (Event::MoveReplica, 3),
    (Event::CheckLag, 3),
    (Event::PassHours, 3),
];

/// Result of a seed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    /// Batches that were committed.
    pub(crate) committed: usize,
    /// Passes of the cleaners.
    pub(crate) passes: u64,
    /// Records and markers that they removed from the replicas that are left.
    pub(crate) removed: i64,
    /// Size of these replicas.
    pub(crate) size_bytes: u64,
}

impl Outcome {
    pub(crate) fn add(&mut self, other: &Self) {
        self.committed += other.committed;
        self.passes += other.passes;
        self.removed += other.removed;
        self.size_bytes += other.size_bytes;
    }
}

struct World {
    random: SmallRng,
    /// The time of all brokers.
    clock: Arc<AtomicI64>,
    metadata: Metadata,
    nodes: Vec<Node>,
    maker: Maker,
    producers: Vec<Producer>,
    committed: Committed,
    /// The highest offset up to which all replicas have had the committed batches at one time.
    agreed: Offset,
    delete_retention_ms: i64,
    bug: Option<Bug>,
    /// Whether nothing goes wrong any more.
    is_healed: bool,
    passes: u64,
    is_traced: bool,
}

/// Runs one seed to its end, or to the first broken rule.
pub(crate) fn run(seed: u64, bug: Option<Bug>) -> Result<Outcome, String> {
    World::new(seed, bug).run()
}

/// The same, printing each step.
pub(crate) fn trace(seed: u64) -> Result<Outcome, String> {
    World { is_traced: true, ..World::new(seed, None) }.run()
}

impl World {
    fn new(seed: u64, bug: Option<Bug>) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        let clock = Arc::new(AtomicI64::new(START_MS));
        let delete_retention_ms = DELETE_RETENTIONS_MS[random.random_range(0..DELETE_RETENTIONS_MS.len())];
        let config = Arc::new(LogConfig {
            segment_bytes: random.random_range(800..3_000),
            index_interval_bytes: 200,
            cleanup: CleanupPolicy::COMPACT,
            delete_retention_ms: if bug == Some(Bug::IgnoreHorizons) { 0 } else { delete_retention_ms },
            min_cleanable_dirty_ratio: 0.0,
            ..LogConfig::default()
        });
        let mut metadata = Metadata::default();
        metadata.create_topic(NAME, TOPIC, (1..=REPLICAS).map(BrokerId).collect());
        let mut maker = Maker::default();
        let nodes = (1..=BROKERS).map(|id| Node::new(BrokerId(id), &clock, &config)).collect();
        let producers = PRODUCERS.iter().map(|transactional| Producer::new(maker.producer(), *transactional)).collect();
        let mut world = Self {
            random,
            clock,
            metadata,
            nodes,
            maker,
            producers,
            committed: Committed::default(),
            agreed: Offset(0),
            delete_retention_ms,
            bug,
            is_healed: false,
            passes: 0,
            is_traced: false,
        };
        (0..world.nodes.len()).for_each(|at| world.start(at));
        world
    }

    fn run(mut self) -> Result<Outcome, String> {
        for step in 0..STEPS {
            self.step().map_err(|broken| format!("at step {step}: {broken}"))?;
        }
        self.heal().map_err(|broken| format!("in the end: {broken}"))?;
        let mut outcome = Outcome { committed: self.committed.len(), passes: self.passes, ..Outcome::default() };
        for (node, log) in self.nodes.iter().filter_map(|node| Some((node, node.log.as_ref()?))) {
            let written: i64 = node.history.all().iter().map(|written| written.batch.offsets()).sum();
            let batches = stored(log, log.log_start_offset()..log.log_end_offset());
            let left: i64 = batches.iter().map(|(header, _)| i64::from(header.records_count)).sum();
            outcome.removed += written - left;
            outcome.size_bytes += log.size_bytes();
        }
        Ok(outcome)
    }

    fn now_ms(&self) -> i64 {
        self.clock.load(Ordering::Relaxed)
    }

    fn pass(&self, ms: i64) {
        self.clock.fetch_add(ms, Ordering::Relaxed);
    }

    fn one_in(&mut self, count: u32) -> bool {
        self.random.random_range(0..count) == 0
    }

    fn tell(&self, what: fmt::Arguments<'_>) {
        if self.is_traced {
            println!("{:>9} s: {what}", (self.now_ms() - START_MS) / 1_000);
        }
    }

    fn step(&mut self) -> Result<(), String> {
        let took_ms = self.random.random_range(1..MAX_STEP_MS);
        self.pass(took_ms);
        self.settle_questions();
        let now_ms = self.now_ms();
        for at in 0..self.nodes.len() {
            // Metadata may be late, and then come all at once.
            if self.one_in(2) {
                let most = if self.one_in(2) { 1 } else { usize::MAX };
                self.nodes[at].apply(&self.metadata, most, now_ms);
            }
            if self.nodes[at].has_new_log() && self.one_in(2) {
                self.metadata.assign_directory(TOPIC, self.nodes[at].id);
            }
        }
        let at = self.random.random_range(0..self.nodes.len());
        self.nodes[at].housekeep(now_ms);
        let event = self.event();
        self.tell(format_args!("{event:?}, broker {}", self.nodes[at].id));
        self.perform(event, at)?;
        self.note_committed()?;
        if self.one_in(3) { self.check(at) } else { Ok(()) }
    }

    fn event(&mut self) -> Event {
        let all: u32 = EVENTS.iter().map(|(_, share)| share).sum();
        let mut left = self.random.random_range(0..all);
        for (event, share) in EVENTS {
            if left < share {
                return event;
            }
            left -= share;
        }
        unreachable!("the shares make up the whole")
    }

    fn perform(&mut self, event: Event, at: usize) -> Result<(), String> {
        match event {
            Event::Produce => self.produce()?,
            Event::Fetch => {
                for _ in 0..3 {
                    let follower = self.random.random_range(0..self.nodes.len());
                    let max_bytes = FETCHES_BYTES[self.random.random_range(0..FETCHES_BYTES.len())];
                    self.fetch(follower, max_bytes)?;
                }
            }
            Event::Clean if self.nodes[at].question.is_none() => self.nodes[at].ask(),
            Event::Clean => {}
            Event::ReadSlowly => self.read_slowly(at)?,
            Event::Stop if !self.nodes[at].is_away() => {
                let in_order = self.one_in(2);
                self.metadata.fence(self.nodes[at].id, &mut self.random);
                self.nodes[at].stop(in_order);
            }
            Event::Stop => {}
            Event::Start => {
                if let Some(away) = self.nodes.iter().position(Node::is_away) {
                    self.start(away);
                }
            }
            Event::Elect => self.metadata.elect(TOPIC, &mut self.random),
            Event::MoveReplica => self.move_replica(at),
            Event::CheckLag => {
                let now_ms = self.now_ms();
                self.nodes[at].check_lag(now_ms);
                self.settle_isr(at);
            }
            Event::PassHours => {
                let hours = if self.one_in(4) { 30 } else { self.random.random_range(1..5) };
                self.pass(hours * HOUR_MS);
            }
        }
        Ok(())
    }

    fn start(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        node.start(&self.metadata);
        node.epoch = self.metadata.register(node.id, &mut self.random);
    }

    /// Adds a replica on this broker, or takes it away.
    fn move_replica(&mut self, at: usize) {
        let (broker, replicas) = (self.nodes[at].id, &self.metadata.registration(TOPIC).replicas);
        if !replicas.contains(&broker) {
            self.metadata.add_replica(TOPIC, broker);
        } else if replicas.len() > MIN_REPLICAS {
            self.metadata.remove_replica(TOPIC, broker, &mut self.random);
        }
    }

    fn produce(&mut self) -> Result<(), String> {
        let now_ms = self.now_ms();
        let producer = self.random.random_range(0..=self.producers.len());
        if let Some(producer) = self.producers.get_mut(producer) {
            let batch = producer.next(&self.committed, &mut self.maker, now_ms, &mut self.random);
            return self.send(&batch);
        }
        // A client without numbers may also write to a broker that has not heard that another leads.
        let leading: Vec<_> = (0..self.nodes.len()).filter(|at| self.nodes[*at].leads_in().is_some()).collect();
        if leading.is_empty() {
            return Ok(());
        }
        let leader = leading[self.random.random_range(0..leading.len())];
        let batch = self.maker.records(None, false, now_ms, &mut self.random);
        self.write(leader, &batch)
    }

    /// The broker that leads, if it knows that it does.
    fn leader(&self) -> Option<usize> {
        let registration = self.metadata.registration(TOPIC);
        let leads = |node: &Node| node.id == registration.leader && node.leads_in() == Some(registration.leader_epoch);
        self.nodes.iter().position(leads)
    }

    /// Sends a batch to the leader. A coordinator does not repeat a marker that the leader has.
    fn send(&mut self, batch: &Arc<Batch>) -> Result<(), String> {
        match self.leader() {
            Some(leader) if !(batch.is_marker() && self.nodes[leader].history.find(batch).is_some()) => {
                self.write(leader, batch)
            }
            _ => Ok(()),
        }
    }

    /// Appends a batch to the log of a leader, which must recognise it if it is there already.
    fn write(&mut self, leader: usize, batch: &Arc<Batch>) -> Result<(), String> {
        let now_ms = self.now_ms();
        let node = &mut self.nodes[leader];
        let before = node.history.find(batch).map(|written| written.base_offset);
        let id = node.id;
        match node.append(batch, now_ms) {
            None => Ok(()),
            Some(Err(error)) => Err(format!("leader {id} refuses {batch:?}: {error}")),
            Some(Ok(info)) if before == info.duplicate.then_some(info.first_offset) => Ok(()),
            Some(Ok(info)) => {
                let first_offset = info.first_offset;
                Err(format!("leader {id} has {batch:?} at {before:?}, and takes it for that at {first_offset}"))
            }
        }
    }

    /// A follower fetches once.
    fn fetch(&mut self, follower: usize, max_bytes: u32) -> Result<(), String> {
        let now_ms = self.now_ms();
        let Some((leader, fetch)) = self.nodes[follower].next_fetch(now_ms) else { return Ok(()) };
        let answer = self.nodes[index(leader)].answer(&fetch, max_bytes, now_ms);
        self.settle_isr(index(leader));
        let node = &mut self.nodes[follower];
        let had = self.committed.shared_with(&node.history);
        node.on_answer(answer, now_ms)?;
        // Another replica may follow a deposed leader for a moment. It fetches again what it truncates, and counts for
        // nothing until then.
        let is_in_sync = self.metadata.registration(TOPIC).isr.contains(&node.id);
        if is_in_sync && self.committed.shared_with(&node.history) < had {
            return Err(format!("broker {} is in sync, and truncates what is committed", node.id));
        }
        Ok(())
    }

    /// The controller answers a leader that wants another ISR. Request and answer may be lost.
    fn settle_isr(&mut self, leader: usize) {
        let Some((leader_epoch, proposal)) = self.nodes[leader].proposal() else { return };
        if !self.is_healed && self.one_in(6) {
            return;
        }
        let answer = self.metadata.alter(TOPIC, self.nodes[leader].id, leader_epoch, &proposal);
        if self.is_healed || !self.one_in(6) {
            let now_ms = self.now_ms();
            self.nodes[leader].on_altered(proposal.partition_epoch, answer, now_ms);
        }
    }

    /// Brings the answers of other replicas to the cleaners that have asked. A cleaner begins once it waits for none.
    fn settle_questions(&mut self) {
        for at in 0..self.nodes.len() {
            let Some(mut question) = self.nodes[at].question.take() else { continue };
            for broker in std::mem::take(&mut question.waiting) {
                match self.random.random_range(0..8) {
                    0..3 if !self.is_healed => question.waiting.push(broker),
                    3 if !self.is_healed => self.tell(format_args!("the answer of broker {broker} is lost")),
                    _ => question.answers.extend(self.nodes[index(broker)].cleaned()),
                }
            }
            if question.waiting.is_empty() {
                self.clean(at, &question);
            } else {
                self.nodes[at].question = Some(question);
            }
        }
    }

    fn clean(&mut self, at: usize, question: &Question) {
        let memory_bytes = MEMORIES_BYTES[self.random.random_range(0..MEMORIES_BYTES.len())];
        let is_requested = self.is_healed || self.one_in(2);
        let (now_ms, node) = (self.now_ms(), &self.nodes[at]);
        let others_cleaned = match self.bug {
            Some(Bug::CleanAlone) => Ok(Offset(i64::MAX)),
            _ => node.conclude(question),
        };
        self.tell(format_args!("broker {} cleans, the others {others_cleaned:?}", node.id));
        node.clean(others_cleaned, memory_bytes, is_requested, now_ms);
        if let (Some(bug), Some(log)) = (self.bug, &node.log) {
            careless::clean(log, bug, now_ms);
        }
        self.passes += 1;
    }

    /// A consumer reads a little of this replica. It has to end with the right values as long as it does not take longer
    /// than `delete.retention.ms`.
    fn read_slowly(&mut self, at: usize) -> Result<(), String> {
        self.note_committed()?;
        let (now_ms, max_bytes, facts) = (self.now_ms(), self.random.random_range(1..4_000), self.facts());
        let Node { id, log: Some(log), slow_reader, .. } = &mut self.nodes[at] else { return Ok(()) };
        let (reader, began_ms) = slow_reader.get_or_insert_with(|| (Reader::default(), now_ms));
        if now_ms - *began_ms >= self.delete_retention_ms {
            *slow_reader = None;
            return Ok(());
        }
        let read = reader.read(log, max_bytes);
        let checked = read.and_then(|_| rules::check_values(reader, &facts));
        checked.map_err(|broken| format!("broker {id}, read slowly: {broken}"))
    }

    /// Takes in what the replicas know to be committed.
    fn note_committed(&mut self) -> Result<(), String> {
        for node in &self.nodes {
            if let Some(log) = &node.log {
                let noted = self.committed.note(&node.history, log.high_watermark());
                noted.map_err(|broken| format!("broker {}: {broken}", node.id))?;
            }
        }
        let shared_end = |broker: &BrokerId| {
            let history = &self.nodes[index(*broker)].history;
            history.all()[..self.committed.shared_with(history)].last().map_or(Offset(0), |last| last.next_offset())
        };
        let agreed = self.metadata.registration(TOPIC).replicas.iter().map(shared_end).min();
        self.agreed = self.agreed.max(agreed.unwrap_or_default());
        Ok(())
    }

    fn facts(&self) -> Facts {
        self.committed.facts(self.producers.iter().filter_map(Producer::decision))
    }

    /// Checks the rules for one replica.
    fn check(&self, at: usize) -> Result<(), String> {
        let Node { id, log: Some(log), history, .. } = &self.nodes[at] else { return Ok(()) };
        let has_all = self.committed.shared_with(history) == self.committed.len();
        let checked = Reader::of(log)
            .and_then(|reader| rules::check_values(&reader, &self.facts()))
            .and_then(|()| rules::check_stable_offset(log, history))
            .and_then(|()| rules::check_epochs(log, history, self.agreed))
            .and_then(|()| if has_all { rules::check_producers(log, history, self.now_ms()) } else { Ok(()) });
        checked.map_err(|broken| format!("broker {id}: {broken}"))
    }

    fn check_all(&self) -> Result<(), String> {
        (0..self.nodes.len()).try_for_each(|at| self.check(at))
    }

    /// Everything comes back, and every replica gets everything. Then what can go has to go.
    fn heal(&mut self) -> Result<(), String> {
        self.is_healed = true;
        while let Some(away) = self.nodes.iter().position(Node::is_away) {
            self.start(away);
        }
        self.converge()?;
        self.check_all()?;
        for _ in 0..LAST_PASSES {
            self.pass(self.delete_retention_ms.max(DEFAULT_PRODUCER_ID_EXPIRATION_MS) + HOUR_MS);
            let now_ms = self.now_ms();
            self.nodes.iter_mut().for_each(|node| {
                node.housekeep(now_ms);
                node.ask();
            });
            self.settle_questions();
        }
        self.check_all()?;
        for node in &self.nodes {
            if let Some(log) = &node.log {
                rules::check_remains(log).map_err(|broken| format!("broker {}: {broken}", node.id))?;
            }
        }
        Ok(())
    }

    /// Runs until the producers are done, every replica is in sync, and everything is committed.
    fn converge(&mut self) -> Result<(), String> {
        for _ in 0..HEALING_ROUNDS {
            self.pass(MAX_STEP_MS);
            let now_ms = self.now_ms();
            self.nodes.iter_mut().for_each(|node| node.apply(&self.metadata, usize::MAX, now_ms));
            let mut is_done = true;
            for at in 0..self.producers.len() {
                if let Some(batch) = self.producers[at].finish(&self.committed, &mut self.maker, now_ms) {
                    is_done = false;
                    self.send(&batch)?;
                }
            }
            for at in 0..self.nodes.len() {
                self.fetch(at, u32::MAX)?;
            }
            self.note_committed()?;
            if is_done && self.is_in_sync() {
                return Ok(());
            }
        }
        let ends =
            self.nodes.iter().map(|node| node.log.as_ref().map(|log| (log.log_end_offset(), log.high_watermark())));
        let (registration, ends) = (self.metadata.registration(TOPIC), ends.collect::<Vec<_>>());
        Err(format!("the replicas do not come together: {registration:?}, ends and high watermarks {ends:?}"))
    }

    fn is_in_sync(&self) -> bool {
        let registration = self.metadata.registration(TOPIC);
        let end = self.leader().and_then(|leader| self.nodes[leader].log.as_ref()).map(|log| log.log_end_offset());
        let mut logs = self.nodes.iter().filter_map(|node| node.log.as_ref());
        registration.isr.len() == registration.replicas.len() && logs.all(|log| Some(log.last_stable_offset()) == end)
    }
}

/// The place of a broker among the nodes.
fn index(broker: BrokerId) -> usize {
    broker.get() as usize - 1
}
