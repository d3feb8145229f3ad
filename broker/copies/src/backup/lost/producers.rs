//! The snapshot of the producers for a manifest that was rebuilt. A replica that starts from the bucket needs it to know a
//! repeated batch.

use bytes::Bytes;
use weir_bucket::BucketError;
use weir_protocol::ids::LeaderEpoch;
use weir_storage::log::producers_after;
use weir_storage::producer_state::decode_snapshot;

use super::loss::Piece;
use super::objects::{Objects, unless_lost};

/// Parts that are older than the last one by more than this are not read. Producers repeat a batch for two minutes by default.
const MAX_AGE_MS: i64 = 15 * 60_000;

/// No further part is read once so much is.
const MAX_BYTES: u64 = 256 << 20;

/// The producers of the last parts among `pieces`. Any loss or hole may have held markers, so none before one counts.
pub(crate) async fn producers_at_end(
    objects: &Objects<'_>,
    pieces: &[Piece],
    first_own_epoch: LeaderEpoch,
) -> Result<Bytes, BucketError> {
    let sound = pieces.iter().rposition(|piece| piece.loss().is_some()).map_or(0, |lost| lost + 1);
    let mut earlier: Vec<_> = pieces[sound..].iter().map(Piece::to_entry).collect();
    let oldest_ms = earlier.last().map_or(0, |last| last.newest_ms.saturating_sub(MAX_AGE_MS));
    let mut parts = Vec::new();
    let mut bytes = 0;
    while let Some(entry) = earlier.pop().filter(|it| it.newest_ms >= oldest_ms && bytes < MAX_BYTES) {
        if entry.level > 0 {
            let Ok(entries) = unless_lost(objects.page(&entry).await)? else { break };
            earlier.extend(entries);
        } else if entry.is_hole() || entry.is_flagged() {
            break;
        } else {
            bytes += entry.bytes;
            parts.push(entry);
        }
    }
    let mut snapshot = Bytes::new();
    for entry in parts.iter().rev() {
        let before = decode_snapshot(&snapshot).unwrap_or_default();
        let part = unless_lost(objects.part(entry).await)?.ok();
        snapshot = part
            .and_then(|it| producers_after(before, it.batches(), first_own_epoch, |_| true).ok())
            .unwrap_or_default();
    }
    Ok(snapshot)
}
