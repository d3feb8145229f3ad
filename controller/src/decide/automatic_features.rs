//! Features that the cluster finalizes by itself, and the record of those that an operator turned off.
//!
//! A level of zero leaves no trace in the image or in a snapshot, so it cannot tell a feature that an operator turned
//! off from one that is still to come. The operator's choice is therefore a config of all brokers: a build that does
//! not know it keeps it, and Kafka's tools show it. Kafka finalizes nothing by itself.

use std::collections::BTreeSet;
use std::sync::Arc;

use weir_protocol::ordered::Ordered;

use super::common_bucket::has_any_bucket;
use super::{Defaults, FeatureUpdate, FeatureUpdateType, config_changes};
use crate::image::{
    BUCKET_VERSION_FEATURE, ConfigResource, DELIVERY_VERSION_FEATURE, LINK_VERSION_FEATURE, MetadataImage,
    RELAY_VERSION_FEATURE, SECURITY_VERSION_FEATURE, SECURITY_VERSION_WITH_RANGES, STORAGE_VERSION_FEATURE,
};
use crate::record::MetadataRecord;

/// The config that lists the automatic features that an operator turned off or lowered.
pub const HELD_FEATURES: &str = "controller.held.features";

/// Number of partitions from which the files of each log make a clean stop take about a second.
const MANY_PARTITIONS: usize = 10_000;

/// The updates that the cluster has yet to make by itself: each automatic feature that is not held, to the level
/// that it aims at.
pub fn pending_features(image: &MetadataImage, defaults: &Defaults) -> Vec<FeatureUpdate> {
    if !defaults.auto_finalize_features || image.cluster_id().is_none() {
        return Vec::new();
    }
    let held = held_features(image);
    let updates = defaults.automatic_features.iter().filter(|name| !held.contains(&***name)).map(|name| {
        let level = aim(defaults, name, image);
        FeatureUpdate { name: name.clone(), level, update_type: FeatureUpdateType::Upgrade }
    });
    updates.filter(|update| image.feature_level(&update.name) < update.level).collect()
}

/// Whether only an upgrade can have made `update` pending: a new cluster starts with that level. Any other level is
/// pending because the cluster has begun to use its feature.
pub fn follows_upgrade(update: &FeatureUpdate, defaults: &Defaults) -> bool {
    update.level <= aim(defaults, &update.name, &MetadataImage::default())
}

/// The levels that a new cluster starts with: those that it aims at.
pub fn first_feature_levels(defaults: &Defaults) -> Vec<(Arc<str>, i16)> {
    let features = defaults.supported_features.iter();
    let features =
        features.filter(|(name, _)| defaults.auto_finalize_features || !defaults.automatic_features.contains(*name));
    let levels = features.map(|(name, _)| (Arc::clone(name), aim(defaults, name, &MetadataImage::default())));
    levels.filter(|(_, level)| *level > 0).collect()
}

/// Returns the record that notes an operator's `updates`, if they change the held features. A downgrade holds a
/// feature, even one that is still off. An upgrade to the level that the cluster aims at releases it.
pub(super) fn note_holds(
    image: &MetadataImage,
    updates: &[FeatureUpdate],
    defaults: &Defaults,
) -> Option<MetadataRecord> {
    let before = held_features(image);
    let mut held = before.clone();
    for update in updates.iter().filter(|update| defaults.automatic_features.contains(&update.name)) {
        // Level zero holds a feature that the cluster does not aim at yet, too.
        let reaches_aim = update.level >= aim(defaults, &update.name, image).max(1);
        match (update.update_type == FeatureUpdateType::Upgrade, reaches_aim) {
            (true, true) => held.remove(&*update.name),
            (false, false) => held.insert(&update.name),
            _ => continue,
        };
    }
    if held == before {
        return None;
    }
    let value = (!held.is_empty()).then(|| Arc::from(Vec::from_iter(held).join(",")));
    Some(config_changes::record(&ConfigResource::default_broker(), &HELD_FEATURES.into(), value).into())
}

/// Whether an operator has turned this automatic feature off, or lowered it.
pub fn is_held(image: &MetadataImage, feature: &str) -> bool {
    held_features(image).contains(feature)
}

fn held_features(image: &MetadataImage) -> BTreeSet<&str> {
    let list = image.configs(&ConfigResource::default_broker()).and_then(|configs| configs.get(HELD_FEATURES));
    list.into_iter().flat_map(|list| list.split(',')).map(str::trim).filter(|name| !name.is_empty()).into_set()
}

/// The highest level of this build that the cluster has a use for. A cluster without a range in an ACL, a bucket, a
/// delivery, a link, a relayed topic or many partitions stays below the level for it, and so open to the releases that
/// lack that level.
fn aim(defaults: &Defaults, name: &str, image: &MetadataImage) -> i16 {
    let highest = defaults.supported_features.get(name).map_or(0, |(_, highest)| *highest);
    match name {
        SECURITY_VERSION_FEATURE if !image.acls().has_ranges() => highest.min(SECURITY_VERSION_WITH_RANGES - 1),
        BUCKET_VERSION_FEATURE if !has_any_bucket(image) => 0,
        DELIVERY_VERSION_FEATURE if !image.has_deliveries() => 0,
        LINK_VERSION_FEATURE if image.links().is_unused() => 0,
        RELAY_VERSION_FEATURE if image.feature_level(name) == 0 && !image.has_relayed_topic() => 0,
        STORAGE_VERSION_FEATURE if image.feature_level(name) == 0 && !has_many_partitions(image) => 0,
        _ => highest,
    }
}

fn has_many_partitions(image: &MetadataImage) -> bool {
    image.topics().take(MANY_PARTITIONS).map(|topic| topic.partition_count()).sum::<usize>() >= MANY_PARTITIONS
}
