//! Decides which heads are deleted after a backup, and by which backups the sweep judges. Pure; `tidy` is its shell.
//!
//! A head that has vanished or cannot be read is no reason to delete: whatever it may name stays until it would have expired.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ahash::AHashSet;
use weir_broker::durability::tiering::{KEPT_BACKUPS, copy_key};
use weir_broker::partition::PartitionKey;
use weir_controller::image::{BucketImage, DeletionHold, MetadataImage};
use weir_controller::record::{BucketPointerRecord, BucketStateRecord};

use weir_protocol::ids::TopicId;
use weir_protocol::ordered::Ordered;

use super::head::{Head, HeadName};
use super::history::History;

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
    /// Whether the objects of bare copies have been deleted since the last backup that has any.
    is_without_bare: bool,
}

/// The facts of one backup.
#[derive(Default)]
struct Named {
    has_bare_copies: bool,
    /// Its restored topics, each with the number that tells one of its restores from another.
    restores: Vec<(TopicId, u32)>,
    /// Its deleted topics that an undo may bring back.
    hidden: Vec<TopicId>,
    tiered: AHashSet<TopicId>,
}

impl Named {
    fn of(head: &Head) -> Self {
        let has_bare_copies = head.partitions.iter().any(|saved| !saved.bare.is_empty());
        let restores = head.image.bucket().origins().map(|(topic_id, origin)| (topic_id, origin.after_number));
        let image = &head.image;
        let changed = image.undo().changes().filter_map(|change| change.topic_id());
        let hidden = changed.filter(|topic_id| image.undo().hides_topic(*topic_id)).collect();
        let tiered = image.topics().filter(|topic| image.is_tiered(&topic.name)).map(|topic| topic.id).collect();
        Self { has_bare_copies, restores: restores.collect(), hidden, tiered }
    }
}

/// A new backup, and the bucket and the cluster around it.
#[derive(Clone, Copy)]
pub(super) struct Written<'a> {
    /// All listed heads, with the new one as the last.
    pub(super) heads: &'a [HeadName],
    pub(super) requested: &'a [HeadName],
    /// The present metadata.
    pub(super) image: &'a MetadataImage,
    pub(super) retention_ms: i64,
    pub(super) hold: Option<DeletionHold>,
    pub(super) now: Instant,
}

/// A step for the shell. The first one that fails ends the tidying, so each relies on all before it.
pub(super) enum Effect {
    /// Ends the pointers of restored topics that are not tiered.
    ReleaseRestored,
    DeleteHeads(Vec<HeadName>),
    /// Ends the loans of backups to topics that were restored before this time.
    ReturnBorrowed {
        before_ms: i64,
    },
    /// The result goes to [`Tidying::on_read`].
    Read(HeadName),
    /// Names the kept backups whose heads are missing or damaged.
    Report(Vec<HeadName>),
    /// Lets the sweep delete the settled objects that none of these pointers reaches.
    Sweep(Vec<BucketImage>),
    /// Deletes the objects of bare copies that the attempts before this number have written.
    DeleteBare {
        before: u32,
    },
}

/// The work after one backup.
pub(super) struct Tidying<'a> {
    keeper: &'a mut Keeper,
    written: Written<'a>,
    /// `None` at the end.
    next: Option<Stage>,
}

/// The stages in their order. Each needs the heads that the one before has read.
#[derive(Clone, Copy)]
enum Stage {
    Expire,
    RereadLost,
    ChooseJudges,
    Sweep,
    DeleteBare,
    End,
}

impl Keeper {
    /// Notes the content of a head, which spares reading it.
    pub(super) fn note(&mut self, name: HeadName, head: Option<&Head>) {
        self.named.insert(name, head.map(Named::of));
    }

    pub(super) fn tidy<'a>(&'a mut self, written: Written<'a>) -> Tidying<'a> {
        Tidying { keeper: self, written, next: Some(Stage::Expire) }
    }

    /// The kept heads whose content is not known.
    fn lost(&self) -> impl Iterator<Item = HeadName> {
        self.named.iter().filter(|(_, named)| named.is_none()).map(|(head, _)| *head)
    }

    /// The time for which restored topics that are not tiered have had their pointers; `None` if there are no such pointers.
    fn restored_for(&mut self, image: &MetadataImage, now: Instant) -> Option<Duration> {
        let restored: Vec<_> = image.restored_pointers().collect();
        if restored.is_empty() {
            self.restored = None;
            return None;
        }
        // A topic that was restored since gets the whole time.
        self.restored.take_if(|(known, _)| {
            let known = AHashSet::from_iter(known.iter().copied());
            !restored.iter().all(|key| known.contains(key))
        });
        Some(now - self.restored.get_or_insert((restored, now)).1)
    }
}

impl Tidying<'_> {
    /// The effects of the next stage; `None` at the end.
    pub(super) fn advance(&mut self) -> Option<Vec<Effect>> {
        let Written { heads, hold, .. } = self.written;
        let is_listed = |head: &HeadName| heads.binary_search(head).is_ok();
        let keeper = &mut *self.keeper;
        Some(match self.next.take()? {
            Stage::Expire => self.expire(),
            Stage::RereadLost => {
                debug_assert!(heads.last().is_some_and(|newest| keeper.named.contains_key(newest)));
                self.next = Some(Stage::ChooseJudges);
                keeper.lost().filter(is_listed).take(MAX_HEADS_READ).map(Effect::Read).collect()
            }
            Stage::ChooseJudges => {
                let unusable = keeper.named.iter().filter(|(head, named)| named.is_none() || !is_listed(head));
                let mut effects = vec![Effect::Report(unusable.map(|(head, _)| *head).collect())];
                if hold.is_none() && keeper.lost().next().is_none() {
                    let judges = judges(&keeper.named);
                    keeper.pointers.retain(|head, _| judges.contains(head));
                    effects.extend(judges.into_iter().filter(|it| !keeper.pointers.contains_key(it)).map(Effect::Read));
                    self.next = Some(Stage::Sweep);
                }
                effects
            }
            // A judge has turned out to be lost.
            Stage::Sweep if keeper.lost().next().is_some() => return None,
            Stage::Sweep => {
                debug_assert!(hold.is_none(), "a hold stops the sweep");
                debug_assert_eq!(keeper.pointers.keys().next(), keeper.named.keys().next(), "the oldest backup judges");
                self.next = Some(Stage::DeleteBare);
                vec![Effect::Sweep(keeper.pointers.values().cloned().collect())]
            }
            Stage::DeleteBare if keeper.named.values().flatten().any(|named| named.has_bare_copies) => {
                keeper.is_without_bare = false;
                return None;
            }
            Stage::DeleteBare if keeper.is_without_bare => return None,
            Stage::DeleteBare => {
                // The head of a later attempt that seemed to fail may still arrive.
                let before = keeper.named.keys().nth_back(KEPT_BACKUPS - 1)?.number;
                self.next = Some(Stage::End);
                vec![Effect::DeleteBare { before }]
            }
            Stage::End => {
                keeper.is_without_bare = true;
                return None;
            }
        })
    }

    /// Takes the result of an [`Effect::Read`]: `None` for a head that is missing or damaged.
    pub(super) fn on_read(&mut self, name: HeadName, head: Option<Head>) {
        self.keeper.note(name, head.as_ref());
        if let (Some(Stage::Sweep), Some(head)) = (self.next, head) {
            self.keeper.pointers.insert(name, pointers_of(head));
        }
    }

    /// Deletes the heads that are not kept, and reads the kept ones. The heads go first, so that no backup is left without its
    /// objects.
    fn expire(&mut self) -> Vec<Effect> {
        let Written { heads: listed, requested, image, retention_ms, hold, now, .. } = self.written;
        // The replicas of a restored topic may still need the copies of the backup that was restored.
        if let Some(waited) = self.keeper.restored_for(image, now) {
            return if waited >= RELEASE_DELAY { vec![Effect::ReleaseRestored] } else { Vec::new() };
        }
        let named = &mut self.keeper.named;
        let heads = &Vec::from_iter(listed.iter().chain(named.keys()).copied().into_set());
        let loans = &image.bucket().backups().borrowed;
        let borrowed: Vec<HeadName> = loans.iter().map(|loan| loan.backup.into()).collect();
        let (kept, dropped) = History { heads, retention_ms, requested, borrowed: &borrowed, hold }.divide();
        debug_assert!(kept.ends_with(&heads[heads.len().saturating_sub(KEPT_BACKUPS)..]), "the last backups stay");
        debug_assert!(hold.is_none_or(|hold| dropped.iter().all(|head| head.cut_ms > hold.since_ms)));
        named.retain(|head, _| kept.binary_search(head).is_ok());
        let mut effects = vec![Effect::DeleteHeads(dropped)];
        if let Some(oldest) = kept.iter().find(|head| !borrowed.contains(head))
            && loans.iter().any(|loan| loan.at_ms < oldest.cut_ms)
        {
            effects.push(Effect::ReturnBorrowed { before_ms: oldest.cut_ms });
        }
        // A topic may have been restored from a backup just as that expired. Its objects are then reached by no kept one.
        if borrowed.iter().all(|head| kept.contains(head)) {
            let mut unread = kept.into_iter().filter(|head| !named.contains_key(head));
            effects.extend(unread.by_ref().take(MAX_HEADS_READ).map(Effect::Read));
            self.next = unread.next().is_none().then_some(Stage::RereadLost);
        }
        effects
    }
}

/// The backups by which the sweep judges: it deletes an object only if it is settled in all of them, and reached by none.
///
/// A few stand for all kept ones, because a pointer comes to reach only objects that are not settled yet. So if a backup does
/// not reach an object that is settled in it, no later backup does, and the oldest one speaks for the rest. Three events make a
/// pointer reach settled objects again, and the backups after them must judge too:
///
/// - A new generation starts from any earlier backup, so the oldest backup of each generation judges.
/// - A restored topic names the objects of an earlier backup, which may expire before the backups that have the topic. The
///   first backup that knows of the restore judges. So does the next one, because the first may have noted its pointers just
///   before the restore, and taken its image just after.
/// - A backup has no pointers of a hidden topic, so the same holds after the undo of a tiered topic's deletion.
///
/// For example, backup 1 reaches an object of a topic that is then deleted, and 2 does not. The topic is restored from 1
/// during the cut of 3, 4 reaches the object again, and the topic is deleted once more. When 1 has gone, the judges are 2, 3
/// and 4. Without 4, the sweep would delete an object that a restore of 4 needs.
fn judges(kept: &BTreeMap<HeadName, Option<Named>>) -> Vec<HeadName> {
    let mut judges = Vec::new();
    let mut last = None::<(HeadName, &Named)>;
    let mut last_had_news = false;
    for (&name, named) in kept.iter().filter_map(|(name, named)| Some((name, named.as_ref()?))) {
        let before = last.filter(|(last, _)| last.generation == name.generation).map(|(_, named)| &named.restores);
        let is_undone =
            last.is_some_and(|(_, last)| last.hidden.iter().any(|topic_id| named.tiered.contains(topic_id)));
        let has_news =
            is_undone || named.restores.iter().any(|restore| before.is_none_or(|before| !before.contains(restore)));
        if before.is_none() || has_news || last_had_news {
            judges.push(name);
        }
        last = Some((name, named));
        last_had_news = has_news;
    }
    judges
}

/// The pointers of a backup, with those of its copies. They were noted a moment before its image, so they count as one sweep older.
fn pointers_of(Head { mut image, partitions, .. }: Head) -> BucketImage {
    let state = image.bucket().state();
    let state = BucketStateRecord { sweep: state.sweep.saturating_sub(1), ..state };
    let pointers = partitions.iter().map(|saved| {
        BucketPointerRecord { topic_id: saved.topic_id, partition: saved.partition, pointer: saved.pointer }.into()
    });
    for record in pointers.chain([state.into()]) {
        image.apply(&record).expect("a head that was decoded has the partitions that it saves");
    }
    let copies = partitions.iter().filter_map(|saved| Some((copy_key(saved.key()), saved.copied.as_ref()?.pointer)));
    image.bucket().clone().with_pointers(copies)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sweep_judges_by_the_oldest_backup_of_each_generation_and_by_those_after_a_restored_topic() {
        let head = |generation, number, restore: Option<u32>| {
            let named =
                Named { restores: Vec::from_iter(restore.map(|after| (TopicId::nil(), after))), ..Named::default() };
            (HeadName { generation, number, cut_ms: 0 }, (number != 1).then_some(named))
        };
        let restores = [None, None, None, Some(3), Some(3), Some(3), Some(6), None, None];
        let first = (1..).zip(restores).map(|(number, restore)| head(1, number, restore));
        let kept = first.chain([head(2, 10, None), head(2, 11, None)]).collect();
        assert_eq!(judges(&kept).iter().map(|head| head.number).collect::<Vec<_>>(), [2, 4, 5, 7, 8, 10]);
    }

    #[test]
    fn the_sweep_judges_by_the_backups_after_the_undo_of_a_tiered_topics_deletion() {
        let kept = (1..).zip([true, true, false, false, false]).map(|(number, is_hidden)| {
            let topic = |is_so: bool| is_so.then_some(TopicId::nil()).into_iter();
            let named =
                Named { hidden: topic(is_hidden).collect(), tiered: topic(!is_hidden).collect(), ..Named::default() };
            (HeadName { generation: 1, number, cut_ms: 0 }, Some(named))
        });
        assert_eq!(judges(&kept.collect()).iter().map(|head| head.number).collect::<Vec<_>>(), [1, 3, 4]);
    }
}
