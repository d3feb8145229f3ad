//! The sweep: the shell around [`is_settled`] and [`manifests_over`].
//!
//! Any broker may sweep, by an image of any age, and several at a time. So no rule rests on a clock, or on the choice of
//! one broker.

use weir_broker::durability::tiering::decide::{is_settled, manifests_over};
use weir_bucket::layout::{Folder, Walk};
use weir_controller::image::BucketImage;
use weir_protocol::bucket::ObjectId;

use super::settings::Settings;
use super::store::{Name, Store};
use crate::planted::Bug;

/// The stage of a broker's sweep.
pub(super) enum Sweep {
    /// It will judge by this image.
    Waits(Box<BucketImage>),
    /// It will delete these objects.
    Deletes(Vec<Name>),
}

/// The objects that no pointer of `image`, or of a later one, reaches.
pub(super) fn garbage(store: &Store, image: &BucketImage, settings: &Settings) -> Vec<Name> {
    let is_named = |object| image.pointers().any(|(_, it)| it.end.manifest.is_some_and(|at| at.object == object));
    let is_garbage = |&(folder, object): &Name| match folder {
        _ if !is_settled(image, object) && !settings.has(Bug::SweepUnsettled) => false,
        Folder::Manifests => !is_named(object),
        // Backups delete their own.
        Folder::Copies => false,
        // An object stays unless it is known to be garbage.
        Folder::Data => is_reached(store, image, object, settings) == Ok(false),
    };
    store.objects.keys().copied().filter(is_garbage).collect()
}

fn is_reached(store: &Store, image: &BucketImage, object: ObjectId, settings: &Settings) -> Result<bool, String> {
    for item in store.contents(object)? {
        for ((topic_id, _), at) in manifests_over(image, &item) {
            let mut walk = Walk::new(store.manifest(topic_id, at)?.entries);
            let mut is_on_path = false;
            store.next_part(&mut walk, |entry| {
                is_on_path |= entry.end >= item.end && entry.at.object == object;
                entry.end >= item.end
            })?;
            if is_on_path || settings.has(Bug::KeepFailedUploads) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
