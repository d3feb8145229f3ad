//! A walk over an index that keeps pace with the walk over its segment.
//!
//! Checks that the entries ascend. It ends at the first fault, because an index is rebuilt as a whole.

use std::path::PathBuf;

use super::Report;
use crate::inspect::{Access, Entries, LogFile, Problem};

/// Tells whether the second of two entries may follow the first.
pub(super) type Ascends<const BYTES: usize> = fn([u8; BYTES], [u8; BYTES]) -> bool;

/// The next entry of an index that no batch has confirmed yet.
pub(super) struct Cursor<'a, const BYTES: usize> {
    path: PathBuf,
    /// `None` if the file is missing or cannot be opened.
    entries: Option<Entries<'a, BYTES>>,
    ascends: Ascends<BYTES>,
    /// `None` at the end, and after a fault.
    head: Option<[u8; BYTES]>,
    /// The position of `head` in the file.
    position: u64,
    fault: Option<Problem>,
}

impl<'a, const BYTES: usize> Cursor<'a, BYTES> {
    /// Opens the index. A missing one has no entries.
    pub(super) fn open(access: &'a Access, file: Option<&LogFile>, ascends: Ascends<BYTES>) -> Self {
        let path = file.map(|file| file.path.clone()).unwrap_or_default();
        let mut cursor = Self { path, entries: None, ascends, head: None, position: 0, fault: None };
        match file.map(|file| access.open(&file.path).and_then(Entries::new)).transpose() {
            Ok(entries) => cursor.entries = entries,
            Err(error) => cursor.fault = Some(Problem::Io(error)),
        }
        cursor.advance();
        cursor
    }

    pub(super) fn head(&self) -> Option<[u8; BYTES]> {
        self.head
    }

    /// Whether the file is there, and has had no fault so far.
    pub(super) fn is_sound(&self) -> bool {
        self.entries.is_some() && self.fault.is_none()
    }

    /// Whether the walk has ended at a fault.
    pub(super) fn has_failed(&self) -> bool {
        self.fault.is_some()
    }

    pub(super) fn advance(&mut self) {
        let Some(entries) = &mut self.entries else { return };
        self.position = entries.position();
        match (self.head.take(), entries.next_entry()) {
            (Some(previous), Ok(Some(next))) if !(self.ascends)(previous, next) => {
                self.fail("the entry is out of order".to_owned());
            }
            (_, Ok(next)) => self.head = next,
            (_, Err(error)) => self.fault = Some(Problem::Io(error)),
        }
    }

    /// Passes over the entries that `is_skipped` accepts, up to the first that it does not.
    pub(super) fn skip_while(&mut self, is_skipped: impl Fn([u8; BYTES]) -> bool) {
        while self.head.is_some_and(&is_skipped) {
            self.advance();
        }
    }

    /// Ends the walk with a fault at the present entry.
    pub(super) fn fail(&mut self, fault: String) {
        self.head = None;
        self.fault.get_or_insert(Problem::WrongIndex(fault));
    }

    /// Reports the outcome after the last batch. Unless the index `is_settled`, a crash may have cut it off, or taken
    /// the batches of its last entries.
    pub(super) fn finish(self, is_settled: bool, report: &mut Report) {
        let incomplete = |text: &str| {
            if is_settled { Problem::WrongIndex(text.to_owned()) } else { Problem::Unflushed(text.to_owned()) }
        };
        let problem = match (self.fault, self.entries) {
            (Some(fault), _) => fault,
            _ if self.head.is_some() => incomplete("the entry names a batch that the segment does not have"),
            (_, Some(entries)) if entries.is_cut_off() => incomplete("the last entry is truncated"),
            (_, Some(entries)) if entries.padding_bytes() > 0 => {
                Problem::Preallocated { bytes: entries.padding_bytes() }
            }
            _ => return,
        };
        report.add(&self.path, Some(self.position), problem);
    }
}
