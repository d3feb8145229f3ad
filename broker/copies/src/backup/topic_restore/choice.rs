//! Chooses the backup of a restore, and the kind of restore. Pure: it is shown the backups one by one, the newest first.
//!
//! A topic remembers the backup of its last restore, and a search without a time goes no further back. So a repeated
//! command finds its work done, and does not also undo an earlier trim.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_controller::record::{BackupId, TopicOrigin};
use weir_private::topic_restore::{Offsets, RestoreTopic};
use weir_protocol::ids::{Offset, PartitionIndex, TopicId};
use weir_protocol::ordered::Ordered;

use super::error::{Obstacle, RestoreError};
use crate::backup::coverage::withholds_tail;
use crate::backup::head::{Head, Saved};

type Starts = BTreeMap<PartitionIndex, Offset>;

/// A topic in a backup.
#[derive(Clone, Debug)]
pub(super) struct Held {
    pub(super) topic_id: TopicId,
    /// The ids of the topics from which it was restored.
    pub(super) ancestors: Vec<TopicId>,
    /// The offsets whose records the backup has. An empty range lies at the end of its partition.
    pub(super) offsets: BTreeMap<PartitionIndex, Range<Offset>>,
    /// The offsets at the ends of its partitions that the topic has kept out of the bucket.
    pub(super) withheld: Vec<Offsets>,
    /// Whether every partition is known to have had no record yet.
    is_unwritten: bool,
}

impl Held {
    pub(super) fn of(head: &Head, name: &str) -> Option<Self> {
        let topic = head.image.topic_by_name(name)?;
        let saved = head.partitions.iter().filter(|saved| saved.topic_id == topic.id);
        let offsets = saved.clone().map(|saved| (saved.partition, offsets_of(saved))).into_map();
        let withheld = saved
            .filter(|_| head.image.is_tiered(name) && withholds_tail(&head.image, name))
            .filter_map(withheld)
            .collect();
        let is_unwritten = offsets.len() == topic.partition_count() && offsets.values().all(|it| it.end == Offset(0));
        let ancestors = head.image.bucket().origin(topic.id).map(|it| it.ancestors.clone()).unwrap_or_default();
        Some(Self { topic_id: topic.id, ancestors, offsets, withheld, is_unwritten })
    }

    pub(super) fn has_records(&self) -> bool {
        self.offsets.values().any(|offsets| !offsets.is_empty())
    }

    /// Whether it has records that a `later` backup of the same name lacks.
    pub(super) fn adds_to(&self, later: &Self) -> bool {
        if self.topic_id == later.topic_id {
            self.starts_before(&later.starts())
        } else {
            self.has_records() && !later.ancestors.contains(&self.topic_id)
        }
    }

    fn starts(&self) -> Starts {
        self.offsets.iter().map(|(partition, offsets)| (*partition, offsets.start)).into_map()
    }

    fn starts_before(&self, starts: &Starts) -> bool {
        self.offsets
            .iter()
            .any(|(index, it)| !it.is_empty() && starts.get(index).is_some_and(|start| it.start < *start))
    }
}

fn offsets_of(saved: &Saved) -> Range<Offset> {
    let uploaded = saved.pointer.filter(|pointer| !pointer.is_empty());
    match uploaded {
        Some(pointer) if saved.copies.is_empty() => pointer.start.offset..pointer.end.offset,
        None if saved.copies.is_empty() => saved.end..saved.end,
        Some(pointer) if pointer.end.offset >= saved.start => pointer.start.offset..saved.end,
        _ => saved.start..saved.end,
    }
}

fn withheld(saved: &Saved) -> Option<Offsets> {
    let start = saved.pointer.map_or(Offset(0), |pointer| pointer.end.offset);
    (saved.copies.is_empty() && start < saved.end).then(|| Offsets {
        partition: saved.partition.get(),
        start: start.get(),
        end: saved.end.get(),
    })
}

/// A topic of the running cluster.
#[derive(Clone, Debug)]
pub(super) struct Present {
    topic_id: TopicId,
    is_tiered: bool,
    /// Only its leaders know the starts of a topic that is not tiered, so those of its newest backup stand in.
    starts: Option<Starts>,
    origin: Option<Arc<TopicOrigin>>,
}

impl Present {
    pub(super) fn of(image: &MetadataImage, name: &str) -> Option<Self> {
        let topic = image.topic_by_name(name)?;
        let is_tiered = image.is_tiered(name);
        let start = |(index, _)| Some((index, image.bucket().pointer(topic.id, index)?.start.offset));
        let starts = is_tiered.then(|| topic.partitions().filter_map(start).into_map());
        Some(Self { topic_id: topic.id, is_tiered, starts, origin: image.bucket().origin(topic.id).cloned() })
    }

    fn descends_from(&self, topic_id: TopicId) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.ancestors.contains(&topic_id))
    }

    fn restored_from(&self) -> Option<BackupId> {
        self.origin.as_ref().map(|origin| origin.backup)
    }
}

/// The work to do with a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Work {
    Create(BackupId),
    InPlace(BackupId),
    /// An earlier request has done it.
    Done(BackupId),
}

type Found = Result<Option<Work>, RestoreError>;

/// The search of one request.
pub(super) struct Search<'a> {
    asked: &'a RestoreTopic,
    /// The topic with the name that is asked for.
    present: Option<Present>,
    /// The topic that has the new name already, if it was restored from one of that name.
    copy: Option<Present>,
    /// The times of the backups so far, and of those among them that have the topic.
    times: Vec<i64>,
    having: Vec<i64>,
    /// The newest backup with the present topic's records.
    fallback: Option<BackupId>,
    /// The newest backup that has the topic without its records.
    uncopied: Option<(TopicId, i64)>,
    /// The time of the backup that was asked for, if it lacks the topic.
    lacking_ms: Option<i64>,
}

impl<'a> Search<'a> {
    /// `present` has the name in the backup, and `target` the name to give.
    pub(super) fn new(
        asked: &'a RestoreTopic,
        present: Option<Present>,
        target: Option<Present>,
    ) -> Result<Self, RestoreError> {
        let copy = target.filter(|_| asked.target() != asked.name);
        if copy.as_ref().is_some_and(|it| it.origin.as_ref().is_none_or(|origin| *origin.name != *asked.name)) {
            return Err(RestoreError::NameInUse(asked.target().to_owned()));
        }
        let (times, having) = Default::default();
        Ok(Self { asked, present, copy, times, having, fallback: None, uncopied: None, lacking_ms: None })
    }

    /// Takes the next backup, and the topic in it.
    pub(super) fn see(&mut self, backup: BackupId, held: Option<Held>) -> Found {
        self.times.push(backup.cut_ms);
        self.having.extend(held.is_some().then_some(backup.cut_ms));
        if let Some(restored_from) = self.copy.as_ref().and_then(Present::restored_from) {
            let is_same = self.asked.at_ms.is_none() || restored_from == backup;
            return if is_same { Ok(Some(Work::Done(restored_from))) } else { Err(self.name_in_use()) };
        }
        match (held, self.asked.at_ms) {
            _ if self.lacking_ms.is_some() => Ok(None),
            (None, at_ms) => {
                self.lacking_ms = at_ms.map(|_| backup.cut_ms);
                Ok(None)
            }
            (Some(held), Some(_)) => self.take(backup, &held).map(Some),
            (Some(held), None) => self.consider(backup, &held),
        }
    }

    /// Whether a backup is later than the time that was asked for.
    pub(super) fn is_too_late(&self, backup: BackupId) -> bool {
        self.asked.at_ms.is_some_and(|at_ms| backup.cut_ms > at_ms)
    }

    /// Takes such a backup, after all others. It only serves the message of [`Self::end`].
    pub(super) fn see_later(&mut self, backup: BackupId, has_topic: bool) {
        self.times.push(backup.cut_ms);
        self.having.extend(has_topic.then_some(backup.cut_ms));
    }

    /// The outcome if no backup was taken.
    pub(super) fn end(&self) -> Result<Work, RestoreError> {
        let span = |times: &[i64]| Some(*times.iter().min()?..=*times.iter().max()?);
        let kept = span(&self.times).ok_or(RestoreError::NoBackup)?;
        if self.asked.at_ms.is_some() {
            return Err(match (self.lacking_ms, span(&self.having)) {
                (None, _) => RestoreError::TooEarly(*kept.start()),
                (Some(backup_ms), Some(having)) => RestoreError::NotInBackup { backup_ms, having },
                (Some(_), None) => RestoreError::NotInBackups(kept),
            });
        }
        let restored_from = self.present.as_ref().and_then(Present::restored_from).filter(|_| !self.is_renamed());
        match (restored_from, self.fallback, self.uncopied) {
            (Some(backup), ..) => Ok(Work::Done(backup)),
            (_, Some(backup), _) if self.is_renamed() => Ok(Work::Create(backup)),
            (_, Some(_), _) if self.present.as_ref().is_some_and(|it| it.is_tiered) => Err(RestoreError::NothingGone),
            (_, Some(_), _) => Err(Obstacle::NotTiered.into()),
            (_, None, Some((_, cut_ms))) => Err(RestoreError::NoCopy(cut_ms)),
            (_, None, None) => Err(RestoreError::NotInBackups(kept)),
        }
    }

    /// Takes a backup if it has what is gone.
    fn consider(&mut self, backup: BackupId, held: &Held) -> Found {
        let is_usable = held.has_records() || (held.is_unwritten && self.uncopied.is_none());
        let Some(present) = &mut self.present else {
            return match self.uncopied {
                // An older topic of this name is not the one that the user misses.
                Some((topic_id, cut_ms)) if topic_id != held.topic_id && held.has_records() => {
                    Err(RestoreError::OnlyEarlierTopic { cut_ms, earlier_ms: backup.cut_ms })
                }
                Some((topic_id, _)) if topic_id != held.topic_id => Ok(None),
                _ if is_usable => Ok(Some(Work::Create(backup))),
                _ => {
                    self.uncopied.get_or_insert((held.topic_id, backup.cut_ms));
                    Ok(None)
                }
            };
        };
        let is_same = held.topic_id == present.topic_id;
        let is_related = is_same || present.descends_from(held.topic_id);
        let is_settled = present.restored_from().is_some_and(|restored_from| backup < restored_from);
        let is_gone = if is_same {
            held.starts_before(present.starts.get_or_insert_with(|| held.starts()))
        } else {
            !is_related && held.has_records()
        };
        if is_gone && !is_settled {
            return self.take(backup, held).map(Some);
        }
        if !is_usable {
            self.uncopied.get_or_insert((held.topic_id, backup.cut_ms));
        } else if is_related {
            self.fallback.get_or_insert(backup);
        }
        Ok(None)
    }

    fn take(&self, backup: BackupId, held: &Held) -> Result<Work, RestoreError> {
        if !held.has_records() && !held.is_unwritten {
            return Err(RestoreError::NoCopy(backup.cut_ms));
        }
        let Some(present) = self.present.as_ref().filter(|_| !self.is_renamed()) else {
            return Ok(Work::Create(backup));
        };
        let is_same = held.topic_id == present.topic_id;
        let is_trimmed = is_same && present.starts.as_ref().is_some_and(|starts| held.starts_before(starts));
        if is_trimmed && present.is_tiered {
            Ok(Work::InPlace(backup))
        } else if present.restored_from() == Some(backup) {
            Ok(Work::Done(backup))
        } else if !is_same {
            Err(self.name_in_use())
        } else if present.is_tiered {
            Err(RestoreError::NothingGoneThen(backup.cut_ms))
        } else {
            Err(Obstacle::NotTiered.into())
        }
    }

    fn is_renamed(&self) -> bool {
        self.asked.target() != self.asked.name
    }

    fn name_in_use(&self) -> RestoreError {
        RestoreError::NameInUse(self.asked.target().to_owned())
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::LeaderEpoch;

    use super::*;

    const FIRST: PartitionIndex = PartitionIndex(0);

    fn backup(number: u32) -> BackupId {
        BackupId { generation: 1, number, cut_ms: i64::from(number) * 1_000 }
    }

    fn held(id: u128, offsets: Range<i64>) -> Option<Held> {
        let is_unwritten = offsets.end == 0;
        let offsets = BTreeMap::from([(FIRST, Offset(offsets.start)..Offset(offsets.end))]);
        Some(Held {
            topic_id: TopicId::from_u128(id),
            ancestors: Vec::new(),
            offsets,
            withheld: Vec::new(),
            is_unwritten,
        })
    }

    fn present(id: u128, start: i64) -> Present {
        let starts = Some(BTreeMap::from([(FIRST, Offset(start))]));
        Present { topic_id: TopicId::from_u128(id), is_tiered: true, starts, origin: None }
    }

    fn restored(present: Present, ancestors: &[u128], number: u32) -> Present {
        let origin = TopicOrigin {
            ancestors: ancestors.iter().copied().map(TopicId::from_u128).collect(),
            name: "t".into(),
            backup: backup(number),
            first_own_epoch: LeaderEpoch::NONE,
            after_number: 0,
        };
        Present { origin: Some(Arc::new(origin)), ..present }
    }

    /// Searches backups with the numbers 1, 2 and so on.
    fn choose(
        at_ms: Option<i64>,
        new_name: Option<&str>,
        present: Option<Present>,
        backups: &[Option<Held>],
    ) -> Result<Work, RestoreError> {
        let asked = RestoreTopic { name: "t".into(), at_ms, new_name: new_name.map(Into::into), configs: Vec::new() };
        let mut search = Search::new(&asked, present, None)?;
        for (index, held) in backups.iter().enumerate().rev() {
            let backup = backup(index as u32 + 1);
            if search.is_too_late(backup) {
                search.see_later(backup, held.is_some());
            } else if let Some(work) = search.see(backup, held.clone())? {
                return Ok(work);
            }
        }
        search.end()
    }

    #[test]
    fn a_deleted_topic_comes_from_the_newest_backup_that_has_it_or_from_that_of_a_time() {
        let backups = [held(1, 0..5), held(1, 0..9), None];
        assert_eq!(choose(None, None, None, &backups).unwrap(), Work::Create(backup(2)));
        assert_eq!(choose(Some(1_999), None, None, &backups).unwrap(), Work::Create(backup(1)));
        assert!(matches!(choose(Some(999), None, None, &backups), Err(RestoreError::TooEarly(1_000))));
        assert!(matches!(choose(Some(3_000), None, None, &backups), Err(RestoreError::NotInBackup { .. })));
    }

    #[test]
    fn a_topic_without_a_copy_is_replaced_neither_by_its_empty_beginning_nor_by_an_older_one() {
        let backups = [held(1, 0..5), held(2, 0..0), held(2, 7..7)];
        let named = choose(None, None, None, &backups);
        assert!(matches!(named, Err(RestoreError::OnlyEarlierTopic { cut_ms: 3_000, earlier_ms: 1_000 })));
        assert!(matches!(choose(None, None, None, &backups[1..]), Err(RestoreError::NoCopy(2_000))));
    }

    #[test]
    fn a_topic_that_was_created_again_does_not_hide_the_deleted_one() {
        let backups = [held(1, 0..5), held(2, 0..1)];
        assert!(matches!(choose(None, None, Some(present(2, 0)), &backups), Err(RestoreError::NameInUse(_))));
        assert_eq!(choose(None, Some("u"), Some(present(2, 0)), &backups).unwrap(), Work::Create(backup(1)));
    }

    #[test]
    fn a_repeated_restore_does_not_undo_an_earlier_trim() {
        let backups = [held(1, 0..9), held(1, 3..9), held(1, 6..9)];
        assert_eq!(choose(None, None, Some(present(1, 6)), &backups).unwrap(), Work::InPlace(backup(2)));
        let after = restored(present(1, 3), &[], 2);
        assert_eq!(choose(None, None, Some(after.clone()), &backups).unwrap(), Work::Done(backup(2)));
        assert_eq!(choose(Some(1_000), None, Some(after), &backups).unwrap(), Work::InPlace(backup(1)));
    }

    #[test]
    fn a_restored_topic_is_not_taken_for_another_one_of_its_name() {
        let after = restored(present(2, 0), &[1], 1);
        assert_eq!(choose(None, None, Some(after), &[held(1, 0..5), None]).unwrap(), Work::Done(backup(1)));
    }

    #[test]
    fn a_topic_that_lacks_nothing_can_only_be_copied() {
        let backups = [held(1, 0..5), held(1, 0..9)];
        assert!(matches!(choose(None, None, Some(present(1, 0)), &backups), Err(RestoreError::NothingGone)));
        assert_eq!(choose(None, Some("u"), Some(present(1, 0)), &backups).unwrap(), Work::Create(backup(2)));
    }
}
