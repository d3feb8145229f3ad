//! The start of a partition as clients see it, which is above the stored one while a deletion can be undone.

use std::sync::OnceLock;

use parking_lot::Mutex;
use weir_controller::image::MetadataImage;
use weir_protocol::ids::Offset;
use weir_storage::log::{Hidden, Log};

use super::{Partition, PartitionError};

/// The records that the metadata hide, for a log that is opened later. Empty for a partition that has never hidden any.
#[derive(Debug, Default)]
pub(super) struct Hiding(OnceLock<Box<Mutex<Option<Hidden>>>>);

impl Partition {
    /// The first offset of the whole log that clients can read.
    #[inline]
    pub fn visible_start(&self, log: &Log) -> Offset {
        self.log_start(log.log_start_offset()).max(log.hidden_end())
    }

    /// The first offset of the whole log, hidden or not. A follower that starts over begins there, so that an undo finds all replicas whole.
    pub(crate) fn stored_start(&self) -> Result<Offset, PartitionError> {
        Ok(self.log_start(self.log()?.log_start_offset()))
    }

    /// Hides the records that `image` hides.
    pub(super) fn follow_visible_start(&self, image: &MetadataImage) {
        let (topic_id, index) = self.key();
        let hidden = image.undo().visible_start(topic_id, index).map(|start| {
            let steps = image.undo().of_topic(topic_id).filter_map(|it| Some((it.hidden_in(index)?.end, it.at_ms)));
            Hidden { end: start.offset, epoch: start.epoch, steps: steps.collect() }
        });
        if hidden.is_none() && self.hiding.0.get().is_none() {
            return;
        }
        *self.hiding.0.get_or_init(Box::default).lock() = hidden;
        if let Some(log) = self.opened_log() {
            self.hide_in(&log);
            self.local.logs.on_hidden(&log);
        }
    }

    /// Passes them on to a log. A new log gets them before it is served, and again afterwards, for a change in between.
    pub(super) fn hide_in(&self, log: &Log) {
        if let Some(hidden) = self.hiding.0.get() {
            let hidden = hidden.lock();
            log.set_hidden(hidden.clone());
        }
    }
}
