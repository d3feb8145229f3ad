//! `weir topic describe`: partitions with their logs' bounds, how far they are compacted or uploaded, and configs.

use clap::Args;
use serde::Serialize;
use weir_admin::setting::{ConfigSource, Setting, has_policy};
use weir_admin::topics::description::TopicDescription;
use weir_admin::zone_risk::{min_insync_replicas, zone_risk};
use weir_client::{Admin, Isolation, OffsetSpec, PartitionMetadata, TopicMetadata};
use weir_protocol::clock;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};

use super::compaction::{self, CompactedLog};
use super::tiering::{self, Listed, Tiers};
use crate::admin::topic_lookup::find;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, numbers, words};

/// Show a topic's partitions and configs.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir topic describe orders", "weir topic describe orders --all-configs"])]
pub(super) struct Arguments {
    /// Their names.
    #[arg(required = true, add = candidates::topics())]
    names: Vec<String>,
    /// Show every config in the table, not only those set on the topic; JSON has them all.
    #[arg(long)]
    all_configs: bool,
}

#[derive(Debug, Serialize)]
struct Described {
    name: String,
    topic_id: Option<String>,
    internal: bool,
    partitions: Vec<Partition>,
    configs: Vec<Setting>,
    /// The effect of the loss of one zone, unless the topic survives it.
    zone_risk: Option<String>,
}

#[derive(Debug, Serialize)]
struct Partition {
    partition: i32,
    leader: Option<i32>,
    leader_epoch: Option<i32>,
    replicas: Vec<i32>,
    isr: Vec<i32>,
    offline_replicas: Vec<i32>,
    /// Replicas that may lead the partition without loss although they are not in sync (KIP-966); null if the cluster
    /// does not report them. Those before the last unclean restart are in `last_known_elr`.
    eligible_leader_replicas: Option<Vec<i32>>,
    last_known_elr: Option<Vec<i32>>,
    /// Null if the partition has no leader, or if a leader of the topic does not answer.
    start_offset: Option<i64>,
    end_offset: Option<i64>,
    /// The log of each replica; null if the topic is not compacted, or the cluster does not tell.
    compaction: Option<Vec<CompactedLog>>,
    /// Null if the topic is not tiered, or if the offsets are not known.
    tiers: Option<Tiers>,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let mut described = Vec::new();
    let mut failures = Vec::new();
    for name in &arguments.names {
        match describe(admin, name).await {
            Ok((topic, unanswered)) => {
                described.push(topic);
                failures.extend(unanswered);
            }
            Err(error) => failures.push(error),
        }
    }
    match format {
        Format::Json => output::print_json(&described)?,
        Format::Table => {
            let tables: Vec<_> = described.iter().map(|topic| topic.table(arguments.all_configs)).collect();
            if !tables.is_empty() {
                output::print(&tables.join("\n\n"))?;
            }
        }
    }
    CommandError::all(failures)
}

/// Describes a topic. If its offsets cannot be listed, because a leader does not answer, they stay empty and the error
/// is returned too.
async fn describe(admin: &Admin, name: &str) -> Result<(Described, Option<CommandError>), CommandError> {
    let topic = find(admin, name).await?;
    let (starts, ends, mut unanswered) = match bounds(admin, name, &topic).await {
        Ok((starts, ends)) => (starts, ends, None),
        Err(error) => (Listed::new(), Listed::new(), Some(error)),
    };
    let description = TopicDescription::ask(admin, name, &topic).await?;
    let configs = &description.settings;
    let zone_risk = zone_risk(&admin.client().metadata(), &topic, min_insync_replicas(configs));
    let logs = if has_policy(configs, "compact") {
        compaction::ask(admin, name, &topic).await
    } else {
        compaction::Logs::new()
    };
    let partitions = topic.partitions.iter();
    let mut partitions: Vec<_> =
        partitions.map(|(at, it)| partition(*at, it, (&starts, &ends), &description, &logs)).collect();
    if tiering::is_tiered(configs) && unanswered.is_none() {
        unanswered = add_tiers(admin, name, &topic, &mut partitions).await.err();
    }
    let mut configs = description.settings;
    configs.sort_by(|left, right| left.name.cmp(&right.name));
    let described = Described {
        name: name.to_owned(),
        topic_id: topic.id.map(|id| id.to_string()),
        internal: topic.is_internal,
        partitions,
        configs,
        zone_risk: zone_risk.map(|risk| risk.to_string()),
    };
    Ok((described, unanswered))
}

async fn bounds(admin: &Admin, name: &str, topic: &TopicMetadata) -> Result<(Listed, Listed), CommandError> {
    let starts = list(admin, name, topic, OffsetSpec::Earliest).await?;
    Ok((starts, list(admin, name, topic, OffsetSpec::Latest).await?))
}

async fn add_tiers(
    admin: &Admin,
    name: &str,
    topic: &TopicMetadata,
    partitions: &mut [Partition],
) -> Result<(), CommandError> {
    let local = list(admin, name, topic, OffsetSpec::EarliestLocal).await?;
    let uploaded = list(admin, name, topic, OffsetSpec::LatestTiered).await?;
    let tiers = |it: &Partition| {
        let index = PartitionIndex(it.partition);
        Tiers::new(it.start_offset?, it.end_offset?, local.get(&index)?, uploaded.get(&index)?)
    };
    partitions.iter_mut().for_each(|partition| partition.tiers = tiers(partition));
    Ok(())
}

/// The offsets of the partitions that have a leader to ask.
async fn list(admin: &Admin, name: &str, topic: &TopicMetadata, spec: OffsetSpec) -> Result<Listed, CommandError> {
    let led = topic.partitions.iter().filter(|(_, partition)| partition.leader.is_some());
    let wanted: Vec<_> = led.map(|(&index, _)| (TopicPartition::new(name, index), spec)).collect();
    let listed = admin.client().list_offsets(&wanted, Isolation::ReadUncommitted).await;
    let listed = listed.map_err(|error| CommandError::client(format!("get the offsets of topic {name}"), error))?;
    Ok(listed.into_iter().map(|(partition, it)| (partition.partition, it)).collect())
}

fn ids(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|broker| broker.get()).collect()
}

fn partition(
    index: PartitionIndex,
    metadata: &PartitionMetadata,
    (starts, ends): (&Listed, &Listed),
    description: &TopicDescription<'_>,
    logs: &compaction::Logs,
) -> Partition {
    let eligible = description.eligible_leaders(index);
    Partition {
        partition: index.get(),
        leader: metadata.leader.map(BrokerId::get),
        leader_epoch: Some(metadata.leader_epoch.get()).filter(|&epoch| epoch >= 0),
        replicas: ids(&metadata.replicas),
        isr: ids(&metadata.isr),
        offline_replicas: ids(&metadata.offline_replicas),
        eligible_leader_replicas: eligible.as_ref().map(|it| ids(&it.eligible)),
        last_known_elr: eligible.as_ref().map(|it| ids(&it.last_known)),
        start_offset: starts.get(&index).and_then(|it| it.offset),
        end_offset: ends.get(&index).and_then(|it| it.offset),
        compaction: (!logs.is_empty()).then(|| compaction::of_partition(logs, index)),
        tiers: None,
    }
}

impl Described {
    /// Lists the partitions that have eligible leaders out of sync; `None` if there are none, which is usual.
    fn eligible(&self) -> Option<String> {
        let ids = |ids: &Option<Vec<i32>>| ids.clone().unwrap_or_default();
        let row = |it: &Partition| {
            let (eligible, last) = (ids(&it.eligible_leader_replicas), ids(&it.last_known_elr));
            let is_told = !eligible.is_empty() || !last.is_empty();
            is_told.then(|| [it.partition.to_string(), output::joined(&eligible), output::joined(&last)])
        };
        let rows: Vec<_> = self.partitions.iter().filter_map(row).collect();
        let columns = [numbers("PARTITION"), words("ELIGIBLE LEADERS"), words("LAST KNOWN")];
        (!rows.is_empty()).then(|| output::table(columns, rows))
    }

    fn table(&self, all_configs: bool) -> String {
        let columns = [
            numbers("PARTITION"),
            numbers("LEADER"),
            numbers("EPOCH"),
            words("REPLICAS"),
            words("IN SYNC"),
            numbers("START"),
            numbers("END"),
        ];
        let rows = self.partitions.iter().map(|it| {
            let (leader, epoch) = (output::or_dash(it.leader), output::or_dash(it.leader_epoch));
            let (replicas, isr) = (output::joined(&it.replicas), output::joined(&it.isr));
            let (start, end) = (output::or_dash(it.start_offset), output::or_dash(it.end_offset));
            [it.partition.to_string(), leader, epoch, replicas, isr, start, end]
        });
        let eligible = self.eligible();
        let id = self.topic_id.as_ref().map_or_else(String::new, |id| format!("  id {id}"));
        let mut text = format!("topic {}{id}\n\n{}", self.name, output::table(columns, rows));
        let shown = self.configs.iter().filter(|config| all_configs || config.source == ConfigSource::Topic);
        let rows: Vec<_> = shown.map(|it| [it.name.clone(), it.plain(), it.source.to_string()]).collect();
        if let Some(eligible) = eligible {
            text.push_str(&format!("\n\n{eligible}"));
        }
        let logs =
            self.partitions.iter().map(|it| (it.partition, it.leader, it.compaction.as_deref().unwrap_or_default()));
        if let Some(compaction) = compaction::table(logs, clock::now_ms()) {
            text.push_str(&format!("\n\n{compaction}"));
        }
        let tiers = self.partitions.iter().filter_map(|it| {
            Some(tiering::Row {
                partition: it.partition,
                start: it.start_offset?,
                end: it.end_offset?,
                tiers: it.tiers?,
            })
        });
        if let Some(tiers) = tiering::table(tiers, clock::now_ms()) {
            text.push_str(&format!("\n\n{tiers}"));
        }
        if let Some(risk) = &self.zone_risk {
            text.push_str(&format!("\n\nThis topic does not survive the loss of one zone: {risk}."));
        }
        if !rows.is_empty() {
            let configs = output::table([words("CONFIG"), words("VALUE"), words("SET BY")], rows);
            text.push_str(&format!("\n\n{configs}"));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_shows_configs_of_the_topic_and_others_on_request() {
        let config = |name: &str, source| Setting {
            name: name.to_owned(),
            value: Some("3600000".to_owned()),
            source,
            read_only: false,
            sensitive: false,
            synonyms: Vec::new(),
        };
        let partition = Partition {
            partition: 0,
            leader: None,
            leader_epoch: None,
            replicas: vec![1, 2],
            isr: vec![],
            offline_replicas: vec![1, 2],
            eligible_leader_replicas: Some(vec![2]),
            last_known_elr: Some(vec![]),
            start_offset: None,
            end_offset: None,
            compaction: None,
            tiers: None,
        };
        let topic = Described {
            name: "t".to_owned(),
            topic_id: None,
            internal: false,
            partitions: vec![partition],
            configs: vec![config("retention.ms", ConfigSource::Topic), config("segment.ms", ConfigSource::Default)],
            zone_risk: None,
        };
        let expected = "topic t\n\n\
                        PARTITION  LEADER  EPOCH  REPLICAS  IN SYNC  START  END\n        \
                        0       -      -  1,2       -            -    -\n\n\
                        PARTITION  ELIGIBLE LEADERS  LAST KNOWN\n        0  2                 -\n\n\
                        CONFIG        VALUE    SET BY\nretention.ms  3600000  topic";
        assert_eq!(topic.table(false), expected);
        assert!(topic.table(true).contains("segment.ms"));
    }
}
