//! The files of a disk, or of a bucket that is a directory.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use weir_wait::{PATIENCE, try_until};

/// The files below `dir`, sorted. A folder that is missing, or vanishes meanwhile, has none.
pub fn files_below(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut files: Vec<_> =
        paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect();
    files.sort();
    files
}

/// The complete objects in one folder of a bucket, such as `data`, of all clusters.
pub fn objects(bucket: &Path, folder: &str) -> Vec<PathBuf> {
    let clusters = fs::read_dir(bucket).into_iter().flatten().flatten();
    let files = clusters.flat_map(|cluster| files_below(&cluster.path().join(folder)));
    // An object has `#` and a number after its name while it is written.
    files.filter(|file| !file.to_string_lossy().contains('#')).collect()
}

/// The files below `dirs` that contain one of `texts`. No node may write there meanwhile.
pub fn files_with(texts: &[&str], dirs: &[PathBuf]) -> io::Result<Vec<String>> {
    let mut grep = Command::new("grep");
    grep.env("LC_ALL", "C").arg("-rlaF").args(texts.iter().flat_map(|text| ["-e", text])).args(dirs);
    let output = grep.output()?;
    match output.status.code() {
        Some(0 | 1) => Ok(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect()),
        _ => Err(io::Error::other(format!("grep: {}", String::from_utf8_lossy(&output.stderr)))),
    }
}

/// Waits until a backup is complete that began after this call.
pub fn wait_for_backup(bucket: &Path) -> io::Result<()> {
    let (earlier, mut later) = (BTreeSet::from_iter(objects(bucket, "backups/heads")), BTreeSet::new());
    try_until(PATIENCE, || {
        later.extend(objects(bucket, "backups/heads").into_iter().filter(|backup| !earlier.contains(backup)));
        // The first one may have been under way.
        if later.len() >= 2 { Ok(()) } else { Err(io::Error::other("the bucket gets no new backup")) }
    })
}
