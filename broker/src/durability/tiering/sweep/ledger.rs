//! The results of earlier sweeps: for each data object, the reason why it stayed. Pure.
//!
//! A note only spares requests. No object is deleted without a fresh examination, so a wrong note can only delay that.

use ahash::{AHashMap, AHashSet};
use weir_bucket::layout::Contained;
use weir_controller::image::BucketImage;
use weir_protocol::bucket::ObjectId;
use weir_protocol::ids::TopicId;

use super::survey::{Survey, Witness};
use crate::durability::tiering::decide::is_settled;

/// The most notes, of about 100 bytes each. Further objects are examined whenever their turn comes.
const MAX_NOTES: usize = 1_800_000;

/// Number of sweeps after which each object is examined again, because other brokers change manifests too.
const SWEEPS_OF_A_NOTE: u64 = 128;

/// Number of objects that a sweep measures again because one of their topics has lost records, unless a
/// [`STALE_SHARE`]th of all objects is more.
const MIN_STALE: usize = 256;
const STALE_SHARE: usize = 64;

/// Objects that are less than half dead are rewritten once all dead bytes exceed this share of the live ones.
const MAX_DEAD_PERCENT: u64 = 20;

/// The most live bytes that move after one sweep only so that the dead parts of copies leave the bucket. Those have the records
/// that trims and tombstones have erased.
const MAX_ERASING_BYTES: u64 = 256 << 20;

/// The images by which a sweep judges.
pub(super) struct Judges<'a> {
    pub(super) now: &'a BucketImage,
    /// The image that readers may still use, and those of the kept backups.
    pub(super) earlier: Vec<&'a BucketImage>,
    /// Whether a hold on deletions is in force.
    pub(super) is_held: bool,
}

impl Judges<'_> {
    /// Whether `object` is garbage if none of the images reaches it.
    pub(super) fn may_delete(&self, object: ObjectId) -> bool {
        !self.is_held && is_settled(self.now, object) && self.earlier.iter().all(|image| is_settled(image, object))
    }
}

/// The reason why an object stays.
#[derive(Clone, Copy, Debug)]
pub(super) enum Note {
    /// The present image reaches it.
    Live(Live),
    /// Only an earlier image may.
    Kept {
        /// `None` if the object is too new for one of them to tell.
        witness: Option<Witness>,
        size: u64,
        /// The sweep that first found it unreached. No image with a higher number reaches it.
        since: u32,
    },
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Live {
    /// Its largest live part, whose expiry changes the most.
    witness: Witness,
    /// The [`bit`] of each of its topics.
    topics: u64,
    live_bytes: u32,
    dead_bytes: u32,
    /// The sweep that has measured it.
    measured: u32,
    holds_deleted: bool,
    holds_dead_copy: bool,
    has_parts: bool,
    /// Whether more of it may be dead by now.
    is_stale: bool,
}

impl Note {
    pub(super) fn live(contents: &[Contained], survey: &Survey, witness: Witness, sweep: u32) -> Self {
        let topics = contents.iter().map(|it| it.topic_id).chain(survey.reached.iter().map(|it| it.key.0));
        Self::Live(Live {
            witness,
            topics: topics.fold(0, |all, topic| all | bit(topic)),
            live_bytes: survey.live_bytes,
            dead_bytes: survey.dead_bytes,
            measured: sweep,
            holds_deleted: survey.holds_deleted,
            holds_dead_copy: survey.holds_dead_copy,
            has_parts: contents.iter().any(|it| it.level == 0),
            is_stale: survey.is_estimate,
        })
    }
}

/// An object whose live parts should move to another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::durability::tiering) struct Sparse {
    pub(in crate::durability::tiering) object: ObjectId,
    pub(in crate::durability::tiering) holds_deleted: bool,
}

#[derive(Default)]
pub(super) struct Ledger {
    notes: AHashMap<ObjectId, Note>,
    /// The present image of the last sweep.
    image: BucketImage,
}

impl Ledger {
    /// Drops or marks the notes that the changes up to `now` have outdated.
    pub(super) fn follow(&mut self, now: &BucketImage) {
        let before = std::mem::replace(&mut self.image, now.clone());
        if now.state().sweep > before.state().sweep.saturating_add(1) {
            // Another broker has swept and rewritten meanwhile.
            return self.notes.clear();
        }
        let (mut deleted, mut trimmed) = (0, 0);
        for ((topic, partition), pointer) in before.pointers() {
            match now.pointer(topic, partition) {
                None => deleted |= bit(topic),
                // The copy of a compacted log may begin again at the same offset.
                Some(it) if (it.start.offset, it.start.bytes) != (pointer.start.offset, pointer.start.bytes) => {
                    trimmed |= bit(topic);
                }
                Some(_) => {}
            }
        }
        let has_restored = now.pointers().any(|((topic, partition), pointer)| match before.pointer(topic, partition) {
            Some(earlier) => pointer.start.offset < earlier.start.offset,
            None => now.origin(topic).is_some(),
        });
        self.notes.retain(|_, note| match note {
            Note::Live(live) => {
                live.is_stale |= has_restored || live.topics & trimmed != 0;
                live.topics & deleted == 0 && live.witness.lasts(now)
            }
            Note::Kept { .. } => !has_restored,
        });
    }

    /// Drops the notes of the objects after `after` and up to `last` that are not among the sorted `listed`.
    pub(super) fn forget_unlisted(
        &mut self,
        after: Option<ObjectId>,
        last: Option<ObjectId>,
        listed: &[(ObjectId, u64)],
    ) {
        self.notes.retain(|object, _| {
            let is_in_slice = Some(*object) > after && last.is_none_or(|last| *object <= last);
            !is_in_slice || listed.binary_search_by_key(object, |(listed, _)| *listed).is_ok()
        });
    }

    /// The objects of `listed` to examine, sorted.
    pub(super) fn due(&self, judges: &Judges<'_>, listed: &[(ObjectId, u64)]) -> Vec<(ObjectId, u64)> {
        let sweep = u64::from(judges.now.state().sweep);
        let (mut due, mut stale) = (Vec::new(), Vec::new());
        for &(object, size) in listed.iter().filter(|(object, _)| is_settled(judges.now, *object)) {
            let has_its_turn = object.random.wrapping_add(sweep).is_multiple_of(SWEEPS_OF_A_NOTE);
            let is_due = match self.notes.get(&object) {
                None => true,
                Some(Note::Live(live)) => {
                    stale.extend((live.is_stale && !has_its_turn).then_some((live.measured, object, size)));
                    has_its_turn
                }
                Some(Note::Kept { witness, since, .. }) => {
                    let keeps = |image: &&BucketImage| {
                        image.state().sweep <= *since && witness.is_some_and(|it| it.lasts(image))
                    };
                    judges.may_delete(object) && (has_its_turn || !judges.earlier.iter().any(keeps))
                }
            };
            due.extend(is_due.then_some((object, size)));
        }
        stale.sort_unstable();
        stale.truncate(MIN_STALE.max(listed.len() / STALE_SHARE));
        due.extend(stale.into_iter().map(|(_, object, size)| (object, size)));
        due.sort_unstable();
        due
    }

    pub(super) fn note(&mut self, object: ObjectId, mut note: Note) {
        let earlier = self.notes.remove(&object);
        if let (Note::Kept { since, .. }, Some(Note::Kept { since: first, .. })) = (&mut note, earlier) {
            *since = first;
        }
        // The rewriter learns of an object only by its note.
        let is_urgent =
            matches!(note, Note::Live(live) if live.must_move()) && self.notes.len() < MAX_NOTES + MAX_NOTES / 64;
        if self.notes.len() < MAX_NOTES || is_urgent {
            self.notes.insert(object, note);
        }
    }

    pub(super) fn forget(&mut self, object: ObjectId) {
        self.notes.remove(&object);
    }

    /// The size of the objects that the present image does not reach.
    pub(super) fn kept_bytes(&self) -> u64 {
        self.notes.values().map(|note| if let Note::Kept { size, .. } = note { *size } else { 0 }).sum()
    }

    /// The objects to rewrite: those with deleted records first, and otherwise in the order in which they were written.
    pub(super) fn sparse(&self) -> Vec<Sparse> {
        let mut sparse = Vec::new();
        let mut optional = Vec::new();
        let mut erasing = Vec::new();
        let (mut live_bytes, mut dead_bytes) = (0_u64, 0_u64);
        for (&object, note) in &self.notes {
            let Note::Live(live) = note else { continue };
            live_bytes += u64::from(live.live_bytes);
            if live.must_move() {
                sparse.push(Sparse { object, holds_deleted: live.holds_deleted });
                continue;
            }
            dead_bytes += u64::from(live.dead_bytes);
            if live.holds_dead_copy {
                erasing.push((live.live_bytes, object));
            }
            // Copying costs at most eight times what it frees.
            if live.has_parts && live.dead_bytes > live.live_bytes / 8 {
                optional.push((u64::from(live.live_bytes) * 100 / u64::from(live.dead_bytes), object, live.dead_bytes));
            }
        }
        optional.sort_unstable();
        for (_, object, dead) in optional {
            if dead_bytes * 100 <= live_bytes * MAX_DEAD_PERCENT {
                break;
            }
            dead_bytes -= u64::from(dead);
            sparse.push(Sparse { object, holds_deleted: false });
        }
        erasing.sort_unstable();
        let mut moved_bytes = 0;
        erasing.retain(|(live, _)| {
            moved_bytes += u64::from(*live);
            moved_bytes <= MAX_ERASING_BYTES
        });
        let erasing: AHashSet<_> = erasing.into_iter().map(|(_, object)| object).collect();
        sparse.retain(|it| !erasing.contains(&it.object));
        sparse.extend(erasing.into_iter().map(|object| Sparse { object, holds_deleted: true }));
        sparse.sort_unstable_by_key(|it| (!it.holds_deleted, it.object));
        sparse
    }
}

impl Live {
    fn must_move(&self) -> bool {
        // Moving a page replaces the pages above it. With a lower bound, two objects of pages could displace each other for ever.
        let most_live = if self.has_parts { self.dead_bytes } else { self.dead_bytes / 8 };
        self.holds_deleted || self.live_bytes < most_live
    }
}

/// One of 64 bits for a topic.
fn bit(topic: TopicId) -> u64 {
    1 << (topic.as_u128() % 64)
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::{Offset, PartitionIndex};

    use super::*;

    /// The numbers of the objects to rewrite, among objects with these live and dead bytes.
    fn sparse(objects: &[(u32, u32)], deleted: Option<u64>) -> Vec<u64> {
        let mut ledger = Ledger::default();
        for (&(live_bytes, dead_bytes), random) in objects.iter().zip(0..) {
            let live = Live {
                witness: Witness { key: (TopicId::nil(), PartitionIndex(0)), end: Offset(1) },
                topics: 1,
                live_bytes,
                dead_bytes,
                measured: 0,
                holds_deleted: deleted == Some(random),
                holds_dead_copy: false,
                has_parts: true,
                is_stale: false,
            };
            ledger.note(ObjectId { sweep: 0, random }, Note::Live(live));
        }
        ledger.sparse().iter().map(|it| it.object.random).collect()
    }

    #[test]
    fn an_object_is_rewritten_if_it_is_mostly_dead_and_first_if_it_holds_a_deleted_topic() {
        assert_eq!(sparse(&[(10, 11), (10_000, 1), (10_000, 1), (10, 10)], Some(2)), [2, 0]);
    }

    #[test]
    fn other_objects_are_rewritten_only_until_the_bucket_is_within_its_bound() {
        assert_eq!(sparse(&[(100, 30), (100, 90), (100, 50), (100, 0)], None), [1]);
        assert_eq!(sparse(&[(100, 30), (100, 30), (100, 30)], None), [0]);
    }
}
