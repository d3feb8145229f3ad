//! Which cluster owns the objects under a cluster id: that of the highest generation in the bucket.
//!
//! A cluster takes a generation before its first backup, and a restore takes a higher one before it chooses its backup. A
//! cluster that finds another generation than its own uploads and deletes nothing more. So neither a former cluster that
//! still runs, nor a new one that was given an old `cluster.id`, harms the owner.

use bytes::Bytes;
use weir_bucket::{Bucket, BucketError, Listed};
use weir_controller::decide::{ControllerResponse, RestoreRequest};
use weir_controller::image::BUCKET_VERSION_FEATURE;
use weir_controller::quorum::SubmitError;
use weir_controller::record::BucketStateRecord;
use weir_protocol::troubles::{Severity, Trouble};

use super::Backups;
use crate::tiering::Standing;

pub(super) fn folder(cluster_id: &str) -> String {
    format!("{cluster_id}/generations")
}

/// The name and the content of a generation's object. The content is only its version.
pub(super) fn object(cluster_id: &str, generation: u64) -> (String, Vec<Bytes>) {
    (format!("{}/{generation:016x}", folder(cluster_id)), vec![Bytes::from_static(&[0, 0])])
}

/// The highest generation in a listing of their folder.
pub(super) fn newest_in(listed: &[Listed]) -> Option<u64> {
    listed.iter().filter_map(|it| u64::from_str_radix(it.name.rsplit('/').next()?, 16).ok()).max()
}

/// Whether the objects under a cluster id belong to a later generation than `own`, which is 0 for a cluster without one.
pub(crate) async fn is_taken_over(bucket: &Bucket, cluster_id: &str, own: u64) -> Result<bool, BucketError> {
    Ok(newest_in(&bucket.list(&folder(cluster_id)).await?).is_some_and(|newest| newest > own))
}

/// A generation above `newest`.
pub(super) fn after(newest: Option<u64>) -> u64 {
    BucketStateRecord::generation_after(newest.unwrap_or(0), fastrand::u32(..))
}

/// The cluster's generation in the controller's answer.
pub(super) fn in_answer(answer: Result<ControllerResponse, SubmitError>) -> Result<u64, String> {
    match answer {
        Ok(ControllerResponse::Restore(answer)) => {
            answer.map_err(|error| error.message.unwrap_or_default().to_string())
        }
        Ok(_) => Err("the controller answered another request".to_owned()),
        Err(error) => Err(format!("the controller does not answer: {error}")),
    }
}

impl Backups {
    /// Returns the cluster's generation if the bucket is its own. Otherwise ends this broker's uploads and deletions.
    pub(super) async fn check_generation(&self) -> Result<u64, String> {
        let (store, cluster_id) = (&self.tiering.store, self.node.controller.cluster_id());
        let newest = newest_in(&store.list_folder(&folder(cluster_id)).await.map_err(|error| error.to_string())?);
        let image = self.node.image();
        if let Some(own) = newest.filter(|newest| *newest == image.bucket().state().generation) {
            store.set_standing(Standing::Proved);
            return Ok(own);
        }
        if newest.is_none() && image.bucket().pointers().any(|(_, pointer)| !pointer.is_empty()) {
            store.set_standing(Standing::Unconfirmed);
            return Err(format!(
                "the bucket lacks the objects of this cluster ({}), so nothing is uploaded. Check bucket.url and \
                 bucket.endpoint, and that a directory's volume is mounted. If the objects are lost for good, give their \
                 records up: switch tiering off and on again for each topic",
                folder(cluster_id)
            ));
        }
        if image.feature_level(BUCKET_VERSION_FEATURE) < 1 {
            return Err(format!(
                "the feature {BUCKET_VERSION_FEATURE} is not finalized; `kafka-features.sh describe` shows it"
            ));
        }
        // This broker's image may lag, so the controller is asked.
        let claim = RestoreRequest::Claim { generation: if newest.is_none() { after(None) } else { 0 } };
        let own = in_answer(self.node.controller_client.submit(claim).await)?;
        match newest {
            None => {
                let (name, content) = object(cluster_id, own);
                store.put(&name, content).await.map_err(|error| error.to_string())?;
            }
            Some(newest) if newest == own => {}
            Some(_) => {
                store.set_standing(Standing::Foreign);
                let trouble = superseded(cluster_id, own);
                self.node.troubles.raise("bucket generation", trouble.clone());
                return Err(trouble.what);
            }
        }
        store.set_standing(Standing::Proved);
        Ok(own)
    }
}

fn superseded(cluster_id: &str, own: u64) -> Trouble {
    let (what, next) = if own == 0 {
        (
            format!("The bucket holds the data of an earlier cluster with the id {cluster_id}"),
            "to bring that cluster back, start all nodes on empty disks with --restore; to keep this one, give it another \
             prefix in bucket.url",
        )
    } else {
        (
            "Another cluster has taken the bucket over, by a restore".to_owned(),
            "move the clients to the restored cluster, and stop this one",
        )
    };
    let effect = "This cluster makes no backup, and uploads and deletes no object. Its disks fill up, and its old \
                  records may go from the bucket.";
    Trouble { severity: Severity::Problem, what, effect: effect.to_owned(), next: next.to_owned() }
}
