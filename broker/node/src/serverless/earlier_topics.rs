//! Tiers the topics that were created before the cluster had its bucket, or before it ran in serverless mode.

use weir_config::bucket::rules::implied_tiering;
use weir_config::effective::{Layers, NOTHING_SET};
use weir_controller::decide::{
    ControllerRequest, IncrementalAlterConfigsRequest, ResourceConfigOperations, common_bucket,
};
use weir_controller::image::{ConfigResource, MetadataImage};

/// The most topics in one request.
const MAX_TOPICS: usize = 100;

/// The request that tiers some of them, if there are any. It names no change: the controller adds the key itself, so an
/// operator's choice that arrives first is never overwritten.
pub(super) fn tiering_request(image: &MetadataImage, layers: Layers<'_>) -> Option<ControllerRequest> {
    common_bucket(image).ok()?;
    let untiered = image.topics().filter(|topic| {
        let configs = image.topic_configs(&topic.name).map_or(&NOTHING_SET, |set| set);
        implied_tiering(image, layers, &topic.name, configs).is_some()
    });
    let untouched = |name| ResourceConfigOperations { resource: ConfigResource::topic(name), operations: Vec::new() };
    let resources: Vec<_> = untiered.take(MAX_TOPICS).map(|topic| untouched(topic.name.clone())).collect();
    (!resources.is_empty()).then(|| IncrementalAlterConfigsRequest { resources, validate_only: false }.into())
}
