//! Finds the parts and pages of a data object that the pointers of one image reach.

use std::cmp::Reverse;

use ahash::AHashSet;
use weir_bucket::BucketError;
use weir_bucket::layout::{Contained, Entry, Folder, HEADER_BYTES, contents_range, decode_contents};
use weir_config::in_metadata::topic_config;
use weir_controller::image::BucketImage;
use weir_protocol::bucket::ObjectId;
use weir_protocol::ids::Offset;

use crate::durability::tiering::decide::{manifest_over, manifests_over};
use crate::durability::tiering::loader::Asker;
use crate::durability::tiering::{Tiering, copy_key, is_of_object};
use crate::partition::PartitionKey;

/// An object with no more live bytes is cheap to rewrite.
const SMALL_OBJECT_BYTES: u32 = 1 << 20;

/// A part or a page that keeps its object, by its log and its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::durability::tiering) struct Witness {
    pub(super) key: PartitionKey,
    pub(super) end: Offset,
}

impl Witness {
    /// Whether its offsets have not expired in `image`. A rewrite may have moved them to another object all the same.
    pub(super) fn lasts(self, image: &BucketImage) -> bool {
        manifest_over(image, self.key.0, self.key.1, self.end).is_some()
    }
}

/// A part or a page that a log has.
#[derive(Clone, Copy, Debug)]
pub(in crate::durability::tiering) struct Reached {
    pub(in crate::durability::tiering) key: PartitionKey,
    pub(in crate::durability::tiering) entry: Entry,
    /// The part itself, or the last part below the page.
    pub(in crate::durability::tiering) last_part: Entry,
}

/// The use that an image makes of an object.
#[derive(Debug, Default)]
pub(in crate::durability::tiering) struct Survey {
    /// The largest part or page that is reached, or may be. `None` if the object is known to be unreached.
    pub(super) witness: Option<Witness>,
    /// The parts that were looked up and found.
    pub(in crate::durability::tiering) reached: Vec<Reached>,
    pub(super) live_bytes: u32,
    pub(super) dead_bytes: u32,
    /// Whether it holds records of a topic that was deleted, or is no longer tiered.
    pub(super) holds_deleted: bool,
    /// Whether it is rewritten for records that a backup's copy no longer has: they are of a compacted topic, or it is small.
    pub(super) holds_dead_copy: bool,
    /// Whether some parts count as live only because they have not expired.
    pub(super) is_estimate: bool,
}

/// The table of contents of an object, the largest part first.
pub(in crate::durability::tiering) async fn contents(
    tiering: &Tiering,
    object: ObjectId,
) -> Result<Vec<Contained>, BucketError> {
    let store = &tiering.store;
    let name = store.name(Folder::Data, object);
    let header = store.get_range(&name, 0..u64::from(HEADER_BYTES)).await?;
    let range = contents_range(&header).map_err(|error| error.in_object(name.clone()))?;
    let mut contents = decode_contents(&store.get_range(&name, range).await?).map_err(|error| error.in_object(name))?;
    contents.sort_by_key(|it| Reverse(it.length));
    Ok(contents)
}

/// Looks up `contents` in the manifests of `image`: all of them if `is_thorough`, and otherwise until one is reached.
pub(in crate::durability::tiering) async fn survey(
    tiering: &Tiering,
    image: &BucketImage,
    object: ObjectId,
    contents: &[Contained],
    is_thorough: bool,
) -> Result<Survey, BucketError> {
    let loader = &tiering.upkeep;
    let mut survey = Survey::default();
    let mut dead_copies = AHashSet::new();
    for item in contents {
        let mut is_live = false;
        for (key, at) in manifests_over(image, item) {
            if survey.witness.is_some() && !is_thorough {
                is_live = true;
                survey.is_estimate = true;
                continue;
            }
            let witness = Witness { key, end: item.end };
            let path = loader.until_loaded(|| loader.path(&loader.manifest(key, at, Asker::TASK)?.entries, item.end));
            match path.await {
                // The manifest has lost track of these offsets, and this object may be their only copy.
                Ok(path) if item.level == 0 && path.last().is_some_and(Entry::is_placeholder) => {
                    is_live = true;
                    survey.witness.get_or_insert(witness);
                }
                Ok(path) => {
                    let mut in_object = path.iter().filter(|entry| entry.at.object == object).peekable();
                    survey.witness = survey.witness.or(in_object.peek().map(|_| witness));
                    if let Some(&entry) = in_object.find(|entry| entry.at.position == item.position) {
                        is_live = true;
                        survey.reached.push(Reached { key, entry, last_part: path[path.len() - 1] });
                    }
                }
                // A manifest or a page that cannot be read may name it.
                Err(error) if is_of_object(&error) => {
                    tracing::debug!(%object, %error, "a part counts as needed");
                    is_live = true;
                    survey.is_estimate = true;
                    survey.witness.get_or_insert(witness);
                }
                Err(error) => return Err(error),
            }
        }
        let sum = if is_live { &mut survey.live_bytes } else { &mut survey.dead_bytes };
        *sum = sum.saturating_add(item.length);
        if !is_live && item.level == 0 {
            survey.holds_deleted |= image.pointer(item.topic_id, item.partition).is_none();
            let key = (item.topic_id, item.partition);
            dead_copies.extend(tiering.copy(key).map(|_| copy_key(key).0));
        }
    }
    let node = &tiering.node;
    let now = node.image();
    survey.holds_dead_copy = dead_copies.into_iter().filter_map(|topic_id| now.topic(topic_id)).any(|topic| {
        survey.live_bytes <= SMALL_OBJECT_BYTES
            || topic_config(node.id(), &node.settings, &now, &topic.name).log.cleanup.compact
    });
    Ok(survey)
}
