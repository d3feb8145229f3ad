//! `kafka-topics --describe`: a line for each topic and one for each partition, with tabs between the fields.

use std::collections::HashMap;

use clap::Args;
use weir_admin::setting::{ConfigSource, Setting};
use weir_admin::topics::description::TopicDescription;
use weir_admin::zone_risk::min_insync_replicas;
use weir_client::{Admin, PartitionMetadata, Reassignment, TopicMetadata};
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};
use weir_storage::identity::format_uuid;

use crate::error::CommandError;
use crate::output;

/// Which topics and partitions are shown.
#[derive(Debug, Args)]
pub(super) struct Shown {
    /// With --describe: only partitions with replicas out of sync.
    #[arg(long, requires = "describe")]
    under_replicated_partitions: bool,
    /// With --describe: only partitions without a leader.
    #[arg(long, requires = "describe")]
    unavailable_partitions: bool,
    /// With --describe: only partitions with fewer replicas in sync than min.insync.replicas.
    #[arg(long, requires = "describe")]
    under_min_isr_partitions: bool,
    /// With --describe: only partitions with as many replicas in sync as min.insync.replicas.
    #[arg(long, requires = "describe")]
    at_min_isr_partitions: bool,
    /// With --describe: only topics with configs of their own, without their partitions.
    #[arg(long, requires = "describe")]
    topics_with_overrides: bool,
}

impl Shown {
    /// Whether partitions in trouble are asked for, and nothing else.
    fn is_report(&self) -> bool {
        self.under_replicated_partitions
            || self.unavailable_partitions
            || self.under_min_isr_partitions
            || self.at_min_isr_partitions
    }
}

/// A topic, with everything that its lines tell.
struct Topic<'a> {
    description: TopicDescription<'a>,
    moves: &'a HashMap<TopicPartition, Reassignment>,
}

pub(super) async fn run(admin: &Admin, topics: &[(String, TopicMetadata)], shown: &Shown) -> Result<(), CommandError> {
    // Clusters before Kafka 2.4 do not tell of their moves.
    let moves = admin.list_reassignments().await.unwrap_or_default();
    let moves: HashMap<_, _> = moves.into_iter().map(|it| (it.partition.clone(), it)).collect();
    let mut lines = Vec::new();
    for (name, metadata) in topics {
        let topic = Topic { description: TopicDescription::ask(admin, name, metadata).await?, moves: &moves };
        lines.extend(topic.lines(shown));
    }
    if lines.is_empty() { Ok(()) } else { output::print(&lines.join("\n")) }
}

impl Topic<'_> {
    fn lines(&self, shown: &Shown) -> Vec<String> {
        let overrides = self.overrides();
        if shown.topics_with_overrides {
            return if overrides.is_empty() { Vec::new() } else { vec![self.line(&overrides)] };
        }
        let partitions = self.description.metadata.partitions.iter();
        let partitions =
            partitions.filter(|(index, partition)| !shown.is_report() || self.is_reported(**index, partition, shown));
        let partitions = partitions.map(|(index, partition)| self.partition_line(*index, partition));
        let first = (!shown.is_report()).then(|| self.line(&overrides));
        first.into_iter().chain(partitions).collect()
    }

    /// The configs that are no defaults.
    fn overrides(&self) -> String {
        let set = self.description.settings.iter().filter(|config| config.source != ConfigSource::Default);
        let pair = |config: &Setting| format!("{}={}", config.name, config.value.as_deref().unwrap_or("null"));
        set.map(pair).collect::<Vec<_>>().join(",")
    }

    fn is_reported(&self, index: PartitionIndex, partition: &PartitionMetadata, shown: &Shown) -> bool {
        let min_isr = min_insync_replicas(&self.description.settings).count;
        let in_sync = partition.isr.len();
        shown.under_replicated_partitions && in_sync < self.replication_factor(index, partition)
            || shown.unavailable_partitions && partition.leader.is_none()
            || shown.under_min_isr_partitions && (partition.leader.is_none() || in_sync < min_isr)
            || shown.at_min_isr_partitions && in_sync == min_isr
    }

    /// The number of replicas without those that a move is adding.
    fn replication_factor(&self, index: PartitionIndex, partition: &PartitionMetadata) -> usize {
        let adding =
            self.moves.get(&TopicPartition::new(self.description.name, index)).map_or(&[][..], |it| &it.adding[..]);
        partition.replicas.iter().filter(|replica| !adding.contains(replica)).count()
    }

    fn line(&self, overrides: &str) -> String {
        let id = self.description.metadata.id.map_or_else(String::new, |id| format!("\tTopicId: {}", format_uuid(&id)));
        let first = self.description.metadata.partitions.iter().next();
        let replicas = first.map_or(0, |(index, partition)| self.replication_factor(*index, partition));
        let partitions = self.description.metadata.partitions.len();
        format!(
            "Topic: {}{id}\tPartitionCount: {partitions}\tReplicationFactor: {replicas}\tConfigs: {overrides}",
            self.description.name
        )
    }

    fn partition_line(&self, index: PartitionIndex, partition: &PartitionMetadata) -> String {
        let leader = partition.leader.map_or_else(|| "none".to_owned(), |leader| leader.get().to_string());
        let moving =
            self.moves.get(&TopicPartition::new(self.description.name, index)).map_or_else(String::new, |it| {
                format!("\tAdding Replicas: {}\tRemoving Replicas: {}", ids(&it.adding), ids(&it.removing))
            });
        let (eligible, last_known) = match self.description.eligible_leaders(index) {
            None => ("N/A".to_owned(), "N/A".to_owned()),
            Some(leaders) => (ids(&leaders.eligible), ids(&leaders.last_known)),
        };
        format!(
            "\tTopic: {}\tPartition: {index}\tLeader: {leader}\tReplicas: {}\tIsr: {}{moving}\tElr: {eligible}\tLastKnownElr: {last_known}",
            self.description.name,
            ids(&partition.replicas),
            ids(&partition.isr),
        )
    }
}

fn ids(brokers: &[BrokerId]) -> String {
    brokers.iter().map(|broker| broker.get().to_string()).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use weir_protocol::error_code::ErrorCode;
    use weir_protocol::ids::LeaderEpoch;

    use super::super::Arguments;
    use super::*;

    #[test]
    fn a_replica_that_a_move_adds_makes_no_partition_under_replicated() {
        let line = "kafka-topics --bootstrap-server b:1 --describe --under-replicated-partitions";
        let shown = Arguments::parse_from(line.split(' ')).shown;
        let (old, new, name) = (BrokerId(1), BrokerId(2), TopicPartition::new("t", 0));
        let partition = PartitionMetadata {
            error: ErrorCode::None,
            leader: Some(old),
            leader_epoch: LeaderEpoch(0),
            replicas: vec![old, new],
            isr: vec![old],
            offline_replicas: Vec::new(),
        };
        let partitions = [(name.partition, partition)].into();
        let metadata = TopicMetadata { error: ErrorCode::None, id: None, is_internal: false, partitions };
        let reported = |moves: HashMap<_, _>| {
            let description = TopicDescription { name: "t", metadata: &metadata, settings: Vec::new(), eligible: None };
            Topic { description, moves: &moves }.lines(&shown).len()
        };
        let moving =
            Reassignment { partition: name.clone(), replicas: vec![old, new], adding: vec![new], removing: vec![old] };
        assert_eq!([reported(HashMap::new()), reported([(name, moving)].into())], [1, 0]);
    }
}
