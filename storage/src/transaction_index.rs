//! The aborted transactions of one segment, byte for byte Kafka's `.txnindex`.
//!
//! Owns the entry format, appends, look-ups and truncation (Kafka's `TransactionIndex`, KIP-98). A segment without an
//! aborted transaction has no file and costs nothing. Entries are 34 bytes, in the order of their last offsets:
//!
//! ```text
//!  0  version             i16  0
//!  2  producer id         i64
//! 10  first offset        i64
//! 18  last offset         i64  of the abort marker
//! 26  last stable offset  i64  after the abort
//! ```
//!
//! Invariants: last offsets ascend, and none is below the segment's base or at or above the log's end. A torn last
//! entry is never read; opening the index cuts it off before the first append.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use bytes::{Buf, BufMut};
use weir_protocol::ids::{Offset, ProducerId};

use crate::absent::if_there;
use crate::access::Access;
use crate::faults::{self, Operation};

const VERSION: i16 = 0;

/// Entries that a search reads from the file at a time.
const ENTRIES_PER_READ: usize = 128;

/// One aborted transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbortedTransaction {
    /// The producer of the transaction.
    pub producer_id: ProducerId,
    /// The offset of its first record in this partition.
    pub first_offset: Offset,
    /// The offset of its abort marker.
    pub last_offset: Offset,
    /// The last stable offset after the abort.
    pub last_stable_offset: Offset,
}

impl AbortedTransaction {
    /// The size of an entry in the file.
    pub const BYTES: usize = 34;

    /// The entry as it is in the file.
    pub fn encode(&self) -> [u8; Self::BYTES] {
        let mut out = [0; Self::BYTES];
        let mut buf = &mut out[..];
        buf.put_i16(VERSION);
        buf.put_i64(self.producer_id.0);
        buf.put_i64(self.first_offset.0);
        buf.put_i64(self.last_offset.0);
        buf.put_i64(self.last_stable_offset.0);
        out
    }

    /// Reads an entry.
    pub fn decode(bytes: &[u8; Self::BYTES]) -> Result<Self, TransactionIndexError> {
        let mut buf = &bytes[..];
        let version = buf.get_i16();
        if version > VERSION {
            return Err(TransactionIndexError::Version(version));
        }
        let producer_id = ProducerId(buf.get_i64());
        let (first_offset, last_offset) = (Offset(buf.get_i64()), Offset(buf.get_i64()));
        // A file may have one beyond the marker, which would end a search before the transactions in between.
        let last_stable_offset = Offset(buf.get_i64().min(last_offset.0.saturating_add(1)));
        Ok(Self { producer_id, first_offset, last_offset, last_stable_offset })
    }
}

/// Reasons why a transaction index cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TransactionIndexError {
    /// A newer program wrote the entry.
    #[error("aborted transaction of unknown version {0}")]
    Version(i16),
    /// The file cannot be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The index of one segment. Keeps no file open, because aborts are rare and partitions many.
#[derive(Clone, Debug)]
pub struct TransactionIndex {
    path: PathBuf,
    /// The number of entries in the file that belong to the log; other bytes may follow them.
    written: usize,
    /// Entries that the file lacks, because the disk was full or the process without handles.
    unwritten: Vec<AbortedTransaction>,
    /// The last offset of the last entry.
    last_offset: Offset,
}

impl TransactionIndex {
    /// The index of a segment that has no file yet.
    pub fn absent(path: PathBuf) -> Self {
        Self { path, written: 0, unwritten: Vec::new(), last_offset: Offset::NONE }
    }

    /// The index of a sealed segment: every entry of the file counts.
    pub(crate) fn sealed(path: PathBuf) -> Self {
        Self { written: usize::MAX, ..Self::absent(path) }
    }

    /// Opens the index at `path`, which need not exist. Keeps the entries before the first that does not decode, is out
    /// of order, or names a marker at or above `end`, and cuts off the rest, which a power cut or a truncation has
    /// left.
    pub fn open(path: PathBuf, base_offset: Offset, end: Offset) -> io::Result<Self> {
        let mut index = Self::sealed(path);
        let mut floor = Offset(base_offset.0 - 1);
        let bytes = index.bytes()?;
        let found = bytes.as_chunks().0.iter().map_while(|entry| AbortedTransaction::decode(entry).ok());
        let believed = found.take_while(|entry| {
            let is_next = entry.last_offset > floor && entry.last_offset < end;
            floor = floor.max(entry.last_offset);
            is_next
        });
        let last = believed.enumerate().last();
        index.written = last.map_or(0, |(at, _)| at + 1);
        index.last_offset = last.map_or(Offset::NONE, |(_, entry)| entry.last_offset);
        if bytes.len() > index.written * AbortedTransaction::BYTES {
            index.cut_file()?;
        }
        Ok(index)
    }

    /// The path of the file, which need not exist.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Sets the path of the file, which is renamed together with its segment or partition.
    pub fn set_path(&mut self, path: PathBuf) {
        self.path = path;
    }

    /// The entries in the file.
    pub(crate) fn written_entries(&self) -> io::Result<Vec<AbortedTransaction>> {
        let bytes = self.bytes()?;
        let entries = bytes.as_chunks().0.iter().take(self.written);
        Ok(entries.map_while(|entry| AbortedTransaction::decode(entry).ok()).collect())
    }

    /// Whether the index has no entries.
    pub fn is_empty(&self) -> bool {
        self.written == 0 && self.unwritten.is_empty()
    }

    /// Adds an entry in memory; [`Self::write_out`] writes it to the file. Its marker is the last one in the log, so
    /// entries of later markers are dropped.
    pub fn push(&mut self, entry: AbortedTransaction) -> io::Result<()> {
        debug_assert_ne!(self.written, usize::MAX, "a sealed index gets an entry");
        if entry.last_offset <= self.last_offset {
            self.truncate_to(entry.last_offset)?;
        }
        debug_assert!(self.is_empty() || self.last_offset < entry.last_offset, "markers are out of order");
        self.last_offset = entry.last_offset;
        self.unwritten.push(entry);
        Ok(())
    }

    /// Whether the file lacks entries.
    #[inline]
    pub fn is_dirty(&self) -> bool {
        !self.unwritten.is_empty()
    }

    /// Writes the entries that the file lacks; the first entry creates the file.
    pub fn write_out(&mut self) -> io::Result<()> {
        if !self.is_dirty() {
            return Ok(());
        }
        faults::meet(Operation::Open)?;
        let file = OpenOptions::new().write(true).create(true).truncate(self.written == 0).open(&self.path)?;
        faults::meet(Operation::Write)?;
        let bytes: Vec<u8> = self.unwritten.iter().flat_map(AbortedTransaction::encode).collect();
        file.write_all_at(&bytes, (self.written * AbortedTransaction::BYTES) as u64)?;
        self.written += self.unwritten.len();
        self.unwritten.clear();
        Ok(())
    }

    /// Adds the transactions that overlap `fetch_offset..upper_bound` to `out`. Returns `true` when the search is
    /// complete, and `false` when the caller must continue with the next segment's index.
    pub fn collect(
        &self,
        fetch_offset: Offset,
        upper_bound: Offset,
        out: &mut Vec<AbortedTransaction>,
    ) -> Result<bool, TransactionIndexError> {
        self.search(fetch_offset, Access::MayWait, |entry| {
            if entry.first_offset < upper_bound {
                out.push(entry);
            }
            entry.last_stable_offset >= upper_bound
        })
    }

    /// Shows `is_last` the transactions whose markers are at or above `from`, in their order, until it returns `true`.
    /// Returns whether it has.
    pub(crate) fn search(
        &self,
        from: Offset,
        access: Access,
        mut is_last: impl FnMut(AbortedTransaction) -> bool,
    ) -> Result<bool, TransactionIndexError> {
        // A reader at the end of the log opens no file. The last offset of a sealed index is not known.
        let may_be_in_file = self.written > 0 && (self.last_offset == Offset::NONE || self.last_offset >= from);
        if may_be_in_file
            && let Some(file) = if_there(faults::meet(Operation::Open).and_then(|()| File::open(&self.path)))?
        {
            let count = self.written.min(file.metadata()?.len() as usize / AbortedTransaction::BYTES);
            let mut entries = [[0; AbortedTransaction::BYTES]; ENTRIES_PER_READ];
            for at in (first_at_or_above(&file, access, count, from)?..count).step_by(ENTRIES_PER_READ) {
                let entries = &mut entries[..ENTRIES_PER_READ.min(count - at)];
                access.read_exact_at(&file, entries.as_flattened_mut(), (at * AbortedTransaction::BYTES) as u64)?;
                for entry in entries {
                    if is_last(AbortedTransaction::decode(entry)?) {
                        return Ok(true);
                    }
                }
            }
        }
        Ok(self.unwritten.iter().filter(|entry| entry.last_offset >= from).any(|entry| is_last(*entry)))
    }

    /// Drops the entries whose last offset is at or above `offset`.
    pub fn truncate_to(&mut self, offset: Offset) -> io::Result<()> {
        self.unwritten.retain(|entry| entry.last_offset < offset);
        if self.written > 0 {
            let offsets =
                self.written_entries()?.into_iter().map(|it| it.last_offset).take_while(|last| *last < offset);
            let (kept, last_offset) = offsets.fold((0, Offset::NONE), |(kept, _), last| (kept + 1, last));
            self.last_offset = last_offset;
            if kept < self.written {
                self.written = kept;
                self.cut_file()?;
            }
        }
        self.last_offset = self.unwritten.last().map_or(self.last_offset, |entry| entry.last_offset);
        if self.is_empty() {
            self.last_offset = Offset::NONE;
        }
        Ok(())
    }

    /// Cuts the file after the entries that belong to the log.
    fn cut_file(&self) -> io::Result<()> {
        faults::meet(Operation::Open)?;
        let file = OpenOptions::new().write(true).open(&self.path)?;
        file.set_len((self.written * AbortedTransaction::BYTES) as u64)
    }

    fn bytes(&self) -> io::Result<Vec<u8>> {
        let read = if_there(faults::meet(Operation::Open).and_then(|()| std::fs::read(&self.path)))?;
        Ok(read.unwrap_or_default())
    }
}

/// The number of the first of `count` entries in `file` whose marker is at or above `from`.
fn first_at_or_above(file: &File, access: Access, count: usize, from: Offset) -> Result<usize, TransactionIndexError> {
    let (mut low, mut high, mut entry) = (0, count, [0; AbortedTransaction::BYTES]);
    while low < high {
        let middle = low.midpoint(high);
        access.read_exact_at(file, &mut entry, (middle * AbortedTransaction::BYTES) as u64)?;
        if AbortedTransaction::decode(&entry)?.last_offset < from {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low)
}

#[cfg(test)]
mod tests {
    use super::*;

    const END: Offset = Offset(i64::MAX);

    fn aborted(producer: i64, first: i64, last: i64, stable: i64) -> AbortedTransaction {
        AbortedTransaction {
            producer_id: ProducerId(producer),
            first_offset: Offset(first),
            last_offset: Offset(last),
            last_stable_offset: Offset(stable),
        }
    }

    fn index_of(entries: &[AbortedTransaction]) -> (tempfile::TempDir, TransactionIndex) {
        let dir = tempfile::tempdir().unwrap();
        let mut index = TransactionIndex::open(dir.path().join("0.txnindex"), Offset(0), END).unwrap();
        for entry in entries {
            append(&mut index, *entry);
        }
        (dir, index)
    }

    fn append(index: &mut TransactionIndex, entry: AbortedTransaction) {
        index.push(entry).unwrap();
        index.write_out().unwrap();
    }

    fn collected(index: &TransactionIndex, from: i64, to: i64) -> (Vec<i64>, bool) {
        let mut out = Vec::new();
        let complete = index.collect(Offset(from), Offset(to), &mut out).unwrap();
        (out.iter().map(|entry| entry.first_offset.0).collect(), complete)
    }

    #[test]
    fn entry_has_kafkas_bytes() {
        let golden = [
            0, 0, // version
            0, 0, 0, 0, 0, 0, 0, 7, // producer id
            0, 0, 0, 0, 0, 0, 1, 0, // first offset
            0, 0, 0, 0, 0, 0, 1, 16, // last offset
            0, 0, 0, 0, 0, 0, 0, 250, // last stable offset
        ];
        let entry = aborted(7, 256, 272, 250);
        assert_eq!(entry.encode(), golden);
        assert_eq!(AbortedTransaction::decode(&golden).unwrap(), entry);
        let mut newer = golden;
        newer[1] = 1;
        assert!(AbortedTransaction::decode(&newer).is_err(), "a version that is not known");
    }

    #[test]
    fn a_last_stable_offset_beyond_its_marker_hides_no_later_entry() {
        let (_dir, index) = index_of(&[aborted(1, 0, 1, 20), aborted(1, 2, 3, 20)]);
        assert_eq!(collected(&index, 0, 20).0, [0, 2]);
    }

    #[test]
    fn no_file_until_a_transaction_aborts() {
        let (_dir, mut index) = index_of(&[]);
        index.write_out().unwrap();
        assert!(index.is_empty() && !index.path().exists());
        append(&mut index, aborted(1, 0, 10, 11));
        assert!(!index.is_empty() && index.path().exists());
    }

    #[test]
    fn what_the_log_ends_with_drops_what_was_told_of_later_markers() {
        let (_dir, mut index) = index_of(&[aborted(1, 0, 10, 11), aborted(2, 12, 20, 21)]);
        append(&mut index, aborted(3, 11, 15, 16));
        assert_eq!(collected(&index, 0, 100), (vec![0, 11], false));
    }

    #[test]
    fn what_cannot_be_written_yet_is_told_from_memory() {
        use crate::faults::{Trouble, during};
        let (_dir, mut index) = index_of(&[aborted(1, 0, 10, 11)]);
        index.push(aborted(2, 12, 20, 21)).unwrap();
        let (operation, os_error, after) = (Operation::Write, 28, 0);
        during(&[Trouble { operation, os_error, after }], || index.write_out().unwrap_err());
        assert_eq!(collected(&index, 0, 100), (vec![0, 12], false));
        index.write_out().unwrap();
        assert_eq!(collected(&index, 0, 100), (vec![0, 12], false));
        assert_eq!(std::fs::metadata(index.path()).unwrap().len(), 68);
    }

    #[test]
    fn a_truncation_goes_for_what_is_not_written_yet_too() {
        for (offset, kept) in [(10, vec![]), (20, vec![0]), (21, vec![0, 12])] {
            let (_dir, mut index) = index_of(&[]);
            index.push(aborted(1, 0, 10, 11)).unwrap();
            index.push(aborted(2, 12, 20, 21)).unwrap();
            index.truncate_to(Offset(offset)).unwrap();
            assert_eq!(collected(&index, 0, 100), (kept.clone(), false));
            index.write_out().unwrap();
            assert_eq!(collected(&index, 0, 100), (kept, false));
        }
    }

    #[test]
    fn collect_yields_overlaps_and_stops_at_the_upper_bound() {
        let (_dir, index) =
            index_of(&[aborted(0, 0, 10, 11), aborted(1, 5, 15, 13), aborted(2, 18, 35, 25), aborted(3, 32, 50, 40)]);
        assert_eq!(collected(&index, 0, 100), (vec![0, 5, 18, 32], false));
        assert_eq!(collected(&index, 0, 32), (vec![0, 5, 18], true));
        assert_eq!(collected(&index, 0, 35), (vec![0, 5, 18, 32], true));
        assert_eq!(collected(&index, 10, 35), (vec![0, 5, 18, 32], true));
        assert_eq!(collected(&index, 11, 35), (vec![5, 18, 32], true));
        assert_eq!(collected(&index, 20, 41), (vec![18, 32], false));
    }

    #[test]
    fn truncation_drops_entries_at_or_above_the_offset_and_appends_go_on() {
        let (_dir, mut index) = index_of(&[aborted(0, 0, 10, 11), aborted(1, 5, 15, 13), aborted(2, 18, 35, 25)]);
        index.truncate_to(Offset(15)).unwrap();
        assert_eq!(collected(&index, 0, 100), (vec![0], false));
        append(&mut index, aborted(4, 12, 16, 17));
        let reopened = TransactionIndex::open(index.path().to_owned(), Offset(0), END).unwrap();
        assert_eq!(collected(&reopened, 0, 100), (vec![0, 12], false));
    }

    #[test]
    fn only_entries_of_markers_in_the_segment_are_believed() {
        let entries = [aborted(0, 3, 10, 11), aborted(1, 12, 20, 21), aborted(2, 22, 30, 31)];
        let believed = |entries: &[AbortedTransaction], garbage: &[u8], base_offset, end| {
            let (_dir, index) = index_of(entries);
            let mut bytes = std::fs::read(index.path()).unwrap();
            bytes.extend_from_slice(garbage);
            std::fs::write(index.path(), &bytes).unwrap();
            let reopened = TransactionIndex::open(index.path().to_owned(), Offset(base_offset), Offset(end)).unwrap();
            let (found, _) = collected(&reopened, 0, 100);
            assert_eq!(std::fs::metadata(index.path()).unwrap().len(), found.len() as u64 * 34);
            found
        };
        assert_eq!(believed(&entries, &[0; 20], 0, 100), [3, 12, 22], "a torn entry");
        assert_eq!(believed(&entries, &[0; 68], 0, 100), [3, 12, 22], "zeros in place of entries that were not synced");
        assert_eq!(believed(&entries, &[], 0, 30), [3, 12], "a marker that the log has lost");
        assert_eq!(believed(&entries, &[], 10, 100), [3, 12, 22], "a segment that begins with a marker");
        assert_eq!(believed(&entries, &[], 11, 100), [0; 0], "the index of an earlier segment");
        assert_eq!(believed(&entries[..1], &[], 11, 100), [0; 0], "one entry of an earlier segment");
    }
}
