//! Appends the records of a replica that catches up in slices, as if each slice were the answer to a fetch of its own.

use weir_os::budget::{self, SLICE_BYTES};
use weir_protocol::ids::Offset;
use weir_protocol::records::batch::split_first;

use crate::partition::{Fetched, FollowError, FollowerAppend};

/// Calls `append` at least once, and gives way between calls. Ends at a slice that is not appended as a whole.
pub(super) fn append_in_slices(
    mut fetched: Fetched,
    mut records: &[u8],
    mut append: impl FnMut(Fetched, &[u8]) -> Result<FollowerAppend, FollowError>,
) -> Result<FollowerAppend, FollowError> {
    let mut all = FollowerAppend { bytes: 0, flush_to: None };
    loop {
        let end = end_of_slice(records);
        let (slice, rest) = records.split_at(end.map_or(records.len(), |(bytes, _)| bytes));
        let appended = append(fetched, slice)?;
        all.bytes += appended.bytes;
        all.flush_to = appended.flush_to.or(all.flush_to);
        let Some((_, next_offset)) = end.filter(|_| appended.bytes == slice.len() as u64) else { return Ok(all) };
        fetched.fetch_offset = next_offset;
        records = rest;
        budget::give_way();
    }
}

/// The size of the first slice and the offset after it; `None` if no whole batch follows it.
fn end_of_slice(records: &[u8]) -> Option<(usize, Offset)> {
    let (mut last, _, mut rest) = split_first(records).ok()?;
    loop {
        let (header, _, later) = split_first(rest).ok()?;
        if records.len() - later.len() > SLICE_BYTES {
            return Some((records.len() - rest.len(), Offset(last.next_offset())));
        }
        last = header;
        rest = later;
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::compression::Codec;
    use weir_protocol::ids::LeaderEpoch;
    use weir_protocol::records::BatchBuilder;

    use super::*;

    fn batch(offset: i64, value_bytes: usize) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Codec::None).base_offset(offset);
        builder.append(0, None, Some(&vec![0; value_bytes]), &[]).unwrap();
        builder.build().unwrap().to_vec()
    }

    /// The fetch offset and the size of each slice, if the log accepts `max_bytes` of each.
    fn slices(records: &[u8], max_bytes: usize) -> Vec<(i64, usize)> {
        let mut slices = Vec::new();
        let fetched = Fetched { leader_epoch: LeaderEpoch(0), fetch_offset: Offset(0) };
        let all = append_in_slices(fetched, records, |fetched, slice| {
            slices.push((fetched.fetch_offset.get(), slice.len()));
            let flush_to = (slices.len() == 1).then_some(Offset(1));
            Ok(FollowerAppend { bytes: slice.len().min(max_bytes) as u64, flush_to })
        });
        assert_eq!(all.unwrap().flush_to, Some(Offset(1)), "a later slice cancels no flush");
        slices
    }

    #[test]
    fn each_slice_continues_the_last_and_none_follows_one_that_was_rejected() {
        let batches = [batch(0, 1), batch(3, 1), batch(7, SLICE_BYTES), batch(8, 1), batch(9, 1)];
        let [small, _, large, ..] = batches.each_ref().map(Vec::len);
        let records = batches.concat();
        let cut_off = &records[..records.len() - 1];
        assert_eq!(slices(cut_off, usize::MAX), [(0, 2 * small), (4, large), (8, 2 * small - 1)]);
        assert_eq!(slices(&records, small), [(0, 2 * small)]);
        assert_eq!(slices(&[], 0), [(0, 0)], "an empty answer has a high watermark");
    }
}
