//! The difference between two images, for code that acts on changes.
//!
//! Owns [`MetadataDelta`]: collected while records are replayed on an image, or computed from two images when a
//! snapshot replaces one. It names the changed items and holds their former state; their new state is in the new image.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ids::{BrokerId, PartitionIndex, TopicId};
use weir_protocol::ordered::Ordered;

use super::{ConfigResource, MetadataImage, PartitionRegistration, ReplayError, SIGN_OUTS, Topic};
use crate::record::{Loss, MetadataRecord, UndoableChange};

/// The changes made by a series of records (Kafka's `MetadataDelta`).
///
/// Topics are keyed by id, so a topic that was deleted and created again under its name has two entries. Callers must
/// handle [`MetadataDelta::deleted_topics`] first.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MetadataDelta {
    /// Every topic that was created, changed or deleted.
    pub topics: BTreeMap<TopicId, TopicDelta>,
    /// Every resource whose configs were set or unset, also by the deletion of its topic.
    pub configs: BTreeSet<ConfigResource>,
    /// Whether a record changed the balancer's notes. They are no settings, so `configs` leaves them out.
    pub balancer_changed: bool,
    /// Every broker that registered, changed or left.
    pub brokers: BTreeSet<BrokerId>,
    /// Whether a feature level changed.
    pub features_changed: bool,
    /// Whether a block of producer ids was handed out.
    pub producer_ids_changed: bool,
    /// Whether the cluster id was set.
    pub cluster_id_changed: bool,
    /// Whether an ACL, a credential, a token or an access key changed.
    pub access_changed: bool,
    /// Whether a client quota changed.
    pub quotas_changed: bool,
    /// Every partition whose pointer into the bucket changed or ended. Those of a deleted topic may be left out.
    pub pointers: BTreeSet<(TopicId, PartitionIndex)>,
    /// Whether the state that all pointers share changed.
    pub bucket_changed: bool,
    /// Whether a link was created, changed or deleted.
    pub links_changed: bool,
    /// Every topic that a link has taken, or whose stage has changed.
    pub linked_topics: BTreeSet<TopicId>,
    /// Every change that has become possible to undo, has grown or has ended.
    pub undoable: Vec<Arc<UndoableChange>>,
    /// Every partition whose visible start has changed.
    pub visible_starts: BTreeSet<(TopicId, PartitionIndex)>,
    /// The topics that were deleted and brought back, as they were before. `topics` has them as created.
    returned: Vec<Arc<Topic>>,
}

/// The changes of one topic.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicDelta {
    /// Its name.
    pub name: Arc<str>,
    /// Whether the topic was created, changed or deleted.
    pub change: TopicChange,
    /// Its partitions that are new or changed; empty for a deleted topic.
    pub partitions: BTreeMap<PartitionIndex, PartitionDelta>,
}

/// The kind of change of a topic.
#[derive(Clone, Debug, PartialEq)]
pub enum TopicChange {
    /// It is new.
    Created,
    /// Some of its partitions are new or changed.
    Changed,
    /// It was deleted. Holds the topic as it was before the delta's first record.
    Deleted(Arc<Topic>),
}

/// A partition that is new or changed.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionDelta {
    /// Its former state; `None` if it is new.
    pub before: Option<Arc<PartitionRegistration>>,
    /// Brokers whose replica was taken away. One that has a replica now has another one than before. Unknown where a
    /// snapshot replaces the image.
    pub left: BTreeSet<BrokerId>,
}

impl MetadataDelta {
    /// Whether nothing changed.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Applies a record to an image and notes its changes.
    pub fn apply(&mut self, image: &mut MetadataImage, record: &MetadataRecord) -> Result<(), ReplayError> {
        match record {
            MetadataRecord::Partition(partition) => {
                let before = image.partition(partition.topic_id, partition.partition).cloned();
                image.apply(record)?;
                self.note_partition(image, partition.topic_id, partition.partition, before);
            }
            MetadataRecord::PartitionChange(change) => {
                let before = image.partition(change.topic_id, change.partition).cloned();
                image.apply(record)?;
                self.note_partition(image, change.topic_id, change.partition, before);
            }
            MetadataRecord::RemoveTopic(removed) => {
                let before = image.topic(removed.topic_id).cloned();
                let configured = before.as_ref().is_some_and(|topic| image.topic_configs(&topic.name).is_some());
                image.apply(record)?;
                if let Some(before) = before {
                    self.configs.extend(configured.then(|| ConfigResource::topic(before.name.clone())));
                    self.note_deleted(before);
                }
            }
            MetadataRecord::Undo(undo) => {
                let change = undo.change.as_ref().or(image.undo.change(undo.id)).cloned();
                image.apply(record)?;
                change.into_iter().for_each(|change| self.note_undoable(image, change));
            }
            MetadataRecord::TopicLink(link) => {
                self.visible_starts.extend(image.undo.starts_of(link.topic_id));
                image.apply(record)?;
                self.note_other(record);
            }
            MetadataRecord::Config(config) if let Some(topic_id) = image.switched_by(config) => {
                self.pointers.extend(image.bucket.keys_of(topic_id));
                image.apply(record)?;
                self.note_other(record);
            }
            _ => {
                image.apply(record)?;
                self.note_other(record);
            }
        }
        Ok(())
    }

    /// Computes the difference between two images without the records between them, as when a snapshot is installed.
    pub fn between(before: &MetadataImage, after: &MetadataImage) -> Self {
        let mut delta = Self {
            features_changed: before.features != after.features,
            producer_ids_changed: before.next_producer_id != after.next_producer_id,
            cluster_id_changed: before.cluster_id != after.cluster_id,
            access_changed: before.acls != after.acls || before.accounts != after.accounts,
            quotas_changed: before.client_quotas != after.client_quotas,
            pointers: before.bucket.differences(&after.bucket).into_set(),
            bucket_changed: before.bucket.state != after.bucket.state
                || before.bucket.backups != after.bucket.backups
                || before.bucket.origins != after.bucket.origins,
            linked_topics: after.links.topics_changed_since(&before.links).into_set(),
            links_changed: before.links != after.links,
            visible_starts: before.undo.starts_changed_in(&after.undo).into_set(),
            ..Self::default()
        };
        for topic in before.topics.values().filter(|topic| !after.topics.contains_key(&topic.id)) {
            delta.note_deleted(topic.clone());
        }
        for topic in after.topics.values() {
            let mut earlier = before.topics.get(&topic.id);
            delta.returned.extend(earlier.take_if(|earlier| earlier.name != topic.name).cloned());
            delta.note_topic_between(earlier, topic);
        }
        for change in before.undo.changed_in(&after.undo) {
            delta.note_undoable(after, change.clone());
        }
        if !before.undo.static_retentions().eq(after.undo.static_retentions()) {
            delta.configs.insert(ConfigResource::default_broker());
        }
        let ids = before.brokers.keys().chain(after.brokers.keys()).copied();
        delta.brokers.extend(ids.filter(|id| before.broker(*id) != after.broker(*id)));
        let configured = before.configs.iter().chain(after.configs.iter()).map(|(resource, _)| resource);
        let changed = configured.filter(|resource| before.configs(resource) != after.configs(resource));
        delta.configs.extend(changed);
        delta
    }

    /// The deleted topics, in their former state.
    pub fn deleted_topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        let deleted = self.topics.values().filter_map(|topic| match &topic.change {
            TopicChange::Deleted(before) => Some(before),
            _ => None,
        });
        deleted.chain(&self.returned)
    }

    /// The new or changed partitions, each with its former state.
    pub fn changed_partitions(
        &self,
    ) -> impl Iterator<Item = (TopicId, &Arc<str>, PartitionIndex, Option<&Arc<PartitionRegistration>>)> {
        self.topics.iter().flat_map(|(id, topic)| {
            let partitions = topic.partitions.iter();
            partitions.map(move |(index, partition)| (*id, &topic.name, *index, partition.before.as_ref()))
        })
    }

    fn note_other(&mut self, record: &MetadataRecord) {
        match record {
            MetadataRecord::Topic(record) => {
                let name = record.name.clone();
                let created = TopicDelta { name, change: TopicChange::Created, partitions: BTreeMap::new() };
                if let Some(TopicDelta { change: TopicChange::Deleted(before), .. }) =
                    self.topics.insert(record.topic_id, created)
                {
                    self.returned.push(before);
                }
            }
            // Any user can sign out, and a change of the brokers' configs has every topic configured again.
            MetadataRecord::Config(record) if *record.name == *SIGN_OUTS => {}
            MetadataRecord::Config(record) if super::is_balancer_note(&record.name) => self.balancer_changed = true,
            MetadataRecord::Config(record) => {
                self.configs.insert(ConfigResource::new(record.resource_type, record.resource_name.clone()));
            }
            MetadataRecord::RegisterBroker(record) => drop(self.brokers.insert(record.broker)),
            MetadataRecord::UnregisterBroker(record) => drop(self.brokers.insert(record.broker)),
            MetadataRecord::FenceBroker(record) => drop(self.brokers.insert(record.broker)),
            MetadataRecord::UnfenceBroker(record) => drop(self.brokers.insert(record.broker)),
            MetadataRecord::BrokerRegistrationChange(record) => drop(self.brokers.insert(record.broker)),
            MetadataRecord::FeatureLevel(_) => self.features_changed = true,
            MetadataRecord::ProducerIds(_) => self.producer_ids_changed = true,
            MetadataRecord::ClusterId(_) => self.cluster_id_changed = true,
            MetadataRecord::AccessControlEntry(_)
            | MetadataRecord::RemoveAccessControlEntry(_)
            | MetadataRecord::UserScramCredential(_)
            | MetadataRecord::RemoveUserScramCredential(_)
            | MetadataRecord::FirstCredentials(_)
            | MetadataRecord::DelegationToken(_)
            | MetadataRecord::RemoveDelegationToken(_)
            | MetadataRecord::AccessKey(_)
            | MetadataRecord::RemoveAccessKey(_) => self.access_changed = true,
            MetadataRecord::ClientQuota(_) => self.quotas_changed = true,
            MetadataRecord::BucketPointer(record) => drop(self.pointers.insert((record.topic_id, record.partition))),
            MetadataRecord::BucketState(_) | MetadataRecord::Backups(_) | MetadataRecord::TopicOrigin(_) => {
                self.bucket_changed = true
            }
            MetadataRecord::Link(_) => self.links_changed = true,
            MetadataRecord::TopicLink(record) => drop(self.linked_topics.insert(record.topic_id)),
            MetadataRecord::VisibleStart(record) => {
                self.visible_starts.insert((record.topic_id, record.partition));
            }
            MetadataRecord::StaticRetention(_) => drop(self.configs.insert(ConfigResource::default_broker())),
            MetadataRecord::Undo(_)
            | MetadataRecord::NoOp(_)
            | MetadataRecord::Partition(_)
            | MetadataRecord::PartitionChange(_)
            | MetadataRecord::RemoveTopic(_) => {}
        }
    }

    /// A former retention applies to the logs for as long as its change can be undone, so it counts as a setting.
    fn note_undoable(&mut self, image: &MetadataImage, change: Arc<UndoableChange>) {
        if let Loss::Retention { topic_id, .. } = change.loss {
            self.configs.extend(match topic_id {
                Some(id) => image.topic(id).map(|topic| ConfigResource::topic(topic.name.clone())),
                None => Some(ConfigResource::default_broker()),
            });
        }
        self.undoable.push(change);
    }

    fn note_partition(
        &mut self,
        image: &MetadataImage,
        topic_id: TopicId,
        index: PartitionIndex,
        before: Option<Arc<PartitionRegistration>>,
    ) {
        let Some(topic) = image.topic(topic_id) else { return };
        let has_left = |replica: &BrokerId| topic.partition(index).is_none_or(|now| !now.replicas.contains(replica));
        let replicas = before.iter().flat_map(|before| before.replicas.iter().copied());
        let left: Vec<_> = replicas.filter(has_left).collect();
        let delta = self.topics.entry(topic_id).or_insert_with(|| TopicDelta {
            name: topic.name.clone(),
            change: TopicChange::Changed,
            partitions: BTreeMap::new(),
        });
        let partition = delta.partitions.entry(index).or_insert(PartitionDelta { before, left: BTreeSet::new() });
        partition.left.extend(left);
    }

    /// Notes the deletion of a topic. A topic created and deleted within the delta leaves no entry.
    fn note_deleted(&mut self, topic: Arc<Topic>) {
        let earlier = self.topics.remove(&topic.id);
        let topic = match earlier {
            Some(TopicDelta { change: TopicChange::Created, .. }) => return,
            Some(earlier) => Arc::new(as_before(&topic, &earlier)),
            None => topic,
        };
        let (id, name) = (topic.id, topic.name.clone());
        let deleted = TopicDelta { name, change: TopicChange::Deleted(topic), partitions: BTreeMap::new() };
        self.topics.insert(id, deleted);
    }

    fn note_topic_between(&mut self, before: Option<&Arc<Topic>>, after: &Arc<Topic>) {
        if before.is_some_and(|before| Arc::ptr_eq(before, after) || before.same_partitions(after)) {
            return;
        }
        let mut partitions = BTreeMap::new();
        for (index, partition) in after.partitions() {
            let earlier = before.and_then(|before| before.partition(index));
            if earlier != Some(partition) {
                partitions.insert(index, PartitionDelta { before: earlier.cloned(), left: BTreeSet::new() });
            }
        }
        let change = if before.is_some() { TopicChange::Changed } else { TopicChange::Created };
        if before.is_none() || !partitions.is_empty() {
            self.topics.insert(after.id, TopicDelta { name: after.name.clone(), change, partitions });
        }
    }
}

/// Restores a topic's state from before the changes noted in a delta.
fn as_before(topic: &Topic, delta: &TopicDelta) -> Topic {
    let mut before = Topic::new(topic.id, topic.name.clone());
    for (index, partition) in topic.partitions() {
        match delta.partitions.get(&index) {
            None => before.partitions.push_back(partition.clone()),
            Some(PartitionDelta { before: Some(earlier), .. }) => before.partitions.push_back(earlier.clone()),
            Some(PartitionDelta { before: None, .. }) => {}
        }
    }
    before
}
