//! A file in each log directory that only takes up space, and is given up once the disk is full.
//!
//! Other programs may fill a disk to its last byte. The space of this file is then enough for thousands of changes in a
//! metadata log on the same disk. So a node that is alone can still be started, serves reads, and deletes topics to make
//! room. A program that is still writing takes the freed space at once, so a process gives up only half of the file: the
//! other half is for the next start. The file is made again once there is plenty.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// Name of the file. Files whose names begin with a dot are no data (`identity::origin`).
const SPARE_FILE: &str = ".weir-spare-room";

/// Space that one process gives up.
pub(super) const SPARE_BYTES: u64 = 4 << 20;
/// Size of the file.
const FILE_BYTES: u64 = 2 * SPARE_BYTES;

/// Free space from which the file is made.
const PLENTY_BYTES: u64 = 16 * SPARE_BYTES;

/// The file of one directory.
pub(super) struct SpareRoom {
    path: PathBuf,
    /// Whether the file has its whole size.
    is_whole: AtomicBool,
    /// Whether this process has yet to give up its part.
    is_kept: AtomicBool,
}

impl SpareRoom {
    pub(super) fn of(dir: &Path) -> Self {
        let path = dir.join(SPARE_FILE);
        let bytes = fs::metadata(&path).map_or(0, |file| file.len());
        Self { is_whole: AtomicBool::new(bytes >= FILE_BYTES), is_kept: AtomicBool::new(bytes > 0), path }
    }

    /// Makes the file, unless it is there or `free_bytes` are not plenty.
    pub(super) fn keep(&self, free_bytes: u64) {
        if free_bytes < PLENTY_BYTES || self.is_whole.load(Ordering::Relaxed) {
            return;
        }
        match self.make() {
            Ok(()) => [&self.is_whole, &self.is_kept].iter().for_each(|flag| flag.store(true, Ordering::Relaxed)),
            // The next look at the disk tries again.
            Err(error) => tracing::debug!(path = %self.path.display(), %error, "no space is kept for a full disk yet"),
        }
    }

    fn make(&self) -> io::Result<()> {
        let mut file = File::create(&self.path)?;
        match weir_os::allocate(&file, FILE_BYTES) {
            Err(rustix::io::Errno::OPNOTSUPP) => file.write_all(&vec![0; FILE_BYTES as usize]),
            outcome => Ok(outcome?),
        }
    }

    /// Halves a whole file, and removes what an earlier process has left of one. A second call does nothing.
    pub(super) fn give_up(&self) {
        if !self.is_kept.swap(false, Ordering::Relaxed) {
            return;
        }
        let path = self.path.display();
        let freed = if self.is_whole.swap(false, Ordering::Relaxed) {
            File::options().write(true).open(&self.path).and_then(|file| file.set_len(FILE_BYTES - SPARE_BYTES))
        } else {
            fs::remove_file(&self.path)
        };
        match freed {
            Ok(()) => {
                tracing::warn!(%path, bytes = SPARE_BYTES, "the disk is full: the space kept for that is released")
            }
            Err(error) => {
                tracing::warn!(%path, %error, "the disk is full, and the space kept for that cannot be freed")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn space_is_kept_while_there_is_plenty_and_given_up_half_by_each_process() {
        let dir = tempfile::tempdir().unwrap();
        let spare = SpareRoom::of(dir.path());
        let kept_bytes = || fs::metadata(dir.path().join(SPARE_FILE)).map_or(0, |it| it.blocks() * 512);
        spare.keep(PLENTY_BYTES - 1);
        assert_eq!(kept_bytes(), 0);
        spare.keep(PLENTY_BYTES);
        assert!(kept_bytes() >= SPARE_BYTES, "it takes up the space, and not only has the size");
        // The next process finds it unfinished, completes it and gives it up.
        File::create(dir.path().join(SPARE_FILE)).unwrap();
        let spare = SpareRoom::of(dir.path());
        spare.keep(PLENTY_BYTES);
        assert!(kept_bytes() >= FILE_BYTES);
        spare.give_up();
        spare.give_up();
        assert!((SPARE_BYTES..FILE_BYTES).contains(&kept_bytes()));
        SpareRoom::of(dir.path()).give_up();
        assert_eq!(kept_bytes(), 0);
    }
}
