//! A broker's part in deletions that can be undone. The controller has the list of them (`controller/decide/undo`).
//!
//! | change | at once | when it is final |
//! |---|---|---|
//! | a topic is deleted | its folders get the suffix `-hidden`; its pointers and its groups' offsets stay | they are removed |
//! | a trim | the controller raises the start that clients see | the leader raises the stored start |
//! | a retention is shortened | the logs keep the former one, and their leaders trim by the new one | the logs get the new one |
//! | a topic becomes compacted | compaction waits | it begins |
//! | a lone broker's clock jumps | as with a shortened retention | the clock counts |
//!
//! A disk that fills removes hidden records by itself (`storage/manager/hidden.rs`).
//!
//! One task does the rest, after each change of the list and with each check of retention. It stores nothing, and any step that
//! fails is repeated by the next round.
//!
//! | file | owns |
//! |---|---|
//! | `agreement` | the comparison of the brokers' clocks, and of the retentions that they were started with |
//! | `starts` | trims: hiding records, and releasing them |
//! | `stored` | the records that an undo would find on each broker |

mod agreement;
mod starts;
mod stored;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, timeout};
use weir_config::key;
use weir_controller::decide::UndoRequest;
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_quorum::MetadataPublisher;
use weir_storage::manager::HiddenFolder;

use crate::broker::Broker;

pub(crate) use starts::{hide, new_start, remove_records};
pub use stored::{ask_all, stored};

/// The time until a round that has left work undone is repeated.
const RETRY: Duration = Duration::from_secs(1);

/// Does the rounds until it is dropped.
pub async fn run(broker: Arc<Broker>) {
    let wake = Arc::new(Notify::new());
    broker.controller().subscribe(Box::new(OnChanges(wake.clone())));
    agreement::watch(&broker.administration, wake.clone());
    let interval = Duration::from_millis(broker.settings().get(key!("log.retention.check.interval.ms")));
    let mut checked = Instant::now();
    let mut unreleased = starts::Unreleased::default();
    loop {
        let is_settled = agreement::settle(&broker).await;
        let image = broker.image();
        let now_ms = broker.administration.expiry_ms();
        let mut pause =
            if is_settled && broker.loaded.load(Ordering::Acquire) { interval } else { interval.min(RETRY) };
        let hold = image.deletion_hold(now_ms);
        remove_final(&broker, now_ms, hold.map(|hold| hold.since_ms));
        if hold.is_none() {
            if image.driving_broker() == Some(broker.id()) && !image.undo().due(now_ms).is_empty() {
                let _ = broker.administration.submit(UndoRequest::Expire(now_ms)).await;
            }
            if let Some(until_ms) = image.undo().changes().map(|change| change.until_ms).min() {
                pause =
                    pause.min(Duration::from_millis(until_ms.saturating_sub(now_ms).max(0).cast_unsigned()).max(RETRY));
            }
        }
        // An operator shortens a retention to make room, and hidden records are the first to go.
        let is_urgent = image.undo().changes().next().is_some() && broker.logs.has_crowded_directory();
        let interval = if is_urgent { interval.min(10 * RETRY) } else { interval };
        let is_due = checked.elapsed() >= interval;
        if is_due {
            // A replica may have moved here, or started over.
            unreleased = starts::Unreleased::default();
        }
        unreleased.release(&broker, &image).await;
        if is_due {
            checked = Instant::now();
            starts::hide_expired(&broker, &image).await;
        }
        let _ = timeout(pause.min(interval.saturating_sub(checked.elapsed())), wake.notified()).await;
    }
}

/// Removes the folders that no change can bring back. Metadata that have stepped back know no folder from before `held_since_ms`.
fn remove_final(broker: &Broker, now_ms: i64, held_since_ms: Option<i64>) {
    let undo_ms = broker.administration.undo_ms();
    broker.logs.remove_hidden(|folder: &HiddenFolder| {
        if held_since_ms.is_some_and(|since_ms| folder.since_ms < since_ms) {
            return false;
        }
        // The present metadata are at least as new as the folder.
        let image = broker.image();
        if folder.is_tail {
            return folder.since_ms.saturating_add(undo_ms) <= now_ms || !image.keeps_topic(folder.topic_id);
        }
        let is_back =
            image.partition(folder.topic_id, folder.partition).is_some_and(|it| it.replicas.contains(&broker.id()));
        !is_back && !image.undo().hides_topic(folder.topic_id)
    });
}

struct OnChanges(Arc<Notify>);

impl MetadataPublisher for OnChanges {
    fn on_delta(&self, delta: &MetadataDelta, _image: &Arc<MetadataImage>) {
        if !delta.undoable.is_empty() || !delta.brokers.is_empty() || delta.features_changed {
            self.0.notify_one();
        }
    }
}
