//! The trial of a store: every kind of request that a broker makes, on a few objects under `check/`.
//!
//! These objects hold random bytes and are written in the clear, so a trial never makes or changes a ring key.

use std::time::{Duration, Instant};

use bytes::Bytes;
use uuid::Uuid;

use crate::bucket::{Bucket, CHECK_FOLDER};
use crate::error::{BucketError, Fault};
use crate::ring::RingKeys;

/// The size of the object that is written and read whole.
pub const TRIAL_BYTES: usize = 1024 * 1024;
/// The first object is the large one. A store that sorts folder by folder lists these out of their order.
const NAMES: [&str; 4] = ["a-b/1", "a.b", "a/1", "a0"];
const RANGE_READS: usize = 5;
const RANGE_BYTES: usize = 1000;

/// One kind of request, and how it went.
#[derive(Clone, Debug)]
pub struct Step {
    /// `list`, `keys`, `write`, `read`, `range`, `listing` or `delete`.
    pub name: &'static str,
    /// The time that it took, or its error.
    pub outcome: Result<Duration, BucketError>,
}

/// The result of a trial. A step that an earlier failure makes pointless is left out.
#[derive(Clone, Debug, Default)]
pub struct Trial {
    /// The steps in their order. The time of `range` is the median of several small reads.
    pub steps: Vec<Step>,
    /// The folders of clusters under the prefix.
    pub clusters: Vec<String>,
    /// The ring keys, if they could be counted.
    pub ring_keys: Option<RingKeys>,
    /// Whether the store has listed in the order of bytes, as S3 does.
    pub is_listing_sorted: Option<bool>,
    /// Seconds by which the store's clock is ahead of this machine's, if it tells its time.
    pub clock_ahead_s: Option<i64>,
}

impl Trial {
    /// Tries `bucket`, and removes what it has written.
    pub async fn of(bucket: &Bucket) -> Self {
        let mut trial = Self::default();
        let clusters = trial.step("list", bucket.clusters()).await;
        // Each request needs a right of its own. Any other failure would only be repeated.
        let is_denied = matches!(trial.steps[0].outcome, Err(BucketError::Store { fault: Fault::Denied, .. }));
        if clusters.is_some() {
            trial.ring_keys = trial.step("keys", bucket.ring_keys()).await;
        }
        if clusters.is_some() || is_denied {
            trial.try_objects(&bucket.in_the_clear(), clusters.is_some()).await;
        }
        Self { clusters: clusters.unwrap_or_default(), clock_ahead_s: bucket.store().clock_ahead_s(), ..trial }
    }

    async fn try_objects(&mut self, bucket: &Bucket, may_list: bool) {
        let folder = format!("{CHECK_FOLDER}/{}", Uuid::new_v4().simple());
        let names = NAMES.map(|name| format!("{folder}/{name}"));
        let mut content = vec![0; TRIAL_BYTES];
        fastrand::fill(&mut content);
        let content = Bytes::from(content);
        if self.step("write", bucket.put(&names[0], vec![content.clone()])).await.is_none() {
            // Only the answer may have been lost. The failure to report is that of the write.
            let _ = bucket.delete(&names).await;
            return;
        }
        let read = async { expect(bucket, bucket.get(&names[0]).await? == content, "another object than was written") };
        if self.step("read", read).await.is_some() {
            let outcome = read_ranges(bucket, &names[0], &content).await;
            self.steps.push(Step { name: "range", outcome });
        }
        if may_list {
            self.is_listing_sorted = self.step("listing", write_and_list(bucket, &folder, &names)).await;
        }
        let delete = async {
            bucket.delete(&names).await?;
            expect(bucket, !may_list || bucket.list(&folder).await?.is_empty(), "a listing with deleted objects")
        };
        self.step("delete", delete).await;
    }

    async fn step<T>(&mut self, name: &'static str, work: impl Future<Output = Result<T, BucketError>>) -> Option<T> {
        let start = Instant::now();
        let result = work.await;
        self.steps.push(Step { name, outcome: result.as_ref().map(|_| start.elapsed()).map_err(Clone::clone) });
        result.ok()
    }
}

/// The median time of a small read.
async fn read_ranges(bucket: &Bucket, name: &str, content: &Bytes) -> Result<Duration, BucketError> {
    let mut times = Vec::new();
    for turn in 1..=RANGE_READS {
        let (end, start) = (turn * TRIAL_BYTES / RANGE_READS, Instant::now());
        let read = bucket.get_range(name, (end - RANGE_BYTES) as u64..end as u64).await?;
        times.push(start.elapsed());
        expect(bucket, read == content[end - RANGE_BYTES..end], "another range than was requested")?;
    }
    times.sort_unstable();
    Ok(times[RANGE_READS / 2])
}

/// Whether the store lists the objects in their order.
async fn write_and_list(bucket: &Bucket, folder: &str, names: &[String]) -> Result<bool, BucketError> {
    for name in &names[1..] {
        bucket.put(name, Vec::new()).await?;
    }
    let listed: Vec<String> = bucket.store().list(folder, |entry| Some(entry.name)).await?;
    expect(bucket, names.iter().all(|name| listed.contains(name)), "a listing without objects that were just written")?;
    Ok(listed.is_sorted())
}

fn expect(bucket: &Bucket, is_right: bool, otherwise: &str) -> Result<(), BucketError> {
    if is_right {
        return Ok(());
    }
    let cause = format!("the store answers with {otherwise}");
    Err(BucketError::Store { url: bucket.url().to_owned(), fault: Fault::Stale, cause })
}
