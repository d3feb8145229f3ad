//! The account of a search: the offsets that it has covered, those that are left, and those that it could not read.
//!
//! It speaks of offsets, not of records: compaction and transactions leave offsets without a record.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use crate::finding::counted;
use crate::text::quantity::rough_duration;

/// The most partitions that one sentence names.
const MAX_NAMED: usize = 8;

/// The work of a search since it was started or continued.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// The chosen partitions, by ascending index.
    pub partitions: Vec<PartitionCoverage>,
    /// The records that were handed out.
    pub matches: u64,
    /// The stored bytes that the leaders have looked at.
    pub read_bytes: u64,
    /// Records that were searched only as bytes, because their schema did not decode them.
    pub undecoded: u64,
    /// The time that was spent waiting for a quota.
    pub throttled: Duration,
    /// The fields of the query for which no searched record has a value. `None` before the first record.
    pub unseen_fields: Option<Vec<String>>,
    /// The comparisons that have met a value of another kind, each like `price with a number`.
    pub incomparable: BTreeSet<String>,
}

/// The work in one partition. Both ranges are empty if its leader has never answered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionCoverage {
    /// Its index.
    pub partition: i32,
    /// The offsets whose matches were all handed out.
    pub searched: Range<i64>,
    /// The offsets that are left.
    pub remaining: Range<i64>,
    /// Offsets that were deleted before the search reached them.
    pub deleted: u64,
    /// Offsets in batches that are damaged or too large.
    pub unreadable: u64,
    /// Offsets of the range from the start of an open transaction on. They are neither searched nor remaining.
    pub hidden: u64,
    /// The reason why the search does not advance here.
    pub failure: Option<String>,
}

impl Coverage {
    /// Keeps those unseen fields that further records lack too.
    pub fn note_unseen(&mut self, further: Option<Vec<String>>) {
        match (&mut self.unseen_fields, further) {
            (Some(unseen), Some(further)) => unseen.retain(|name| further.contains(name)),
            (unseen @ None, further) => *unseen = further,
            (Some(_), None) => {}
        }
    }

    /// A sentence for each reason why the query may not mean what the user wants.
    pub fn doubts(&self) -> impl Iterator<Item = String> {
        let misfits = self.misfits().map(|values| {
            format!(
                "Could not compare {values}. Values of another type or format count as neither equal, less nor greater."
            )
        });
        self.unseen().into_iter().chain(misfits)
    }

    /// The values that the search could not compare, as a part of a sentence.
    pub fn misfits(&self) -> Option<String> {
        let labels = Vec::from_iter(self.incomparable.iter().map(String::as_str));
        (!labels.is_empty()).then(|| format!("some values of {}", labels.join(", nor of ")))
    }

    /// A sentence about the fields of the query that may be misspelt.
    fn unseen(&self) -> Option<String> {
        let names = self.unseen_fields.as_ref().filter(|names| !names.is_empty())?;
        let which = if self.undecoded > 0 { "decodable" } else { "searched" };
        Some(format!("No {which} record has a value in the field {}.", names.join(", nor in ")))
    }

    /// The number of offsets that were searched.
    pub fn searched(&self) -> u64 {
        self.sum(|it| it.searched.end.abs_diff(it.searched.start))
    }

    /// The number of offsets that are known to be left.
    pub fn remaining(&self) -> u64 {
        self.sum(|it| it.remaining.end.abs_diff(it.remaining.start))
    }

    /// Whether [`Self::remaining`] lacks the offsets of a partition whose leader has not answered.
    pub fn has_unknown_rest(&self) -> bool {
        self.partitions.iter().any(|it| it.failure.is_some() && it.remaining.is_empty())
    }

    /// The searched share of both, rounded down.
    pub fn percent(&self) -> u8 {
        let (searched, remaining) = (u128::from(self.searched()), u128::from(self.remaining()));
        (searched * 100).checked_div(searched + remaining).unwrap_or(100) as u8
    }

    /// The number of offsets that open transactions hide.
    pub fn hidden(&self) -> u64 {
        self.sum(|it| it.hidden)
    }

    /// Whether a continued search would have nothing to do.
    pub fn is_complete(&self) -> bool {
        self.unfinished().next().is_none()
    }

    /// The partitions in which a continued search has work.
    pub fn unfinished(&self) -> impl Iterator<Item = &PartitionCoverage> {
        self.partitions.iter().filter(|it| !it.remaining.is_empty() || it.failure.is_some())
    }

    /// A sentence for each reason why a match may be missing.
    pub fn gaps(&self) -> Vec<String> {
        let mut failed = BTreeMap::<&str, Vec<i32>>::new();
        for (failure, index) in self.partitions.iter().filter_map(|it| Some((it.failure.as_ref()?, it.partition))) {
            failed.entry(failure.trim_end_matches('.')).or_default().push(index);
        }
        let sentence = |(cause, indexes): (&str, Vec<i32>)| format!("Could not finish {}: {cause}.", named(&indexes));
        let mut gaps: Vec<_> = failed.into_iter().map(sentence).collect();
        gaps.extend(self.skipped(|it| it.deleted, "deleted before the search reached them"));
        gaps.extend(self.skipped(|it| it.unreadable, "in batches that are damaged, or too large to decompress"));
        gaps.extend(self.skipped(|it| it.hidden, "an open transaction hides all records from its first one on"));
        if self.undecoded > 0 {
            let records = counted(self.undecoded as usize, "record");
            gaps.push(format!("Searched {records} only as bytes: no schema of the topic and no chosen decoder fits."));
        }
        gaps
    }

    fn skipped(&self, count: fn(&PartitionCoverage) -> u64, cause: &str) -> Option<String> {
        let indexes: Vec<_> = self.partitions.iter().filter(|it| count(it) > 0).map(|it| it.partition).collect();
        let offsets = counted(self.sum(count) as usize, "offset");
        (!indexes.is_empty()).then(|| format!("Skipped {offsets} of {}: {cause}.", named(&indexes)))
    }

    fn sum(&self, count: fn(&PartitionCoverage) -> u64) -> u64 {
        self.partitions.iter().map(count).fold(0, u64::saturating_add)
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Found {} in ", counted(self.matches as usize, "record"))?;
        match &*self.partitions {
            [PartitionCoverage { partition, searched, .. }] if !searched.is_empty() => {
                write!(f, "offsets {} to {} of partition {partition}", searched.start, searched.end - 1)?;
            }
            all => write!(f, "{} of {}", counted(self.searched() as usize, "offset"), counted(all.len(), "partition"))?,
        }
        let gaps = self.gaps();
        match self.remaining() {
            0 if gaps.is_empty() => f.write_str(", the whole range.")?,
            0 => f.write_str(".")?,
            remaining if self.has_unknown_rest() => {
                write!(f, ", with at least {} left to search.", counted(remaining as usize, "offset"))?;
            }
            remaining => write!(f, ", with {} left to search.", counted(remaining as usize, "offset"))?,
        }
        if !self.throttled.is_zero() {
            write!(f, " Waited about {} for a quota.", rough_duration(self.throttled.max(Duration::from_secs(1))))?;
        }
        gaps.into_iter().chain(self.doubts()).try_for_each(|gap| write!(f, " {gap}"))
    }
}

fn named(indexes: &[i32]) -> String {
    let first = indexes.iter().take(MAX_NAMED).map(i32::to_string).collect::<Vec<_>>().join(", ");
    match indexes.len() {
        1 => format!("partition {first}"),
        ..=MAX_NAMED => format!("partitions {first}"),
        count => format!("partitions {first} and {} more", count - MAX_NAMED),
    }
}
