//! The trouble of a store that accepts uploads and rejects deletions. A successful upload does not end it.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use weir_bucket::BucketError;
use weir_private::troubles::{Facts, Severity, Trouble};

use crate::process::troubles::Troubles;

/// Age at which a failure is forgotten: another broker has taken over the deletions, or they are on hold.
const MAX_AGE: Duration = Duration::from_secs(3600);

/// The deletions of one store.
pub(super) struct FailedDeletions {
    troubles: Troubles,
    key: String,
    /// The time of the last deletion, if it has failed.
    last_failure: Mutex<Option<Instant>>,
}

impl FailedDeletions {
    pub(super) fn new(troubles: Troubles, store: &str) -> Self {
        Self { troubles, key: format!("{store}: deletions"), last_failure: Mutex::new(None) }
    }

    /// A failure that may pass by itself is reported only if the deletion before it has failed too.
    pub(super) fn on_failure(&self, error: &BucketError) {
        let mut last_failure = self.last_failure.lock();
        if last_failure.replace(Instant::now()).is_some() || !error.is_transient() {
            let trouble = Trouble {
                facts: Facts::default(),
                severity: Severity::Problem,
                what: format!("Objects cannot be deleted from the bucket: {error}"),
                effect: "Expired records and old backups stay there, and the bucket grows.".to_owned(),
                next: "run `weir bucket check` with this node's settings".to_owned(),
            };
            self.troubles.raise(&self.key, trouble);
        }
    }

    pub(super) fn clear(&self) {
        let mut last_failure = self.last_failure.lock();
        if last_failure.take().is_some() {
            self.troubles.clear(&self.key);
        }
    }

    pub(super) fn forget_old(&self) {
        let mut last_failure = self.last_failure.lock();
        if last_failure.take_if(|time| time.elapsed() >= MAX_AGE).is_some() {
            self.troubles.clear(&self.key);
        }
    }
}
