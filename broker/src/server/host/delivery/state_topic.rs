//! Creates `__weir_deliveries`.
//!
//! The feature `weir.delivery.version` comes first. It shows that every node guards the topic, and keeps earlier releases
//! out. The controller refuses it while a topic of that name exists, so no user has ever written to the state.

use weir_controller::decide::{
    ApiError, ControllerResponse, CreateTopicsRequest, FeatureUpdate, FeatureUpdateType, UpdateFeaturesRequest, is_held,
};
use weir_controller::image::DELIVERY_VERSION_FEATURE;
use weir_protocol::error_code::ErrorCode;

use crate::cluster::administration::Administration;
use crate::config::internal_topics::deliveries_topic;
use crate::config::key;

pub(super) async fn create(node: &Administration) -> Result<(), String> {
    let image = node.image();
    if image.has_deliveries() {
        return Ok(());
    }
    if image.feature_level(DELIVERY_VERSION_FEATURE) < 1 {
        if is_held(&image, DELIVERY_VERSION_FEATURE) || !node.settings.flag(key!("auto.finalize.features.enable")) {
            return Err(format!(
                "deliveries rule out a downgrade, and this cluster keeps one possible: \
                 allow them with `kafka-features.sh upgrade --feature {DELIVERY_VERSION_FEATURE}=1`"
            ));
        }
        let refused = |error| format!("the first delivery needs every node upgraded and every controller up: {error}");
        finalize(node).await.map_err(refused)?;
    }
    create_topic(node)
        .await
        .map_err(|error| format!("the topic of deliveries was not created ({error}): see `weir health`"))
}

async fn finalize(node: &Administration) -> Result<(), ApiError> {
    let update =
        FeatureUpdate { name: DELIVERY_VERSION_FEATURE.into(), level: 1, update_type: FeatureUpdateType::Upgrade };
    match node.submit(UpdateFeaturesRequest { updates: vec![update], ..Default::default() }).await? {
        ControllerResponse::UpdateFeatures(outcome) => outcome,
        _ => Err(ErrorCode::UnknownServerError.into()),
    }
}

async fn create_topic(node: &Administration) -> Result<(), ApiError> {
    let topics = vec![deliveries_topic(&node.settings, &node.image())];
    let answer = node.submit(CreateTopicsRequest { topics, validate_only: false }).await?;
    let ControllerResponse::CreateTopics(answer) = answer else { return Err(ErrorCode::UnknownServerError.into()) };
    let mut errors = answer.topics.into_iter().filter_map(|topic| topic.outcome.err());
    errors.find(|error| error.code != ErrorCode::TopicAlreadyExists).map_or(Ok(()), Err)
}
