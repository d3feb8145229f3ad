//! FormCluster (Weir's own): the first change of a cluster sets its id and its feature levels. A cluster that has an id
//! keeps it, and answers later requests with it.

use std::sync::Arc;

use super::{Context, Decision};
use crate::image::{MetadataImage, formed_with_balancer};
use crate::record::{ClusterIdRecord, FeatureLevelRecord};
use serde::{Deserialize, Serialize};

/// Gives an id to a cluster that has none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormClusterRequest {
    /// The new id: random, in base64url as Kafka prints it.
    pub cluster_id: Arc<str>,
    /// The features it starts with, and their levels.
    pub features: Vec<(Arc<str>, i16)>,
}

/// The result of forming a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormClusterResponse {
    /// The cluster's id.
    pub cluster_id: Arc<str>,
    /// Whether this request set it.
    pub formed: bool,
}

pub(super) fn decide(
    image: &MetadataImage,
    request: &FormClusterRequest,
    context: &mut Context<'_>,
) -> Decision<FormClusterResponse> {
    if let Some(cluster_id) = image.cluster_id() {
        return Decision::unchanged(FormClusterResponse { cluster_id: cluster_id.clone(), formed: false });
    }
    let cluster_id = request.cluster_id.clone();
    let features = request.features.iter();
    let features = features.map(|(name, level)| FeatureLevelRecord { name: name.clone(), level: *level }.into());
    let records = std::iter::once(ClusterIdRecord { cluster_id: cluster_id.clone() }.into()).chain(features);
    let records = records.chain(context.defaults.balances_if_new.then(formed_with_balancer)).collect();
    Decision { records, response: FormClusterResponse { cluster_id, formed: true } }
}
