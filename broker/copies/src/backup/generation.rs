//! The generations of a cluster id. The objects under that id belong to the cluster of the highest generation in the bucket.
//!
//! A cluster takes a generation before its first backup. A restore takes a higher one before it chooses its backup, and so does
//! `weir backup reclaim`. Each generation has a marker object, and names its heads.

use std::time::Duration;

use bytes::Bytes;
use weir_bucket::{Bucket, BucketError, Listed};
use weir_controller::decide::ApiError;
use weir_controller::record::BucketStateRecord;
use weir_quorum::SubmitError;

/// The least time without a new backup after which a cluster counts as stopped.
const MIN_SILENCE: Duration = Duration::from_secs(5);

/// The most attempts at a first marker by which one may be late.
const MAX_ATTEMPTS: u64 = 1_000;

pub(super) fn folder(cluster_id: &str) -> String {
    format!("{cluster_id}/generations")
}

/// The name and the content of a generation's marker. The content is only its version.
pub(super) fn object(cluster_id: &str, generation: u64) -> (String, Vec<Bytes>) {
    (format!("{}/{generation:016x}", folder(cluster_id)), vec![Bytes::from_static(&[0, 0])])
}

/// The highest generation in a listing of their folder.
pub(super) fn newest_in(listed: &[Listed]) -> Option<u64> {
    listed.iter().filter_map(|it| u64::from_str_radix(it.name.rsplit('/').next()?, 16).ok()).max()
}

/// Whether the objects under a cluster id belong to a later generation than `own`, which is 0 for a cluster without one.
pub async fn is_taken_over(bucket: &Bucket, cluster_id: &str, own: u64) -> Result<bool, BucketError> {
    Ok(newest_in(&bucket.list(&folder(cluster_id)).await?).is_some_and(|newest| newest > own))
}

/// A generation above `newest`.
pub(super) fn after(newest: Option<u64>) -> u64 {
    BucketStateRecord::generation_after(newest.unwrap_or(0), fastrand::u32(..))
}

/// Another generation in the place of `own`, or a first one. It is higher, because the marker of `own` may still be on its way
/// to the bucket, and must not look like a takeover.
pub(super) fn beside(own: u64) -> u64 {
    if own == 0 { after(None) } else { own + 1 }
}

/// Whether `own` has come from `earlier` by [`beside`]. The first generation of another cluster is random, so it is far away.
pub(super) fn is_beside(earlier: u64, own: u64) -> bool {
    own.checked_sub(earlier).is_some_and(|attempts| attempts <= MAX_ATTEMPTS)
}

/// The place of a generation: 1 for a cluster that was never restored.
pub(super) fn ordinal(generation: u64) -> u32 {
    BucketStateRecord { generation, ..Default::default() }.ordinal()
}

/// The time after a backup's cut within which a running cluster with this upload interval completes another one.
pub(super) fn silence_ms(upload_interval: Duration) -> i64 {
    upload_interval.max(MIN_SILENCE).as_millis() as i64
}

/// The value in the controller's answer about the bucket, or the reason why there is none.
pub(super) fn in_answer<T>(answer: Result<Result<T, ApiError>, SubmitError>) -> Result<T, String> {
    match answer {
        Ok(answer) => answer.map_err(|error| error.message.unwrap_or_default().to_string()),
        Err(error) => Err(format!("the controller does not answer: {error}")),
    }
}
