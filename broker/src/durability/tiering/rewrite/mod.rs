//! Keeps the bucket as small as its data. After each sweep, the sweeping broker copies what is still needed out of objects
//! that are mostly dead or hold a deleted topic, and merges the small parts of slow partitions.
//!
//! It deletes nothing: a later sweep finds the old objects unreached, once no kept backup needs them. A part that cannot be
//! read, or fails its CRC, stays where it is.
//!
//! | file | owns |
//! |---|---|
//! | `plan` | the choice of the parts that become one |
//! | `merges` | the search for small parts, and for a first part with trimmed records |
//! | `batch` | reading parts, and storing them again |

mod batch;
mod merges;
mod plan;

use std::collections::BTreeMap;
use std::time::Duration;

use ahash::AHashSet;
use tokio::time::Instant;
use weir_config::in_metadata::topic_config;
use weir_config::key;
use weir_controller::image::BucketImage;
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::ObjectId;
use weir_protocol::clock::now_ms;

use super::splice::{Edit, SpliceError};
use super::sweep::{Sparse, contents, survey};
use super::{Tiering, copy_key, is_of_object};
use crate::partition::PartitionKey;
use batch::{Batch, Move};
use merges::Merges;
use plan::Limits;

/// The most manifests that are moved at a time.
const MANIFESTS_AT_ONCE: usize = 1_000;

/// The time that a round may take if the sweep's interval is shorter.
const MIN_ROUND: Duration = Duration::from_secs(10);

/// The state between the rewrites of this broker.
#[derive(Default)]
pub(super) struct Rewriter {
    merges: Merges,
}

/// The rewrites after one sweep.
struct Round<'a> {
    tiering: &'a Tiering,
    /// No batch begins later, because the next sweep waits for the round.
    deadline: Instant,
    /// The objects from which parts or pages may have moved.
    sources: AHashSet<ObjectId>,
}

impl Rewriter {
    /// Rewrites as much as the time and the rate allow, and returns the objects that need another examination.
    pub(super) async fn run(
        &mut self,
        tiering: &Tiering,
        sparse: Vec<Sparse>,
        sparse_manifests: &AHashSet<ObjectId>,
    ) -> AHashSet<ObjectId> {
        let deadline = Instant::now() + tiering.settings.sweep_interval.max(MIN_ROUND);
        let mut round = Round { tiering, deadline, sources: AHashSet::new() };
        let rewritten = async {
            round.move_manifests(sparse_manifests).await;
            round.empty_objects(&sparse, &mut self.merges).await?;
            self.merges.run(&mut round).await
        };
        if let Err(error) = rewritten.await {
            tracing::debug!(%error, "the rewriting of objects did not end");
        }
        round.sources
    }
}

impl Round<'_> {
    /// `bucket.rewrite.max.bytes.per.second`.
    fn rate(&self) -> u64 {
        self.tiering.setting(key!("bucket.rewrite.max.bytes.per.second"))
    }

    /// The controller accepts a splice only at level 2 of the bucket's feature. During a hold, a copy would only make the
    /// bucket larger.
    fn may_continue(&self) -> bool {
        let is_allowed = self.tiering.node.image().has_backup_history() && self.tiering.may_delete();
        is_allowed && self.rate() > 0 && Instant::now() < self.deadline
    }

    /// The pointer and the limits of one of the `logs`. `None` for a restored partition that is not tiered, whose pointer only
    /// borrows the parts of a backup.
    fn log(&self, logs: &BucketImage, key: PartitionKey) -> Option<(BucketPointer, Limits)> {
        let image = self.tiering.node.image();
        let tiered = image.topic(key.0).filter(|topic| image.is_tiered(&topic.name));
        let topic = tiered.or_else(|| image.topic(copy_key(key).0))?;
        let config = topic_config(self.tiering.node.id(), &self.tiering.node.settings, &image, &topic.name);
        Some((*logs.pointer(key.0, key.1)?, Limits::new(&config.log, now_ms())))
    }

    /// Writes the manifests of idle partitions again, so that they keep no object of outdated ones.
    async fn move_manifests(&self, objects: &AHashSet<ObjectId>) {
        let image = self.tiering.logs();
        let mut idle: Vec<_> = image.pointers().map(|(key, pointer)| (key, *pointer)).collect();
        idle.retain(|(key, pointer)| {
            pointer.end.manifest.is_some_and(|at| objects.contains(&at.object)) && self.log(&image, *key).is_some()
        });
        for idle in idle.chunks(MANIFESTS_AT_ONCE) {
            if self.may_continue() {
                self.tiering.splice(idle.iter().map(|(key, pointer)| Edit::new(*key, *pointer)).collect()).await;
            }
        }
    }

    /// Moves the live parts and pages out of objects.
    async fn empty_objects(&mut self, mut sparse: &[Sparse], merges: &mut Merges) -> Result<(), SpliceError> {
        while !sparse.is_empty() && self.may_continue() {
            let image = self.tiering.logs();
            let mut logs = BTreeMap::new();
            let mut moved = BTreeMap::<PartitionKey, Vec<_>>::new();
            let (mut bytes, mut count) = (0, 0);
            while let Some(&Sparse { object, holds_deleted }) = sparse.first()
                && !self.is_full(bytes, count)
                && Instant::now() < self.deadline
            {
                sparse = &sparse[1..];
                let contents = match contents(self.tiering, object).await {
                    Err(error) if is_of_object(&error) => continue,
                    read => read?,
                };
                let reached = survey(self.tiering, &image, object, &contents, true).await?.reached;
                let lasts = reached.iter().any(|it| {
                    let log = *logs.entry(it.key).or_insert_with(|| self.log(&image, it.key));
                    log.is_some_and(|(_, limits)| !limits.expires_soon(&it.entry))
                });
                if !lasts && !holds_deleted {
                    continue;
                }
                self.sources.insert(object);
                for it in reached {
                    bytes += u64::from(it.entry.at.length);
                    count += 1;
                    moved.entry(it.key).or_default().push(it);
                }
            }
            let mut batch = Batch::default();
            for (key, mut reached) in moved {
                let Some((pointer, limits)) = self.log(&image, key) else { continue };
                reached.sort_unstable_by_key(|it| it.entry.start);
                merges.look_again(key, reached[0].entry.start);
                let parts: Vec<_> = reached.iter().map(|it| it.entry).filter(|entry| entry.level == 0).collect();
                let runs = limits.runs(&parts).into_iter().map(<[_]>::to_vec).collect();
                let under_pages = reached.iter().filter(|it| it.entry.level > 0).map(|it| it.last_part).collect();
                batch.add(Move { key, pointer, runs, under_pages, must_move: true });
            }
            self.store(batch).await?;
        }
        Ok(())
    }
}
