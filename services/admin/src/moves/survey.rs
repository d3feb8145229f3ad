//! Asks brokers what they carry, over the Kafka protocol, so that any cluster can answer.

use std::collections::BTreeMap;
use std::time::Duration;

use weir_client::{Admin, ConfigResource, LogDir};
use weir_controller::balance::{BrokerCapacity, ClusterLoad, PartitionLoad, PartitionSizes};
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::departure::{any_has_left, in_service};
use crate::failure::Failed;

/// The config that lists the directories of a broker that take no new replicas (KIP-1066).
pub const CORDONED: &str = "cordoned.log.dirs";
/// The value of [`CORDONED`] that stands for all of a broker's directories.
pub const ALL_DIRECTORIES: &str = "*";
/// Most surveys in a row that the departure of a broker may spoil.
const MAX_REPETITIONS: usize = 5;

/// The load of the cluster. The write rate of a partition is what it grows by during `sample`; 0 if that is zero.
pub async fn survey(admin: &Admin, sample: Duration) -> Result<ClusterLoad, Failed> {
    among_serving(admin, |ids| survey_once(admin, ids, sample)).await
}

/// Calls `ask` with the brokers in service, and again if one of them leaves meanwhile.
async fn among_serving<T, F: Future<Output = Result<T, Failed>>>(
    admin: &Admin,
    ask: impl Fn(Vec<BrokerId>) -> F,
) -> Result<T, Failed> {
    let mut repetitions = 0;
    loop {
        // The next requests go to the broker that answers this one, because another broker may lag behind it.
        admin.client().refresh(Some(&[]), false).await.map_err(|error| Failed::new("get the brokers", error))?;
        let serving = in_service(admin).await;
        match ask(serving.clone()).await {
            // Serverless mode stops a broker as soon as it is empty.
            Err(Failed { source, .. })
                if repetitions < MAX_REPETITIONS && any_has_left(admin, &source, &serving).await =>
            {
                repetitions += 1
            }
            outcome => return outcome,
        }
    }
}

async fn survey_once(admin: &Admin, ids: Vec<BrokerId>, sample: Duration) -> Result<ClusterLoad, Failed> {
    // Asked before the topics and after them: a partition that moved at either time may be listed with its old and its
    // new replicas together, which no plan may take for the final ones.
    let mut removing = removing(admin).await?;
    let topics = admin.list_topics().await.map_err(|error| Failed::new("list the topics", error))?;
    removing.extend(self::removing(admin).await?);
    let metadata = admin.client().metadata();
    let dirs = log_dirs(admin, &ids).await?;
    let sizes = sizes(&dirs);
    let later = if sample.is_zero() {
        PartitionSizes::default()
    } else {
        tokio::time::sleep(sample).await;
        self::sizes(&log_dirs(admin, &ids).await?)
    };
    let mut load = ClusterLoad::default();
    for id in &ids {
        let Some(broker) = metadata.brokers.get(id) else { continue };
        let cordoned = cordoned_dirs(admin, *id).await?;
        let usable = dirs.get(id).into_iter().flatten().filter(|dir| dir.is_online && !is_cordoned(dir, &cordoned));
        let free_bytes = usable.map(|dir| dir.space.map(|(_, free)| free));
        load.brokers.insert(*id, BrokerCapacity::new(broker.rack.as_deref().map(Into::into), free_bytes));
    }
    for (name, topic) in &topics {
        for (index, it) in &topic.partitions {
            let partition = TopicPartition::new(name.clone(), *index);
            load.partitions.push(PartitionLoad {
                size_bytes: sizes.of(&partition),
                write_bytes_per_s: later.growth_per_s(&sizes, sample, &partition),
                ..PartitionLoad::new(partition.clone(), &it.replicas, removing.get(&partition).map(Vec::as_slice))
            });
        }
    }
    Ok(load)
}

/// The partitions that move, each with the brokers that lose their replica when the move ends.
async fn removing(admin: &Admin) -> Result<BTreeMap<TopicPartition, Vec<BrokerId>>, Failed> {
    let moves = admin.list_reassignments().await.map_err(|error| Failed::new("list the moves", error))?;
    Ok(moves.into_iter().map(|it| (it.partition, it.removing)).into_map())
}

/// The directories of each broker, including those that failed.
pub async fn log_dirs(admin: &Admin, brokers: &[BrokerId]) -> Result<BTreeMap<BrokerId, Vec<LogDir>>, Failed> {
    let mut found = BTreeMap::new();
    for broker in brokers {
        let dirs = admin.describe_log_dirs(*broker).await;
        let failed = |error| Failed::new(format!("describe the logs of broker {broker}"), error);
        found.insert(*broker, dirs.map_err(failed)?);
    }
    Ok(found)
}

/// The directories of each broker in service.
pub async fn all_log_dirs(admin: &Admin) -> Result<BTreeMap<BrokerId, Vec<LogDir>>, Failed> {
    among_serving(admin, |ids| async move { log_dirs(admin, &ids).await }).await
}

/// The size of each partition.
pub async fn partition_sizes(admin: &Admin) -> Result<PartitionSizes, Failed> {
    Ok(sizes(&all_log_dirs(admin).await?))
}

fn sizes(dirs: &BTreeMap<BrokerId, Vec<LogDir>>) -> PartitionSizes {
    let replicas = dirs.values().flatten().flat_map(|dir| &dir.replicas).filter(|replica| !replica.is_future);
    replicas.map(|replica| (replica.partition.clone(), replica.size_bytes)).collect()
}

/// The value of [`CORDONED`] on a broker.
async fn cordoned_dirs(admin: &Admin, broker: BrokerId) -> Result<String, Failed> {
    let failed = |error| Failed::new(format!("describe broker {broker}"), error);
    let described = admin.describe_configs(&[ConfigResource::Broker(broker)]).await.map_err(failed)?;
    let configs = described.into_iter().next().map(|(_, configs)| configs.map_err(failed)).transpose()?;
    let cordoned = configs.into_iter().flatten().find(|config| *config.name == *CORDONED);
    Ok(cordoned.and_then(|config| config.value).map_or_else(String::new, |value| value.to_string()))
}

fn is_cordoned(dir: &LogDir, cordoned: &str) -> bool {
    cordoned.split(',').map(str::trim).any(|path| path == ALL_DIRECTORIES || path == dir.path)
}
