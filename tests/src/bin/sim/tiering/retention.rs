//! Retention on a replica's disk, and the shell around [`Expiry`] for the bucket.

use weir_broker::partition::decide::tier::{gap, uploaded};
use weir_broker::tiering::decide::Expiry;
use weir_bucket::layout::Walk;
use weir_controller::decide::{PointerChange, PointerMove};
use weir_controller::record::PointerStart;
use weir_protocol::ids::LeaderEpoch;
use weir_storage::log::Uploaded;

use super::replica::Replica;
use super::settings::Settings;
use super::store::Store;
use crate::plain_controller::INDEX;
use crate::planted::Bug;

/// Deletes the segments that a replica no longer needs. The rule: whatever the store does, the disk then holds no more
/// than `retention.bytes` and one segment.
pub(super) fn delete_segments(replica: &Replica, now_ms: i64) -> Result<(), String> {
    let Replica { log, pointer, settings, awaits_start: false, .. } = replica else { return Ok(()) };
    if let Some(pointer) = pointer {
        // It fails for a replica that has not come that far yet.
        let _ = log.advance_log_start_offset(pointer.start.offset);
    }
    let mut uploaded = uploaded(pointer.as_ref());
    if settings.has(Bug::DeleteBeforeUpload) {
        uploaded = Uploaded { end: log.high_watermark(), end_epoch: LeaderEpoch::NONE, ..uploaded };
    }
    log.delete_expired_segments(now_ms).expect("the disk answers");
    log.delete_tiered_segments(&uploaded, now_ms).expect("the disk answers");

    let most = u64::try_from(settings.retention_bytes).map(|bytes| bytes + u64::from(settings.segment_bytes));
    if log.high_watermark() == log.log_end_offset() && most.is_ok_and(|most| log.size_bytes() > most) {
        return Err(format!("{} bytes stay on disk, beyond retention.bytes", log.size_bytes()));
    }
    Ok(())
}

/// The move that raises the start of a leader's log, if something has expired.
pub(super) fn expire_parts(replica: &Replica, store: &Store, now_ms: i64) -> Option<PointerMove> {
    let (leader_epoch, pointer, log) = (replica.leads_in()?, replica.pointer?, &replica.log);
    let Settings { retention_ms, retention_bytes, .. } = replica.settings;
    let pending_bytes = if replica.settings.has(Bug::CountBytesTwice) {
        log.size_bytes()
    } else {
        log.bytes_from(pointer.end.offset).expect("the disk answers")
    };
    let expiry = Expiry::new(pointer, retention_ms, retention_bytes, pending_bytes, now_ms);
    let start = if gap(&pointer, log.log_start_offset()).is_some() {
        // These metadata never go back in time, so retention has made every gap.
        PointerStart { offset: log.log_start_offset(), ..expiry.start(None) }
    } else if !expiry.is_due() {
        return None;
    } else if expiry.takes_all() {
        expiry.start(None)
    } else {
        let manifest = store.manifest(replica.topic, pointer.end.manifest.filter(|_| !store.is_away)?).ok()?;
        let mut expiry = expiry.over(&manifest);
        let first = store.next_part(&mut Walk::new(manifest.entries), |entry| expiry.keeps(entry)).ok()?;
        expiry.start(first.as_ref())
    };
    let change = PointerChange::Trim(start);
    (start != pointer.start).then_some(PointerMove { topic_id: replica.topic, partition: INDEX, leader_epoch, change })
}
