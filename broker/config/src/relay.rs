//! The conditions for `replication.path=bucket`, and its default for new topics.

use std::sync::Arc;

use weir_client::host::SCHEMAS_TOPIC;
use weir_controller::decide::{FeatureUpdate, FeatureUpdateType, check_brokers, common_bucket, is_held};
use weir_controller::image::{MetadataImage, RELAY_VERSION_FEATURE, ResourceConfigs, asks_for_relay};
use weir_coordinator::is_internal;

use super::effective::Layers;
use super::{Settings, key};

fn is_default(layers: Layers<'_>) -> bool {
    layers.text(key!("default.replication.path")).trim() == "bucket"
}

/// The key for a new topic that names no path. The names of internal topics begin with an underscore.
pub(super) fn initial_path(layers: Layers<'_>, name: &str) -> Option<(Arc<str>, Arc<str>)> {
    (is_default(layers) && !name.starts_with('_')).then(|| ("replication.path".into(), "bucket".into()))
}

/// Rejects a default with which no topic could be created.
pub(super) fn check_default(image: &MetadataImage, before: Layers<'_>, after: Layers<'_>) -> Result<(), String> {
    if is_default(after) && !is_default(before) { check_cluster(image, after.settings) } else { Ok(()) }
}

/// Checks the keys that the topic `name` would have after a change. A topic that has the key can always be changed.
pub(super) fn check_topic(
    image: &MetadataImage,
    layers: Layers<'_>,
    name: &str,
    configs: &ResourceConfigs,
) -> Result<(), String> {
    if !asks_for_relay(configs) || image.topic_configs(name).is_some_and(|before| asks_for_relay(before)) {
        return Ok(());
    }
    if is_internal(name) || name == SCHEMAS_TOPIC {
        return Err(format!("The internal topic {name} cannot have replication.path=bucket."));
    }
    if !is_default(layers) {
        return check_cluster(image, layers.settings);
    }
    // One broker with a wrong bucket must not stop the creation of all topics. Their records travel directly meanwhile.
    if image.feature_level(RELAY_VERSION_FEATURE) >= 1 {
        return Ok(());
    }
    check_cluster(image, layers.settings)
        .map_err(|reason| format!("The brokers have default.replication.path=bucket, and {reason}"))
}

fn check_cluster(image: &MetadataImage, settings: &Settings) -> Result<(), String> {
    common_bucket(image).map_err(|remedy| format!("replication.path=bucket needs a bucket. {remedy}."))?;
    if image.feature_level(RELAY_VERSION_FEATURE) >= 1 {
        return Ok(());
    }
    if is_held(image, RELAY_VERSION_FEATURE) || !settings.flag(key!("auto.finalize.features.enable")) {
        return Err(format!(
            "replication.path=bucket rules out a downgrade, and this cluster keeps one possible. Allow it with \
             `kafka-features.sh upgrade --feature {RELAY_VERSION_FEATURE}=1`."
        ));
    }
    let update =
        FeatureUpdate { name: RELAY_VERSION_FEATURE.into(), level: 1, update_type: FeatureUpdateType::Upgrade };
    check_brokers(image, &update)
        .map_err(|reason| format!("replication.path=bucket needs every broker upgraded. {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bucket_path_is_rejected_for_internal_topics_and_without_a_bucket() {
        let check = |name, path: &str| {
            let configs = [("replication.path".into(), path.into())].into_iter().collect();
            let settings = Settings::default();
            check_topic(&MetadataImage::default(), Layers::of_settings(&settings), name, &configs)
        };
        assert_eq!(check("orders", "direct"), Ok(()));
        assert!(check("orders", "bucket").unwrap_err().contains("Set bucket.url on every broker"));
        assert!(check("__consumer_offsets", "bucket").unwrap_err().contains("internal topic"));
    }

    #[test]
    fn the_default_path_skips_internal_topics_and_needs_a_bucket() {
        let settings = Settings::default();
        let cluster: ResourceConfigs = [("default.replication.path".into(), "bucket".into())].into_iter().collect();
        let before = Layers::of_settings(&settings);
        let after = Layers { cluster: &cluster, ..before };
        assert_eq!(initial_path(before, "orders"), None);
        assert_eq!(initial_path(after, "orders"), Some(("replication.path".into(), "bucket".into())));
        assert_eq!(initial_path(after, SCHEMAS_TOPIC), None);
        assert!(check_default(&MetadataImage::default(), before, after).unwrap_err().contains("needs a bucket"));
        let configs: ResourceConfigs = initial_path(after, "orders").into_iter().collect();
        let rejection = check_topic(&MetadataImage::default(), after, "orders", &configs).unwrap_err();
        assert!(rejection.contains("default.replication.path"));
    }
}
