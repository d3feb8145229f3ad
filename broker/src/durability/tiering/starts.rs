//! Starts replicas after the records that are in the bucket: new ones, those that were away for too long, and leaders
//! that lack uploaded records. Each costs one request, for the producers in its manifest.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use weir_bucket::layout::{Aborted, Folder, LayoutError, Walk};
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::Extent;
use weir_storage::producer_state::{ProducerStateEntry, decode_snapshot};

use super::download::download;
use super::loader::Asker;
use super::store::is_lost;
use super::{Tiering, on_disk};
use crate::partition::{Partition, PartitionError, PartitionKey, Start};

/// The most replicas that start at a time, and the most that download.
const PARALLEL_STARTS: usize = 32;

/// Time after which a follower stops waiting for the store, and asks its leader.
const STORE_PATIENCE: Duration = Duration::from_secs(5);

/// Delay before a leader tries again.
const RETRY: Duration = Duration::from_secs(1);

pub(super) async fn run(tiering: Arc<Tiering>) {
    let local = tiering.partitions.local().clone();
    // A download takes long, and must not keep other replicas from their turns.
    let [starts, downloads] = [(); 2].map(|()| Arc::new(Semaphore::new(PARALLEL_STARTS)));
    loop {
        let key = local.next_start_from_bucket().await;
        if let Some(partition) = tiering.partitions.get(key.0, key.1) {
            let turns = if restored_copies(&tiering, &partition).is_some() { &downloads } else { &starts };
            tokio::spawn(start(tiering.clone(), partition, turns.clone()));
        }
    }
}

/// The pointer and the manifest of a restored partition whose records must be downloaded.
fn restored_copies(tiering: &Tiering, partition: &Partition) -> Option<(BucketPointer, Extent)> {
    let pointer = partition.pointer().filter(|_| !tiering.node.image().is_tiered(&partition.topic().name))?;
    Some((pointer, pointer.end.manifest?))
}

async fn start(tiering: Arc<Tiering>, partition: Arc<Partition>, turns: Arc<Semaphore>) {
    let turn = turns.acquire().await;
    if partition.is_gone() || !partition.awaits_bucket() {
        return;
    }
    let Err(reason) = try_start(&tiering, &partition).await else { return };
    tracing::debug!(partition = %partition.topic_partition(), reason, "a replica cannot start from the bucket yet");
    let key = partition.key();
    if on_disk(move || partition.do_without_bucket()).await == Some(false) {
        // Other replicas may need no more than a look at their role.
        drop(turn);
        sleep(RETRY).await;
        tiering.partitions.local().request_start_from_bucket(key);
    }
}

async fn try_start(tiering: &Tiering, partition: &Arc<Partition>) -> Result<(), String> {
    let pointer = match restored_copies(tiering, partition) {
        Some((pointer, manifest)) => download(tiering, partition, pointer, manifest).await.map(|()| None)?,
        None => partition.pointer(),
    };
    let key = partition.key();
    let read = async {
        let is_leader = tiering.node.image().partition(key.0, key.1).is_some_and(|it| it.leader == tiering.node.id());
        let producers = producers(tiering, key, pointer, is_leader).await?;
        let has_open = producers.iter().any(|it| it.current_transaction_first_offset().is_some());
        let aborted = if has_open && is_leader { last_aborted(tiering, key, pointer).await? } else { None };
        Ok::<_, String>(Start { producers, aborted })
    };
    let start = timeout(STORE_PATIENCE, read).await.map_err(|_| "the store does not answer".to_owned())??;
    let (partition, workers, image) = (partition.clone(), tiering.workers.clone(), tiering.node.image());
    let started = on_disk(move || {
        partition.start_from_bucket(pointer.as_ref().map(|pointer| (pointer, start)))?;
        partition.refresh_leadership(&image);
        if let Some(workers) = workers.upgrade() {
            workers.tell(|work| work.on_log_open(&partition));
        }
        Ok(())
    });
    let started: Result<(), PartitionError> = started.await.unwrap_or(Ok(()));
    started.map_err(|error| error.message.unwrap_or_else(|| error.code.to_string()))?;
    tiering.figures.starts.fetch_add(1, Ordering::Relaxed);
    Ok(())
}

/// The aborted transactions that the last part names. `None` if that part is lost or a hole, and so tells nothing.
async fn last_aborted(
    tiering: &Tiering,
    key: PartitionKey,
    pointer: Option<BucketPointer>,
) -> Result<Option<Vec<Aborted>>, String> {
    let Some((at, end)) = pointer.and_then(|it| Some((it.end.manifest?, it.end.offset))) else { return Ok(None) };
    let loader = &tiering.loader;
    let aborted = loader.until_loaded(|| {
        let mut walk = Walk::new(loader.manifest(key, at, Asker::TASK)?.entries);
        let last = loader.next_part(&mut walk, Asker::TASK, |entry| entry.end >= end)?;
        let last = last.filter(|part| !part.is_hole() && !part.is_flagged());
        last.map(|part| loader.index(&part, Asker::TASK).map(|index| index.aborted)).transpose()
    });
    match aborted.await {
        Err(error) if is_lost(&error) => Ok(None),
        found => found.map_err(|error| error.to_string()),
    }
}

/// The producers at the end of `pointer`.
async fn producers(
    tiering: &Tiering,
    key: PartitionKey,
    pointer: Option<BucketPointer>,
    is_leader: bool,
) -> Result<Vec<ProducerStateEntry>, String> {
    let Some(at) = pointer.and_then(|pointer| pointer.end.manifest) else { return Ok(Vec::new()) };
    let loader = &tiering.loader;
    let producers = loader.until_loaded(|| match loader.manifest(key, at, Asker::TASK)?.producers {
        none if none.is_empty() => Ok(Vec::new()),
        snapshot => decode_snapshot(&snapshot).map_err(|_| {
            loader.reject(Folder::Manifests, at, LayoutError::Contradictory("the producers cannot be read"))
        }),
    });
    match producers.await {
        // That can cost one duplicate of each producer. To wait would keep the partition offline for good. But a follower
        // whose bucket may not be the shared one copies from its leader, instead of skipping records that it cannot read.
        Err(error) if is_lost(&error) && (is_leader || tiering.store.is_own()) => {
            tracing::warn!(%error, "a replica starts without the producers of its manifest");
            Ok(Vec::new())
        }
        found => found.map_err(|error| error.to_string()),
    }
}
