//! The answers of a cluster, as the checks read them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use weir_client::{Address, LogDir, Metadata, PartitionMetadata, Reassignment};
use weir_private::groups::{Group, THROWAWAY_PREFIX};
use weir_private::troubles::Trouble;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use crate::groups::verdict::{GroupVerdict, Level};
use crate::quorum::Quorum;
use crate::zone_risk::MinInsyncReplicas;

/// The answer to one question.
pub type Answer<T> = Result<T, NoAnswer>;

/// Why a question has no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoAnswer {
    /// The cluster does not know the request, or does not let this user ask.
    NotOffered(String),
    /// The broker has closed the connection, as at a limit of connections. That tells nothing of the question's subject.
    Closed(String),
    /// The cluster should have answered.
    Failed(String),
}

/// An attempt to reach a broker at the address that it advertises.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Contact {
    /// It answers. Its log directories, which may list only the compacted replicas while all partitions are well.
    Reached(Answer<Vec<LogDir>>),
    /// It gives no answer, and why.
    Unreachable(String),
}

/// A consumer group that has members, or has missed records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reader {
    /// The group's id.
    pub group: String,
    /// Whether it keeps up.
    pub verdict: GroupVerdict,
    /// The time for which the user has had it watched.
    pub watched: Option<Duration>,
}

impl Reader {
    /// `None` for a queue, a delivery, or a group without members that has neither missed records nor is stuck between two restarts.
    /// The records that the made-up group of a console consumer has missed do not count.
    pub fn new(group: &Group, watched: Option<Duration>) -> Option<Self> {
        let verdict =
            GroupVerdict::within(group, watched).filter(|it| group.members > 0 || it.level >= Level::MaybeStuck)?;
        let is_harmless = verdict.level == Level::MissedRecords && group.name.starts_with(THROWAWAY_PREFIX);
        (!is_harmless).then(|| Self { group: group.name.clone(), verdict, watched })
    }
}

/// Everything that the checks know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Survey {
    /// The brokers in service, the topics and their partitions.
    pub metadata: Arc<Metadata>,
    /// Registered brokers that are out of service, with their advertised addresses, as far as the cluster tells.
    pub fenced: BTreeMap<BrokerId, Address>,
    /// The brokers that serverless mode has added, as far as the cluster tells.
    pub added: BTreeSet<BrokerId>,
    /// The brokers that the metadata list.
    pub contacts: BTreeMap<BrokerId, Contact>,
    /// The problems that each of them reports about itself.
    pub troubles: BTreeMap<BrokerId, Answer<Vec<Trouble>>>,
    /// The age of the newest complete backup, if a broker knows of one.
    pub backup_age: Option<Duration>,
    /// The metadata quorum.
    pub quorum: Answer<Quorum>,
    /// The consumer groups that have members, or have missed records.
    pub readers: Answer<Vec<Reader>>,
    /// The moves that are under way.
    pub moves: Answer<BTreeMap<TopicPartition, Reassignment>>,
    /// By topic. In a cluster without zones, only of the topics that lack a replica.
    pub min_insync_replicas: Answer<BTreeMap<String, MinInsyncReplicas>>,
}

impl NoAnswer {
    /// The reason in words.
    pub fn reason(&self) -> &str {
        match self {
            Self::NotOffered(reason) | Self::Closed(reason) | Self::Failed(reason) => reason,
        }
    }
}

impl Survey {
    /// The partitions of which `is_meant` is true. Most are well, so a name is made only for these.
    pub fn partitions(
        &self,
        is_meant: impl Fn(&PartitionMetadata) -> bool + Copy,
    ) -> impl Iterator<Item = (TopicPartition, &PartitionMetadata)> {
        self.metadata.topics.iter().flat_map(move |(name, topic)| {
            let meant = topic.partitions.iter().filter(move |(_, it)| is_meant(it));
            meant.map(move |(index, it)| (TopicPartition::new(name.clone(), *index), it))
        })
    }

    /// The number of consumer groups that are stuck.
    pub fn stuck_groups(&self) -> usize {
        self.readers.iter().flatten().filter(|it| it.verdict.level == Level::Stuck).count()
    }

    /// Metadata may still list a broker that has just stopped.
    pub fn is_in_service(&self, broker: BrokerId) -> bool {
        self.metadata.brokers.contains_key(&broker) && !self.fenced.contains_key(&broker)
    }

    /// Whether a broker in service leads the partition. The only replica stays its leader after an orderly stop.
    pub fn is_led(&self, partition: &PartitionMetadata) -> bool {
        partition.leader.is_some_and(|leader| self.is_in_service(leader))
    }

    /// Brokers that are out of service: those that the cluster lists as such, and those that only have replicas, as
    /// older clusters list none.
    pub fn away(&self) -> BTreeSet<BrokerId> {
        let affected = self.partitions(|it| it.replicas.iter().any(|broker| !self.is_in_service(*broker)));
        let holders = affected.flat_map(|(_, it)| it.replicas.iter().copied());
        holders.chain(self.fenced.keys().copied()).filter(|broker| !self.is_in_service(*broker)).into_set()
    }

    /// The brokers that should answer.
    pub fn contacts(&self) -> impl Iterator<Item = (BrokerId, &Contact)> {
        self.contacts
            .iter()
            .map(|(broker, contact)| (*broker, contact))
            .filter(|(broker, _)| self.is_in_service(*broker))
    }

    /// The brokers that should answer and do not, if the cluster has no active controller. The metadata then stay as they were, and
    /// still call these brokers leaders and in service.
    pub fn lost_with_controller(&self) -> BTreeSet<BrokerId> {
        let has_none = match &self.quorum {
            Ok(quorum) => quorum.leader.is_none(),
            Err(error) => matches!(error, NoAnswer::Failed(_)),
        };
        let unreachable = self.contacts().filter(|(_, contact)| has_none && matches!(contact, Contact::Unreachable(_)));
        unreachable.map(|(broker, _)| broker).into_set()
    }

    /// The log directories of every broker that told them.
    pub fn log_dirs(&self) -> impl Iterator<Item = (BrokerId, &LogDir)> {
        self.contacts().flat_map(|(broker, contact)| {
            let dirs = match contact {
                Contact::Reached(Ok(dirs)) => &**dirs,
                _ => &[],
            };
            dirs.iter().map(move |dir| (broker, dir))
        })
    }

    /// Whether the partition has a log on a disk of this broker that is in use, as far as the broker tells.
    pub(super) fn has_log(&self, partition: &TopicPartition, broker: BrokerId) -> bool {
        let Some(Contact::Reached(Ok(dirs))) = self.contacts.get(&broker) else { return true };
        let mut logs = dirs.iter().filter(|dir| dir.is_online).flat_map(|dir| &dir.replicas);
        logs.any(|log| log.partition == *partition)
    }

    /// The replicas that a move adds to the partition. They are out of sync until they have copied it.
    pub fn adding(&self, partition: &TopicPartition) -> &[BrokerId] {
        let moves = self.moves.as_ref().ok();
        moves.and_then(|moves| moves.get(partition)).map_or(&[], |it| &it.adding)
    }
}
