//! Where reading ends: `--max` and `--exit-at-end`. Pure.

use weir_client::PolledRecords;
use weir_protocol::ids::TopicPartition;

use super::Offsets;

/// The limits that are left.
#[derive(Debug, Default)]
pub(super) struct Limits {
    /// Number of records that may still be printed; `None` for no limit.
    pub(super) records: Option<u64>,
    /// The offset to stop at in each partition; `None` if the end is followed.
    pub(super) ends: Option<Offsets>,
}

impl Limits {
    /// Removes the records beyond the limits, and counts the others.
    pub(super) fn cut(&mut self, polled: &mut Vec<PolledRecords>) {
        polled.retain_mut(|PolledRecords { partition, records, next_offset, .. }| {
            if let Some(&end) = self.ends.as_ref().and_then(|ends| ends.get(partition)) {
                records.truncate(records.partition_point(|record| record.offset < end));
                *next_offset = end.min(*next_offset);
            }
            let Some(left) = &mut self.records else { return true };
            if *left == 0 {
                return false;
            }
            records.truncate(usize::try_from(*left).unwrap_or(usize::MAX));
            *left -= records.len() as u64;
            if let Some(last) = records.last().filter(|_| *left == 0) {
                *next_offset = last.offset + 1;
            }
            true
        });
    }

    /// Number of records that are left; more than there are if some offsets hold none. `None` if reading has no end.
    pub(super) fn left(&self, positions: &Offsets) -> Option<u64> {
        let to_end = |ends: &Offsets| {
            let left = positions.iter().filter_map(|(partition, at)| Some(ends.get(partition)? - at));
            left.map(|left| left.max(0).unsigned_abs()).sum::<u64>()
        };
        [self.records, self.ends.as_ref().map(to_end)].into_iter().flatten().min()
    }

    /// Whether no further record of the partition is wanted.
    pub(super) fn is_finished(&self, partition: &TopicPartition, position: i64) -> bool {
        let end = self.ends.as_ref().and_then(|ends| ends.get(partition));
        self.records == Some(0) || end.is_some_and(|end| position >= *end)
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::records::Record;

    use super::*;

    fn offsets(offsets: &[i64]) -> Offsets {
        offsets.iter().enumerate().map(|(index, &at)| (TopicPartition::new("t", index as i32), at)).collect()
    }

    fn polled(partition: i32, offsets: std::ops::Range<i64>) -> PolledRecords {
        let record = |offset| Record { offset, timestamp: 0, key: None, value: None, headers: Vec::new() };
        PolledRecords {
            partition: TopicPartition::new("t", partition),
            next_offset: offsets.end,
            records: offsets.map(record).collect(),
            log_append_times: Vec::new(),
            high_watermark: 100,
            log_start_offset: 0,
        }
    }

    #[track_caller]
    fn check(mut limits: Limits, expected: &[(usize, i64)]) -> Limits {
        let mut records = vec![polled(0, 0..5), polled(1, 10..15)];
        limits.cut(&mut records);
        let found: Vec<_> = records.iter().map(|polled| (polled.records.len(), polled.next_offset)).collect();
        assert_eq!(found, expected);
        limits
    }

    #[test]
    fn a_partition_is_finished_at_or_after_its_end() {
        let limits = Limits { records: None, ends: Some(offsets(&[0, 5, 5, 5])) };
        let is_finished = |(index, at)| limits.is_finished(&TopicPartition::new("t", index), at);
        assert_eq!([(0, 0), (1, 4), (2, 5), (3, 9), (4, 9)].map(is_finished), [true, false, true, true, false]);
    }

    #[test]
    fn what_is_left_is_counted_to_the_nearer_limit() {
        let left = |records, ends: Option<&[i64]>| Limits { records, ends: ends.map(offsets) }.left(&offsets(&[3, 9]));
        assert_eq!([left(None, None), left(Some(5), None)], [None, Some(5)]);
        assert_eq!([left(None, Some(&[7, 5])), left(Some(3), Some(&[7, 10]))], [Some(4), Some(3)]);
    }

    #[test]
    fn records_after_the_end_are_cut_off() {
        check(Limits { records: None, ends: Some(offsets(&[3, 20])) }, &[(3, 3), (5, 15)]);
        check(Limits::default(), &[(5, 5), (5, 15)]);
    }

    #[test]
    fn the_position_stays_behind_the_last_record_that_is_allowed() {
        let limits = check(Limits { records: Some(7), ends: None }, &[(5, 5), (2, 12)]);
        assert!(limits.is_finished(&TopicPartition::new("t", 0), 5));
        check(Limits { records: Some(5), ends: None }, &[(5, 5)]);
        let limits = check(Limits { records: Some(11), ends: None }, &[(5, 5), (5, 15)]);
        assert_eq!(limits.records, Some(1));
    }
}
