//! Internal topics that this broker has failed to create, for `weir health`.
//!
//! Clients only hear that their coordinator is not available, and retry for ever. Each retry renews the failure, so one
//! that is not renewed, or that happened with other brokers in service, is no longer reported. Only the broker's own
//! topics are noted, which bounds the size.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use weir_controller::decide::ApiError;
use weir_controller::image::MetadataImage;
use weir_coordinator::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use weir_private::troubles::{Facts, Severity, Trouble};

use super::administration::Administration;

/// Time for which a failure is reported.
const REPORTED_FOR: Duration = Duration::from_secs(60);

/// The last failure of each topic.
#[derive(Debug)]
pub struct UncreatedTopics(Arc<Mutex<BTreeMap<Arc<str>, Failure>>>);

#[derive(Debug)]
struct Failure {
    at: Instant,
    cause: String,
    brokers_in_service: usize,
}

impl UncreatedTopics {
    /// An empty list, which is part of the troubles of `node` from now on.
    pub fn new(node: &Administration) -> Self {
        let this = Self(Arc::default());
        let failures = Arc::clone(&this.0);
        let controller = Arc::downgrade(&node.controller);
        node.troubles.watch_all(move || {
            let Some(image) = controller.upgrade().map(|controller| controller.image()) else { return Vec::new() };
            let mut failures = failures.lock();
            failures.retain(|topic, failure| failure.lasts(topic, &image));
            failures.iter().map(|(topic, failure)| failure.trouble(topic)).collect()
        });
        this
    }

    /// Notes that the controller has rejected `topic`. Returns whether the cause is a new one.
    pub(crate) fn note(&self, image: &MetadataImage, topic: &Arc<str>, error: &ApiError) -> bool {
        let cause = error.to_string();
        let failure = Failure { at: Instant::now(), cause: cause.clone(), brokers_in_service: in_service(image) };
        self.0.lock().insert(Arc::clone(topic), failure).is_none_or(|before| before.cause != cause)
    }
}

impl Failure {
    fn lasts(&self, topic: &str, image: &MetadataImage) -> bool {
        image.topic_by_name(topic).is_none()
            && in_service(image) == self.brokers_in_service
            && self.at.elapsed() < REPORTED_FOR
    }

    fn trouble(&self, topic: &str) -> Trouble {
        let (effect, settings) = if topic == CONSUMER_OFFSETS.name {
            ("Consumer groups and queues have no coordinator.", "the settings offsets.topic.*")
        } else if topic == TRANSACTION_STATE.name {
            ("Transactions have no coordinator.", "the settings transaction.state.log.*")
        } else {
            ("Its records are not written.", "the defaults of new topics")
        };
        Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!("internal topic {topic} cannot be created: {}", self.cause.trim_end_matches('.')),
            effect: effect.to_owned(),
            next: format!("check {settings}, and that enough brokers accept replicas"),
        }
    }
}

fn in_service(image: &MetadataImage) -> usize {
    image.brokers().filter(|broker| broker.is_active()).count()
}
