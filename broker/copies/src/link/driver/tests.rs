//! A seeded model of a link of one partition: the real cores of the copy and of the driver, between two logs in memory.
//!
//! Each seed gives a random history of [`Event`]s. Then the faults end, and the copy must catch up and be promoted. The promises:
//!
//! - A verified copy has the source's batches at the source's offsets.
//! - It drops or skips only records that the source has trimmed or an operator has given up, and otherwise stops.
//! - It stops only after the source has lost or deleted records that it needs.
//! - A copied group offset is within the copy, and the records before it are the source's.
//! - After a promotion without force, the copy has every record of the source, and the group has its offset.
//!
//! The model has no bucket, no transactions and no drill. `WEIR_TESTS_SEED` runs one history, and prints its events.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::{env, panic};

use fastrand::Rng;
use tokio::time::Instant;
use weir_client::CommittedOffset;
use weir_controller::image::{MetadataImage, Topic};
use weir_controller::record::{LinkStage, MetadataRecord, PartitionRecord, TopicRecord};
use weir_private::links::Promote;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex, TopicId};

use super::groups::{cut, limit_at};
use super::promote::judge;
use super::view::{Extent, SourceEnds, View};
use crate::link::copy::Halt;
use crate::link::copy::tests::{Clock, DELETE_RETENTION_MS, Kind, Leader, SourceCluster, TOPIC};
use crate::link::steps::Report;

const SEEDS: u64 = 600;
const EVENTS_PER_HISTORY: usize = 200;
const PARTITION: PartitionIndex = PartitionIndex(0);
const QUIET_MS: i64 = 2_000;

#[derive(Clone, Copy, Debug)]
enum Event {
    Append,
    Commit,
    Election,
    UncleanElection,
    Snapshot,
    Restore,
    /// Retention at the source, within the records that the copy has.
    Trim,
    DeepTrim,
    Compaction,
    Recreation,
    Turn,
    Replication,
    LostAnswer,
    Restart,
    Pause,
    /// The source is unreachable for longer than it keeps tombstones.
    Outage,
    Round,
    NewDriver,
    /// The operator resyncs a stopped copy, or else deletes it.
    Remedy,
    Promotion,
}

const USUAL: [(Event, usize); 6] = [
    (Event::Turn, 40),
    (Event::Append, 12),
    (Event::Replication, 10),
    (Event::Round, 6),
    (Event::Commit, 3),
    (Event::Remedy, 4),
];

/// A history has only some of these kinds, so that one fault does not hide the effects of another.
const RARE: [Event; 14] = {
    use Event::*;
    [
        Election,
        UncleanElection,
        Snapshot,
        Restore,
        Trim,
        DeepTrim,
        Compaction,
        Recreation,
        LostAnswer,
        Restart,
        Pause,
        Outage,
        NewDriver,
        Promotion,
    ]
};

struct World {
    rng: Rng,
    clock: Clock,
    kind: Kind,
    source: SourceCluster,
    leader: Leader,
    topic: Arc<Topic>,
    view: View,
    is_paused: bool,
    group_at_source: Offset,
    group_here: Option<Offset>,
    /// Whether anything has happened to the source that may stop this copy.
    may_stop: bool,
    /// The kinds of stops and of changes that the history has reached.
    reached: BTreeSet<&'static str>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let kind = Kind { is_compacted: rng.u8(..3) == 0, has_followers: rng.bool() };
        let source = SourceCluster::new();
        Self {
            rng,
            clock: Clock { now: std::time::Instant::now(), ms: 1 },
            kind,
            leader: Leader::new(kind, &source),
            source,
            topic: topic(),
            view: View::default(),
            is_paused: false,
            group_at_source: Offset(0),
            group_here: None,
            may_stop: false,
            reached: BTreeSet::new(),
        }
    }

    fn run(mut self, prints: bool) -> BTreeSet<&'static str> {
        let mut events = Vec::from_iter(USUAL.into_iter().flat_map(|(event, weight)| vec![event; weight]));
        for event in RARE {
            events.extend(vec![event; self.rng.usize(..5).saturating_sub(1)]);
        }
        for _ in 0..EVENTS_PER_HISTORY {
            let event = events[self.rng.usize(..events.len())];
            if prints {
                let [source, copy] = [&self.source.log, &self.leader.log].map(|log| log.start.get()..log.end.get());
                println!("source {source:?}, copy {copy:?}, {:?}: {event:?}", self.leader.standing(self.clock));
            }
            self.step(event);
        }
        self.is_paused = false;
        for _ in 0..EVENTS_PER_HISTORY {
            for event in [Event::Turn, Event::Turn, Event::Replication, Event::Remedy] {
                self.step(event);
            }
            if self.try_promotion() {
                self.reached.extend(self.leader.events);
                return self.reached;
            }
        }
        panic!("the copy does not catch up: {:?}", self.leader.standing(self.clock));
    }

    fn step(&mut self, event: Event) {
        let Self { rng, clock, source, leader, .. } = self;
        clock.advance(100);
        match event {
            Event::Append => source.append(rng, clock.ms),
            Event::Commit => self.group_at_source = Offset(rng.i64(source.log.start.get()..=source.log.end.get())),
            Event::Election => source.elect(1),
            Event::UncleanElection => {
                source.lose_tail(rng);
                source.elect(1);
            }
            // Only the batches tell of a snapshot, and those that compaction has changed count as equal.
            Event::Snapshot if self.kind.is_compacted => return,
            Event::Snapshot => source.start_from_snapshot(rng),
            Event::Restore => source.restore(rng),
            Event::Trim => source.trim(rng, leader.high_watermark),
            Event::DeepTrim => source.trim(rng, source.log.end),
            Event::Compaction if !self.kind.is_compacted => return,
            Event::Compaction => {
                source.compact(rng, clock.ms);
                leader.compact();
            }
            Event::Recreation => source.recreate_topic(),
            Event::Turn if self.is_paused => {}
            Event::Turn => leader.turn(source, rng, *clock),
            Event::Replication => leader.high_watermark = leader.log.end,
            Event::LostAnswer => leader.lose_answer(*clock),
            Event::Restart => leader.restart(self.kind.has_followers && rng.bool()),
            Event::Pause => {
                self.is_paused = !self.is_paused;
                leader.pause(*clock);
            }
            Event::Outage => {
                leader.lose_answer(*clock);
                source.append(rng, clock.ms);
                clock.advance(3 * DELETE_RETENTION_MS);
                self.may_stop |= self.kind.is_compacted;
                self.step(Event::Compaction);
            }
            Event::Round => self.round(),
            Event::NewDriver => self.view = View::default(),
            Event::Remedy => self.remedy(),
            // Nothing is sealed, so that the history can go on.
            Event::Promotion => _ = self.try_promotion(),
        }
        self.may_stop |= matches!(
            event,
            Event::UncleanElection | Event::Snapshot | Event::Restore | Event::DeepTrim | Event::Recreation
        );
        assert!(self.may_stop || self.stop().is_none(), "the copy stops without a cause: {:?}", self.stop());
    }

    fn stop(&self) -> Option<Halt> {
        self.leader.standing(self.clock).halt.filter(Halt::is_stop)
    }

    fn remedy(&mut self) {
        let Some(stop) = self.stop() else { return };
        self.reached.insert(match stop {
            Halt::Diverged { is_final: true, .. } => "final divergence",
            Halt::Diverged { is_restored: true, .. } => "lost in a restore",
            Halt::Diverged { .. } => "divergence",
            Halt::Overtaken { .. } => "overtaken",
            Halt::Compacted { .. } => "missed tombstone",
            Halt::Recreated => "recreated",
            _ => "another stop",
        });
        if !self.leader.resync(&stop) {
            self.reached.extend(&self.leader.events);
            self.leader = Leader::new(self.kind, &self.source);
            self.view = View::default();
            self.group_here = None;
            // Retention may have passed the place where the new copy is going to begin.
            self.may_stop = true;
        }
    }

    /// Looks at both sides, and copies the group's offset.
    fn round(&mut self) {
        let Self { source, leader, view, topic, .. } = self;
        let now = Instant::from_std(self.clock.now);
        let earlier = view.topics.remove(TOPIC);
        if source.topic_id == leader.source_topic_id {
            let extent = Extent { start: source.log.start, stable: source.log.end, end: source.log.end };
            view.topics.insert(TOPIC.into(), SourceEnds::after(earlier.as_ref(), vec![Some(extent)], now, now));
        }
        let report = Report {
            start: Some(leader.log.start),
            end: Some(leader.high_watermark),
            standing: leader.standing(self.clock),
            ..Report::default()
        };
        let is_stopped = report.standing.halt.as_ref().is_some_and(Halt::is_stop);
        view.copies.insert((topic.id, PARTITION), report);
        leader.has_begun |= view.pair(TOPIC, (topic.id, PARTITION)).has_begun();
        if !self.is_paused
            && let Some(limit) = limit_at(&LinkStage::Copying, view, topic, PARTITION)
        {
            let mut committed = CommittedOffset {
                offset: self.group_at_source.get(),
                leader_epoch: LeaderEpoch::NONE,
                metadata: Default::default(),
            };
            cut(&mut committed, limit);
            let copied = Offset(committed.offset);
            assert!(copied <= leader.high_watermark.min(self.group_at_source), "the group skips records");
            // A leader learns of a loss at the source with its next fetch, and a stop tells of its last comparison.
            if !is_stopped && leader.fetches_from.is_none_or(|it| it == source.incarnation) {
                assert_eq!(leader.log.first_foreign_to(&source.log), None, "the group's offset is of another log");
            }
            self.group_here = Some(copied);
        }
    }

    /// Waits for the quiet time, in which the fetcher gets an answer or an error. Returns whether the topic may be sealed.
    fn try_promotion(&mut self) -> bool {
        self.round();
        self.step(Event::Turn);
        self.step(Event::Turn);
        self.clock.advance(QUIET_MS);
        self.round();
        let request = Promote {
            name: "link".to_owned(),
            topics: Vec::new(),
            force: false,
            quiet_ms: QUIET_MS as u64,
            waited_ms: 0,
            stops_at_transactions: false,
        };
        let now = Instant::from_std(self.clock.now);
        if !matches!(judge(&request, self.is_paused, std::slice::from_ref(&self.topic), &self.view, now), Ok(None)) {
            return false;
        }
        let [source, copy] = [&self.source.log, &self.leader.log];
        assert_eq!(copy.first_foreign_to(source), None, "a promoted copy has other records than its source");
        for batch in source.batches.iter().filter(|batch| batch.removal.is_none()) {
            let is_replicated = copy.has(batch) && batch.offsets.end <= self.leader.high_watermark;
            assert!(is_replicated, "a promotion loses offsets {:?}", batch.offsets);
        }
        assert_eq!(self.group_here, Some(self.group_at_source.min(source.end)));
        true
    }
}

/// The copy's topic, as the metadata have it.
fn topic() -> Arc<Topic> {
    let topic_id = TopicId::from_u128(1 << 64);
    let partition = PartitionRecord {
        partition: PARTITION,
        topic_id,
        replicas: vec![BrokerId(1)],
        isr: vec![BrokerId(1)],
        removing_replicas: Vec::new(),
        adding_replicas: Vec::new(),
        leader: BrokerId(1),
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
        directories: Vec::new(),
        leader_recovery_state: Default::default(),
        eligible_leader_replicas: None,
        last_known_elr: None,
    };
    let mut image = MetadataImage::default();
    image.apply(&MetadataRecord::Topic(TopicRecord { name: TOPIC.into(), topic_id })).unwrap();
    image.apply(&MetadataRecord::Partition(partition)).unwrap();
    image.topic(topic_id).unwrap().clone()
}

#[test]
fn a_link_keeps_its_promises_in_random_histories() {
    if let Ok(seed) = env::var("WEIR_TESTS_SEED") {
        World::new(seed.parse().unwrap()).run(true);
        return;
    }
    let mut reached = BTreeSet::new();
    let mut failed = Vec::new();
    for seed in 0..SEEDS {
        match panic::catch_unwind(|| World::new(seed).run(false)) {
            Ok(kinds) => reached.extend(kinds),
            Err(_) => failed.push(seed),
        }
    }
    assert!(failed.is_empty(), "WEIR_TESTS_SEED repeats each of these histories: {failed:?}");
    let stops = ["divergence", "final divergence", "lost in a restore", "overtaken", "missed tombstone", "recreated"];
    for kind in stops.into_iter().chain(["truncation", "new start", "trim"]) {
        assert!(reached.contains(kind), "no history reaches this case: {kind}");
    }
}
