//! The part of the image that tells which changes can be undone, and what they hide meanwhile.
//!
//! A deleted topic that can be brought back is *hidden*: it is in no list of topics, but it keeps its pointers into the bucket,
//! its origin and its visible starts. They end with its change.

use std::collections::HashMap;
use std::sync::Arc;

use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use weir_private::undo::ChangeId;
use weir_protocol::ids::{BrokerId, Offset, PartitionIndex, ProducerId, TopicId};

use super::{ConfigResource, MetadataImage};
use crate::record::{
    Loss, MetadataRecord, StaticRetentionRecord, UndoRecord, UndoableChange, VisibleStart, VisibleStartRecord,
};
use crate::retention::Retention;

/// The feature whose level 1 allows the records of changes that can be undone.
pub const UNDO_VERSION_FEATURE: &str = "weir.undo.version";

/// The most changes that can be undone. Beyond that, the oldest become final.
const MAX_CHANGES: usize = 100_000;
/// The most trims of one topic, and the most changes of one group's offsets. Some applications make them all the time.
const MAX_REPEATS: usize = 20;

type Key = (TopicId, PartitionIndex);

/// The changes that can be undone.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UndoImage {
    last_id: ChangeId,
    changes: OrdMap<ChangeId, Arc<UndoableChange>>,
    /// The changes by their topics. Those of the defaults and of the clock concern all topics, and have the nil id.
    by_topic: OrdSet<(TopicId, ChangeId)>,
    /// The deletions of topics, undone or not, by the names that the topics had.
    by_name: OrdSet<(Arc<str>, ChangeId)>,
    /// Whether a transaction is committed, by its producer and its deletion.
    outcomes: OrdMap<(ProducerId, ChangeId), bool>,
    starts: OrdMap<Key, VisibleStart>,
    statics: OrdMap<BrokerId, Retention>,
}

impl UndoImage {
    /// The number of the next change.
    pub fn next_id(&self) -> ChangeId {
        self.last_id + 1
    }

    /// A change by its number.
    pub fn change(&self, id: ChangeId) -> Option<&Arc<UndoableChange>> {
        self.changes.get(&id)
    }

    /// All changes, the oldest first.
    pub fn changes(&self) -> impl DoubleEndedIterator<Item = &Arc<UndoableChange>> {
        self.changes.values()
    }

    /// The changes of one topic, the oldest first.
    pub fn of_topic(&self, topic_id: TopicId) -> impl DoubleEndedIterator<Item = &Arc<UndoableChange>> {
        let ids = self.by_topic.range((topic_id, 0)..=(topic_id, ChangeId::MAX));
        ids.filter_map(|(_, id)| self.changes.get(id))
    }

    fn of_all_topics(&self) -> impl DoubleEndedIterator<Item = &Arc<UndoableChange>> {
        self.of_topic(TopicId::nil())
    }

    /// Whether a deleted topic can be brought back.
    pub fn hides_topic(&self, topic_id: TopicId) -> bool {
        self.of_topic(topic_id).any(|change| matches!(change.loss, Loss::Topic { .. }))
    }

    /// The deletions, undone or not, of the topics that had this name.
    pub(crate) fn deletions_of(&self, name: &str) -> impl Iterator<Item = &Arc<UndoableChange>> {
        let name = Arc::<str>::from(name);
        let ids = self.by_name.range((name.clone(), 0)..=(name, ChangeId::MAX));
        ids.filter_map(|(_, id)| self.changes.get(id))
    }

    /// Whether the transaction is committed that a producer had open in a topic at its `deletion`. `None` until that is noted.
    pub fn outcome(&self, producer_id: ProducerId, deletion: ChangeId) -> Option<bool> {
        let mut since = self.outcomes.range((producer_id, deletion)..=(producer_id, ChangeId::MAX));
        since.next().map(|(_, committed)| *committed)
    }

    /// The start that clients see, if records of the partition were ever hidden.
    pub fn visible_start(&self, topic_id: TopicId, partition: PartitionIndex) -> Option<VisibleStart> {
        self.starts.get(&(topic_id, partition)).copied()
    }

    /// All visible starts.
    pub fn visible_starts(&self) -> impl Iterator<Item = (Key, VisibleStart)> {
        self.starts.iter().map(|(key, start)| (*key, *start))
    }

    /// The first offset of a partition that an undo can bring back, and the time since when it is hidden.
    pub fn first_kept(&self, topic_id: TopicId, partition: PartitionIndex) -> Option<(Offset, i64)> {
        let hidden = self.of_topic(topic_id).filter_map(|change| Some((change.hidden_in(partition)?, change.at_ms)));
        hidden.filter(|(offsets, _)| !offsets.is_empty()).map(|(offsets, at_ms)| (offsets.start, at_ms)).min()
    }

    /// The time that jumps of the clock have skipped, and by which nothing is removed yet. A clock that is back has skipped none.
    pub fn skipped_ms(&self, now_ms: i64) -> i64 {
        let skipped = |change: &Arc<UndoableChange>| match change.loss {
            Loss::Time { skipped_ms } if now_ms > change.at_ms.saturating_sub(skipped_ms / 2) => skipped_ms,
            _ => 0,
        };
        self.of_all_topics().map(skipped).fold(0, i64::saturating_add)
    }

    /// The retention that each broker was started with.
    pub fn static_retentions(&self) -> impl Iterator<Item = (BrokerId, Retention)> {
        self.statics.iter().map(|(broker, retention)| (*broker, *retention))
    }

    /// The changes that become final at `now_ms`, by their time or because there are too many.
    pub fn due(&self, now_ms: i64) -> Vec<ChangeId> {
        let mut repeats = HashMap::new();
        let mut due = Vec::new();
        for (newer, change) in self.changes().rev().filter(|change| change.part_of().is_none()).enumerate() {
            let subject = match &change.loss {
                Loss::Records { topic_id, .. } => Some((*topic_id, "")),
                Loss::Offsets { group, .. } => Some((TopicId::nil(), &**group)),
                _ => None,
            };
            let repeat =
                subject.map_or(0, |subject| *repeats.entry(subject).and_modify(|count| *count += 1).or_insert(0));
            if change.until_ms <= now_ms || newer >= MAX_CHANGES || repeat >= MAX_REPEATS {
                due.push(change.id);
            }
        }
        due
    }

    /// The changes that differ in `later`. One that has ended comes as it was.
    pub(super) fn changed_in<'a>(&'a self, later: &'a Self) -> impl Iterator<Item = &'a Arc<UndoableChange>> {
        self.changes.diff(&later.changes).map(|item| match item {
            DiffItem::Add(_, change) | DiffItem::Remove(_, change) | DiffItem::Update { new: (_, change), .. } => {
                change
            }
        })
    }

    /// The partitions whose visible start differs in `later`.
    pub fn starts_changed_in<'a>(&'a self, later: &'a Self) -> impl Iterator<Item = Key> {
        self.starts.diff(&later.starts).map(|item| match item {
            DiffItem::Add(key, _) | DiffItem::Remove(key, _) | DiffItem::Update { new: (key, _), .. } => *key,
        })
    }

    pub(super) fn put_start(&mut self, record: &VisibleStartRecord) {
        self.starts.insert((record.topic_id, record.partition), record.start);
    }

    pub(super) fn put_static(&mut self, record: &StaticRetentionRecord) {
        match record.retention {
            Some(retention) => self.statics.insert(record.broker, retention),
            None => self.statics.remove(&record.broker),
        };
    }

    /// The partitions of a topic that have a visible start.
    pub(super) fn starts_of(&self, topic_id: TopicId) -> impl Iterator<Item = Key> {
        self.starts.range((topic_id, PartitionIndex(0))..=(topic_id, PartitionIndex(i32::MAX))).map(|(key, _)| *key)
    }

    pub(super) fn forget_starts(&mut self, topic_id: TopicId) {
        for key in Vec::from_iter(self.starts_of(topic_id)) {
            self.starts.remove(&key);
        }
    }

    /// The first record keeps the numbers of ended changes from being used again.
    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        let last = (self.last_id > 0).then(|| UndoRecord { id: self.last_id, change: None }.into());
        let changes = self.changes().map(|change| UndoRecord { id: change.id, change: Some(change.clone()) }.into());
        let starts = self.visible_starts();
        let starts =
            starts.map(|((topic_id, partition), start)| VisibleStartRecord { topic_id, partition, start }.into());
        let statics = self.static_retentions();
        let statics = statics.map(|(broker, it)| StaticRetentionRecord { broker, retention: Some(it) }.into());
        last.into_iter().chain(changes).chain(starts).chain(statics)
    }
}

/// The topic under which a change is indexed.
fn index_of(change: &UndoableChange) -> Option<(TopicId, ChangeId)> {
    let is_of_all = matches!(change.loss, Loss::Retention { .. } | Loss::Time { .. });
    change.topic_id().or(is_of_all.then_some(TopicId::nil())).map(|topic_id| (topic_id, change.id))
}

impl MetadataImage {
    /// The changes that can be undone.
    pub fn undo(&self) -> &UndoImage {
        &self.undo
    }

    /// Whether the cluster has finalized [`UNDO_VERSION_FEATURE`].
    pub fn has_undo(&self) -> bool {
        self.feature_level(UNDO_VERSION_FEATURE) >= 1
    }

    /// Whether a topic exists or is hidden.
    pub fn keeps_topic(&self, topic_id: TopicId) -> bool {
        self.topic(topic_id).is_some() || self.undo.hides_topic(topic_id)
    }

    /// The defaults of a broker that was started with `started`, under the dynamic settings.
    pub fn retention_on(&self, broker: BrokerId, started: Retention) -> Retention {
        let set = |resource| self.configs(&resource).map(|set| &**set);
        started.on_brokers(set(ConfigResource::default_broker())).on_brokers(set(ConfigResource::broker(broker)))
    }

    /// The default retention of topics: it keeps all that any broker would keep. `None` until a broker has told its own.
    pub fn default_retention(&self) -> Option<Retention> {
        self.undo
            .static_retentions()
            .map(|(broker, started)| self.retention_on(broker, started))
            .reduce(Retention::join)
    }

    /// The retention by which a topic's records are removed, given that by which they expire for clients. It keeps all that
    /// the topic kept before any change that can still be undone. Without a topic, the same for the defaults.
    pub fn stored_retention(&self, topic: Option<&str>, visible: Retention) -> Retention {
        let before = |change: &Arc<UndoableChange>| {
            if let Loss::Retention { before, .. } = change.loss { Some(before) } else { None }
        };
        let set = topic.and_then(|topic| self.topic_configs(topic)).map(|set| &**set);
        let of_defaults = self.undo.of_all_topics().filter_map(before).map(|defaults| defaults.on_topic(set));
        let of_topic = topic.and_then(|topic| self.topic_id(topic)).into_iter().flat_map(|id| self.undo.of_topic(id));
        of_defaults.chain(of_topic.filter_map(before)).fold(visible, Retention::join)
    }

    /// The newest change without which records of a topic would expire later.
    pub fn shortening(&self, topic_id: TopicId) -> Option<&Arc<UndoableChange>> {
        let set = self.topic_configs(&self.topic(topic_id)?.name).map(|set| &**set);
        let limits = self.default_retention().map(|defaults| defaults.on_topic(set).limits());
        let shortens = |change: &&Arc<UndoableChange>| match change.loss {
            Loss::Retention { topic_id, before } => {
                let (former_ms, former_bytes) = before.on_topic(set.filter(|_| topic_id.is_none())).limits();
                limits.is_some_and(|(ms, bytes)| ms < former_ms || bytes < former_bytes)
            }
            Loss::Time { .. } => true,
            _ => false,
        };
        self.undo.of_topic(topic_id).chain(self.undo.of_all_topics()).filter(shortens).max_by_key(|change| change.id)
    }

    pub(super) fn put_change(&mut self, UndoRecord { id, change }: &UndoRecord) {
        let undo = &mut self.undo;
        undo.last_id = undo.last_id.max(*id);
        let before = undo.changes.remove(id);
        if let Some(before) = &before {
            if let Some(entry) = index_of(before) {
                undo.by_topic.remove(&entry);
            }
            if let Some((name, _)) = before.deleted() {
                undo.by_name.remove(&(name.clone(), *id));
            }
            if let Loss::Outcome { producer_id, deletion, .. } = before.loss {
                undo.outcomes.remove(&(producer_id, deletion));
            }
        }
        if let Some(change) = change {
            undo.by_topic.extend(index_of(change));
            undo.by_name.extend(change.deleted().map(|(name, _)| (name.clone(), *id)));
            if let Loss::Outcome { producer_id, deletion, committed } = change.loss {
                undo.outcomes.insert((producer_id, deletion), committed);
            }
            undo.changes.insert(*id, change.clone());
        }
        if let Some(topic_id) = before.and_then(|before| before.topic_id()) {
            self.forget_unless_kept(topic_id);
        }
    }

    /// Ends all that a deleted topic has kept, unless it is hidden or back.
    pub(super) fn forget_unless_kept(&mut self, topic_id: TopicId) {
        if !self.keeps_topic(topic_id) {
            self.bucket.origins.remove(topic_id);
            self.bucket.forget(topic_id);
            self.undo.forget_starts(topic_id);
        }
    }
}
