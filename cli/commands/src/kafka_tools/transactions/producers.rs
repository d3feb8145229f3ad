//! `kafka-transactions describe-producers` and `find-hanging`: transactions as partitions know them.

use std::collections::BTreeMap;

use clap::Args;
use weir_client::{Admin, ClientError};
use weir_protocol::clock;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::describe_producers_response::ProducerState;
use weir_protocol::ordered::Ordered;

use super::super::tab_table;
use super::or_none;
use crate::error::CommandError;
use crate::output;

const MINUTE_MS: i64 = 60_000;
/// Most partitions in one DescribeProducers.
const PARTITIONS_PER_REQUEST: usize = 500;

/// The replica whose producers are shown.
#[derive(Debug, Args)]
pub(super) struct OfPartition {
    /// The topic.
    #[arg(long)]
    topic: String,
    /// The partition.
    #[arg(long)]
    partition: i32,
    /// The broker to ask; the leader by default.
    #[arg(long, value_name = "ID")]
    broker_id: Option<i32>,
}

/// Where hanging transactions are looked for.
#[derive(Debug, Args)]
pub(super) struct Search {
    /// Only this topic.
    #[arg(long, required_unless_present = "broker_id")]
    topic: Option<String>,
    /// Only this partition of it.
    #[arg(long, requires = "topic")]
    partition: Option<i32>,
    /// Only the replicas on this broker; the leaders by default.
    #[arg(long, value_name = "ID")]
    broker_id: Option<i32>,
    /// Only transactions that have written nothing for this long.
    #[arg(long, value_name = "MINUTES", default_value_t = 15)]
    max_transaction_timeout: u32,
}

pub(super) async fn describe(admin: &Admin, asked: &OfPartition) -> Result<(), CommandError> {
    let partitions = [TopicPartition::new(asked.topic.as_str(), asked.partition)];
    let found = admin.client().retry(|_| producers(admin, &partitions, asked.broker_id.map(BrokerId))).await;
    let found =
        found.map_err(|error| CommandError::client(format!("describe the producers of {}", partitions[0]), error))?;
    let headings = [
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    ];
    let row = |(_, producer): &(_, ProducerState)| {
        [
            producer.producer_id.0.to_string(),
            producer.producer_epoch.to_string(),
            producer.coordinator_epoch.to_string(),
            producer.last_sequence.to_string(),
            producer.last_timestamp.to_string(),
            or_none(Some(producer.current_txn_start_offset).filter(|offset| *offset >= 0)),
        ]
    };
    output::print(&tab_table::table(headings, found.iter().map(row)))
}

pub(super) async fn find_hanging(admin: &Admin, search: &Search) -> Result<(), CommandError> {
    let failed = |error| CommandError::client("look for hanging transactions", error);
    let mut open = admin.client().retry(|_| search.producers(admin)).await.map_err(failed)?;
    let now_ms = clock::now_ms();
    let silent_ms = |producer: &ProducerState| now_ms.saturating_sub(producer.last_timestamp);
    let timeout_ms = i64::from(search.max_transaction_timeout) * MINUTE_MS;
    open.retain(|(_, producer)| producer.current_txn_start_offset >= 0 && silent_ms(producer) > timeout_ms);
    if !open.is_empty() {
        let transactions = admin.list_transactions(false).await.map_err(failed)?;
        let known = transactions
            .iter()
            .flat_map(|it| it.partitions.iter().map(|partition| (partition, it.producer_id)))
            .into_set();
        open.retain(|(partition, producer)| !known.contains(&(partition, producer.producer_id.0)));
    }
    let headings = [
        "Topic",
        "Partition",
        "ProducerId",
        "ProducerEpoch",
        "CoordinatorEpoch",
        "StartOffset",
        "LastTimestamp",
        "Duration(min)",
    ];
    let row = |(partition, producer): &(TopicPartition, ProducerState)| {
        [
            partition.topic.to_string(),
            partition.partition.to_string(),
            producer.producer_id.0.to_string(),
            producer.producer_epoch.to_string(),
            producer.coordinator_epoch.to_string(),
            producer.current_txn_start_offset.to_string(),
            producer.last_timestamp.to_string(),
            (silent_ms(producer) / MINUTE_MS).to_string(),
        ]
    };
    output::print(&tab_table::table(headings, open.iter().map(row)))
}

impl Search {
    /// The producers of the partitions that are searched.
    async fn producers(&self, admin: &Admin) -> Result<Vec<(TopicPartition, ProducerState)>, ClientError> {
        let broker = self.broker_id.map(BrokerId);
        let mut partitions = Vec::new();
        for (name, topic) in admin.list_topics().await? {
            let on_broker = topic.partitions.iter().filter(|(_, it)| broker.is_none_or(|id| it.replicas.contains(&id)));
            partitions.extend(on_broker.map(|(index, _)| TopicPartition::new(name.clone(), *index)));
        }
        if let Some(topic) = &self.topic {
            partitions
                .retain(|it| *it.topic == **topic && self.partition.is_none_or(|index| it.partition.get() == index));
            if partitions.is_empty() && broker.is_none() {
                return Err(ClientError::UnknownTopicOrPartition { subject: format!("topic {topic}") });
            }
        }
        producers(admin, &partitions, broker).await
    }
}

/// The producers in these partitions, as `broker` or else each leader knows them.
async fn producers(
    admin: &Admin,
    partitions: &[TopicPartition],
    broker: Option<BrokerId>,
) -> Result<Vec<(TopicPartition, ProducerState)>, ClientError> {
    let mut by_broker: BTreeMap<BrokerId, Vec<TopicPartition>> = BTreeMap::new();
    for partition in partitions {
        let broker = match broker {
            Some(broker) => broker,
            None => admin.client().leader(partition).await?.0,
        };
        by_broker.entry(broker).or_default().push(partition.clone());
    }
    let mut producers = Vec::new();
    for (broker, partitions) in by_broker {
        for part in partitions.chunks(PARTITIONS_PER_REQUEST) {
            let described = admin.describe_producers(broker, part).await;
            // A failure drops the cached metadata, because the leaders may have changed.
            producers
                .extend(described.inspect_err(|_| part.iter().for_each(|it| admin.client().invalidate(&it.topic)))?);
        }
    }
    Ok(producers)
}
