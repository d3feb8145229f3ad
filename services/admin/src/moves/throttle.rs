//! Sets, finds and removes throttles of moves over the Kafka protocol.

use weir_client::{Admin, ConfigChange, ConfigResource};
use weir_controller::moves::{RATE_CONFIGS, REPLICAS_CONFIGS, Throttle, ThrottleChange, ThrottledResource};
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

use super::departure::{any_has_left, in_service};
use crate::failure::Failed;
use crate::text::quantity;

/// `config_source` of a config that is set on its broker at run time (Kafka: `DYNAMIC_BROKER_CONFIG`).
const BROKER_CONFIG_SOURCE: i8 = 2;

/// Reads a rate in bytes per second. Zero would stop the moves.
pub fn parse_rate(text: &str) -> Result<u64, String> {
    match quantity::size_bytes(text)? {
        0 => Err("nothing would move".to_owned()),
        bytes => Ok(bytes),
    }
}

/// Finds the throttles that are set now, such as one that an interrupted command has left.
pub async fn find_set(admin: &Admin) -> Result<Throttle, Failed> {
    let failed = |error| Failed::new("look for throttles", error);
    let topics = admin.list_topics().await.map_err(failed)?;
    let names: Vec<&str> = topics.keys().map(|name| &**name).collect();
    let set = admin.values_set_on_topics(&names, &REPLICAS_CONFIGS).await.map_err(failed)?;
    let throttled = set.into_iter().filter(|(_, configs)| !configs.is_empty());
    let mut resources: Vec<_> = throttled.map(|(topic, _)| ThrottledResource::Topic(topic.into())).collect();
    let brokers = Vec::from_iter(in_service(admin).await.into_iter().map(ConfigResource::Broker));
    for (resource, configs) in admin.describe_configs(&brokers).await.map_err(failed)? {
        let is_rate = |config: &DescribeConfigsResourceResult| {
            config.config_source == BROKER_CONFIG_SOURCE && RATE_CONFIGS.contains(&&*config.name)
        };
        if let (ConfigResource::Broker(id), true) = (resource, configs.map_err(failed)?.iter().any(is_rate)) {
            resources.push(ThrottledResource::Broker(id));
        }
    }
    Ok(resources.into_iter().collect())
}

/// Sets a throttle, up to the first failure.
pub async fn set(admin: &Admin, changes: &[ThrottleChange]) -> Result<(), Failed> {
    for change in changes {
        alter(admin, change, "throttle").await?;
    }
    Ok(())
}

/// Removes a throttle wherever that is possible, and returns the failures.
pub async fn remove(admin: &Admin, throttle: &Throttle) -> Vec<Failed> {
    let mut failures = Vec::new();
    for change in throttle.remove() {
        failures.extend(alter(admin, &change, "free").await.err());
    }
    failures
}

/// Removes the throttle of a run that has ended, and returns the failures.
///
/// All runs share a broker's rate. So the rates stay while another throttled topic moves, and the last run removes all.
pub async fn release(admin: &Admin, own: &Throttle) -> Vec<Failed> {
    if own.is_empty() {
        return Vec::new();
    }
    let is_topic = |it: &ThrottledResource| matches!(it, ThrottledResource::Topic(_));
    let (topics, mut brokers): (Vec<_>, Vec<_>) = own.resources().partition(is_topic);
    let mut failures = remove(admin, &topics.iter().cloned().collect()).await;
    // If the cluster does not tell of other runs, this one removes its own rates.
    if let (Ok(set), Ok(moves)) = tokio::join!(find_set(admin), admin.list_reassignments()) {
        let (others, rates): (Vec<_>, Vec<_>) = set.resources().filter(|it| !topics.contains(it)).partition(is_topic);
        if moves.into_iter().any(|it| others.contains(&ThrottledResource::Topic(it.partition.topic))) {
            return failures;
        }
        if others.is_empty() {
            brokers.extend(rates);
        }
    }
    failures.extend(remove(admin, &brokers.into_iter().collect()).await);
    failures
}

/// The throttles that no move needs any more. Kafka's tool removes them after it has called moves off.
///
/// The broker that is asked may still list the moves that have just `ended`.
pub async fn find_unused(admin: &Admin, ended: &[TopicPartition]) -> Result<Throttle, Failed> {
    let moves = admin.list_reassignments().await.map_err(|error| Failed::new("list the moves", error))?;
    if moves.iter().all(|it| ended.contains(&it.partition)) {
        find_set(admin).await
    } else {
        Ok(Throttle::from_iter([]))
    }
}

async fn alter(admin: &Admin, change: &ThrottleChange, doing: &str) -> Result<(), Failed> {
    let resource = match &change.resource {
        // A broker that is not in service replicates nothing, so its throttle can stay. No request would reach it.
        // Serverless mode removes the throttle of a broker that it removes.
        ThrottledResource::Broker(id) if !admin.client().metadata().brokers.contains_key(id) => return Ok(()),
        ThrottledResource::Broker(id) => ConfigResource::Broker(*id),
        ThrottledResource::Topic(name) => ConfigResource::Topic(name.to_string()),
    };
    let value = |value: &Option<String>| value.clone().map_or(ConfigChange::Delete, ConfigChange::Set);
    let changes = change.configs.each_ref().map(|(key, new)| ((*key).to_owned(), value(new)));
    let done = admin.alter_configs(&resource, &changes, false).await;
    if let Err(error) = &done
        && let ThrottledResource::Broker(id) = &change.resource
        && any_has_left(admin, error, &[*id]).await
    {
        return Ok(());
    }
    done.map_err(|error| Failed::new(format!("{doing} the replicas of {resource}"), error))
}
