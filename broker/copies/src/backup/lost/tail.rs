//! The aborted transactions among the copies of a tiered log.
//!
//! A head lists them, but not for copies that were made while the log was compacted, which a stored head may name as
//! tails. So the batches are scanned, and only the lists of open transactions are trusted.

use bytes::Bytes;
use weir_bucket::BucketError;
use weir_bucket::layout::{Aborted, Folder};
use weir_protocol::ids::Offset;

use super::objects::{Objects, unless_lost};
use crate::backup::copies::scan;
use crate::backup::head::{Copied, Uncommitted};

/// The transactions that `copies` list as aborted, and all others that are aborted in a later copy than their first one.
pub(crate) async fn aborted_across(objects: &Objects<'_>, copies: &[Copied]) -> Result<Vec<Aborted>, BucketError> {
    let mut aborted: Vec<_> = copies.iter().flat_map(|copy| &copy.transactions).filter_map(as_aborted).collect();
    for (before, copy) in copies.iter().zip(copies.iter().skip(1)) {
        let is_listed = |open: &Uncommitted| copy.transactions.iter().any(|it| it.first_offset == open.first_offset);
        if before.open().all(|open| is_listed(&open)) {
            continue;
        }
        if let Ok(batches) = unless_lost(objects.get(Folder::Copies, copy.at).await)? {
            add_scanned(&mut aborted, copy.start, before.open(), &batches);
        }
    }
    Ok(aborted)
}

/// The aborted transactions with records in `copy`, given its batches and the outcome of [`aborted_across`].
pub(crate) fn aborted_in(copy: &Copied, batches: &Bytes, across: &[Aborted]) -> Vec<Aborted> {
    let mut aborted = overlapping(across, copy.start, copy.end);
    add_scanned(&mut aborted, copy.start, std::iter::empty(), batches);
    aborted
}

/// The transactions that have records or their marker from `start` up to `end`.
pub(crate) fn overlapping(aborted: &[Aborted], start: Offset, end: Offset) -> Vec<Aborted> {
    aborted.iter().filter(|it| it.first_offset < end && it.last_offset >= start).copied().collect()
}

fn add_scanned(aborted: &mut Vec<Aborted>, start: Offset, open: impl Iterator<Item = Uncommitted>, batches: &Bytes) {
    // Batches that cannot be scanned make no part either.
    let Ok(scanned) = scan(start, open, batches) else { return };
    let known: ahash::AHashSet<_> = aborted.iter().map(|it| it.last_offset).collect();
    aborted.extend(scanned.transactions.iter().filter_map(as_aborted).filter(|it| !known.contains(&it.last_offset)));
}

/// `None` for a transaction that is open.
pub(crate) fn as_aborted(&Uncommitted { producer_id, first_offset, marker, .. }: &Uncommitted) -> Option<Aborted> {
    (marker != Offset::NONE).then_some(Aborted { producer_id, first_offset, last_offset: marker })
}
