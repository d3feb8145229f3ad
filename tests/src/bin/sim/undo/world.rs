//! One seed: an operator's steps at the broker and in the model, and then so much time that every change is final.

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use uuid::Uuid;
use weir_controller::decide::{
    ConfigOperation, ConfigOperationType, DeleteTopicsRequest, IncrementalAlterConfigsRequest,
    ResourceConfigOperations, TopicRef, UndoRequest,
};
use weir_controller::image::ConfigResource;
use weir_private::undo::{ChangeId, Placement};
use weir_protocol::ids::TopicId;

use super::broker::Broker;
use super::model::{Change, Kind, Log, Model, Topic};
use super::{AGE, Checked, DAY, PARTITIONS, POLICY, SIZE, Settings, require};
use crate::planted::Bug;

const STEPS: usize = 300;
/// The least time between two steps. Trims that follow one another more closely are one change.
const STEP_MS: i64 = 60_000;
const HOUR_MS: i64 = 3_600_000;
const LONGEST_DAY_MS: i64 = 48 * HOUR_MS;
/// A topic keeps only so many trims.
const MAX_TRIMS: usize = 20;
const NAMES: [&str; 3] = ["orders", "clicks", "audit"];

#[derive(Clone, Copy, Debug)]
enum Step {
    Create(&'static str),
    Write(TopicId),
    Trim(TopicId),
    Delete(TopicId),
    /// Sets a key of a topic or of the brokers, or unsets it.
    Set(Option<TopicId>, &'static str, Option<&'static str>),
    /// A deleted topic gets this name, if it is free.
    Undo(ChangeId, &'static str),
    Purge(ChangeId),
    Wait(i64),
    Snapshot,
    Replay,
}

/// The numbers that the change of a request must have.
#[derive(Clone, Copy)]
struct Expected {
    id: ChangeId,
    /// The present time, if deletions are final.
    until_ms: i64,
}

struct World {
    now_ms: i64,
    rng: SmallRng,
    broker: Broker,
    model: Model,
    created_count: u64,
    undone_count: usize,
    is_traced: bool,
}

/// Runs a seed. Returns the number of changes that were undone.
pub(crate) fn run(seed: u64, bug: Option<Bug>, is_traced: bool) -> Result<usize, String> {
    let mut rng = SmallRng::seed_from_u64(seed);
    let broker = Broker::new(&mut rng, bug);
    let mut world =
        World { now_ms: 0, rng, broker, model: Model::default(), created_count: 0, undone_count: 0, is_traced };
    for _ in 0..STEPS {
        let step = world.draw();
        world.take(step)?;
    }
    world.take(Step::Wait(LONGEST_DAY_MS))?;
    world.take(Step::Replay)?;
    Ok(world.undone_count)
}

impl World {
    fn draw(&mut self) -> Step {
        let name = NAMES[self.rng.random_range(0..NAMES.len())];
        let key = [AGE, AGE, SIZE, POLICY][self.rng.random_range(0..4_usize)];
        let changes = &self.model.changes;
        let change = changes.choose(&mut self.rng);
        match (self.rng.random_range(0..21_u8), self.model.named(name), change) {
            (0..10, None, _) => Step::Create(name),
            (0..4, Some(topic_id), _) => Step::Write(topic_id),
            (4..6, Some(topic_id), _) if changes.len() < MAX_TRIMS => Step::Trim(topic_id),
            (6, Some(topic_id), _) => Step::Delete(topic_id),
            (7..10, Some(topic_id), _) => Step::Set(Some(topic_id), key, value(&mut self.rng, key)),
            // A change of the day keeps all defaults of its time, which is more than the manual promises.
            (10, _, _) if !changes.iter().any(Change::is_of_day) => Step::Set(None, key, value(&mut self.rng, key)),
            (11, _, _) => Step::Set(None, DAY, value(&mut self.rng, DAY)),
            (12..14, _, Some(mut change)) => {
                while let Some(later) = changes.iter().find(|it| it.id > change.id && it.overlaps(change)) {
                    change = later;
                }
                Step::Undo(change.id, name)
            }
            (14, _, Some(change)) => Step::Purge(change.id),
            (15, _, _) => Step::Snapshot,
            (16, _, _) => Step::Replay,
            _ => Step::Wait(self.rng.random_range(0..12 * HOUR_MS)),
        }
    }

    fn take(&mut self, step: Step) -> Checked {
        if self.is_traced {
            let listed = Vec::from_iter(self.model.changes.iter().map(|it| (it.id, &it.kind)));
            println!("{} ms: {step:?}, beside {listed:?}", self.now_ms);
        }
        let began_ms = self.now_ms;
        self.act(step).and_then(|()| self.check()).map_err(|broken| format!("{step:?} at {began_ms} ms: {broken}"))
    }

    fn act(&mut self, step: Step) -> Checked {
        let expected =
            Expected { id: self.broker.image().undo().next_id(), until_ms: self.now_ms + self.model.day_ms() };
        match step {
            Step::Create(name) => self.create(name),
            Step::Write(topic_id) => self.write(topic_id),
            Step::Trim(topic_id) => self.trim(expected, topic_id)?,
            Step::Delete(topic_id) => {
                self.broker.submit(self.now_ms, DeleteTopicsRequest { topics: vec![TopicRef::id(topic_id)] })?;
                self.on_deleted(expected, topic_id)?;
            }
            Step::Set(topic_id, key, value) => {
                let request = setting(topic_id.map(|topic_id| self.model.topics[&topic_id].name), key, value);
                self.broker.submit(self.now_ms, request)?;
                self.on_set(expected, topic_id, key, value)?;
            }
            Step::Undo(id, name) => self.undo(expected, &self.change(id), name)?,
            Step::Purge(id) => self.purge(&self.change(id))?,
            Step::Wait(time_ms) => self.now_ms += time_ms,
            Step::Snapshot => self.broker.take_snapshot(),
            Step::Replay => self.broker.replay()?,
        }
        self.now_ms += STEP_MS;
        Ok(())
    }

    fn change(&self, id: ChangeId) -> Change {
        self.model.changes.iter().find(|change| change.id == id).expect("a change that was drawn").clone()
    }

    fn create(&mut self, name: &'static str) {
        self.created_count += 1;
        let topic_id = Uuid::from_u64_pair(1, self.created_count);
        self.broker.create(name, topic_id);
        self.model.topics.insert(topic_id, Topic { name, own: Settings::new(), is_hidden: false });
        self.model.logs.extend(PARTITIONS.map(|index| ((topic_id, index), Log::default())));
    }

    fn write(&mut self, topic_id: TopicId) {
        for index in PARTITIONS {
            let times_ms = vec![self.now_ms; self.rng.random_range(0..6_usize)];
            self.broker.logs.entry((topic_id, index)).and_modify(|log| log.times_ms.extend(&times_ms));
            self.model.logs.entry((topic_id, index)).and_modify(|log| log.times_ms.extend(&times_ms));
        }
    }

    /// Each partition gets a request of its own, as with different leaders.
    fn trim(&mut self, expected: Expected, topic_id: TopicId) -> Checked {
        let mut ends = Vec::new();
        for key in PARTITIONS.map(|index| (topic_id, index)) {
            let log = &self.model.logs[&key];
            let end = self.rng.random_range(log.start..=log.times_ms.len() as i64);
            if end > log.start {
                ends.push((key, end));
                self.broker.trim(self.now_ms, key, end)?;
            }
        }
        let is_listed = self.note(expected, Some(topic_id), Kind::Trim(ends.clone()), !ends.is_empty())?;
        for (key, end) in ends {
            let log = self.model.logs.get_mut(&key).expect("a log that exists");
            log.start = end;
            if !is_listed {
                log.lost_end = end;
            }
        }
        Ok(())
    }

    fn on_deleted(&mut self, expected: Expected, topic_id: TopicId) -> Checked {
        if self.note(expected, Some(topic_id), Kind::Deletion, true)? {
            self.model.topics.entry(topic_id).and_modify(|topic| topic.is_hidden = true);
        } else {
            self.model.remove(topic_id);
        }
        Ok(())
    }

    fn on_set(
        &mut self,
        expected: Expected,
        topic_id: Option<TopicId>,
        key: &'static str,
        value: Option<&'static str>,
    ) -> Checked {
        let deletes = self.model.would_lose(topic_id, key, value);
        self.note(expected, topic_id, Kind::Setting(key), deletes)?;
        self.model.set(topic_id, key, value);
        Ok(())
    }

    /// Tells the model of the change of the last request. Returns whether there is one. A request that deletes nothing may have one.
    fn note(
        &mut self,
        expected: Expected,
        topic_id: Option<TopicId>,
        kind: Kind,
        deletes: bool,
    ) -> Result<bool, String> {
        let undo = self.broker.image().undo();
        let Some(change) = undo.change(expected.id) else {
            return require(!deletes || expected.until_ms == self.now_ms, "a deletion is not listed").map(|()| false);
        };
        require(undo.next_id() == expected.id + 1, "one step is listed as several changes")?;
        require(change.until_ms == expected.until_ms, "a change has another day than the one in force")?;
        self.model.note(expected.id, expected.until_ms, topic_id, kind);
        Ok(true)
    }

    fn undo(&mut self, expected: Expected, change: &Change, name: &'static str) -> Checked {
        let deleted = change.topic_id.filter(|_| matches!(change.kind, Kind::Deletion));
        let former_name = deleted.map_or(name, |topic_id| self.model.topics[&topic_id].name);
        let name = if self.model.named(name).is_some() { former_name } else { name };
        let replaced = deleted.and(self.model.named(name));
        let placement = if replaced.is_some() {
            self.require_no_undo(change.id, "an undo replaces a topic unasked")?;
            Placement::Replacing
        } else if name == former_name {
            Placement::AsBefore
        } else {
            Placement::As(name.to_owned())
        };
        self.broker.submit(self.now_ms, UndoRequest::Revert(change.id, placement))?;
        self.require_no_undo(change.id, "a change is undone twice")?;
        self.undone_count += 1;

        self.model.changes.retain(|it| it.id != change.id);
        for (&key, log) in self.model.logs.iter_mut().filter(|(key, _)| change.concerns(key.0)) {
            let without = change.without(key);
            log.start = self.broker.start(key);
            require(log.start <= without.start.max(log.lost_end), "an undo leaves records hidden")?;
            require(log.start >= without.former_start, "an undo shows records that were deleted before its change")?;
        }
        if let Some(topic_id) = replaced {
            self.on_deleted(expected, topic_id)?;
        }
        if let Some(topic_id) = deleted {
            self.model.topics.insert(topic_id, Topic { name, own: change.own.clone(), is_hidden: false });
        }
        if let Kind::Setting(key) = change.kind {
            // The former value may keep less than the present one.
            let former = if change.topic_id.is_some() { &change.own } else { &change.defaults };
            self.on_set(expected, change.topic_id, key, former.get(key).copied())?;
        }
        Ok(())
    }

    fn require_no_undo(&mut self, id: ChangeId, broken: &str) -> Checked {
        require(self.broker.submit(self.now_ms, UndoRequest::Revert(id, Placement::AsBefore)).is_err(), broken)
    }

    fn purge(&mut self, purged: &Change) -> Checked {
        self.broker.submit(self.now_ms, UndoRequest::Purge(purged.id))?;
        self.require_no_undo(purged.id, "a purged change is undone")?;
        for change in self.model.changes.clone().iter().rev() {
            let is_ended = self.broker.image().undo().change(change.id).is_none();
            let is_in_front = is_ended && matches!(change.kind, Kind::Trim(_)) && change.overlaps(purged);
            if change.id == purged.id || is_in_front {
                self.model.end(change, true);
            }
        }
        self.broker.round(self.now_ms)?;
        let Kind::Trim(ends) = &purged.kind else { return Ok(()) };
        // The folders of a hidden topic stay as they are.
        let mut open = ends.iter().filter(|(key, _)| self.broker.image().topic(key.0).is_some());
        require(open.all(|(key, end)| self.broker.logs[key].stored_start >= *end), "purged records stay")
    }

    fn check(&mut self) -> Checked {
        let Self { now_ms, broker, model, .. } = self;
        let now_ms = *now_ms;
        broker.round(now_ms)?;
        for change in model.changes.clone().iter().rev().filter(|change| change.until_ms <= now_ms) {
            model.end(change, false);
        }

        let image = broker.image();
        require(model.changes.iter().all(|it| image.undo().change(it.id).is_some()), "a change is final too early")?;
        require(image.undo().changes().all(|it| it.until_ms > now_ms), "a change outlasts its day")?;
        require(broker.logs.keys().eq(model.logs.keys()), "the folders of a deleted topic go too early, or stay")?;
        for name in NAMES {
            let topic_id = model.named(name);
            require(image.topic_id(name) == topic_id, "a name has another topic than at Kafka")?;
            let Some(topic_id) = topic_id else { continue };
            let configs = image.topic_configs(name).into_iter().flat_map(|configs| configs.iter());
            let configs = Vec::from_iter(configs.map(|(key, value)| (&**key, &**value)));
            let own = Vec::from_iter(model.topics[&topic_id].own.clone());
            require(configs == own, "a topic has other settings than at Kafka")?;
            for key in PARTITIONS.map(|index| (topic_id, index)) {
                let bounds = model.expire(key, now_ms);
                let log = &broker.logs[&key];
                require(image.partition(topic_id, key.1).is_some(), "a partition is missing")?;
                require(broker.start(key) == model.logs[&key].start, "a log has another start than at Kafka")?;
                require(log.stored_start <= bounds.highest_start, "records are removed that an undo must bring back")?;
                require(log.stored_start >= bounds.lowest_start, "records stay that no undo can bring back")?;
                require(bounds.may_compact || !log.is_compacted, "records are compacted that an undo must bring back")?;
                require(!bounds.must_compact || log.is_compacted, "compaction waits for no change")?;
            }
        }
        Ok(())
    }
}

/// A value of a key; `None` unsets it.
fn value(rng: &mut SmallRng, key: &str) -> Option<&'static str> {
    let values: &[&'static str] = match key {
        AGE => &["7200000", "43200000", "172800000", "-1"],
        SIZE => &["3", "10", "-1"],
        POLICY => &["delete", "compact", "compact,delete"],
        _ => &["0", "7200000", "86400000", "172800000"],
    };
    values.get(rng.random_range(0..=values.len())).copied()
}

fn setting(topic: Option<&str>, key: &str, value: Option<&str>) -> IncrementalAlterConfigsRequest {
    let resource = topic.map_or_else(ConfigResource::default_broker, ConfigResource::topic);
    let prefix = if topic.is_some() || key == DAY { "" } else { "log." };
    let operation = ConfigOperation {
        key: format!("{prefix}{key}").into(),
        operation: if value.is_some() { ConfigOperationType::Set } else { ConfigOperationType::Delete },
        value: value.map(Into::into),
    };
    let resources = vec![ResourceConfigOperations { resource, operations: vec![operation] }];
    IncrementalAlterConfigsRequest { resources, validate_only: false }
}
