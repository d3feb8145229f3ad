//! Completes or reverts a replacement of segments that a crash interrupted (Kafka's `LogLoader`).
//!
//! A cleaner writes new segments as `.cleaned`, renames them to `.swap` once all of them are complete, removes the
//! segments that they replace, and then removes the suffix. A `.swap` file is therefore complete, and the segments that
//! it replaces may be half removed. The exception: a `.cleaned` file at or below its offset shows that the cleaner was
//! still renaming, and had removed nothing yet (KAFKA-6264).
//!
//! Each step is durable before the next begins, so that this function can itself be interrupted and called again. Index
//! files lose the suffix after the data file has: an index without suffix beside a data file with one belongs to a
//! segment that is replaced, and is removed.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use weir_protocol::ids::Offset;

use super::remove;
use crate::checkpoint::sync_dir;
use crate::data_file::DataFile;
use crate::encryption::Keyring;
use crate::faults::{self, Operation};
use crate::segment::scan::{BatchScanner, LONG_WALK_BYTES, ScanError};
use crate::segment::{CLEANED_SUFFIX, SWAP_SUFFIX, SegmentFile};

/// A segment's file whose name has a suffix after the normal name.
struct Suffixed {
    path: PathBuf,
    kind: SegmentFile,
    base_offset: Offset,
}

/// Settles every `.swap` file in the folder: removes it, or renames it to its normal name. Returns whether there was
/// any.
pub(super) fn settle_replacements(dir: &Path, keyring: Option<&Keyring>) -> io::Result<bool> {
    let swapped = files_with(dir, SWAP_SUFFIX)?;
    if swapped.is_empty() {
        return Ok(false);
    }
    let first_cleaned = files_with(dir, CLEANED_SUFFIX)?.iter().map(|file| file.base_offset).min();
    let (unfinished, whole): (Vec<_>, Vec<_>) =
        swapped.into_iter().partition(|file| first_cleaned.is_some_and(|first| file.base_offset >= first));
    for file in &unfinished {
        remove(&file.path)?;
    }
    remove_replaced(dir, &whole, keyring)?;
    sync_dir(dir)?;
    let (data, indexes): (Vec<_>, Vec<_>) = whole.iter().partition(|file| file.kind == SegmentFile::Log);
    for files in [data, indexes] {
        for file in files {
            faults::meet(Operation::Rename)?;
            fs::rename(&file.path, file.path.with_extension(""))?;
        }
        sync_dir(dir)?;
    }
    tracing::warn!(
        dir = %dir.display(), completed = whole.len(), taken_back = unfinished.len(),
        "settling a replacement of segments that was interrupted"
    );
    Ok(true)
}

/// Removes the files of replacements that were never complete.
pub(in crate::log) fn remove_cleaned(dir: &Path) -> io::Result<()> {
    files_with(dir, CLEANED_SUFFIX)?.iter().try_for_each(|file| remove(&file.path))
}

/// Removes the segments that the swapped ones replace: those whose base offset lies within the range of the swapped
/// ones.
fn remove_replaced(dir: &Path, swapped: &[Suffixed], keyring: Option<&Keyring>) -> io::Result<()> {
    let mut offsets: Option<(Offset, Offset)> = None;
    for file in swapped.iter().filter(|file| file.kind == SegmentFile::Log) {
        // A segment without batches replaces at least the one at its own offset.
        let end = end_offset(&file.path, file.base_offset, keyring)?.max(file.base_offset + 1);
        let (first, last) = offsets.unwrap_or((file.base_offset, end));
        offsets = Some((first.min(file.base_offset), last.max(end)));
    }
    let Some((first, end)) = offsets else { return Ok(()) };
    for file in files_with(dir, "")? {
        if file.base_offset >= first && file.base_offset < end {
            remove(&file.path)?;
        }
    }
    Ok(())
}

/// The offset after the last whole batch of a segment.
fn end_offset(path: &Path, base_offset: Offset, keyring: Option<&Keyring>) -> io::Result<Offset> {
    let file = DataFile::open(path, keyring)?;
    let size = u32::try_from(file.size()?).map_err(io::Error::other)?;
    let mut buffer = vec![0; LONG_WALK_BYTES];
    let mut scanner = BatchScanner::new(&file, 0, size, &mut buffer);
    let mut end = base_offset;
    loop {
        match scanner.next() {
            Ok(Some(scanned)) => end = Offset(scanned.header.next_offset()),
            Err(ScanError::Io(error)) => return Err(error),
            Ok(None) | Err(_) => return Ok(end),
        }
    }
}

fn files_with(dir: &Path, suffix: &str) -> io::Result<Vec<Suffixed>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name();
        let Some(name) = name.to_str().and_then(|name| name.strip_suffix(suffix)) else { continue };
        if let Some((kind, base_offset)) = SegmentFile::parse(name) {
            files.push(Suffixed { path: entry.path(), kind, base_offset });
        }
    }
    Ok(files)
}
