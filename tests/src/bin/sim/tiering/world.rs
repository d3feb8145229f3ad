//! The steps of the world.

use std::collections::BTreeMap;
use std::fmt;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use weir_controller::decide::{
    AdvanceSweepRequest, ControllerResponse, MovePointersRequest, PointerChange, PointerMove,
};
use weir_controller::image::BUCKET_VERSION_FEATURE;
use weir_controller::record::{ConfigRecord, ConfigResourceType, FeatureLevelRecord, PointerStart, RemoveTopicRecord};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, TopicId};
use weir_storage::log::Shutdown;

use super::covered::Covered;
use super::history::History;
use super::node::Node;
use super::producers::{Sent, next_batch};
use super::replica::Replica;
use super::retention::{delete_segments, expire_parts};
use super::round::Round;
use super::settings::{MINUTE_MS, Settings};
use super::store::Store;
use super::sweep::{Sweep, garbage};
use crate::plain_controller::{INDEX, Metadata};
use crate::planted::Bug;

const STEPS: usize = 800;
const BROKERS: i32 = 4;
const TOPICS: [&str; 2] = ["first", "second"];
/// The most replicas of a new topic.
const REPLICAS: usize = 3;
/// In the past, so that the real times of files decide nothing.
const START_MS: i64 = 1_700_000_000_000;
pub(super) const MAX_STEP_MS: i64 = 2_000;
/// Sizes of a fetch: one batch, and all that a segment has.
const FETCHES_BYTES: [u32; 2] = [1, 1 << 20];

/// Something that happens in a step, most of it to one broker and one topic.
#[derive(Clone, Copy, Debug)]
enum Event {
    Produce,
    Fetch,
    Upload,
    /// A request to the controller, or an object, arrives late.
    ArriveLate,
    StartFromBucket,
    DeleteSegments,
    ExpireParts,
    Sweep,
    Flush,
    CheckLag,
    DeleteRecords,
    Kill,
    CutPower,
    Start,
    Elect,
    ElectUncleanly,
    MoveReplica,
    /// The store goes away, or comes back.
    SwitchStore,
    SwitchTiering,
    /// The producers of a topic fall silent, or begin again.
    SwitchProducers,
    /// A topic is deleted, and created again under its name.
    ReplaceTopic,
    PassMinutes,
}

/// The events, and how often each comes.
const EVENTS: [(Event, u32); 22] = [
    (Event::Produce, 200),
    (Event::Fetch, 220),
    (Event::Upload, 120),
    (Event::ArriveLate, 30),
    (Event::StartFromBucket, 120),
    (Event::DeleteSegments, 100),
    (Event::ExpireParts, 50),
    (Event::Sweep, 60),
    (Event::Flush, 10),
    (Event::CheckLag, 30),
    (Event::DeleteRecords, 4),
    (Event::Kill, 8),
    (Event::CutPower, 6),
    (Event::Start, 30),
    (Event::Elect, 20),
    (Event::ElectUncleanly, 12),
    (Event::MoveReplica, 15),
    (Event::SwitchStore, 10),
    (Event::SwitchTiering, 8),
    (Event::SwitchProducers, 15),
    (Event::ReplaceTopic, 1),
    (Event::PassMinutes, 5),
];

/// Result of a seed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    batches: usize,
    moves: usize,
    refused_moves: usize,
    starts: usize,
    unclean_elections: usize,
    swept: usize,
}

impl Outcome {
    pub(crate) fn add(&mut self, other: &Self) {
        self.batches += other.batches;
        self.moves += other.moves;
        self.refused_moves += other.refused_moves;
        self.starts += other.starts;
        self.unclean_elections += other.unclean_elections;
        self.swept += other.swept;
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { batches, moves, refused_moves, starts, unclean_elections, swept } = self;
        write!(f, "{batches} batches, {moves} moves of pointers, {refused_moves} refused, ")?;
        write!(f, "{starts} starts from the bucket, {unclean_elections} unclean elections, {swept} objects swept")
    }
}

pub(super) struct World {
    pub(super) random: SmallRng,
    pub(super) now_ms: i64,
    pub(super) settings: Settings,
    pub(super) metadata: Metadata,
    pub(super) nodes: Vec<Node>,
    pub(super) store: Store,
    /// Requests whose senders have stopped waiting, and that may still arrive.
    pub(super) late: Vec<MovePointersRequest>,
    histories: BTreeMap<TopicId, History>,
    /// The topic to which nothing is written for now.
    silent: Option<TopicId>,
    /// Whether nothing goes wrong any more.
    pub(super) is_healed: bool,
    outcome: Outcome,
    is_traced: bool,
}

/// Runs one seed to its end, or to the first broken rule.
pub(crate) fn run(seed: u64, bug: Option<Bug>) -> Result<Outcome, String> {
    World::new(seed, bug).run()
}

/// The same, printing each step and the replicas after it.
pub(crate) fn trace(seed: u64) -> Result<Outcome, String> {
    World { is_traced: true, ..World::new(seed, None) }.run()
}

impl World {
    fn new(seed: u64, bug: Option<Bug>) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        let settings = Settings::new(&mut random, bug);
        let mut world = Self {
            random,
            now_ms: START_MS,
            settings,
            metadata: Metadata::default(),
            nodes: (1..=BROKERS).map(|id| Node::new(BrokerId(id), settings)).collect(),
            store: Store::default(),
            late: Vec::new(),
            histories: BTreeMap::new(),
            silent: None,
            is_healed: false,
            outcome: Outcome::default(),
            is_traced: false,
        };
        world.metadata.commit(FeatureLevelRecord { name: BUCKET_VERSION_FEATURE.into(), level: 1 });
        (0..world.nodes.len()).for_each(|_| world.start_one());
        TOPICS.into_iter().for_each(|name| world.create_topic(name));
        world
    }

    fn run(mut self) -> Result<Outcome, String> {
        self.tell(format_args!("{:?}", self.settings));
        for step in 0..STEPS {
            self.step().map_err(|broken| format!("at step {step}: {broken}"))?;
        }
        self.heal().map_err(|broken| format!("in the end: {broken}"))?;
        Ok(self.outcome)
    }

    /// True once in `count` times, until the world is healed.
    fn fails_one_in(&mut self, count: u32) -> bool {
        !self.is_healed && self.random.random_ratio(1, count)
    }

    fn tell(&self, what: fmt::Arguments<'_>) {
        if self.is_traced {
            println!("{:>6} s: {what}", (self.now_ms - START_MS) / 1_000);
        }
    }

    fn name(&self, topic: TopicId) -> String {
        self.metadata.image().topic(topic).expect("a topic that exists").name.to_string()
    }

    fn history(&mut self, topic: TopicId) -> &mut History {
        self.histories.entry(topic).or_default()
    }

    /// The replica that leads, if it knows that it does.
    pub(super) fn leader(&self, topic: TopicId) -> Option<(usize, &Replica)> {
        let registration = self.metadata.registration(topic);
        let at = self.nodes.iter().position(|node| node.id() == registration.leader)?;
        let replica = self.nodes[at].replicas.get(&topic)?;
        (replica.leads_in() == Some(registration.leader_epoch)).then_some((at, replica))
    }

    fn step(&mut self) -> Result<(), String> {
        self.now_ms += self.random.random_range(1..MAX_STEP_MS);
        for node in &mut self.nodes {
            // Metadata may be late, and then come all at once.
            let most = *[0, 0, 1, usize::MAX].choose(&mut self.random).expect("some sizes");
            node.apply(&self.metadata, most, self.now_ms);
        }
        self.note_committed();
        let (event, _) = *EVENTS.choose_weighted(&mut self.random, |(_, share)| *share).expect("some events");
        let topic = *self.metadata.topics().choose(&mut self.random).expect("some topics");
        let mut at = self.random.random_range(0..self.nodes.len());
        // A leader's work goes to the leader, unless this broker has not heard that it no longer leads.
        if matches!(event, Event::Produce | Event::Upload | Event::ExpireParts | Event::DeleteRecords | Event::CheckLag)
            && self.nodes[at].round.is_none()
            && self.nodes[at].replicas.get(&topic).and_then(Replica::leads_in).is_none()
        {
            at = self.leader(topic).map_or(at, |(leader, _)| leader);
        }
        self.tell(format_args!("{event:?}, broker {}, {}", self.nodes[at].id(), self.name(topic)));
        if !self.nodes[at].is_away || matches!(event, Event::Start) {
            self.perform(event, at, topic)?;
        }
        self.check(Some(at))
    }

    fn perform(&mut self, event: Event, at: usize, topic: TopicId) -> Result<(), String> {
        let now_ms = self.now_ms;
        match event {
            Event::Produce if self.silent == Some(topic) => {}
            Event::Produce => {
                if let Some(replica) = self.nodes[at].replicas.get(&topic) {
                    let sent = next_batch(&replica.log, &mut self.random, now_ms);
                    self.append(at, topic, sent);
                }
            }
            Event::Fetch => {
                for follower in 0..self.nodes.len() {
                    if !self.fails_one_in(3) {
                        self.fetch(follower, topic)?;
                    }
                }
            }
            Event::Upload => self.upload(at)?,
            Event::ArriveLate if self.late.is_empty() => self.store.objects.extend(self.store.late.pop()),
            Event::ArriveLate => {
                let request = self.late.swap_remove(self.random.random_range(0..self.late.len()));
                self.decide(request)?;
            }
            Event::StartFromBucket => self.start_from_bucket(at),
            Event::DeleteSegments => self.delete_segments(at)?,
            Event::ExpireParts => self.expire_parts(at)?,
            Event::Sweep => self.sweep(at)?,
            Event::Flush => {
                for Replica { log, .. } in self.nodes[at].replicas.values() {
                    log.flush(log.log_end_offset()).expect("the disk answers");
                }
            }
            Event::CheckLag => {
                if let Some(replica) = self.nodes[at].replicas.get_mut(&topic) {
                    replica.with_leader(|state| state.on_lag_check(now_ms));
                    self.settle_isr(at, topic);
                }
            }
            Event::DeleteRecords => self.delete_records(at, topic)?,
            Event::Kill => self.stop(at, Shutdown::SameBoot),
            Event::CutPower => self.stop(at, Shutdown::Unclean),
            Event::Start => self.start_one(),
            Event::Elect => self.metadata.elect(topic, &mut self.random),
            Event::ElectUncleanly => self.elect_uncleanly(self.nodes[at].id(), topic),
            Event::MoveReplica => self.move_replica(at, topic),
            Event::SwitchStore => self.store.is_away = !self.store.is_away && self.random.random(),
            Event::SwitchTiering => {
                let is_tiered = self.random.random_ratio(5, 6);
                self.set_tiered(topic, is_tiered);
            }
            Event::SwitchProducers => self.silent = self.silent.is_none().then_some(topic),
            Event::ReplaceTopic => {
                let name = self.name(topic);
                self.metadata.commit(RemoveTopicRecord { topic_id: topic });
                self.histories.remove(&topic);
                self.create_topic(&name);
            }
            Event::PassMinutes => self.now_ms += self.random.random_range(1..5) * MINUTE_MS,
        }
        Ok(())
    }

    fn create_topic(&mut self, name: &str) {
        let topic = TopicId::from_u64_pair(1, self.metadata.records().len() as u64);
        let active: Vec<_> = self.nodes.iter().filter(|node| !node.is_away).map(Node::id).collect();
        let replicas = active.sample(&mut self.random, REPLICAS).copied().collect();
        self.metadata.create_topic(name, topic, replicas);
        self.metadata.elect(topic, &mut self.random);
        self.histories.insert(topic, History::default());
        self.set_tiered(topic, true);
    }

    fn set_tiered(&mut self, topic: TopicId, is_tiered: bool) {
        self.metadata.commit(ConfigRecord {
            resource_type: ConfigResourceType::Topic,
            resource_name: self.name(topic).into(),
            name: "remote.storage.enable".into(),
            value: Some(is_tiered.to_string().into()),
        });
        if !is_tiered {
            self.tell(format_args!("tiering is off"));
            self.history(topic).on_untiered();
        }
    }

    /// Starts a broker that is away, if there is one.
    pub(super) fn start_one(&mut self) {
        if let Some(node) = self.nodes.iter_mut().find(|node| node.is_away) {
            node.member.broker_epoch = self.metadata.register(node.id(), &mut self.random);
            node.is_away = false;
        }
    }

    /// Kills a broker. If its machine loses power, it also loses some of what was not flushed.
    fn stop(&mut self, at: usize, shutdown: Shutdown) {
        let id = self.nodes[at].id();
        self.metadata.fence(id, &mut self.random);
        let node = &mut self.nodes[at];
        (node.is_away, node.round, node.sweep) = (true, None, None);
        for replica in node.replicas.values_mut() {
            let log = &replica.log;
            if shutdown == Shutdown::Unclean {
                let kept = log.recovery_point().max(log.first_segment_base_offset());
                let end = Offset(self.random.random_range(kept.get()..=log.log_end_offset().get()));
                log.truncate_to(end, self.now_ms).expect("the disk answers");
                // The last replica in sync stays in the ISR, and is elected with what it has left.
                let registration = self.metadata.image().partition(replica.topic, INDEX);
                if let Some(registration) = registration.filter(|it| it.isr.contains(&id)) {
                    self.histories.entry(replica.topic).or_default().on_unclean_election(registration.leader_epoch);
                    self.outcome.unclean_elections += 1;
                }
            }
            replica.reopen(shutdown, self.random.random(), self.now_ms);
        }
    }

    /// Elects a replica that is not in sync.
    fn elect_uncleanly(&mut self, broker: BrokerId, topic: TopicId) {
        let before = self.metadata.registration(topic);
        if before.replicas.contains(&broker) && !before.isr.contains(&broker) {
            self.metadata.change(topic, |change| (change.leader, change.isr) = (Some(broker), Some(vec![broker])));
            let leader_epoch = self.metadata.registration(topic).leader_epoch;
            self.history(topic).on_unclean_election(leader_epoch);
            self.outcome.unclean_elections += 1;
        }
    }

    /// Takes a replica away from this broker, or adds one once the broker has deleted the last.
    fn move_replica(&mut self, at: usize, topic: TopicId) {
        let node = &self.nodes[at];
        if !self.metadata.registration(topic).replicas.contains(&node.id()) {
            if node.is_current(&self.metadata) {
                self.metadata.add_replica(topic, node.id());
            }
        } else if self.random.random() {
            self.metadata.remove_replica(topic, node.id(), &mut self.random);
        }
    }

    pub(super) fn append(&mut self, at: usize, topic: TopicId, sent: Sent) {
        let Some(replica) = self.nodes[at].replicas.get_mut(&topic) else { return };
        if let Some((leader_epoch, info)) = replica.leads_in().zip(replica.append(sent, self.now_ms)) {
            self.history(topic).on_append(leader_epoch, &info);
            self.outcome.batches += 1;
        }
    }

    /// A follower fetches once. The rule: one that is in sync never needs the store.
    pub(super) fn fetch(&mut self, at: usize, topic: TopicId) -> Result<(), String> {
        let (now_ms, Node { member, replicas, .. }) = (self.now_ms, &self.nodes[at]);
        let Some((leader, fetch)) = replicas.get(&topic).and_then(|it| it.next_fetch(*member, now_ms)) else {
            return Ok(());
        };
        let leader = leader.get() as usize - 1;
        let max_bytes = FETCHES_BYTES[usize::from(!self.fails_one_in(4))];
        let Node { replicas, image, .. } = &mut self.nodes[leader];
        let Some(answer) = replicas.get_mut(&topic).and_then(|it| it.answer(image, &fetch, max_bytes, now_ms)) else {
            return Ok(());
        };
        let registration = self.metadata.registration(topic);
        if answer.fetched.error == ErrorCode::OffsetMovedToTieredStorage
            && registration.leader_epoch == fetch.current_leader_epoch
            && registration.isr.contains(&fetch.broker)
        {
            return Err(format!("broker {} is in sync, and is sent to the bucket", fetch.broker));
        }
        self.settle_isr(leader, topic);
        if self.fails_one_in(10) {
            return Ok(());
        }
        self.nodes[at].replicas.get_mut(&topic).expect("it has fetched").on_answer(&answer, now_ms)
    }

    /// The controller answers a leader that wants another ISR. Request and answer may be lost.
    fn settle_isr(&mut self, at: usize, topic: TopicId) {
        let (is_request_lost, is_answer_lost) = (self.fails_one_in(6), self.fails_one_in(6));
        let (id, now_ms) = (self.nodes[at].id(), self.now_ms);
        let Some(replica) = self.nodes[at].replicas.get_mut(&topic).filter(|_| !is_request_lost) else { return };
        replica.with_leader(|state| {
            let Some(proposal) = state.proposal() else { return };
            let answer = self.metadata.alter(topic, id, state.leader_epoch(), &proposal);
            if !is_answer_lost {
                state.on_answer(proposal.partition_epoch, answer.as_ref().map_err(|code| *code), now_ms);
            }
        });
    }

    pub(super) fn start_from_bucket(&mut self, at: usize) {
        let Node { replicas, image, member, .. } = &mut self.nodes[at];
        for replica in replicas.values_mut().filter(|replica| replica.awaits_start) {
            self.outcome.starts += usize::from(replica.start_from_bucket(&self.store, self.now_ms));
            replica.apply(image, *member, self.now_ms);
        }
    }

    /// Begins a round or goes on with it, for as long as the store is quick.
    pub(super) fn upload(&mut self, at: usize) -> Result<(), String> {
        let Node { round, replicas, image, .. } = &mut self.nodes[at];
        let sweep = image.bucket().state().sweep;
        let begin = || Round::begin(replicas, sweep, &self.store, &mut self.random);
        let Some(mut round) = round.take().or_else(begin) else { return Ok(()) };
        while !self.fails_one_in(6) {
            let Some((name, bytes)) = round.unwritten.pop_front() else {
                let moves = round.moves(&self.nodes[at].replicas);
                return self.submit(at, moves).map(drop);
            };
            if self.store.is_away {
                return Ok(());
            }
            if self.fails_one_in(25) {
                self.store.late.push((name, bytes));
                return Ok(());
            }
            self.store.objects.insert(name, bytes);
            if self.fails_one_in(25) {
                // The answer is lost.
                return Ok(());
            }
        }
        self.nodes[at].round = Some(round);
        Ok(())
    }

    pub(super) fn delete_segments(&self, at: usize) -> Result<(), String> {
        let node = &self.nodes[at];
        let deleted = node.replicas.values().try_for_each(|replica| delete_segments(replica, self.now_ms));
        deleted.map_err(|broken| format!("broker {}: {broken}", node.id()))
    }

    pub(super) fn expire_parts(&mut self, at: usize) -> Result<(), String> {
        let replicas = self.nodes[at].replicas.values();
        let moves = replicas.filter_map(|replica| expire_parts(replica, &self.store, self.now_ms)).collect();
        self.submit(at, moves).map(drop)
    }

    fn delete_records(&mut self, at: usize, topic: TopicId) -> Result<(), String> {
        let Some((_, replica)) = self.leader(topic).filter(|(leader, it)| *leader == at && it.is_tiered()) else {
            return Ok(());
        };
        let (leader_epoch, end) = (self.metadata.registration(topic).leader_epoch, replica.log.high_watermark());
        let offset = Offset(self.random.random_range(end.get() / 2..=end.get()));
        let start = PointerStart { offset, epoch: LeaderEpoch::NONE, bytes: 0, oldest_ms: PointerStart::UNKNOWN_MS };
        let asked = PointerMove { topic_id: topic, partition: INDEX, leader_epoch, change: PointerChange::Trim(start) };
        self.history(topic).release_before(offset);
        if self.settings.has(Bug::DeleteRecordsOnDisk) || self.submit(at, vec![asked])? {
            self.history(topic).promise_start(offset);
            let log = &self.nodes[at].replicas[&topic].log;
            log.advance_log_start_offset(offset).expect("an offset below the high watermark");
        }
        Ok(())
    }

    /// Sends moves to the controller. Returns whether the broker has heard that all were made; it has then applied them.
    fn submit(&mut self, at: usize, moves: Vec<PointerMove>) -> Result<bool, String> {
        if moves.is_empty() {
            return Ok(true);
        }
        let request = MovePointersRequest { broker: self.nodes[at].id(), moves };
        if self.fails_one_in(5) {
            // It comes late, and perhaps twice.
            self.late.push(request.clone());
            if !self.fails_one_in(4) {
                return Ok(false);
            }
        }
        if self.fails_one_in(20) || !self.decide(request)? || self.fails_one_in(6) {
            return Ok(false);
        }
        self.nodes[at].apply(&self.metadata, usize::MAX, self.now_ms);
        self.note_committed();
        Ok(true)
    }

    /// Has the controller decide moves. Returns whether it has made all.
    pub(super) fn decide(&mut self, mut request: MovePointersRequest) -> Result<bool, String> {
        if self.settings.has(Bug::CommitWhenDeposed)
            && let [PointerMove { topic_id, leader_epoch, change: PointerChange::Upload(_), .. }] =
                &mut request.moves[..]
            && let Some(registration) = self.metadata.image().partition(*topic_id, INDEX)
        {
            (request.broker, *leader_epoch) = (registration.leader, registration.leader_epoch);
        }
        let ControllerResponse::MovePointers(outcomes) = self.metadata.decide(request) else {
            unreachable!("the answer to a request has its name")
        };
        let refused = outcomes.iter().filter(|outcome| outcome.is_err()).count();
        self.outcome.moves += outcomes.len() - refused;
        self.outcome.refused_moves += refused;
        self.check_bucket(false)?;
        Ok(refused == 0)
    }

    /// Takes a broker's sweep to its next stage.
    pub(super) fn sweep(&mut self, at: usize) -> Result<(), String> {
        let node = &mut self.nodes[at];
        match node.sweep.take().filter(|_| !self.store.is_away) {
            None => node.sweep = Some(Sweep::Waits(node.image.bucket().clone().into())),
            Some(Sweep::Waits(image)) => {
                node.sweep = Some(Sweep::Deletes(garbage(&self.store, &image, &self.settings)))
            }
            Some(Sweep::Deletes(garbage)) => {
                self.outcome.swept += garbage.iter().filter_map(|name| self.store.objects.remove(name)).count();
                self.metadata.decide(AdvanceSweepRequest { from: node.image.bucket().state().sweep });
                self.check_bucket(true)?;
            }
        }
        Ok(())
    }

    /// Takes in what the leaders have committed, and what may have expired.
    pub(super) fn note_committed(&mut self) {
        for (topic, history) in &mut self.histories {
            self.nodes.iter().filter_map(|node| node.replicas.get(topic)).for_each(|it| history.note_committed(it));
            history.expire(&self.settings, self.now_ms);
        }
    }

    /// Checks what the pointers cover: all of them after a deletion, and else those that have moved.
    fn check_bucket(&mut self, was_deletion: bool) -> Result<(), String> {
        for (topic, history) in &mut self.histories {
            let pointer = self.metadata.image().bucket().pointer(*topic, INDEX).copied();
            if let Some(pointer) = pointer.filter(|_| was_deletion || pointer != history.covered.pointer) {
                history.on_pointer(Covered::read(&self.store, *topic, pointer)?)?;
            }
        }
        Ok(())
    }

    /// Checks the leaders, and the disk of one broker or of all.
    pub(super) fn check(&mut self, only: Option<usize>) -> Result<(), String> {
        self.note_committed();
        if self.is_traced {
            self.histories.keys().for_each(|topic| self.tell(format_args!("    {}", self.describe(*topic))));
        }
        for (&topic, history) in &self.histories {
            let of_broker = |at: usize, broken: String| format!("broker {}, {}: {broken}", at + 1, self.name(topic));
            if let Some((at, leader)) = self.leader(topic) {
                history.check_leader(leader).map_err(|broken| of_broker(at, broken))?;
            }
            for (at, node) in self.nodes.iter().enumerate().filter(|(at, _)| only.is_none_or(|only| only == *at)) {
                if let Some(replica) = node.replicas.get(&topic)
                    && self.metadata.registration(topic).isr.contains(&node.id())
                {
                    history.check_in_sync(&replica.log).map_err(|broken| of_broker(at, broken))?;
                }
            }
        }
        Ok(())
    }

    /// A partition in one line. A replica has its start, high watermark and end, and its last epoch.
    pub(super) fn describe(&self, topic: TopicId) -> String {
        let it = self.metadata.registration(topic);
        let isr: Vec<_> = it.isr.iter().map(|broker| broker.get()).collect();
        let mut line = format!("{}: leader {} in {}, ISR {isr:?}", self.name(topic), it.leader, it.leader_epoch);
        if let Some(it) = self.metadata.image().bucket().pointer(topic, INDEX) {
            line += &format!(", bucket {}..{} in {}", it.start.offset, it.end.offset, it.end.epoch);
        }
        for node in &self.nodes {
            if let Some(Replica { log, .. }) = node.replicas.get(&topic) {
                let (start, committed, end) = (log.log_start_offset(), log.high_watermark(), log.log_end_offset());
                let epoch = log.latest_epoch().unwrap_or(LeaderEpoch::NONE);
                line += &format!("; {} has {start}..{committed}..{end} in {epoch}", node.id());
            }
        }
        line
    }
}
