//! The first records of a cluster, which its first leader writes.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::FutureExt;
use tokio::sync::oneshot;
use weir_controller::decide::{FormClusterRequest, first_feature_levels};
use weir_storage::identity::{format_uuid, random_uuid};

use super::{ActiveController, Submission};
use crate::start::error::StartError;

/// Gives a cluster that has no id its first records: the id and the levels of its features. Returns the cluster's id.
pub(crate) async fn form_cluster(
    active: &mut ActiveController,
    named: Option<Arc<str>>,
) -> Result<Arc<str>, StartError> {
    if let Some(cluster_id) = active.publication.image().cluster_id() {
        return Ok(Arc::clone(cluster_id));
    }
    let cluster_id = named.unwrap_or_else(|| format_uuid(&random_uuid()).into());
    let (answer, answered) = oneshot::channel();
    let features = common_feature_levels(active).await;

    let request = FormClusterRequest { cluster_id: Arc::clone(&cluster_id), features }.into();
    active.serve(VecDeque::from([Submission { request, answer }])).await;
    let quorum = |reason: String| StartError::Quorum { reason };
    match answered.await {
        Ok(Ok(_)) if active.publication.image().cluster_id() == Some(&cluster_id) => Ok(cluster_id),
        Ok(Ok(response)) => Err(quorum(format!("the cluster could not be formed: {response:?}"))),
        Ok(Err(error)) => Err(quorum(format!("the cluster could not be formed: {error}"))),
        Err(_) => Err(quorum("the request to form the cluster was dropped without an answer".into())),
    }
}

/// The first levels, without the automatic features that another controller reports it lacks. Those follow its upgrade.
async fn common_feature_levels(active: &mut ActiveController) -> Vec<(Arc<str>, i16)> {
    let mut levels = first_feature_levels(&active.context.defaults);
    let Some(survey) = active.finalizing.survey.clone() else { return levels };
    for supported in survey.run_quietly().boxed().await.into_iter().filter_map(|other| other.supported) {
        levels.retain(|(name, level)| {
            let is_supported = supported.get(name).is_some_and(|(_, highest)| level <= highest);
            is_supported || !active.context.defaults.automatic_features.contains(name)
        });
    }
    levels
}
