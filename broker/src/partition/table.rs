//! Every partition with a replica on this broker.
//!
//! Follows the metadata: a delta creates and removes entries, in order, before the change is answered. Role changes of
//! the remaining partitions are returned to the caller: taking a role waits for running appends, and the controller's
//! thread must not wait for a disk. Files are created when a partition is first needed or by the files thread,
//! whichever comes first, so a delta of a thousand topics is applied at once.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use ahash::AHashMap;
use arc_swap::ArcSwap;
use parking_lot::{Mutex, RwLock};
use weir_config::TopicConfig;
use weir_controller::image::{
    MetadataDelta, MetadataImage, PartitionDelta, PartitionRegistration, TopicChange, TopicDelta,
};
use weir_protocol::ids::{BrokerEpoch, BrokerId, PartitionIndex, TopicId};

use super::{LocalBroker, Partition, PartitionKey, TopicState, Traffic};
use crate::partition::decide::is_outdated;

/// Location of a partition's replicas, as far as this broker knows.
#[derive(Clone, Debug)]
pub enum Placement {
    /// This broker has a replica.
    Local(Arc<Partition>),
    /// All replicas are on other brokers.
    Elsewhere(Arc<PartitionRegistration>),
    /// There is no such partition.
    Unknown,
}

/// The table of partitions.
#[derive(Debug)]
pub struct PartitionTable {
    local: Arc<LocalBroker>,
    topics: RwLock<AHashMap<TopicId, Arc<TopicEntry>>>,
    /// Replicas that are no longer here, until their logs are deleted.
    gone: Mutex<AHashMap<PartitionKey, Weak<Partition>>>,
}

#[derive(Debug)]
struct TopicEntry {
    state: Arc<TopicState>,
    /// By index; a partition without a replica here is `None`.
    partitions: Box<[Option<Arc<Partition>>]>,
    /// Traffic of replicas that have left this broker.
    past_traffic: Arc<Traffic>,
}

impl PartitionTable {
    /// An empty table for the broker `local`.
    pub fn new(local: LocalBroker) -> Self {
        Self { local: Arc::new(local), topics: RwLock::default(), gone: Mutex::default() }
    }

    /// The broker whose table it is.
    pub fn local(&self) -> &Arc<LocalBroker> {
        &self.local
    }

    /// Sets the epoch in which the broker is registered: it acts on metadata with that registration. Before the first
    /// delta this is all there is to do; later the caller has to take every role again.
    pub fn set_broker_epoch(&self, epoch: BrokerEpoch) {
        self.local.set_epoch(epoch);
    }

    /// A partition with a replica here.
    pub fn get(&self, topic: TopicId, index: PartitionIndex) -> Option<Arc<Partition>> {
        let index = usize::try_from(index.get()).ok()?;
        self.topics.read().get(&topic)?.partitions.get(index)?.clone()
    }

    /// [`Partition::is_found_cut_off`] of a partition. It is not looked up while the controller hears this broker.
    pub(crate) fn is_cut_off(&self, topic: TopicId, index: PartitionIndex) -> bool {
        self.local.unheard_since_ms().is_some() && self.get(topic, index).is_some_and(|it| it.is_found_cut_off())
    }

    /// Finds a partition by its topic's name.
    pub fn find(&self, image: &MetadataImage, topic: &str, index: PartitionIndex) -> Placement {
        match image.topic_by_name(topic) {
            Some(topic) => self.find_by_id(image, topic.id, index),
            None => Placement::Unknown,
        }
    }

    /// Finds a partition by its topic's id.
    pub fn find_by_id(&self, image: &MetadataImage, topic: TopicId, index: PartitionIndex) -> Placement {
        match self.get(topic, index) {
            Some(partition) => Placement::Local(partition),
            None => image
                .partition(topic, index)
                .map_or(Placement::Unknown, |registration| Placement::Elsewhere(registration.clone())),
        }
    }

    /// Every partition, in no order.
    pub fn all(&self) -> Vec<Arc<Partition>> {
        let topics = self.topics.read();
        topics.values().flat_map(|entry| entry.partitions.iter().flatten().cloned()).collect()
    }

    /// How many partitions have a replica here.
    pub fn len(&self) -> usize {
        self.topics.read().values().map(|entry| entry.partitions.iter().flatten().count()).sum()
    }

    /// Whether no partition has a replica here.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Applies a metadata change. `config_of` returns the settings of a topic. Returns the partitions that are new
    /// here, removed from here, or changed in the metadata.
    pub fn apply(
        &self,
        delta: &MetadataDelta,
        image: &MetadataImage,
        config_of: impl Fn(&str) -> TopicConfig,
    ) -> TableChange {
        let mut change = TableChange::default();
        for topic in delta.deleted_topics() {
            let entry = self.topics.write().remove(&topic.id);
            for partition in entry.iter().flat_map(|entry| entry.partitions.iter().flatten()) {
                partition.keeps_files.store(image.keeps_topic(topic.id), Ordering::Release);
                self.remove(partition, &mut change);
            }
        }
        for (&id, topic) in &delta.topics {
            if !matches!(topic.change, TopicChange::Deleted(_)) {
                self.apply_topic((id, topic), image, &config_of, &mut change);
            }
        }
        for &(topic, index) in &delta.pointers {
            if let Some(partition) = self.get(topic, index) {
                partition.set_pointer(image.bucket().pointer(topic, index));
            }
        }
        for &(topic, index) in &delta.visible_starts {
            if let Some(partition) = self.get(topic, index) {
                partition.follow_visible_start(image);
            }
        }
        if !delta.brokers.is_empty() {
            // The brokers that may be in sync have changed, or whether this broker acts at all.
            change.changed = self.registered(image);
        }
        self.gone.lock().retain(|_, partition| partition.strong_count() > 0);
        change
    }

    /// Every partition with its registration in `image`.
    pub fn registered(&self, image: &MetadataImage) -> Vec<(Arc<Partition>, Arc<PartitionRegistration>)> {
        let with_registration = |partition: Arc<Partition>| {
            let registration = image.partition(partition.topic().id, partition.index())?.clone();
            Some((partition, registration))
        };
        self.all().into_iter().filter_map(with_registration).collect()
    }

    fn remove(&self, partition: &Arc<Partition>, change: &mut TableChange) {
        partition.retire();
        self.gone.lock().insert(partition.key(), Arc::downgrade(partition));
        change.removed.push(partition.clone());
    }

    fn apply_topic(
        &self,
        (id, delta): (TopicId, &TopicDelta),
        image: &MetadataImage,
        config_of: &impl Fn(&str) -> TopicConfig,
        change: &mut TableChange,
    ) {
        let Some(topic) = image.topic(id) else { return };
        let holder = self.local.role_holder(image, false);
        let before = self.topics.read().get(&id).cloned();
        let state = before.as_ref().map_or_else(
            || {
                let config = ArcSwap::from_pointee(config_of(&topic.name));
                Arc::new(TopicState { id, name: topic.name.clone(), config })
            },
            |entry| entry.state.clone(),
        );
        let past_traffic = before.as_ref().map_or_else(Arc::default, |entry| entry.past_traffic.clone());
        let removed_before = change.removed.len();
        let partitions = topic.partitions().map(|(index, registration)| {
            let mut known = before.as_ref().and_then(|entry| entry.partitions.get(index.get() as usize)?.as_ref());
            let is_here = registration.replicas.contains(&self.local.id());
            let changed = delta.partitions.get(&index);
            // A replica that was given back meanwhile is another one, and starts empty: the others may have removed
            // tombstones that the old log lacks.
            let has_left = changed.is_some_and(|changed| has_left(self.local.id(), changed, registration));
            if let Some(known) = known.take_if(|_| has_left) {
                self.remove(known, change);
            }
            match (known, is_here) {
                (Some(known), true) => {
                    if changed.is_some() {
                        change.changed.push((known.clone(), registration.clone()));
                    }
                    Some(known.clone())
                }
                (None, true) => {
                    let before = self.gone.lock().remove(&(id, index)).and_then(|gone| gone.upgrade());
                    let (local, registration) = (self.local.clone(), registration.clone());
                    let partition = Partition::new(state.clone(), index, local, registration, holder, before);
                    partition.set_pointer(image.bucket().pointer(id, index));
                    partition.follow_visible_start(image);
                    let partition = Arc::new(partition);
                    change.created.push(partition.clone());
                    Some(partition)
                }
                (Some(known), false) => {
                    self.remove(known, change);
                    None
                }
                (None, false) => None,
            }
        });
        let entry = TopicEntry { partitions: partitions.collect(), state, past_traffic };
        let mut topics = self.topics.write();
        // Under the lock, so that no sum of the topic's traffic lacks a replica or has it twice.
        for partition in &change.removed[removed_before..] {
            entry.past_traffic.add(partition.traffic());
        }
        topics.insert(id, Arc::new(entry));
    }

    /// Applies the settings of a topic. Returns its partitions if the settings have changed, for a leadership may
    /// depend on them.
    pub fn set_config(&self, topic: TopicId, config: TopicConfig) -> Vec<Arc<Partition>> {
        let entry = self.topics.read().get(&topic).filter(|entry| **entry.state.config.load() != config).cloned();
        let Some(entry) = entry else { return Vec::new() };
        let log_config = Arc::new(config.log.clone());
        entry.state.config.store(Arc::new(config));
        for partition in entry.partitions.iter().flatten().filter(|partition| partition.opened_log().is_some()) {
            self.local.logs.set_config(&partition.topic_partition(), log_config.clone());
        }
        entry.partitions.iter().flatten().cloned().collect()
    }

    /// Precedes a change of settings that sends the producers of a topic to other brokers.
    pub(crate) fn reroute(&self, topic: TopicId) {
        let Some(entry) = self.topics.read().get(&topic).cloned() else { return };
        entry.partitions.iter().flatten().for_each(|partition| partition.reroute());
    }

    /// The traffic of each topic with a replica here, by name.
    pub fn traffic(&self) -> Vec<(Arc<str>, Traffic)> {
        let of_topic = |entry: &Arc<TopicEntry>| {
            let mut partitions = entry.partitions.iter().flatten().peekable();
            partitions.peek()?;
            let sum = Traffic::default();
            sum.add(&entry.past_traffic);
            partitions.for_each(|partition| sum.add(partition.traffic()));
            Some((entry.state.name.clone(), sum))
        };
        self.topics.read().values().filter_map(of_topic).collect()
    }

    /// The settings of a topic with a replica here.
    pub fn topic_state(&self, topic: TopicId) -> Option<Arc<TopicState>> {
        self.topics.read().get(&topic).map(|entry| entry.state.clone())
    }
}

/// Whether the replica of broker `me` was taken away within a delta, even if there is one again `now`. A snapshot does
/// not tell that, but the controller gives a replica no directory if it joins on a broker that is out of service.
fn has_left(me: BrokerId, delta: &PartitionDelta, now: &PartitionRegistration) -> bool {
    let was_outdated = || delta.before.as_ref().is_some_and(|before| is_outdated(me, before));
    delta.left.contains(&me) || (is_outdated(me, now) && !was_outdated())
}

/// The partitions that a delta changed.
#[derive(Debug, Default)]
pub struct TableChange {
    /// Partitions that are new here.
    pub created: Vec<Arc<Partition>>,
    /// Partitions that are no longer here.
    pub removed: Vec<Arc<Partition>>,
    /// Partitions with a new registration in the metadata.
    pub changed: Vec<(Arc<Partition>, Arc<PartitionRegistration>)>,
}

impl TableChange {
    /// Whether nothing has changed.
    pub fn is_empty(&self) -> bool {
        self.created.is_empty() && self.removed.is_empty() && self.changed.is_empty()
    }
}
