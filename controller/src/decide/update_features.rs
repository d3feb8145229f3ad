//! UpdateFeatures: an operator, or the active controller itself, finalizes feature levels (KIP-584). All updates of a
//! request are made, or none.
//!
//! Counterpart of Kafka's `FeatureControlManager.updateFeatures`.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::own_topics::DELIVERIES_TOPIC;

use super::{ApiError, Context, Decision, SupportedFeatures, automatic_features, eligible};
use crate::image::{
    BUCKET_VERSION_FEATURE, DELIVERY_VERSION_FEATURE, ELIGIBLE_LEADER_REPLICAS_FEATURE, LINK_VERSION_FEATURE,
    METADATA_VERSION_FEATURE, MetadataImage, RELAY_VERSION_FEATURE,
};
use crate::record::{FeatureLevelRecord, MetadataRecord};

/// The first `metadata.version` (4.0-IV1) in which partition records may name eligible leaders.
const FIRST_VERSION_WITH_ELIGIBLE_LEADERS: i16 = 23;

/// Finalizes feature levels.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateFeaturesRequest {
    /// The features, each once.
    pub updates: Vec<FeatureUpdate>,
    /// Whether to check the request without changing anything.
    pub validate_only: bool,
    /// The other controllers, added to the request by the active one.
    #[serde(skip)]
    pub controllers: Vec<ControllerFeatures>,
    /// Whether the active controller makes the request by itself. A refusal then has the bare reason as its message.
    #[serde(skip)]
    pub is_automatic: bool,
}

/// The features that a controller supports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControllerFeatures {
    /// Its node id.
    pub controller: BrokerId,
    /// Its directory id.
    pub directory_id: Uuid,
    /// The feature levels it reports; `None` if it does not answer.
    pub supported: Option<SupportedFeatures>,
}

/// The level that one feature should have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeatureUpdate {
    /// The feature.
    pub name: Arc<str>,
    /// The level; zero turns the feature off.
    pub level: i16,
    /// The direction in which the level may change.
    pub update_type: FeatureUpdateType,
}

/// The direction in which a level may change (Kafka's `FeatureUpdate.UpgradeType`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeatureUpdateType {
    /// Up.
    Upgrade,
    /// Down, if nothing is lost by it.
    SafeDowngrade,
    /// Down.
    UnsafeDowngrade,
}

/// An error if nothing was finalized.
pub type UpdateFeaturesResponse = Result<(), ApiError>;

pub(super) fn decide(
    image: &MetadataImage,
    request: &UpdateFeaturesRequest,
    context: &mut Context<'_>,
) -> Decision<UpdateFeaturesResponse> {
    let mut seen = BTreeSet::new();
    let mut records = Vec::new();
    for update in &request.updates {
        let outcome = if seen.insert(&update.name) {
            check(image, request, update, context).and_then(|()| check_dependency(image, request, update))
        } else {
            Err("The feature appears more than once.".to_owned())
        };
        if let Err(reason) = outcome {
            let (level, name) = (update.level, &update.name);
            let message = if request.is_automatic {
                reason
            } else {
                format!("Invalid update version {level} for feature {name}. {reason}")
            };
            return Decision::unchanged(Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message)));
        }
        if update.level != image.feature_level(&update.name) {
            records.extend(effects(image, update));
            let record = FeatureLevelRecord { name: update.name.clone(), level: update.level };
            records.push(MetadataRecord::from(record));
        }
    }
    records.extend(automatic_features::note_holds(image, &request.updates, context.defaults));
    if request.validate_only {
        records.clear();
    }
    Decision { records, response: Ok(()) }
}

fn check(
    image: &MetadataImage,
    request: &UpdateFeaturesRequest,
    update: &FeatureUpdate,
    context: &Context<'_>,
) -> Result<(), String> {
    let (name, level) = (&update.name, update.level);
    if level < 0 {
        return Err("A feature version cannot be less than 0.".to_owned());
    }
    // An operator's request may have been applied since the active controller chose the feature.
    if request.is_automatic && !automatic_features::pending_features(image, context.defaults).contains(update) {
        return Err("An operator has set its level.".to_owned());
    }
    // A feature that is off needs no support, but metadata.version is never off.
    if level != 0 || &**name == METADATA_VERSION_FEATURE {
        check_all_nodes(image, request, update, context)?;
    }
    if level == 0
        && &**name == BUCKET_VERSION_FEATURE
        && let Some(topic) = image.topics().find(|topic| image.is_tiered(&topic.name))
    {
        return Err(format!("Topic {} is tiered. Switch off remote.storage.enable of every topic first.", topic.name));
    }
    let current = image.feature_level(name);
    if level != current && &**name == DELIVERY_VERSION_FEATURE && image.topic_by_name(DELIVERIES_TOPIC).is_some() {
        let reason = if current == 0 { "was created by a user. Delete it first" } else { "depends on it" };
        return Err(format!("Topic {DELIVERIES_TOPIC} {reason}."));
    }
    if level < current && &**name == LINK_VERSION_FEATURE && !image.links().is_unused() {
        return Err("A link, or a topic that one has copied, depends on it.".to_owned());
    }
    if level < current && &**name == BUCKET_VERSION_FEATURE && *image.bucket().backups() != Default::default() {
        return Err("The cluster's backups depend on it.".to_owned());
    }
    if level < current && &**name == RELAY_VERSION_FEATURE && image.has_relayed_topic() {
        return Err("Remove replication.path=bucket from every topic first.".to_owned());
    }
    let upgrade = update.update_type == FeatureUpdateType::Upgrade;
    if level < current && upgrade {
        let reason = "Can't downgrade the version of this feature without setting the upgrade type to either safe or \
                      unsafe downgrade.";
        return Err(reason.to_owned());
    }
    if level > current && !upgrade {
        return Err("Can't downgrade to a newer version.".to_owned());
    }
    if level < current && &**name == METADATA_VERSION_FEATURE && update.update_type == FeatureUpdateType::SafeDowngrade
    {
        return Err(
            "Refusing to perform the requested downgrade because it might delete metadata information.".to_owned()
        );
    }
    Ok(())
}

/// Checks that every node can run the level. A node that cannot would be lost, and a voter's vote with it. A controller
/// that does not answer counts as one that cannot.
fn check_all_nodes(
    image: &MetadataImage,
    request: &UpdateFeaturesRequest,
    update: &FeatureUpdate,
    context: &Context<'_>,
) -> Result<(), String> {
    let range = |features: &SupportedFeatures| range(features, &update.name);
    check_range("Local controller", range(&context.defaults.supported_features), update.level)?;
    check_brokers(image, update)?;
    for ControllerFeatures { controller, supported, .. } in &request.controllers {
        let Some(supported) = supported else {
            return Err(format!("Controller {controller} does not answer, and may not support this feature."));
        };
        check_range(&format!("Controller {controller}"), range(supported), update.level)?;
    }
    Ok(())
}

/// Checks that every registered broker, fenced or not, can run the level. The error names the first that cannot.
pub fn check_brokers(image: &MetadataImage, update: &FeatureUpdate) -> Result<(), String> {
    for broker in image.brokers() {
        check_range(&format!("Broker {}", broker.id), range(&broker.features, &update.name), update.level)?;
    }
    Ok(())
}

fn range(features: &SupportedFeatures, name: &str) -> (i16, i16) {
    features.get(name).copied().unwrap_or((0, 0))
}

/// Returns the other records that a new level needs.
fn effects(image: &MetadataImage, update: &FeatureUpdate) -> Vec<MetadataRecord> {
    match (&*update.name, update.level) {
        (ELIGIBLE_LEADER_REPLICAS_FEATURE, 0) => eligible::when_disabled(image),
        (ELIGIBLE_LEADER_REPLICAS_FEATURE, _) => eligible::when_enabled(image),
        _ => Vec::new(),
    }
}

/// Checks that `metadata.version` allows eligible leaders: partition records can name them from 4.0 on (Kafka's
/// `EligibleLeaderReplicasVersion`).
fn check_dependency(
    image: &MetadataImage,
    request: &UpdateFeaturesRequest,
    update: &FeatureUpdate,
) -> Result<(), String> {
    let level_to_be = |name: &str| {
        let asked = request.updates.iter().find(|update| &*update.name == name);
        asked.map_or_else(|| image.feature_level(name), |update| update.level)
    };
    let is_known = level_to_be(METADATA_VERSION_FEATURE) >= FIRST_VERSION_WITH_ELIGIBLE_LEADERS;
    let (eligible, name) = (level_to_be(ELIGIBLE_LEADER_REPLICAS_FEATURE), &update.name);
    let concerned = [ELIGIBLE_LEADER_REPLICAS_FEATURE, METADATA_VERSION_FEATURE].contains(&&**name);
    if eligible == 0 || is_known || !concerned {
        return Ok(());
    }
    Err(format!(
        "{ELIGIBLE_LEADER_REPLICAS_FEATURE} could not be set to {eligible} because it depends on metadata.version={FIRST_VERSION_WITH_ELIGIBLE_LEADERS}"
    ))
}

/// Checks that a node supports a level, with Kafka's error texts.
fn check_range(who: &str, (min, max): (i16, i16), level: i16) -> Result<(), String> {
    if (min..=max).contains(&level) {
        Ok(())
    } else if max == 0 {
        Err(format!("{who} does not support this feature."))
    } else if min == max {
        Err(format!("{who} only supports versions {min}"))
    } else {
        Err(format!("{who} only supports versions {min}-{max}"))
    }
}
