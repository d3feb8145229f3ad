//! Whether a follower may continue a log that it found on disk.
//!
//! Tombstones and markers stay until every replica has cleaned beyond them (`cleaned.rs`). That protects the log that a
//! replica had then, but not an older one, such as a restored backup or the log of a replica that was taken away and given
//! back. Continued, such a log would keep deleted keys and open transactions for ever.
//!
//! A start is in doubt unless the last process stopped cleanly or was only killed, and the directories are those that it
//! left. The follower then looks at the records that it gets, until it is in sync. If the leader sends every offset that the
//! log lacks, no tombstone or marker is missing. If an offset is missing, the follower copies the partition anew. A power cut
//! looks like a restored snapshot, so it may cause a needless copy.

use weir_protocol::ids::Offset;
use weir_protocol::records::batches;

/// Whether compaction has removed a record from the batches that answer a fetch at `fetch_offset`.
pub fn has_gap(fetch_offset: Offset, records: &[u8]) -> bool {
    let mut expected = fetch_offset.get();
    // The last batch may be cut off.
    batches(records).map_while(Result::ok).any(|(header, _)| {
        let is_whole = header.records_count > header.last_offset_delta;
        let skips = header.base_offset > std::mem::replace(&mut expected, header.next_offset());
        skips || !is_whole
    })
}

#[cfg(test)]
mod tests {
    use weir_protocol::compression::Codec;
    use weir_protocol::records::BatchBuilder;

    use super::*;

    /// A batch that spans the offsets `first..=last`, of which `count` have a record by its header.
    fn batch(first: i64, last: i64, count: i32) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Codec::None);
        (first..=last).for_each(|_| builder.append(1, None, Some(b"value"), &[]).unwrap());
        let mut batch = builder.build().unwrap().to_vec();
        batch[..8].copy_from_slice(&first.to_be_bytes());
        batch[57..61].copy_from_slice(&count.to_be_bytes());
        batch
    }

    #[test]
    fn only_a_missing_offset_is_a_gap() {
        let has_gap = |batches: &[Vec<u8>]| has_gap(Offset(5), &batches.concat());
        assert!(!has_gap(&[]));
        assert!(!has_gap(&[batch(5, 7, 3), batch(8, 8, 1), batch(9, 9, 1)[..30].to_vec()]));
        assert!(has_gap(&[batch(6, 7, 2)]), "before the first batch");
        assert!(has_gap(&[batch(5, 7, 3), batch(9, 9, 1)]), "between two");
        assert!(has_gap(&[batch(5, 7, 2)]), "within one");
        assert!(has_gap(&[batch(5, 5, 0)]), "an empty one");
    }
}
