//! `.weir-boot-id`: the boot of the operating system under which a directory was last opened.
//!
//! When a process dies, the page cache keeps what it wrote; only a crash of the operating system loses it. Equal boot
//! ids at the next open mean that only the process died. The file is not fsynced: a power cut may bring back the id of
//! an older boot, which also differs from the current one. A directory that has failed loses the file, because a failed
//! fsync may have dropped data as a power cut would. Kafka has no such file and ignores it.
//!
//! A backup that was taken while the node ran has the file too, and may be restored under the same boot. So
//! `.weir-boot-inode` describes the very file that was written: format version 1, device, the kernel's sequence number of
//! the disk, inode, and time of the inode's last change. In a copy, or on another disk, one of these differs.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::absent::if_there;
use crate::faults::{self, Operation};

/// The file's name in a log directory.
pub const BOOT_ID_FILE: &str = ".weir-boot-id";

const INODE_FILE: &str = ".weir-boot-inode";

/// The boot id of the running operating system, `None` where there is none.
pub fn current_boot_id() -> Option<String> {
    weir_os::boot_id()
}

/// The recorded boot id; `None` if there is none, or if the directory is a copy.
pub(super) fn read(dir: &Path) -> io::Result<Option<String>> {
    let Some(boot_id) = read_line(&dir.join(BOOT_ID_FILE))? else { return Ok(None) };
    // A directory may have a boot id without a description.
    let Some(described) = read_line(&dir.join(INODE_FILE))? else { return Ok(Some(boot_id)) };
    Ok((described == describe(dir)?).then_some(boot_id))
}

/// Whether the directory is a copy of one that a node has used, or an operator has removed its boot id to say so.
///
/// A copy changes the file's inode and its time of change. Either alone may change without one: the first on some network file
/// systems, the second when Kubernetes sets the owner of a volume.
pub fn is_copy(dir: &Path) -> bool {
    let Ok(Some(described)) = read_line(&dir.join(INODE_FILE)) else { return false };
    match describe(dir) {
        Ok(present) => described.rsplit(' ').zip(present.rsplit(' ')).take(2).all(|(then, now)| then != now),
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    }
}

fn read_line(file: &Path) -> io::Result<Option<String>> {
    Ok(if_there(fs::read(file))?.map(|bytes| String::from_utf8_lossy(&bytes).trim().to_owned()))
}

/// The line of [`INODE_FILE`] for the present file of the boot id.
fn describe(dir: &Path) -> io::Result<String> {
    let file = fs::metadata(dir.join(BOOT_ID_FILE))?;
    let device = format!("{}:{}", rustix::fs::major(file.dev() as _), rustix::fs::minor(file.dev() as _));
    // A disk that is attached in the place of another gets its device number, but not its sequence number.
    let disk = weir_os::disk_sequence(&device).unwrap_or_else(|| "-".to_owned());
    Ok(format!("1 {device} {disk} {} {}.{:09}", file.ino(), file.ctime(), file.ctime_nsec()))
}

pub(super) fn record(dir: &Path, boot_id: &str) -> io::Result<()> {
    if read(dir)?.as_deref() == Some(boot_id) && dir.join(INODE_FILE).exists() {
        return Ok(());
    }
    faults::meet(Operation::Write)?;
    fs::write(dir.join(BOOT_ID_FILE), format!("{boot_id}\n"))?;
    fs::write(dir.join(INODE_FILE), format!("{}\n", describe(dir)?))
}

/// Removes the file, because data written here may be lost although the operating system has not stopped. Only an open
/// under the same boot would trust the file, so its removal need not be durable.
pub(crate) fn forget(dir: &Path) -> io::Result<()> {
    // A description without its file would mark the directory as a copy.
    let _ = fs::remove_file(dir.join(INODE_FILE));
    let file = dir.join(BOOT_ID_FILE);
    if_there(fs::remove_file(&file)).map(drop).or_else(|error| {
        // An empty file has the same effect, where the file system no longer allows removals.
        File::options().write(true).truncate(true).open(&file).map(drop).map_err(|_| error)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forgotten_boot_id_reads_as_none() {
        let dir = tempfile::tempdir().unwrap();
        forget(dir.path()).unwrap();
        record(dir.path(), "boot").unwrap();
        forget(dir.path()).unwrap();
        assert_eq!(read(dir.path()).unwrap(), None);
    }

    #[test]
    fn a_copy_and_a_removed_boot_id_count_as_a_copy_and_a_failure_does_not() {
        let [dir, copy] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        assert!(!is_copy(dir.path()));
        record(dir.path(), "boot").unwrap();
        let described = read_line(&dir.path().join(INODE_FILE)).unwrap().unwrap();
        // The clock of a file system may be too coarse to tell two writes apart.
        fs::write(copy.path().join(INODE_FILE), format!("{described}0")).unwrap();
        fs::copy(dir.path().join(BOOT_ID_FILE), copy.path().join(BOOT_ID_FILE)).unwrap();
        assert_eq!([is_copy(dir.path()), is_copy(copy.path())], [false, true]);
        fs::remove_file(dir.path().join(BOOT_ID_FILE)).unwrap();
        assert!(is_copy(dir.path()));
        forget(dir.path()).unwrap();
        assert!(!is_copy(dir.path()));
    }

    #[test]
    fn a_running_linux_has_a_boot_id() {
        assert_eq!(current_boot_id().map(|id| id.len()), Some(36));
    }
}
