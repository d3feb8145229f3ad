//! The copies of backups up to format 4: bare batches in objects of their own, each listed in the head.
//!
//! ```text
//! CLUSTER/backups/copies/NUMBER-RANDOM
//!
//! bare copy   start i64, end i64, last epoch i32, extent, is encrypted bool, time i64, [transaction],
//!             last CRC i64 (from version 1 of the head on; -1 if it is unknown)
//! ```
//!
//! Restores read them as a [`LogCopy`] whose entries have no index. During a rolling upgrade, a broker of the previous release
//! still writes them, and the driver passes them on.

use serde::{Deserialize, Serialize};
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Folder};
use weir_protocol::bucket::Extent;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::head::{LogCopy, Uncommitted};
use super::lost::objects::{Objects, unless_lost};
use super::lost::output::covering;
use super::scan::scan;

/// Consecutive batches of a log, in an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BareCopy {
    start: Offset,
    end: Offset,
    /// The leader epoch of the last batch.
    last_epoch: LeaderEpoch,
    last_crc: Option<u32>,
    at: Extent,
    is_encrypted: bool,
    level_ms: i64,
    /// The transactions that are open at its end and, in a tiered log, those that it aborts.
    transactions: Vec<Uncommitted>,
}

impl BareCopy {
    /// Its entry in a manifest. A head does not tell when the records arrived, but they had by `level_ms`.
    pub(super) fn entry(&self) -> Entry {
        let placeholder = Entry::placeholder(self.start..self.end, self.last_epoch, self.level_ms);
        Entry { at: self.at, bytes: self.at.length.into(), ..placeholder }
    }

    fn open(&self) -> impl Iterator<Item = Uncommitted> {
        self.transactions.iter().copied().filter(Uncommitted::is_open)
    }

    pub(super) fn write(out: &mut Writer, copy: &Self) {
        out.i64(copy.start.get());
        out.i64(copy.end.get());
        out.i32(copy.last_epoch.get());
        copy.at.write(out);
        out.bool(copy.is_encrypted);
        out.i64(copy.level_ms);
        out.array(&copy.transactions, Uncommitted::write);
        out.i64(copy.last_crc.map_or(-1, i64::from));
    }

    pub(super) fn read(input: &mut Reader<'_>, version: i16) -> Result<Self, ReadError> {
        Ok(Self {
            start: Offset(input.i64()?),
            end: Offset(input.i64()?),
            last_epoch: LeaderEpoch(input.i32()?),
            at: Extent::read(input)?,
            is_encrypted: input.bool()?,
            level_ms: input.i64()?,
            transactions: input.array("transactions", Uncommitted::read)?,
            last_crc: if version >= 1 { u32::try_from(input.i64()?).ok() } else { None },
        })
    }
}

pub(super) fn are_contiguous(copies: &[BareCopy]) -> bool {
    copies.iter().all(|copy| copy.start < copy.end) && copies.is_sorted_by(|one, next| one.end == next.start)
}

/// The copies of one log, as a whole. Its pointer names no manifest.
pub(super) fn as_copy(copies: &[BareCopy]) -> Option<LogCopy> {
    let last = copies.last()?;
    let mut pointer = covering(copies[0].start, last.end, None);
    pointer.end.epoch = last.last_epoch;
    pointer.end.bytes = copies.iter().map(|copy| u64::from(copy.at.length)).sum();
    let aborted = copies.iter().flat_map(|copy| &copy.transactions).filter(|it| !it.is_open());
    let transactions = aborted.copied().chain(last.open()).collect();
    let BareCopy { last_crc, is_encrypted, level_ms, .. } = *last;
    Some(LogCopy { pointer, last_crc, is_encrypted, is_tail: false, level_ms, transactions })
}

/// The transactions that are open at the end of the copy that ends at `end`.
pub(super) fn open_at(copies: &[BareCopy], end: Offset) -> Option<Vec<Uncommitted>> {
    Some(copies.iter().find(|copy| copy.end == end)?.open().collect())
}

/// The aborted transactions that copies do not list, because they were made while the log was not tiered. Reads the copies that
/// list none.
pub(super) async fn unlisted_aborts(
    objects: &Objects<'_>,
    copies: &[BareCopy],
) -> Result<Vec<Uncommitted>, BucketError> {
    let mut aborted = Vec::new();
    let mut open = Vec::new();
    for copy in copies {
        let before = std::mem::replace(&mut open, copy.open().collect());
        // Batches that cannot be read or scanned make no part either.
        if copy.transactions.iter().all(Uncommitted::is_open)
            && let Ok(batches) = unless_lost(objects.get(Folder::Copies, copy.at).await)?
            && let Ok(scanned) = scan(copy.start, before.into_iter(), &batches)
        {
            aborted.extend(scanned.transactions.into_iter().filter(|it| !it.is_open()));
        }
    }
    Ok(aborted)
}
