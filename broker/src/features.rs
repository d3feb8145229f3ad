//! The features of the cluster that this binary supports (KIP-584).

use weir_controller::image::{
    ELIGIBLE_LEADER_REPLICAS_FEATURE, GROUP_VERSION_FEATURE, METADATA_VERSION_FEATURE, WEIR_METADATA_VERSION_FEATURE,
};

/// A feature level that clients act on (KIP-584).
#[derive(Clone, Copy, Debug)]
pub struct Feature {
    /// Its name.
    pub name: &'static str,
    /// The lowest level that this binary supports.
    pub min: i16,
    /// The highest level that this binary supports.
    pub max: i16,
}

/// The features that this binary implements. Others are left out, so that clients do not use them.
pub static FEATURES: &[Feature] = &[
    Feature { name: METADATA_VERSION_FEATURE, min: 7, max: 27 },
    Feature { name: WEIR_METADATA_VERSION_FEATURE, min: 1, max: 1 },
    Feature { name: ELIGIBLE_LEADER_REPLICAS_FEATURE, min: 0, max: 1 },
    Feature { name: GROUP_VERSION_FEATURE, min: 0, max: 1 },
];
