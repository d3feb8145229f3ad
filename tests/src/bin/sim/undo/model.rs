//! The promises of the manual: the logs that Kafka would have, and for each change those that there would be without it.

use std::collections::BTreeMap;

use weir_private::undo::ChangeId;
use weir_protocol::ids::TopicId;

use super::{AGE, DAY, Key, POLICY, SIZE, Settings, expired_end};

const BUILT_IN: [(&str, &str); 4] = [(AGE, "604800000"), (SIZE, "-1"), (POLICY, "delete"), (DAY, "86400000")];

/// The brokers' defaults, and a topic's own settings.
#[derive(Clone, Copy)]
struct Layers<'a> {
    defaults: &'a Settings,
    own: &'a Settings,
}

impl Layers<'_> {
    fn text(self, key: &str) -> &'static str {
        let built_in = BUILT_IN.into_iter().find(|(known, _)| *known == key).map(|(_, value)| value);
        self.own.get(key).or(self.defaults.get(key)).copied().or(built_in).expect("a key of this world")
    }

    fn number(self, key: &str) -> i64 {
        self.text(key).parse().expect("a number")
    }

    fn limits(self) -> (i64, i64) {
        if self.text(POLICY).contains("delete") { (self.number(AGE), self.number(SIZE)) } else { (-1, -1) }
    }

    fn compacts(self) -> bool {
        self.text(POLICY).contains("compact")
    }

    fn keeps_less_than(self, former: Layers<'_>) -> bool {
        let (age_ms, size_bytes) = self.limits();
        let (former_ms, former_bytes) = former.limits();
        // As an unsigned number, -1 is above every limit.
        age_ms.cast_unsigned() < former_ms.cast_unsigned()
            || size_bytes.cast_unsigned() < former_bytes.cast_unsigned()
            || (self.compacts() && !former.compacts())
    }
}

fn day_ms(defaults: &Settings) -> i64 {
    Layers { defaults, own: defaults }.number(DAY)
}

#[derive(Clone)]
pub(super) struct Topic {
    pub(super) name: &'static str,
    pub(super) own: Settings,
    /// Whether it is deleted, and can still come back.
    pub(super) is_hidden: bool,
}

#[derive(Default)]
pub(super) struct Log {
    pub(super) times_ms: Vec<i64>,
    /// The start that Kafka would have.
    pub(super) start: i64,
    /// Final changes may have removed the records below it.
    pub(super) lost_end: i64,
}

#[derive(Clone, Debug)]
pub(super) enum Kind {
    Deletion,
    /// The new start of each partition in which it has hidden records.
    Trim(Vec<(Key, i64)>),
    /// The key.
    Setting(&'static str),
}

/// A log, as it would be without a change and all later ones.
#[derive(Clone, Copy, Default)]
pub(super) struct Without {
    /// Its start at the time of the change.
    pub(super) former_start: i64,
    /// Its start by now.
    pub(super) start: i64,
}

#[derive(Clone)]
pub(super) struct Change {
    pub(super) id: ChangeId,
    pub(super) until_ms: i64,
    pub(super) kind: Kind,
    /// `None` for a setting of the brokers.
    pub(super) topic_id: Option<TopicId>,
    /// The defaults before it.
    pub(super) defaults: Settings,
    /// The settings of its topic before it.
    pub(super) own: Settings,
    /// A log that is missing here was created later.
    logs: BTreeMap<Key, Without>,
}

impl Change {
    pub(super) fn is_of_day(&self) -> bool {
        matches!(self.kind, Kind::Setting(DAY))
    }

    pub(super) fn concerns(&self, topic_id: TopicId) -> bool {
        self.topic_id.map_or(!self.is_of_day(), |own| own == topic_id)
    }

    /// Whether both concern one topic, or both the brokers' settings.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        self.topic_id == other.topic_id
            || self.topic_id.is_some_and(|topic_id| other.concerns(topic_id))
            || other.topic_id.is_some_and(|topic_id| self.concerns(topic_id))
    }

    pub(super) fn without(&self, key: Key) -> Without {
        self.logs.get(&key).copied().unwrap_or_default()
    }
}

/// The bounds of what a broker stores of a log.
pub(super) struct Bounds {
    /// No change can bring back a record below it.
    pub(super) lowest_start: i64,
    /// An undo must bring back each record from here on.
    pub(super) highest_start: i64,
    pub(super) may_compact: bool,
    pub(super) must_compact: bool,
}

#[derive(Default)]
pub(super) struct Model {
    pub(super) defaults: Settings,
    pub(super) topics: BTreeMap<TopicId, Topic>,
    pub(super) logs: BTreeMap<Key, Log>,
    /// The changes that can be undone, the oldest first.
    pub(super) changes: Vec<Change>,
}

impl Model {
    pub(super) fn named(&self, name: &str) -> Option<TopicId> {
        self.topics.iter().find(|(_, topic)| topic.name == name && !topic.is_hidden).map(|(topic_id, _)| *topic_id)
    }

    /// The time for which a change that is made now can be undone.
    pub(super) fn day_ms(&self) -> i64 {
        let of_brokers = self.changes.iter().filter(|change| change.topic_id.is_none());
        of_brokers.map(|change| day_ms(&change.defaults)).fold(day_ms(&self.defaults), i64::max)
    }

    /// Notes a change, just before it takes effect.
    pub(super) fn note(&mut self, id: ChangeId, until_ms: i64, topic_id: Option<TopicId>, kind: Kind) {
        let own = topic_id.map(|topic_id| self.topics[&topic_id].own.clone()).unwrap_or_default();
        let logs = self.logs.iter().map(|(key, log)| (*key, Without { former_start: log.start, start: log.start }));
        let logs = logs.collect();
        self.changes.push(Change { id, until_ms, kind, topic_id, defaults: self.defaults.clone(), own, logs });
    }

    /// Whether a topic would keep less with this setting, or the day would be shorter.
    pub(super) fn would_lose(&self, topic_id: Option<TopicId>, key: &'static str, value: Option<&'static str>) -> bool {
        let mut later = Self { defaults: self.defaults.clone(), topics: self.topics.clone(), ..Self::default() };
        later.set(topic_id, key, value);
        let keeps_less = |id: TopicId| later.layers(id).keeps_less_than(self.layers(id));
        day_ms(&later.defaults) < day_ms(&self.defaults)
            || self.topics.iter().any(|(id, topic)| !topic.is_hidden && keeps_less(*id))
    }

    fn layers(&self, topic_id: TopicId) -> Layers<'_> {
        Layers { defaults: &self.defaults, own: &self.topics[&topic_id].own }
    }

    pub(super) fn set(&mut self, topic_id: Option<TopicId>, key: &'static str, value: Option<&'static str>) {
        let settings = match topic_id {
            Some(topic_id) => &mut self.topics.get_mut(&topic_id).expect("a topic that exists").own,
            None => &mut self.defaults,
        };
        match value {
            Some(value) => settings.insert(key, value),
            None => settings.remove(key),
        };
    }

    /// Removes a topic for good.
    pub(super) fn remove(&mut self, topic_id: TopicId) {
        self.topics.remove(&topic_id);
        self.logs.retain(|key, _| key.0 != topic_id);
        self.changes.retain(|change| change.topic_id != Some(topic_id));
    }

    /// Makes a change final. A log is removed from its front, so earlier changes lose their records too.
    pub(super) fn end(&mut self, ended: &Change, is_purged: bool) {
        self.changes.retain(|change| change.id != ended.id);
        if let (Kind::Deletion, Some(topic_id)) = (&ended.kind, ended.topic_id) {
            self.remove(topic_id);
        }
        // The records of a setting may be behind those of later changes, and a purge takes all that is in front of its own.
        let spares_later = !(is_purged && matches!(ended.kind, Kind::Setting(_)));
        for (&key, log) in self.logs.iter_mut().filter(|(key, _)| ended.concerns(key.0)) {
            let later = self.changes.iter().find(|it| spares_later && it.id > ended.id && it.concerns(key.0));
            log.lost_end = log.lost_end.max(later.map_or(log.start, |later| later.without(key).start));
        }
    }

    /// Applies retention to a log of a topic that is not hidden: as it is, and as it would be without each change.
    pub(super) fn expire(&mut self, key: Key, now_ms: i64) -> Bounds {
        let log = self.logs.get_mut(&key).expect("a log that exists");
        let mut layers = Layers { defaults: &self.defaults, own: &self.topics[&key.0].own };
        log.start = log.start.max(expired_end(&log.times_ms, layers.limits(), now_ms));
        let compacts = layers.compacts();
        let mut bounds =
            Bounds { lowest_start: log.start, highest_start: log.start, may_compact: compacts, must_compact: compacts };
        for change in self.changes.iter_mut().rev().filter(|change| change.concerns(key.0)) {
            if matches!(change.kind, Kind::Setting(_)) {
                let own = if change.topic_id.is_some() { &change.own } else { layers.own };
                layers = Layers { defaults: &change.defaults, own };
            }
            let without = change.logs.entry(key).or_default();
            without.start = without.start.max(expired_end(&log.times_ms, layers.limits(), now_ms));
            bounds.lowest_start = bounds.lowest_start.min(without.former_start);
            bounds.highest_start = bounds.highest_start.min(without.start);
            bounds.may_compact &= layers.compacts();
            bounds.must_compact = false;
        }
        Bounds { highest_start: bounds.highest_start.max(log.lost_end), ..bounds }
    }
}
