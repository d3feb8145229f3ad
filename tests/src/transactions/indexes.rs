//! Compares the replicas' indexes of aborted transactions.
//!
//! A wrong entry shows to a reader only if its replica leads, and the read begins and ends at certain offsets. So the files
//! are compared too.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::{partitions, topics};

/// The partitions whose indexes differ between two of these data directories. A replica may be behind, or have
/// moved to another node.
pub(super) fn differences(data_dirs: &[PathBuf]) -> io::Result<Vec<String>> {
    let mut found = Vec::new();
    for partition in topics().flat_map(partitions) {
        let folder = format!("{}-{}", partition.topic, partition.index);
        let read = data_dirs.iter().map(|dir| entries(&dir.join(&folder)));
        let there = read.filter(|read| !read.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::NotFound));
        let mut indexes = there.collect::<io::Result<Vec<_>>>()?;
        indexes.sort_by_key(Vec::len);
        found.extend(indexes.windows(2).any(|two| !two[1].starts_with(&two[0])).then_some(folder));
    }
    Ok(found)
}

/// The bytes of the indexes of all segments, in their order.
fn entries(folder: &Path) -> io::Result<Vec<u8>> {
    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "txnindex"));
    paths.sort();
    Ok(paths.iter().map(fs::read).collect::<io::Result<Vec<_>>>()?.concat())
}
