//! Retention on a replica's disk, and the shell around [`Expiry`] for the bucket.

use weir_broker::durability::tiering::decide::Expiry;
use weir_broker::partition::decide::tier::{gap, uploaded};
use weir_bucket::layout::Walk;
use weir_controller::decide::{PointerChange, PointerMove};
use weir_controller::record::PointerStart;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::log::Uploaded;

use super::replica::Replica;
use super::settings::Settings;
use super::store::Store;
use crate::plain_controller::INDEX;
use crate::planted::Bug;

/// Deletes the segments that a replica no longer needs. The rules: that makes no gap, and whatever the store does, the disk
/// then holds no more than `retention.bytes` and one segment, beside the records that a leader has the start raised past.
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
    let gap_before = pointer.and_then(|pointer| gap(&pointer, log.log_start_offset()));
    log.delete_expired_segments(now_ms).expect("the disk answers");
    log.delete_tiered_segments(&uploaded, now_ms).expect("the disk answers");
    let gap_after = pointer.and_then(|pointer| gap(&pointer, log.log_start_offset()));
    if gap_after != gap_before && replica.is_tiered() && !settings.has(Bug::DeleteBeforeUpload) {
        return Err(format!("retention has made the gap {gap_after:?}"));
    }

    let expired_end = log.expired_end(uploaded.newest_ms, now_ms).expect("the disk answers");
    let kept = expired_end.map_or_else(|| log.size_bytes(), |end| log.bytes_from(end).expect("the disk answers"));
    let most = u64::try_from(settings.retention_bytes).map(|bytes| bytes + u64::from(settings.segment_bytes));
    if log.high_watermark() == log.log_end_offset() && most.is_ok_and(|most| kept > most) {
        return Err(format!("{kept} bytes stay on disk, beyond retention.bytes"));
    }
    Ok(())
}

/// The move that raises the start of a leader's log, if something has expired.
pub(super) fn expire_parts(replica: &Replica, store: &Store, now_ms: i64) -> Option<PointerMove> {
    let (leader_epoch, log) = (replica.leads_in()?, &replica.log);
    let trim = |start| PointerMove {
        topic_id: replica.topic,
        partition: INDEX,
        leader_epoch,
        change: PointerChange::Trim(start),
    };
    let expired_end = log.expired_end(uploaded(replica.pointer.as_ref()).newest_ms, now_ms).expect("the disk answers");
    let is_later = |end: &Offset| replica.is_tiered() && replica.pointer.is_none_or(|it| it.start.offset < *end);
    if let Some(offset) = expired_end.filter(is_later) {
        let epoch = log.epoch_for_offset(offset).expect("the disk answers").unwrap_or(LeaderEpoch::NONE);
        return Some(trim(PointerStart { offset, epoch, bytes: 0, oldest_ms: PointerStart::UNKNOWN_MS }));
    }
    let pointer = replica.pointer?;
    let Settings { retention_ms, retention_bytes, .. } = replica.settings;
    let pending_bytes = if replica.settings.has(Bug::CountBytesTwice) {
        log.size_bytes()
    } else {
        log.bytes_from(pointer.end.offset).expect("the disk answers")
    };
    let expiry = Expiry::new(pointer, retention_ms, retention_bytes, pending_bytes, now_ms);
    let start = if gap(&pointer, log.log_start_offset()).is_some() {
        // These metadata never go back in time, so the gap is from before the topic was tiered.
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
    (start != pointer.start).then(|| trim(start))
}
