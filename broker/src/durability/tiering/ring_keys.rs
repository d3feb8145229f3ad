//! Checks once in each upload interval that this broker opens every ring key in the bucket.
//!
//! A broker that lacks one cannot read what another broker uploads. It drops no local segment then, and `weir health`
//! says so. The check changes nothing in the bucket.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use weir_bucket::{BucketError, RingKeys};
use weir_private::troubles::{Facts, Severity, Trouble};

use super::Tiering;

const TROUBLE: &str = "bucket keys";
/// Longest delay before a check that has failed is repeated.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(5);

pub(super) async fn run(tiering: Arc<Tiering>) {
    let store = &tiering.store;
    let interval = tiering.settings.upload_interval;
    loop {
        let trouble = match store.ring_keys().await {
            Ok(RingKeys { unreadable: 0, .. }) => None,
            Ok(_) if !store.encrypts() => Some(without_master_key()),
            Ok(RingKeys { unreadable, total }) => {
                Some(unopened(&format!("{unreadable} of the bucket's {total} ring keys")))
            }
            // Uploads and reads report a store that fails.
            Err(BucketError::Store { .. }) => {
                sleep(interval.min(MAX_RETRY_DELAY)).await;
                continue;
            }
            Err(error) => Some(unopened(&format!("any ring key of the bucket ({error})"))),
        };
        store.set_opens_all_keys(trouble.is_none());
        let delay = if trouble.is_some() { interval.min(MAX_RETRY_DELAY) } else { interval };
        match trouble {
            Some(trouble) => tiering.node.troubles.raise(TROUBLE, trouble),
            None => tiering.node.troubles.clear(TROUBLE),
        }
        sleep(delay).await;
    }
}

fn unopened(keys: &str) -> Trouble {
    Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: format!("this broker's master keys do not open {keys}"),
        effect: "It cannot read the objects that are encrypted with them, and keeps its local segments.".to_owned(),
        next: "give every node the master keys of all nodes, with the same key first, and restart them one at a time; \
               discard no master key until then"
            .to_owned(),
    }
}

/// Only a note, because the rolling restart that switches encryption on waits for `weir health` after each node.
fn without_master_key() -> Trouble {
    Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: "the bucket has encryption keys, and this broker has no master key".to_owned(),
        effect: "It cannot read what brokers with the key upload, and keeps its local segments.".to_owned(),
        next: "give it the cluster's key, as in encryption.key.file, and restart it".to_owned(),
    }
}
