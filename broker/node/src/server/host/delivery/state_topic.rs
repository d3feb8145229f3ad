//! Creates `__weir_deliveries`.
//!
//! The feature `weir.delivery.version` comes first. The controller refuses it while a topic of that name exists, so no
//! user has ever written to the state.

use weir_broker::cluster::administration::Administration;
use weir_config::internal_topics::deliveries_topic;
use weir_controller::decide::{ApiError, CreateTopicsRequest};
use weir_controller::image::DELIVERY_VERSION_FEATURE;
use weir_protocol::error_code::ErrorCode;

pub(super) async fn create(node: &Administration) -> Result<(), String> {
    let image = node.image();
    if image.has_deliveries() {
        return Ok(());
    }
    node.finalize_at_first_use(DELIVERY_VERSION_FEATURE, "deliveries").await?;
    create_topic(node)
        .await
        .map_err(|error| format!("the topic of deliveries was not created ({error}): see `weir health`"))
}

async fn create_topic(node: &Administration) -> Result<(), ApiError> {
    let topics = vec![deliveries_topic(&node.settings, &node.image())];
    let answer = node.submit(CreateTopicsRequest { topics, validate_only: false }).await?;
    let mut errors = answer.topics.into_iter().filter_map(|topic| topic.outcome.err());
    errors.find(|error| error.code != ErrorCode::TopicAlreadyExists).map_or(Ok(()), Err)
}
