//! The records that a backup has of one topic. Pure.

use std::collections::BTreeMap;
use std::ops::Range;

use weir_controller::record::PointerStart;
use weir_private::topic_restore::Offsets;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use weir_protocol::ordered::Ordered;

use crate::backup::coverage::withholds_tail;
use crate::backup::head::{Head, Saved};
use crate::backup::lost::output::covering;

/// A topic in a backup.
#[derive(Clone, Debug)]
pub(super) struct Held {
    pub(super) topic_id: TopicId,
    /// Its partitions, without the records that were hidden from clients.
    pub(super) partitions: Vec<Saved>,
    /// The offsets whose records the backup has. An empty range lies at the end of its partition.
    pub(super) offsets: BTreeMap<PartitionIndex, Range<Offset>>,
    /// The offsets at the ends of its partitions that the topic has kept out of the bucket.
    pub(super) withheld: Vec<Offsets>,
    /// Whether every partition is known to have had no record yet.
    pub(super) is_unwritten: bool,
}

impl Held {
    pub(super) fn of(head: &Head, name: &str) -> Option<Self> {
        let image = &head.image;
        let topic = image.topic_by_name(name)?;
        let saved = head.partitions.iter().filter(|saved| saved.topic_id == topic.id);
        let visible = |saved: &Saved| match image.undo().visible_start(topic.id, saved.partition) {
            Some(start) => from(saved.clone(), start.offset),
            None => saved.clone(),
        };
        let partitions: Vec<_> = saved.map(visible).collect();
        let offsets = partitions.iter().map(|saved| (saved.partition, offsets_of(saved))).into_map();
        let has_withheld = image.is_tiered(name) && withholds_tail(image, name);
        let withheld = partitions.iter().filter(|_| has_withheld).filter_map(withheld).collect();
        let is_unwritten = offsets.len() == topic.partition_count() && offsets.values().all(|it| it.end == Offset(0));
        Some(Self { topic_id: topic.id, partitions, offsets, withheld, is_unwritten })
    }

    pub(super) fn has_records(&self) -> bool {
        self.offsets.values().any(|offsets| !offsets.is_empty())
    }
}

/// A partition without its records before `start`.
fn from(mut saved: Saved, start: Offset) -> Saved {
    let offset = start.min(saved.end);
    saved.start = saved.start.max(offset);
    if let Some(pointer) = saved.pointer.as_mut().filter(|pointer| pointer.start.offset < offset) {
        pointer.start =
            PointerStart { offset, epoch: LeaderEpoch::NONE, oldest_ms: PointerStart::UNKNOWN_MS, ..pointer.start };
        if pointer.is_empty() {
            *pointer = covering(offset, offset, None);
        }
    }
    saved
}

fn offsets_of(saved: &Saved) -> Range<Offset> {
    match (saved.pointer.filter(|pointer| !pointer.is_empty()), saved.copy()) {
        (Some(pointer), None) => pointer.start.offset..pointer.end.offset,
        (None, None) => saved.end..saved.end,
        (Some(pointer), Some(_)) if pointer.end.offset >= saved.start => pointer.start.offset..saved.end,
        (_, Some(_)) => saved.start..saved.end,
    }
}

fn withheld(saved: &Saved) -> Option<Offsets> {
    let start = saved.pointer.map_or(Offset(0), |pointer| pointer.end.offset);
    (saved.copy().is_none() && start < saved.end).then(|| Offsets {
        partition: saved.partition.get(),
        start: start.get(),
        end: saved.end.get(),
    })
}
