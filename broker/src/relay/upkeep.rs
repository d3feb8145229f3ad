//! The relay's periodic work: probes of a failed store, the deletion of objects, and the release of memory.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::sleep;
use weir_bucket::{BucketError, Listed};
use weir_config::key;

use super::Relay;
use super::decide::Sweep;
use super::pieces::Section;

const PROBE: &[u8] = b"probe";
/// The longest interval of the sweep.
const MAX_SWEEP_INTERVAL_MS: i64 = 60_000;
/// Objects in one deletion. A deletion that fails does not stop the next.
const OBJECTS_PER_DELETION: usize = 500;
/// Empty listings in a row after which the sweep of an unused relay rests. An upload may end after its timeout.
const LISTINGS_BEFORE_REST: u32 = 3;
const EXPIRY_INTERVAL: Duration = Duration::from_secs(1);

/// Writes and reads an object while the breaker is tripped.
pub(super) async fn probe(relay: Arc<Relay>) {
    loop {
        let deadline = relay.breaker.lock().next_deadline();
        if deadline.is_none() {
            relay.tripped.notified().await;
            continue;
        }
        relay.until(deadline).await;
        let round_trip = async {
            let object = relay.put(vec![Bytes::from_static(PROBE)]).await?;
            relay.get(Section { object, start: 0, length: PROBE.len() as u32 }).await
        };
        let has_succeeded = relay.parts.tiering.store.is_own() && round_trip.await.is_some();
        relay.breaker.lock().on_probe(relay.now_ms(), has_succeeded);
        if has_succeeded {
            tracing::info!("relayed records travel through the bucket again");
        }
    }
}

/// Deletes the old objects of all brokers. Every broker does, so that no single one can stop it.
pub(super) async fn sweep(relay: Arc<Relay>) {
    let interval_ms = relay.parts.node.settings.number(key!("bucket.sweep.interval.ms")).min(MAX_SWEEP_INTERVAL_MS);
    let interval = Duration::from_millis(interval_ms.max(4 * relay.patience_ms()) as u64);
    let mut sweep = Sweep::default();
    let mut empty_listings = 0;
    loop {
        sleep(interval).await;
        if relay.has_uploaded.swap(false, Ordering::Relaxed) || relay.parts.node.image().has_relayed_topic() {
            empty_listings = 0;
        }
        if empty_listings < LISTINGS_BEFORE_REST && relay.parts.tiering.store.is_own() {
            let outcome = delete_old(&relay, &mut sweep).await;
            empty_listings = if matches!(outcome, Ok(0)) { empty_listings + 1 } else { 0 };
            *relay.report.sweep_failure.lock() = outcome.err().map(|error| error.to_string());
        }
    }
}

/// Returns the number of listed objects.
async fn delete_old(relay: &Relay, sweep: &mut Sweep) -> Result<usize, BucketError> {
    let figures = &relay.parts.tiering.figures;
    let id_of = |object: Listed| u128::from_str_radix(object.name.rsplit('/').next()?, 16).ok();
    let listed = relay.parts.bucket.list_as(&relay.folder(), id_of).await;
    figures.lists.count(listed.is_ok().then_some(0));
    let listed = listed?;
    let count = listed.len();
    let mut outcome = Ok(());
    for objects in sweep.on_listing(listed).chunks(OBJECTS_PER_DELETION) {
        let names: Vec<_> = objects.iter().map(|object| relay.name(*object)).collect();
        let deleted = relay.parts.bucket.delete(&names).await;
        figures.deletes.count(deleted.is_ok().then_some(0));
        outcome = outcome.and(deleted);
    }
    outcome.map(|()| count)
}

/// Drops sections and ledgers that no replica in sync can still need.
pub(super) async fn expire(relay: Arc<Relay>) {
    loop {
        sleep(EXPIRY_INTERVAL).await;
        let before_ms = relay.now_ms() - 2 * relay.patience_ms();
        relay.cache.lock().expire(before_ms);
        relay.leaderships.expire(before_ms);
        relay.parts.local.recent_markers.expire();
        if relay.report.recent_bytes(relay.now_ms()).all == 0 {
            relay.parts.bucket.buffers().release();
        }
    }
}
