//! Deletes the objects that no pointer reaches: expired parts, old manifests, those of deleted topics, and the remains of
//! uploads that were never committed.
//!
//! It judges by an image that is `bucket.sweep.interval.ms` old and that a complete backup has followed. So readers with
//! an older pointer have had that time, and a restore needs nothing that goes. Each sweep then raises the sweep number,
//! which ends the time in which older objects can be committed. No clock is compared with another.

use std::sync::Arc;

use ahash::{AHashMap, AHashSet};
use futures_util::stream::{self, StreamExt};
use tokio::time::sleep;
use weir_bucket::BucketError;
use weir_bucket::layout::{Contained, Folder, HEADER_BYTES, contents_range, decode_contents};
use weir_controller::decide::AdvanceSweepRequest;
use weir_controller::image::BucketImage;
use weir_protocol::bucket::ObjectId;
use weir_protocol::ids::Offset;

use super::decide::{is_settled, manifest_over};
use super::loader::Asker;
use super::store::is_of_object;
use super::{KEPT_BACKUPS, Tiering};
use crate::partition::PartitionKey;

/// The most objects that are examined at a time.
const PARALLEL_OBJECTS: usize = 16;

/// The most objects in one request to delete.
const DELETED_AT_ONCE: usize = 1_000;

/// Number of sweeps after which a witness is checked again. If tiering is switched off and on between two sweeps, other
/// objects hold the same offsets.
const SWEEPS_OF_A_WITNESS: u64 = 128;

/// For each data object, one committed part that had not expired at the last sweep. While it lasts, the object needs no
/// request. An entry takes 32 bytes.
#[derive(Default)]
struct Witnesses {
    /// Sorted by object, but for those that were added since the last `retain`.
    parts: Vec<Witness>,
    partitions: Vec<PartitionKey>,
    numbers: AHashMap<PartitionKey, u32>,
}

struct Witness {
    object: ObjectId,
    /// An index into `partitions`.
    partition: u32,
    end: Offset,
}

impl Witnesses {
    fn has(&self, object: ObjectId) -> bool {
        self.parts.binary_search_by_key(&object, |it| it.object).is_ok()
    }

    fn add(&mut self, object: ObjectId, (key, end): (PartitionKey, Offset)) {
        let partition = self.number_of(key);
        self.parts.push(Witness { object, partition, end });
    }

    /// Keeps the witnesses that last, and forgets the partitions of all others.
    fn retain(&mut self, lasts: impl Fn(ObjectId, PartitionKey, Offset) -> bool) {
        let Self { mut parts, partitions, .. } = std::mem::take(self);
        parts.retain(|it| lasts(it.object, partitions[it.partition as usize], it.end));
        parts.iter_mut().for_each(|it| it.partition = self.number_of(partitions[it.partition as usize]));
        parts.sort_unstable_by_key(|it| it.object);
        self.parts = parts;
    }

    fn number_of(&mut self, key: PartitionKey) -> u32 {
        *self.numbers.entry(key).or_insert_with(|| {
            self.partitions.push(key);
            self.partitions.len() as u32 - 1
        })
    }
}

pub(super) async fn run(tiering: Arc<Tiering>) {
    let (mut backed_up, mut witnesses) = (tiering.backed_up.subscribe(), Witnesses::default());
    while backed_up.changed().await.is_ok() {
        let Some(reach) = backed_up.borrow_and_update().clone() else { continue };
        let image = reach.kept.first().unwrap_or(&reach.present);
        sleep(tiering.settings.sweep_interval).await;
        // Further backups show that this broker still has the task, and that the bucket is still this cluster's.
        backed_up.mark_unchanged();
        for _ in 1..KEPT_BACKUPS {
            if backed_up.changed().await.is_err() {
                return;
            }
        }
        // Another broker has had the task meanwhile, and has deleted manifests that this image names.
        if tiering.node.image().bucket().state().sweep != reach.present.state().sweep {
            continue;
        }
        match sweep(&tiering, image, &mut witnesses).await {
            Ok(()) => {
                let from = tiering.node.image().bucket().state().sweep;
                // If this fails, the objects of this time go one sweep later.
                let _ = tiering.node.controller_client.submit(AdvanceSweepRequest { from }).await;
            }
            Err(error) => tracing::debug!(%error, "the sweep of the bucket did not end"),
        }
    }
}

async fn sweep(tiering: &Tiering, image: &BucketImage, witnesses: &mut Witnesses) -> Result<(), BucketError> {
    let named: AHashSet<_> = image.pointers().filter_map(|(_, it)| it.end.manifest).map(|at| at.object).collect();
    let manifests = list(tiering, Folder::Manifests, image).await?;
    delete(tiering, Folder::Manifests, manifests.into_iter().filter(|object| !named.contains(object)).collect())
        .await?;

    let (mut doubtful, mut garbage) = (list(tiering, Folder::Data, image).await?, Vec::new());
    witnesses.retain(|object, key, end| {
        let is_trusted = object.random.wrapping_add(u64::from(image.state().sweep)) % SWEEPS_OF_A_WITNESS != 0;
        is_trusted && doubtful.binary_search(&object).is_ok() && manifest_over(image, key.0, key.1, end).is_some()
    });
    doubtful.retain(|object| !witnesses.has(*object));
    let examine = async |object| (object, find_witness(tiering, image, object).await);
    for doubtful in doubtful.chunks(DELETED_AT_ONCE) {
        let examined: Vec<_> = doubtful.iter().copied().map(examine).collect();
        let mut examined = stream::iter(examined).buffer_unordered(PARALLEL_OBJECTS);
        while let Some((object, witness)) = examined.next().await {
            match witness {
                Ok(Some(witness)) => witnesses.add(object, witness),
                Ok(None) => garbage.push(object),
                // An object stays unless it is known to be garbage.
                Err(error) if is_of_object(&error) => {
                    tracing::warn!(%object, %error, "the sweep leaves an object alone")
                }
                Err(error) => return Err(error),
            }
        }
        delete(tiering, Folder::Data, std::mem::take(&mut garbage)).await?;
    }
    Ok(())
}

/// The objects of a folder whose fate `image` decides, sorted.
async fn list(tiering: &Tiering, folder: Folder, image: &BucketImage) -> Result<Vec<ObjectId>, BucketError> {
    let mut objects = tiering.store.list(folder).await?;
    objects.retain(|object| is_settled(image, *object));
    Ok(objects)
}

async fn delete(tiering: &Tiering, folder: Folder, objects: Vec<ObjectId>) -> Result<(), BucketError> {
    for objects in objects.chunks(DELETED_AT_ONCE).take_while(|_| tiering.store.is_own()) {
        let names: Vec<_> = objects.iter().map(|object| tiering.store.name(folder, *object)).collect();
        tiering.store.delete(&names).await?;
    }
    Ok(())
}

/// A part of `object` that a pointer of `image` reaches.
async fn find_witness(
    tiering: &Tiering,
    image: &BucketImage,
    object: ObjectId,
) -> Result<Option<(PartitionKey, Offset)>, BucketError> {
    let loader = &tiering.loader;
    // A partition's last part in the object expires last.
    for Contained { topic_id, partition, end, .. } in contents(tiering, object).await?.into_iter().rev() {
        let Some(at) = manifest_over(image, topic_id, partition, end) else { continue };
        let committed =
            loader.until_loaded(|| loader.path(&loader.manifest((topic_id, partition), at, Asker::TASK)?.entries, end));
        if committed.await?.iter().any(|entry| entry.at.object == object) {
            return Ok(Some(((topic_id, partition), end)));
        }
    }
    Ok(None)
}

async fn contents(tiering: &Tiering, object: ObjectId) -> Result<Vec<Contained>, BucketError> {
    let (store, name) = (&tiering.store, tiering.store.name(Folder::Data, object));
    let header = store.get_range(&name, 0..u64::from(HEADER_BYTES)).await?;
    let range = contents_range(&header).map_err(|error| error.in_object(name.clone()))?;
    decode_contents(&store.get_range(&name, range).await?).map_err(|error| error.in_object(name))
}
