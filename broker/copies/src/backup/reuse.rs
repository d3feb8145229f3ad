//! The copies that the next backup continues, and its number. Pure.

use ahash::AHashMap;
use weir_broker::durability::tiering::{Pointers, copy_key};
use weir_broker::partition::PartitionKey;
use weir_controller::image::MetadataImage;
use weir_controller::record::BackupsRecord;

use super::bare::BareCopy;
use super::head::{HeadName, LogCopy, Saved};
use super::lost::output::covering;

/// The partitions of the newest backup, or of failed attempts since.
#[derive(Default)]
pub(super) struct Reusable {
    saved: AHashMap<PartitionKey, Saved>,
}

impl Reusable {
    /// Notes the copies that brokers have stored, even if the attempt fails.
    pub(super) fn on_copied(&mut self, partitions: &[Saved]) {
        self.saved.extend(partitions.iter().map(|saved| (saved.key(), saved.clone())));
    }

    /// Drops the `partitions` that the image of the cut lacks, and forgets the copies of all but the rest.
    pub(super) fn on_cut(&mut self, partitions: &mut Vec<Saved>, image: &MetadataImage) {
        partitions.retain(|saved| image.partition(saved.topic_id, saved.partition).is_some());
        self.saved.clear();
        self.on_copied(partitions);
    }

    /// Has the next backup copy a partition anew.
    pub(super) fn forget(&mut self, key: PartitionKey) {
        self.saved.remove(&key);
    }

    /// The pointers of the copies. A partition without a copy has an empty one, which tells the sweep that it still exists.
    pub(super) fn pointers(&self) -> Pointers {
        let pointer =
            |it: &Saved| it.copied.as_ref().map_or_else(|| covering(it.end, it.end, None), |copy| copy.pointer);
        self.saved.iter().map(|(key, saved)| (copy_key(*key), pointer(saved))).collect()
    }

    /// Takes the [pointers](Self::pointers) back, after the rewriting of objects may have changed them.
    pub(super) fn on_rewritten(&mut self, pointers: &Pointers) {
        for (key, saved) in &mut self.saved {
            if let Some((copy, pointer)) = saved.copied.as_mut().zip(pointers.get(&copy_key(*key))) {
                copy.pointer = *pointer;
            }
        }
    }

    pub(super) fn copy(&self, key: PartitionKey) -> Option<LogCopy> {
        self.saved.get(&key)?.copied.clone()
    }

    pub(super) fn bare(&self, key: PartitionKey) -> Option<Vec<BareCopy>> {
        self.saved.get(&key).map(|saved| saved.bare.clone()).filter(|bare| !bare.is_empty())
    }
}

/// A number above that of every head and every announced backup.
pub(super) fn next_number(heads: &[HeadName], known: &BackupsRecord) -> u32 {
    let announced = known.announced.iter().chain(&known.seen).map(|id| id.number);
    heads.iter().map(|head| head.number).chain(announced).max().map_or(1, |last| last.saturating_add(1))
}
