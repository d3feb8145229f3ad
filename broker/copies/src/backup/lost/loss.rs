//! Offsets that cannot be read from the bucket, and the words for them.

use std::fmt;
use std::ops::Range;

use weir_bucket::BucketError;
use weir_bucket::layout::Entry;
use weir_private::lost::Offsets;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};

/// Consecutive offsets of a log.
#[derive(Clone, Debug)]
pub(crate) enum Piece {
    /// A part or a page without a known loss.
    Sound(Entry),
    Lost(Loss),
}

/// Offsets that cannot be read.
#[derive(Clone, Debug)]
pub(crate) struct Loss {
    pub(crate) offsets: Range<Offset>,
    pub(crate) cause: Cause,
    /// The entry that stands for exactly these offsets, if there is one.
    pub(crate) entry: Option<Entry>,
    /// No lost record has a lower leader epoch.
    pub(crate) epoch: LeaderEpoch,
    /// The time from which their retention counts.
    pub(crate) newest_ms: i64,
}

/// The reason why offsets cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The object with their batches is missing or corrupt.
    Batches(BucketError),
    /// The same for the manifest or the page that lists them.
    Listing(BucketError),
    /// They are after the pointer's end and before the first record on disk, and no retention explains that.
    Gap,
    /// An earlier search has not found them.
    NotFound,
    /// A restore has not found them, and has left a hole that consumers pass.
    Hole,
}

impl Piece {
    pub(crate) fn loss(&self) -> Option<&Loss> {
        if let Self::Lost(loss) = self { Some(loss) } else { None }
    }

    /// Its entry in a manifest.
    pub(crate) fn to_entry(&self) -> Entry {
        match self {
            Self::Sound(entry) => *entry,
            Self::Lost(Loss { entry: Some(page), .. }) if page.level > 0 => *page,
            Self::Lost(Loss { entry: Some(part), .. }) => part.flagged(),
            Self::Lost(loss) => Entry::placeholder(loss.offsets.clone(), loss.epoch, loss.newest_ms),
        }
    }

    pub(crate) fn end(&self) -> Offset {
        match self {
            Self::Sound(entry) => entry.end,
            Self::Lost(loss) => loss.offsets.end,
        }
    }
}

impl Loss {
    /// The loss of all that `entry` stands for.
    pub(crate) fn of(entry: Entry, cause: Cause) -> Self {
        let Entry { start, end, first_epoch: epoch, newest_ms, .. } = entry;
        Self { offsets: start..end, cause, entry: Some(entry), epoch, newest_ms }
    }

    /// The same loss, of only these offsets.
    pub(crate) fn narrowed(&self, offsets: Range<Offset>) -> Self {
        Self { entry: self.entry.filter(|_| offsets == self.offsets), offsets, ..self.clone() }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Batches(error) | Self::Listing(error) => match error {
                BucketError::Missing { name } => write!(f, "{name} is missing"),
                BucketError::Damaged { name, .. } => write!(f, "{name} is damaged"),
                other => other.fmt(f),
            },
            Self::Gap => {
                f.write_str("they are missing between the bucket and the disk, and no retention explains that")
            }
            Self::NotFound => f.write_str("their object is missing"),
            Self::Hole => f.write_str("they were missing at the restore, and consumers skip them"),
        }
    }
}

/// The losses among `pieces`.
pub(crate) fn losses(pieces: &[Piece]) -> Vec<Loss> {
    pieces.iter().filter_map(Piece::loss).cloned().collect()
}

/// The offsets of `before` that are not among `after`. Both are sorted.
pub(crate) fn without(before: &[Loss], after: &[Loss]) -> Vec<Loss> {
    let mut rest = Vec::new();
    for loss in before {
        let mut from = loss.offsets.start;
        let later = &after[after.partition_point(|it| it.offsets.end <= from)..];
        for still in later.iter().take_while(|it| it.offsets.start < loss.offsets.end) {
            rest.extend((from < still.offsets.start).then(|| loss.narrowed(from..still.offsets.start)));
            from = still.offsets.end;
        }
        rest.extend((from < loss.offsets.end).then(|| loss.narrowed(from..loss.offsets.end)));
    }
    rest
}

/// Names the sorted losses of a partition from `start` on. Adjacent ones are joined under the reason of the first.
pub(crate) fn named(topic: &str, partition: PartitionIndex, start: Offset, losses: &[Loss]) -> Vec<Offsets> {
    let mut named = Vec::<Offsets>::new();
    for Loss { offsets, cause, .. } in losses.iter().filter(|loss| loss.offsets.end > start) {
        let first_offset = offsets.start.max(start).get();
        let last_offset = offsets.end.get() - 1;
        match named.last_mut().filter(|last| last.last_offset + 1 >= first_offset) {
            Some(last) => last.last_offset = last.last_offset.max(last_offset),
            None => named.push(Offsets {
                topic: topic.to_owned(),
                partition: partition.get(),
                first_offset,
                last_offset,
                reason: cause.to_string(),
            }),
        }
    }
    named
}

/// Offsets and their reason, for the log and for `weir health`.
pub(crate) fn in_words(Offsets { topic, partition, first_offset, last_offset, reason }: &Offsets) -> String {
    format!("offsets {first_offset} to {last_offset} of {topic}-{partition} ({reason})")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(ranges: &[(i64, i64)]) -> Vec<Loss> {
        let entry = |&(start, end): &(i64, i64)| Entry::placeholder(Offset(start)..Offset(end), LeaderEpoch(0), 0);
        ranges.iter().map(|range| Loss::of(entry(range), Cause::NotFound)).collect()
    }

    fn ranges(start: i64, losses: &[Loss]) -> Vec<(i64, i64)> {
        let named = named("t", PartitionIndex(0), Offset(start), losses);
        named.iter().map(|it| (it.first_offset, it.last_offset)).collect()
    }

    #[test]
    fn adjacent_losses_are_one_range_and_expired_offsets_are_not_named() {
        assert_eq!(ranges(12, &all(&[(0, 10), (10, 20), (20, 30), (40, 50)])), [(12, 29), (40, 49)]);
    }

    #[test]
    fn the_recovered_offsets_are_those_that_are_no_longer_lost() {
        let recovered = without(&all(&[(0, 10), (20, 30), (40, 50)]), &all(&[(2, 4), (8, 10), (20, 30)]));
        assert_eq!(ranges(0, &recovered), [(0, 1), (4, 7), (40, 49)]);
    }
}
