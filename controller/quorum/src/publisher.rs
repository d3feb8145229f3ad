//! Publishers, which are called for each change of the metadata, and when the controller fails.
//!
//! Owns the image that readers load, the list of publishers, and the failure that ended the controller, if one did.
//! Invariants: each change goes to all publishers, in the order in which they subscribed, before the next change goes
//! to any. Readers can load the new image before the first publisher is called. A submission is answered after the last
//! publisher was called. Kafka: `MetadataPublisher`, `MetadataLoader`.

use std::fmt;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_protocol::ids::Offset;

use super::failure::ControllerFailure;

/// A part of the process that acts on changes of the metadata.
pub trait MetadataPublisher: Send {
    /// Called for each change, on the controller's thread. The first call passes the whole image and runs on the thread
    /// that subscribes. Must not block on the disk or on a submission to the controller.
    fn on_delta(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>);

    /// Called at most once, when the controller has stopped because of a failure, on the thread that notices it. No
    /// delta follows.
    fn on_failure(&self, failure: &Arc<ControllerFailure>) {
        let _ = failure;
    }
}

/// State that the controller shares with the rest of the process.
pub(crate) struct Publication {
    image: ArcSwap<MetadataImage>,
    /// Offset of the last image that all publishers were called with.
    published: AtomicI64,
    publishers: Mutex<Vec<Box<dyn MetadataPublisher>>>,
    failure: OnceLock<Arc<ControllerFailure>>,
}

impl Publication {
    pub(crate) fn new(image: MetadataImage) -> Self {
        let published = AtomicI64::new(offset_of(&image).get());
        Self { image: ArcSwap::from_pointee(image), published, publishers: Mutex::default(), failure: OnceLock::new() }
    }

    pub(crate) fn image(&self) -> Arc<MetadataImage> {
        self.image.load_full()
    }

    /// Whether all publishers were called for the changes up to `offset`.
    pub(crate) fn has_published(&self, offset: Offset) -> bool {
        offset.get() <= self.published.load(Ordering::Acquire)
    }

    pub(crate) fn failure(&self) -> Option<&Arc<ControllerFailure>> {
        self.failure.get()
    }

    /// Passes the current image to `publisher`, then adds it to the list. No change can slip in between.
    pub(crate) fn subscribe(&self, publisher: Box<dyn MetadataPublisher>) {
        let mut publishers = self.publishers.lock();
        let image = self.image();
        publisher.on_delta(&MetadataDelta::between(&MetadataImage::default(), &image), &image);
        if let Some(failure) = self.failure() {
            publisher.on_failure(failure);
        }
        publishers.push(publisher);
    }

    /// Makes `image` the one that readers load, then calls every publisher with the change.
    pub(crate) fn publish(&self, delta: &MetadataDelta, image: MetadataImage) {
        let publishers = self.publishers.lock();
        let image = Arc::new(image);
        self.image.store(Arc::clone(&image));
        for publisher in publishers.iter() {
            publisher.on_delta(delta, &image);
        }
        self.published.store(offset_of(&image).get(), Ordering::Release);
    }

    /// Records why the controller stopped and tells every publisher; only the first failure counts.
    pub(crate) fn fail(&self, failure: ControllerFailure) {
        let publishers = self.publishers.lock();
        if self.failure.set(Arc::new(failure)).is_err() {
            return;
        }
        let Some(failure) = self.failure() else { return };
        tracing::error!(%failure, "the controller stopped");
        for publisher in publishers.iter() {
            publisher.on_failure(failure);
        }
    }
}

fn offset_of(image: &MetadataImage) -> Offset {
    image.applied().map_or(Offset::NONE, |applied| applied.offset)
}

impl fmt::Debug for Publication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Publication").field("publishers", &self.publishers.lock().len()).finish_non_exhaustive()
    }
}
