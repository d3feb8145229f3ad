//! Partition changes that follow from config changes and are made together with them: leaders where unclean elections
//! are now allowed, and eligible leaders according to the new `min.insync.replicas`.
//!
//! Kafka instead looks every five minutes for partitions that wait for `unclean.leader.election.enable`.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ordered::Ordered;

use super::catalog::UNCLEAN_ELECTION;
use super::config_changes::AlterConfigsResponse;
use super::eligible::{self, MIN_INSYNC_REPLICAS};
use super::register_broker::after;
use super::{ApiError, Context, Decision, election};
use crate::image::{ConfigResource, MetadataImage, Topic};
use crate::record::{ConfigRecord, ConfigResourceType, MetadataRecord};

/// Most partitions that change together with a config, so that all fit into one change; `ElectLeaderlessRequest` finds
/// the others.
pub const MAX_CONFIG_EFFECTS: usize = 50_000;

/// Refuses `min.insync.replicas` on a single broker while eligible leaders are tracked, because they depend on its
/// value.
pub(super) fn check(
    image: &MetadataImage,
    resource: &ConfigResource,
    changes: &[ConfigRecord],
) -> Result<(), ApiError> {
    if eligible::is_enabled(image) && changes.iter().any(|change| eligible::is_of_one_broker(resource, &change.name)) {
        let message = "Broker-level min.insync.replicas cannot be altered while ELR is enabled.";
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    }
    Ok(())
}

/// Adds the partition changes that follow from a decision on configs.
pub(super) fn with_effects(
    image: &MetadataImage,
    mut decision: Decision<AlterConfigsResponse>,
    context: &Context<'_>,
) -> Decision<AlterConfigsResponse> {
    let concerns = |record: &&ConfigRecord| [UNCLEAN_ELECTION, MIN_INSYNC_REPLICAS].contains(&&*record.name);
    let configs = decision.records.iter().filter_map(|record| match record {
        MetadataRecord::Config(config) => Some(config),
        _ => None,
    });
    let changes: Vec<_> = configs.filter(concerns).cloned().collect();
    if !changes.is_empty() {
        let mut effects = after(image, &decision.records, |working| effects(working, &changes, context));
        effects.truncate(MAX_CONFIG_EFFECTS);
        decision.records.extend(effects);
    }
    decision
}

fn effects(image: &MetadataImage, changes: &[ConfigRecord], context: &Context<'_>) -> Vec<MetadataRecord> {
    let of_all = |change: &ConfigRecord| change.resource_type == ConfigResourceType::Broker;
    if changes.iter().any(of_all) {
        return election::arrival_updates(image, context.of_elections());
    }
    let names = changes.iter().map(|change| &change.resource_name).into_set();
    let topics = names.into_iter().filter_map(|name| image.topic_by_name(name));
    topics.flat_map(|topic| election::topic_updates(image, topic, context.of_elections())).collect()
}

/// Returns the partition changes that follow from reassignments. Where `min.insync.replicas` is not set, it depends on
/// the number of replicas, so a reassignment may change it for all partitions of a topic.
pub(super) fn of_reassignments(
    image: &MetadataImage,
    records: &[MetadataRecord],
    context: &Context<'_>,
) -> Vec<MetadataRecord> {
    let resized = records.iter().filter_map(|record| match record {
        MetadataRecord::PartitionChange(change) => {
            change.replicas.as_ref().or(change.adding_replicas.as_ref()).map(|_| change.topic_id)
        }
        _ => None,
    });
    let resized = resized.into_set();
    if resized.is_empty() || !eligible::is_enabled(image) {
        return Vec::new();
    }
    after(image, records, |working| {
        let topics = resized.into_iter().filter_map(|id| working.topic(id));
        let min_isr = |image| move |topic: &Topic| context.catalog.min_insync_replicas(image, &topic.name);
        let affected = topics.filter(|topic| min_isr(image)(topic) != min_isr(working)(topic));
        affected.flat_map(|topic| election::topic_updates(working, topic, context.of_elections())).collect()
    })
}
