//! Deletes the backups that `history` does not keep and the copies that no kept one names, and tells the sweep what the kept
//! ones reach. It is the driver's.
//!
//! A head that has vanished or cannot be read is no reason to delete: whatever it may name stays until it would have expired.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::{Duration, Instant};

use ahash::AHashSet;
use weir_broker::durability::tiering::{KEPT_BACKUPS, Reach};
use weir_broker::partition::PartitionKey;
use weir_bucket::BucketError;
use weir_bucket::layout::Folder;
use weir_controller::decide::{BackupsRequest, RestoreRequest};
use weir_controller::image::{BucketImage, MetadataImage};
use weir_controller::record::{BucketPointerRecord, BucketStateRecord};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::bucket::ObjectId;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::TopicId;
use weir_protocol::ordered::Ordered;

use super::head::{Head, HeadName, Pin};
use super::history::History;
use super::{Backups, generation};

/// Time after a restore in which every replica in sync has started. The pointers of untiered topics go after that.
const RELEASE_DELAY: Duration = Duration::from_secs(10);

/// The most heads that a new driver reads after one backup, so that it delays no other for long.
const MAX_HEADS_READ: usize = 32;

#[derive(Default)]
pub(super) struct Keeper {
    /// The facts of each kept backup; `None` for a head that is lost.
    named: BTreeMap<HeadName, Option<Named>>,
    /// The pointers of the backups by which the sweep judges.
    pointers: BTreeMap<HeadName, BucketImage>,
    /// The restored partitions that were last seen with a pointer, and the time at which they first were.
    restored: Option<(Vec<PartitionKey>, Instant)>,
}

/// The facts of one backup.
struct Named {
    /// The objects of its copies.
    objects: Vec<ObjectId>,
    /// Its restored topics, each with the number that tells one of its restores from another.
    restores: Vec<(TopicId, u32)>,
}

impl Named {
    fn of(head: &Head) -> Self {
        let copies = head.partitions.iter().flat_map(|saved| &saved.copies);
        let objects: AHashSet<_> = copies.map(|copy| copy.at.object).collect();
        let restores = head.image.bucket().origins().map(|(topic_id, origin)| (topic_id, origin.after_number));
        Self { objects: objects.into_iter().collect(), restores: restores.collect() }
    }
}

/// A new backup, and the bucket around it.
pub(super) struct Written<'a> {
    /// All heads, with the new one as the last.
    pub(super) heads: &'a [HeadName],
    pub(super) pins: &'a [Pin],
    /// The objects of copies that were there before the backup.
    pub(super) objects: &'a AHashSet<ObjectId>,
    /// The metadata from before the backup.
    pub(super) before: &'a MetadataImage,
}

impl Keeper {
    /// Notes the content of a head, which spares reading it.
    pub(super) fn note(&mut self, name: HeadName, head: Option<&Head>) {
        self.named.insert(name, head.map(Named::of));
    }

    pub(super) async fn tidy(&mut self, backups: &Backups, written: Written<'_>) -> Result<(), String> {
        let image = backups.node.image();
        if self.release_restored(backups, &image).await? {
            return Ok(());
        }
        let Written { heads: listed, pins, objects, before } = written;
        let heads = &Vec::from_iter(listed.iter().chain(self.named.keys()).copied().into_set());
        let borrowed: Vec<HeadName> = image.bucket().backups().borrowed.iter().map(|it| it.backup.into()).collect();
        let hold = image.deletion_hold(now_ms());
        let history = History { heads, retention_ms: backups.retention_ms(), pins, borrowed: &borrowed, hold };
        let (kept, dropped) = history.divide();
        self.named.retain(|head, _| kept.binary_search(head).is_ok());
        // The heads go first, so that no backup is left without its objects.
        delete(backups, dropped.iter().map(|head| head.path(backups.cluster_id())).collect()).await?;
        if let Some(oldest) = kept.iter().find(|head| !borrowed.contains(head))
            && image.bucket().backups().borrowed.iter().any(|it| it.at_ms < oldest.cut_ms)
        {
            backups.ask_controller(BackupsRequest::Return { before_ms: oldest.cut_ms }).await?;
        }
        // A topic may have been restored from a backup just as that expired. Its objects are then reached by no kept one.
        if !borrowed.iter().all(|head| kept.contains(head)) {
            return Ok(());
        }
        let unread: Vec<_> = kept.iter().filter(|head| !self.named.contains_key(head)).copied().collect();
        for &name in unread.iter().take(MAX_HEADS_READ) {
            self.note(name, backups.read_head(name).await.map_err(|error| error.to_string())?.as_ref());
        }
        if unread.len() > MAX_HEADS_READ {
            return Ok(());
        }
        let is_listed = |head: &HeadName| listed.binary_search(head).is_ok();
        let lost: Vec<_> = self.lost().filter(is_listed).collect();
        for &name in lost.iter().take(MAX_HEADS_READ) {
            self.note(name, backups.read_head(name).await.map_err(|error| error.to_string())?.as_ref());
        }
        let last_lost = self.lost().last();
        let unusable = self.named.iter().filter(|(head, named)| named.is_none() || !is_listed(head));
        report(backups, &Vec::from_iter(unusable.map(|(head, _)| *head)));
        if hold.is_none() && last_lost.is_none() {
            let reached = self.judges_pointers(backups).await.map_err(|error| error.to_string())?;
            let Some(kept) = reached else { return Ok(()) };
            backups.tiering.on_backup(Reach { present: before.bucket().clone(), kept });
        }
        // The copies of a head that was lost before a hold are all that is left of it.
        let last_held = hold.and_then(|hold| kept.iter().rfind(|head| head.cut_ms <= hold.since_ms).copied());
        let mut garbage = garbage(objects, &self.named);
        garbage.retain(|it| last_held.iter().chain(&last_lost).all(|head| it.sweep > head.number));
        delete(backups, garbage.into_iter().map(|object| backups.tiering.store.name(Folder::Copies, object)).collect())
            .await
    }

    /// The kept heads whose content is not known.
    fn lost(&self) -> impl Iterator<Item = HeadName> {
        self.named.iter().filter(|(_, named)| named.is_none()).map(|(head, _)| *head)
    }

    /// Ends the pointers of restored topics that are not tiered, once their replicas have had time to start. Returns whether
    /// there are any: those replicas may still need the copies of the backup that was restored.
    async fn release_restored(&mut self, backups: &Backups, image: &MetadataImage) -> Result<bool, String> {
        let restored: Vec<_> = image.restored_pointers().collect();
        if restored.is_empty() {
            self.restored = None;
            return Ok(false);
        }
        // A topic that was restored since gets the whole time.
        self.restored.take_if(|(known, _)| {
            let known = AHashSet::from_iter(known.iter().copied());
            !restored.iter().all(|key| known.contains(key))
        });
        if self.restored.get_or_insert_with(|| (restored, Instant::now())).1.elapsed() >= RELEASE_DELAY {
            generation::in_answer(backups.node.controller_client.submit(RestoreRequest::Release).await)?;
        }
        Ok(true)
    }

    /// The pointers of the [`judges`]. `None` if one of them turns out to be lost.
    async fn judges_pointers(&mut self, backups: &Backups) -> Result<Option<Vec<BucketImage>>, BucketError> {
        let judges = judges(&self.named);
        self.pointers.retain(|head, _| judges.contains(head));
        for name in judges {
            if let Entry::Vacant(unread) = self.pointers.entry(name) {
                let Some(head) = backups.read_head(name).await? else {
                    self.named.insert(name, None);
                    return Ok(None);
                };
                unread.insert(pointers_of(head));
            }
        }
        Ok(Some(self.pointers.values().cloned().collect()))
    }
}

/// The backups by which the sweep judges. A settled object that a backup does not reach is reached by no later one of its
/// generation, unless a topic is restored in between. So these are the oldest of each generation, and the first two after each
/// restore of a topic: the pointers of the first may have been noted before it.
fn judges(kept: &BTreeMap<HeadName, Option<Named>>) -> Vec<HeadName> {
    let mut judges = Vec::new();
    let mut last = None::<(HeadName, &Named)>;
    let mut last_had_news = false;
    for (&name, named) in kept.iter().filter_map(|(name, named)| Some((name, named.as_ref()?))) {
        let before = last.filter(|(last, _)| last.generation == name.generation).map(|(_, named)| &named.restores);
        let has_news = named.restores.iter().any(|restore| before.is_none_or(|before| !before.contains(restore)));
        if before.is_none() || has_news || last_had_news {
            judges.push(name);
        }
        last = Some((name, named));
        last_had_news = has_news;
    }
    judges
}

/// Tells `weir health` of the kept backups whose heads are missing or damaged.
pub(super) fn report(backups: &Backups, unusable: &[HeadName]) {
    const TROUBLE: &str = "backup heads";
    let Some(first) = unusable.first() else { return backups.node.troubles.clear(TROUBLE) };
    let trouble = Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!(
            "The heads of {} backup(s) are missing or damaged, such as {}",
            unusable.len(),
            first.path(backups.cluster_id())
        ),
        effect: "No restore can use them. The objects that they may need stay until they would have expired."
            .to_owned(),
        next: "restore them from an earlier version or a copy of the bucket, and find out what deletes objects there"
            .to_owned(),
    };
    backups.node.troubles.raise(TROUBLE, trouble);
}

async fn delete(backups: &Backups, names: Vec<String>) -> Result<(), String> {
    if names.is_empty() {
        return Ok(());
    }
    backups.tiering.store.delete(&names).await.map_err(|error| error.to_string())
}

/// The pointers of a backup. They were noted a moment before its image, so they count as one sweep older.
fn pointers_of(Head { mut image, partitions, .. }: Head) -> BucketImage {
    let state = image.bucket().state();
    let state = BucketStateRecord { sweep: state.sweep.saturating_sub(1), ..state };
    let pointers = partitions.iter().map(|saved| {
        BucketPointerRecord { topic_id: saved.topic_id, partition: saved.partition, pointer: saved.pointer }.into()
    });
    for record in pointers.chain([state.into()]) {
        image.apply(&record).expect("a head that was decoded has the partitions that it saves");
    }
    image.bucket().clone()
}

/// The objects that no kept backup names. Those with the number of one of the last backups stay, because an attempt of
/// another driver may still come to name them.
fn garbage(objects: &AHashSet<ObjectId>, kept: &BTreeMap<HeadName, Option<Named>>) -> Vec<ObjectId> {
    let settled_below = kept.keys().rev().take(KEPT_BACKUPS).map(|head| head.number).min().unwrap_or(0);
    let named: AHashSet<_> = kept.values().flatten().flat_map(|named| &named.objects).copied().collect();
    objects.iter().copied().filter(|object| object.sweep < settled_below && !named.contains(object)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sweep_judges_by_the_oldest_backup_of_each_generation_and_by_those_after_a_restored_topic() {
        let head = |generation, number, restore: Option<u32>| {
            let named =
                Named { objects: Vec::new(), restores: Vec::from_iter(restore.map(|after| (TopicId::nil(), after))) };
            (HeadName { generation, number, cut_ms: 0 }, (number != 1).then_some(named))
        };
        let restores = [None, None, None, Some(3), Some(3), Some(3), Some(6), None, None];
        let first = (1..).zip(restores).map(|(number, restore)| head(1, number, restore));
        let kept = first.chain([head(2, 10, None), head(2, 11, None)]).collect();
        assert_eq!(judges(&kept).iter().map(|head| head.number).collect::<Vec<_>>(), [2, 4, 5, 7, 8, 10]);
    }

    #[test]
    fn a_copy_goes_once_it_is_older_than_the_last_backups_and_named_by_no_kept_one() {
        let object = |sweep| ObjectId { sweep, random: 0 };
        let head = |(number, named)| {
            (
                HeadName { generation: 1, number, cut_ms: 0 },
                Some(Named { objects: vec![object(named)], restores: Vec::new() }),
            )
        };
        let kept = BTreeMap::from([(2, 2), (5, 1), (6, 3), (7, 3)].map(head));
        assert_eq!(garbage(&(1..=8).map(object).collect(), &kept), [object(4)]);
    }
}
