//! The copies that the next backup may name again, and its number. Pure.

use ahash::{AHashMap, AHashSet};
use weir_broker::partition::PartitionKey;
use weir_controller::image::MetadataImage;
use weir_controller::record::BackupsRecord;
use weir_protocol::bucket::ObjectId;

use super::head::{Copied, Head, HeadName, Saved};

pub(super) type Copies = AHashMap<PartitionKey, Vec<Copied>>;

/// The copies of the newest backup, or of failed attempts since.
#[derive(Default)]
pub(super) struct Reusable {
    pub(super) copies: Copies,
    /// The generation of the logs that they are of.
    generation: u64,
}

impl Reusable {
    /// The copies of the newest head; none if it is lost.
    pub(super) fn of(name: HeadName, head: Option<&Head>) -> Self {
        let mut reusable = Self { copies: Copies::new(), generation: name.generation };
        reusable.on_copied(head.map_or(&[], |head| &head.partitions));
        reusable
    }

    /// Forgets the logs that lack an object. `sizes` has the objects of copies at the start of an attempt in `generation`.
    pub(super) fn on_listing(&mut self, generation: u64, sizes: &AHashMap<ObjectId, u64>) {
        // The logs of another generation are not these, and a restore may have fallen back behind its newest head.
        if std::mem::replace(&mut self.generation, generation) != generation {
            self.copies.clear();
        }
        self.copies.retain(|_, copies| copies.iter().all(|copy| sizes.contains_key(&copy.at.object)));
    }

    /// Notes the copies that brokers have stored, even if the attempt fails.
    pub(super) fn on_copied(&mut self, partitions: &[Saved]) {
        for saved in partitions {
            if saved.copies.is_empty() {
                self.copies.remove(&saved.key());
            } else {
                self.copies.insert(saved.key(), saved.copies.clone());
            }
        }
    }

    /// Drops the `partitions` that the image of the cut lacks, and forgets the copies of all but the rest.
    pub(super) fn on_cut(&mut self, partitions: &mut Vec<Saved>, image: &MetadataImage) {
        partitions.retain(|saved| image.partition(saved.topic_id, saved.partition).is_some());
        let saved: AHashSet<_> = partitions.iter().map(Saved::key).collect();
        self.copies.retain(|key, _| saved.contains(key));
    }
}

/// A number above that of every head and every announced backup.
pub(super) fn next_number(heads: &[HeadName], known: &BackupsRecord) -> u32 {
    let announced = known.announced.iter().chain(&known.seen).map(|id| id.number);
    heads.iter().map(|head| head.number).chain(announced).max().map_or(1, |last| last.saturating_add(1))
}
