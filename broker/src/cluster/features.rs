//! The features of the cluster that this binary supports (KIP-584).

use weir_config::key;
use weir_controller::decide::{FeatureUpdate, FeatureUpdateType, UpdateFeaturesRequest, is_held};
use weir_controller::image::{
    BUCKET_VERSION_FEATURE, BUCKET_VERSION_WITH_HISTORY, DELIVERY_VERSION_FEATURE, ELIGIBLE_LEADER_REPLICAS_FEATURE,
    GROUP_VERSION_FEATURE, LINK_VERSION_FEATURE, METADATA_VERSION_FEATURE, RELAY_VERSION_FEATURE,
    SECURITY_VERSION_FEATURE, SECURITY_VERSION_WITH_RANGES, SHARE_VERSION_FEATURE, STORAGE_VERSION_FEATURE,
    STREAMS_VERSION_FEATURE, TRANSACTION_VERSION_FEATURE, UNDO_VERSION_FEATURE, WEIR_METADATA_VERSION_FEATURE,
};

use super::administration::Administration;

/// A feature level that clients act on (KIP-584).
#[derive(Clone, Copy, Debug)]
pub struct Feature {
    /// Its name.
    pub name: &'static str,
    /// The lowest level that this binary supports.
    pub min: i16,
    /// The highest level that this binary supports.
    pub max: i16,
    /// Whether the cluster finalizes the highest level by itself, a day after every node supports it. That suits a feature
    /// that only adds to what clients can do.
    pub is_automatic: bool,
}

/// The features that this binary implements. Others are left out, so that clients do not use them.
pub static FEATURES: &[Feature] = &[
    Feature { name: METADATA_VERSION_FEATURE, min: 7, max: 27, is_automatic: false },
    Feature { name: WEIR_METADATA_VERSION_FEATURE, min: 1, max: 1, is_automatic: false },
    Feature { name: ELIGIBLE_LEADER_REPLICAS_FEATURE, min: 0, max: 1, is_automatic: false },
    Feature { name: GROUP_VERSION_FEATURE, min: 0, max: 1, is_automatic: true },
    Feature { name: TRANSACTION_VERSION_FEATURE, min: 0, max: 2, is_automatic: true },
    Feature { name: SHARE_VERSION_FEATURE, min: 0, max: 2, is_automatic: true },
    Feature { name: STREAMS_VERSION_FEATURE, min: 0, max: 1, is_automatic: true },
    Feature { name: SECURITY_VERSION_FEATURE, min: 0, max: SECURITY_VERSION_WITH_RANGES, is_automatic: true },
    Feature { name: BUCKET_VERSION_FEATURE, min: 0, max: BUCKET_VERSION_WITH_HISTORY, is_automatic: true },
    Feature { name: DELIVERY_VERSION_FEATURE, min: 0, max: 1, is_automatic: true },
    Feature { name: LINK_VERSION_FEATURE, min: 0, max: 1, is_automatic: true },
    Feature { name: RELAY_VERSION_FEATURE, min: 0, max: 1, is_automatic: true },
    Feature { name: STORAGE_VERSION_FEATURE, min: 0, max: 1, is_automatic: true },
    Feature { name: UNDO_VERSION_FEATURE, min: 0, max: 1, is_automatic: true },
];

/// Marks the registration of a broker that gives the console's sessions a voucher. It is never finalized. The previous
/// release demands no voucher while a broker without this mark is in service.
pub(crate) const SESSION_VOUCHERS: &str = "weir.console.vouchers";

impl Administration {
    /// Finalizes the feature that `things`, such as links, need and that the cluster does not take until their first use.
    pub async fn finalize_at_first_use(&self, feature: &str, things: &str) -> Result<(), String> {
        let image = self.image();
        if image.feature_level(feature) >= 1 {
            return Ok(());
        }
        if is_held(&image, feature) || !self.settings.flag(key!("auto.finalize.features.enable")) {
            return Err(format!(
                "{things} rule out a downgrade, and this cluster keeps one possible: \
                 allow them with `kafka-features.sh upgrade --feature {feature}=1`"
            ));
        }
        let update = FeatureUpdate { name: feature.into(), level: 1, update_type: FeatureUpdateType::Upgrade };
        let request = UpdateFeaturesRequest { updates: vec![update], ..Default::default() };
        let outcome = self.submit(request).await.unwrap_or_else(|code| Err(code.into()));
        outcome.map_err(|error| {
            format!("the first use of {things} needs every node upgraded and every controller up: {error}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_operator_changes_the_format_of_the_metadata_or_the_rules_of_elections() {
        let of_operators = [METADATA_VERSION_FEATURE, WEIR_METADATA_VERSION_FEATURE, ELIGIBLE_LEADER_REPLICAS_FEATURE];
        assert!(FEATURES.iter().all(|feature| !feature.is_automatic || !of_operators.contains(&feature.name)));
    }
}
