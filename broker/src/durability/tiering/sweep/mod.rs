//! Deletes the objects that nothing needs: expired parts, old manifests, those of deleted topics, and the remains of uploads
//! that were never committed. Then it has the objects rewritten that are needed only in part.
//!
//! An object is garbage only if it is settled and unreached in the present image, in one that is `bucket.sweep.interval.ms`
//! old, and in the kept backups ([`Reach`]). So readers with an older pointer have had that time, and a restore needs nothing
//! that goes. Each sweep then raises the sweep number, which ends the time in which older objects can be committed. No clock
//! is compared with another.
//!
//! | file | owns |
//! |---|---|
//! | `listing` | a folder of any size, in slices |
//! | `survey` | the parts and pages of an object that an image reaches |
//! | `ledger` | the results of earlier sweeps, so that most objects need no request |
//!
//! An unreached object may belong to an upload that is about to be committed. So each object carries the sweep number
//! of its upload, and the controller accepts only the present number and the one before it. At sweep 7, for example, an
//! object of sweep 5 is settled: no commit can name it any more, so it stays unreached. An object of sweep 6 stays,
//! whatever the pointers say. An object whose manifest cannot be read counts as reached.

mod ledger;
mod listing;
mod survey;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use ahash::{AHashMap, AHashSet};
use futures_util::stream::{self, StreamExt};
use tokio::time::sleep;
use weir_bucket::BucketError;
use weir_bucket::layout::Folder;
use weir_controller::decide::AdvanceSweepRequest;
use weir_controller::image::BucketImage;
use weir_private::bucket_usage::Space;
use weir_protocol::bucket::ObjectId;
use weir_protocol::clock::now_ms;

use super::decide::is_settled;
use super::rewrite::Rewriter;
use super::store::is_of_object;
use super::{KEPT_BACKUPS, Reach, Tiering};
use ledger::{Judges, Ledger, Note};
use listing::{Slice, Totals};

pub(super) use ledger::Sparse;
pub(super) use survey::{contents, survey};

/// The most objects that are examined at a time.
const PARALLEL_OBJECTS: usize = 16;

/// The most objects in one request to delete.
const DELETED_AT_ONCE: usize = 1_000;

/// The most objects that one sweep examines. The next sweep continues after them.
const MAX_EXAMINED: usize = 50_000;

/// The most parts that one sweep looks up only to measure their objects. After them, it trusts the pointers for that.
const MAX_MEASURED_PARTS: usize = 200_000;

/// The state between the sweeps of this broker.
#[derive(Default)]
struct Sweeper {
    ledger: Ledger,
    /// The last object of each folder that a sweep has handled, unless it has reached the folder's end.
    after_data: Option<ObjectId>,
    after_manifest: Option<ObjectId>,
    /// The objects of which pointers name only a few manifests.
    sparse_manifests: AHashSet<ObjectId>,
}

pub(super) async fn run(tiering: Arc<Tiering>) {
    let mut backed_up = tiering.backed_up.subscribe();
    let mut sweeper = Sweeper::default();
    let mut rewriter = Rewriter::default();
    let sweep_number = || tiering.node.image().bucket().state().sweep;
    while backed_up.changed().await.is_ok() {
        let reach = backed_up.borrow_and_update().clone();
        let Some(reach) = reach.filter(|reach| reach.present.state().sweep == sweep_number()) else { continue };
        sleep(tiering.settings.sweep_interval).await;
        // Further backups show that this broker still has the task, and that the bucket is still this cluster's.
        backed_up.mark_unchanged();
        for _ in 1..KEPT_BACKUPS {
            if backed_up.changed().await.is_err() {
                return;
            }
        }
        // With another number, another broker has had the task meanwhile, and has deleted manifests that `reach` names.
        let from = reach.present.state().sweep;
        if sweep_number() != from || !tiering.store.is_own() {
            continue;
        }
        let Some(latest) = backed_up.borrow().clone() else { continue };
        if let Err(error) = sweeper.sweep(&tiering, &reach, &latest).await {
            tracing::debug!(%error, "the sweep of the bucket did not end");
            continue;
        }
        // If this fails, the objects of this time go one sweep later.
        let _ = tiering.node.controller_client.submit(AdvanceSweepRequest { from }).await;
        let sources = rewriter.run(&tiering, sweeper.ledger.sparse(), &sweeper.sparse_manifests).await;
        sources.into_iter().for_each(|object| sweeper.ledger.forget(object));
        backed_up.mark_unchanged();
    }
}

impl Tiering {
    /// Whether the bucket is this cluster's, and no hold on deletions is in force.
    pub(super) fn may_delete(&self) -> bool {
        self.store.is_own() && self.node.image().deletion_hold(now_ms()).is_none()
    }

    /// The sizes as of this broker's last sweep, unless another broker sweeps by now.
    pub fn swept_space(&self) -> Option<Space> {
        let (sweep, space) = (*self.figures.space.lock())?;
        (self.node.image().bucket().state().sweep <= sweep.saturating_add(1)).then_some(space)
    }

    /// Lists the cluster's objects. Only the sweep knows which of them are kept. Runs on [`Self::runtime`].
    pub async fn present_space(&self) -> Result<Space, BucketError> {
        let data = listing::totals(self, &self.path(Folder::Data)).await?;
        let manifests = listing::totals(self, &self.path(Folder::Manifests)).await?;
        self.space(data, manifests, self.swept_space().and_then(|space| space.kept_bytes)).await
    }

    async fn space(&self, data: Totals, manifests: Totals, kept_bytes: Option<u64>) -> Result<Space, BucketError> {
        let backups = listing::totals(self, &format!("{}/backups", self.node.controller.cluster_id())).await?;
        let stored_bytes = data.bytes + manifests.bytes;
        let live_bytes = self.logs().pointers().map(|(_, pointer)| pointer.size_bytes()).sum();
        Ok(Space {
            measured_ms: now_ms(),
            objects: data.objects + manifests.objects,
            stored_bytes,
            live_bytes,
            kept_bytes: kept_bytes.map(|bytes| bytes.min(stored_bytes)),
            backup_bytes: backups.bytes,
        })
    }

    fn path(&self, folder: Folder) -> String {
        folder.path(self.node.controller.cluster_id())
    }
}

impl Sweeper {
    async fn sweep(&mut self, tiering: &Tiering, reach: &Reach, latest: &Reach) -> Result<(), BucketError> {
        let logs = tiering.logs();
        let earlier = [&reach.present].into_iter().chain(&reach.kept).chain(&latest.kept).collect();
        let judges = Judges { now: &logs, earlier, is_held: !tiering.may_delete() };
        self.ledger.follow(judges.now);
        let (manifests, kept_bytes) = self.sweep_manifests(tiering, &judges).await?;
        let data = self.sweep_data(tiering, &judges).await?;
        let space = tiering.space(data, manifests, Some(kept_bytes + self.ledger.kept_bytes())).await?;
        *tiering.figures.space.lock() = Some((judges.now.state().sweep, space));
        Ok(())
    }

    /// Returns what is left, and the size of the objects that the present image does not name.
    async fn sweep_manifests(&mut self, tiering: &Tiering, judges: &Judges<'_>) -> Result<(Totals, u64), BucketError> {
        let Slice { objects, mut totals, is_last } =
            Slice::list(tiering, Folder::Manifests, self.after_manifest).await?;
        self.after_manifest = objects.last().filter(|_| !is_last).map(|(object, _)| *object);
        let in_use = named_bytes(judges.now);
        let named: AHashSet<_> =
            judges.earlier.iter().flat_map(|image| named_bytes(image).into_iter()).map(|it| it.0).collect();
        let mut garbage = Vec::new();
        let mut kept_bytes = 0;
        self.sparse_manifests.clear();
        for (object, size) in objects.into_iter().filter(|(object, _)| is_settled(judges.now, *object)) {
            match in_use.get(&object) {
                Some(bytes) if 2 * (bytes + listing::OVERHEAD_BYTES) < size => {
                    self.sparse_manifests.insert(object);
                }
                Some(_) => {}
                None if judges.may_delete(object) && !named.contains(&object) => garbage.push((object, size)),
                None => kept_bytes += size,
            }
        }
        delete(tiering, Folder::Manifests, &garbage, &mut totals).await?;
        Ok((totals, kept_bytes))
    }

    /// Returns what is left.
    async fn sweep_data(&mut self, tiering: &Tiering, judges: &Judges<'_>) -> Result<Totals, BucketError> {
        let Slice { objects, mut totals, is_last } = Slice::list(tiering, Folder::Data, self.after_data).await?;
        let last = objects.last().filter(|_| !is_last).map(|(object, _)| *object);
        self.ledger.forget_unlisted(self.after_data, last, &objects);
        let mut due = self.ledger.due(judges, &objects);
        let after = if due.len() > MAX_EXAMINED { Some(due[MAX_EXAMINED - 1].0) } else { last };
        due.truncate(MAX_EXAMINED);
        let measured = &AtomicUsize::new(0);
        for due in due.chunks(DELETED_AT_ONCE) {
            let examined = due.iter().copied().map(|(object, size)| async move {
                (object, size, examine(tiering, judges, object, size, measured).await)
            });
            let mut examined = stream::iter(examined.collect::<Vec<_>>()).buffer_unordered(PARALLEL_OBJECTS);
            let mut garbage = Vec::new();
            while let Some((object, size, note)) = examined.next().await {
                match note {
                    Ok(Some(note)) => self.ledger.note(object, note),
                    Ok(None) => {
                        assert!(
                            judges.may_delete(object),
                            "the sweep would delete {object}, which a pointer may come to name"
                        );
                        self.ledger.forget(object);
                        garbage.push((object, size));
                    }
                    // An object stays unless it is known to be garbage.
                    Err(error) if is_of_object(&error) => {
                        tracing::warn!(%object, %error, "the sweep skips an object");
                    }
                    Err(error) => return Err(error),
                }
            }
            delete(tiering, Folder::Data, &garbage, &mut totals).await?;
        }
        self.after_data = after;
        Ok(totals)
    }
}

/// The size of the manifests that `image` names, by their objects.
fn named_bytes(image: &BucketImage) -> AHashMap<ObjectId, u64> {
    let mut named = AHashMap::new();
    for at in image.pointers().filter_map(|(_, pointer)| pointer.end.manifest) {
        *named.entry(at.object).or_default() += u64::from(at.length);
    }
    named
}

/// The reason why a data object stays. `None` if it is garbage.
async fn examine(
    tiering: &Tiering,
    judges: &Judges<'_>,
    object: ObjectId,
    size: u64,
    measured: &AtomicUsize,
) -> Result<Option<Note>, BucketError> {
    let contents = contents(tiering, object).await?;
    let is_thorough = measured.fetch_add(contents.len(), Ordering::Relaxed) < MAX_MEASURED_PARTS;
    let sweep = judges.now.state().sweep;
    let present = survey(tiering, judges.now, object, &contents, is_thorough).await?;
    if let Some(witness) = present.witness {
        return Ok(Some(Note::live(&contents, &present, witness, sweep)));
    }
    if !judges.may_delete(object) {
        return Ok(Some(Note::Kept { witness: None, size, since: sweep }));
    }
    for image in &judges.earlier {
        let witness = survey(tiering, image, object, &contents, false).await?.witness;
        if witness.is_some() {
            return Ok(Some(Note::Kept { witness, size, since: sweep }));
        }
    }
    Ok(None)
}

async fn delete(
    tiering: &Tiering,
    folder: Folder,
    garbage: &[(ObjectId, u64)],
    totals: &mut Totals,
) -> Result<(), BucketError> {
    for garbage in garbage.chunks(DELETED_AT_ONCE) {
        if !tiering.may_delete() {
            break;
        }
        let names: Vec<_> = garbage.iter().map(|(object, _)| tiering.store.name(folder, *object)).collect();
        tiering.store.delete(&names).await?;
        totals.objects -= garbage.len() as u64;
        totals.bytes -= garbage.iter().map(|(_, size)| size).sum::<u64>();
    }
    Ok(())
}
