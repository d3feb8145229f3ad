//! The leader of each assigned partition: from the metadata, or from a broker's hint if that is newer (KIP-951).
//!
//! Metadata is asked for on a task, so a broker that is slow to answer delays no fetch.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::future::pending;
use std::sync::Arc;

use tokio::task::JoinSet;
use tokio::time::Instant;
use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionIndex, TopicId, TopicPartition};

use super::PartitionKey;
use crate::connection::retry::pause;
use crate::{Client, Metadata};

#[derive(Debug)]
pub(super) struct Routes {
    client: Client,
    topics: BTreeSet<Arc<str>>,
    /// The name of every topic that was ever seen: outcomes may come after a topic's deletion.
    names: HashMap<TopicId, Arc<str>>,
    assigned: BTreeSet<PartitionKey>,
    hints: HashMap<PartitionKey, (BrokerId, LeaderEpoch)>,
    /// The request for metadata that is on its way, if any.
    refresh: JoinSet<()>,
    /// Number of such requests since the metadata was last complete.
    refreshes: u32,
    paused_until: Instant,
}

impl Routes {
    pub(super) fn new(client: Client, topics: BTreeSet<Arc<str>>) -> Self {
        Self {
            client,
            topics,
            names: HashMap::new(),
            assigned: BTreeSet::new(),
            hints: HashMap::new(),
            refresh: JoinSet::new(),
            refreshes: 0,
            paused_until: Instant::now(),
        }
    }

    pub(super) fn assign(&mut self, partitions: BTreeSet<PartitionKey>) {
        self.hints.retain(|key, _| partitions.contains(key));
        self.assigned = partitions;
    }

    /// The name of a partition.
    pub(super) fn partition(&self, (topic, index): PartitionKey) -> TopicPartition {
        TopicPartition::new(self.names.get(&topic).cloned().unwrap_or_else(|| topic.to_string().into()), index)
    }

    /// The assigned partitions whose leader is known.
    pub(super) fn by_leader(&self) -> BTreeMap<BrokerId, BTreeSet<PartitionKey>> {
        let (metadata, mut by_leader) = (self.client.metadata(), BTreeMap::<_, BTreeSet<_>>::new());
        for key in &self.assigned {
            if let Some(leader) = self.leader(&metadata, *key) {
                by_leader.entry(leader).or_default().insert(*key);
            }
        }
        by_leader
    }

    fn leader(&self, metadata: &Metadata, key: PartitionKey) -> Option<BrokerId> {
        let topic = metadata.topics.get(self.names.get(&key.0)?).filter(|topic| topic.id == Some(key.0))?;
        let partition = topic.partitions.get(&PartitionIndex(key.1))?;
        let hint = self.hints.get(&key).filter(|(_, epoch)| *epoch > partition.leader_epoch);
        hint.map(|(leader, _)| *leader).or(partition.leader)
    }

    /// Notes that the metadata has proved wrong.
    pub(super) fn doubt(&mut self) {
        self.topics.iter().for_each(|topic| self.client.invalidate(topic));
    }

    /// Notes the leader that a broker has named.
    pub(super) fn hint(&mut self, key: PartitionKey, leader: BrokerId, epoch: LeaderEpoch) {
        if self.assigned.contains(&key) && self.hints.get(&key).is_none_or(|(_, known)| *known < epoch) {
            self.hints.insert(key, (leader, epoch));
        }
    }

    /// The end of the pause between two requests for metadata.
    pub(super) fn paused_until(&self) -> Instant {
        self.paused_until
    }

    /// Asks for metadata if an assigned partition has no leader in it, or if it is old or has proved wrong.
    pub(super) fn refresh_if_due(&mut self, now: Instant) {
        let metadata = self.client.metadata();
        for name in &self.topics {
            self.names.extend(metadata.topics.get(name).and_then(|topic| Some((topic.id?, name.clone()))));
        }
        let is_known =
            |key: &PartitionKey| self.leader(&metadata, *key).is_some() && self.client.is_fresh(&self.names[&key.0]);
        if self.assigned.iter().all(is_known) {
            self.refreshes = 0;
        } else if self.refresh.is_empty() && self.paused_until <= now {
            self.refreshes = self.refreshes.saturating_add(1);
            self.paused_until = now + pause(self.client.config(), self.refreshes);
            let (client, topics) = (self.client.clone(), self.topics.clone());
            self.refresh.spawn(async move {
                let names: Vec<&str> = topics.iter().map(|name| &**name).collect();
                // Heartbeats report a cluster that does not answer.
                let _ = client.refresh(Some(&names), false).await;
            });
        }
    }

    /// Waits for the answer to that request; for ever if there is none. The future may be dropped at any point.
    pub(super) async fn refreshed(&mut self) {
        if self.refresh.join_next().await.is_none() {
            pending().await
        }
    }
}
