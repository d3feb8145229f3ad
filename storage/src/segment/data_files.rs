//! Finds the data file of each segment in a folder.
//!
//! The name of an encrypted file holds its salt, so a crash can leave two files with one base offset. The order of the
//! steps that replace a file allows only these pairs:
//!
//! | files | cause | the segment is |
//! |---|---|---|
//! | one is empty | an empty segment got a new salt, or a log started over | the other one |
//! | a plain and an encrypted one | a plain segment was rewritten | the encrypted one |

use std::path::{Path, PathBuf};
use std::{fs, io};

use weir_protocol::ids::Offset;

use super::SegmentFile;
use crate::encryption::Salt;

/// The base offset and the data file of each segment in `dir`, in the order of the offsets. Changes nothing.
pub fn data_files(dir: &Path) -> io::Result<Vec<(Offset, PathBuf)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if let Some((SegmentFile::Log, base_offset)) = entry.file_name().to_str().and_then(SegmentFile::parse) {
            files.push((base_offset, entry.path()));
        }
    }
    files.sort_unstable();
    let mut segments: Vec<(Offset, PathBuf)> = Vec::with_capacity(files.len());
    for (base_offset, path) in files {
        match segments.last_mut().filter(|(last, _)| *last == base_offset) {
            Some((_, twin)) if supersedes(&path, twin)? => *twin = path,
            Some(_) => {}
            None => segments.push((base_offset, path)),
        }
    }
    Ok(segments)
}

/// Whether `one` holds the segment, and not `other` with the same base offset. Fails if no crash explains the two.
pub(crate) fn supersedes(one: &Path, other: &Path) -> io::Result<bool> {
    let rank = |path: &Path| fs::metadata(path).map(|file| (file.len() > 0, Salt::of_file(path).is_some()));
    let (own, others) = (rank(one)?, rank(other)?);
    if own == (true, true) && others == own {
        let (one, other) = (one.display(), other.display());
        return Err(io::Error::other(format!(
            "{one} and {other} begin at the same offset, and neither was changed: move the one that was copied here \
             out of the folder"
        )));
    }
    Ok(own > others)
}
