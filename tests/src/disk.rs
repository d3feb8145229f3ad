//! A disk whose power can be cut, and that can be frozen: an ext4 file system in a file, on a loop device. Also a small
//! disk in memory that can be filled.
//!
//! Dropping a disk unmounts it, which also frees its loop device, however the test ends.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::power;

/// The size of the disk; the file is sparse.
const DISK_BYTES: u64 = 4 << 30;
/// Bytes that a small disk is filled with between two looks at its free space.
const FILL_STEP_BYTES: u64 = 256 << 10;

/// Mount options that leave different remains after a power cut. `noauto_da_alloc`: a file that is renamed over another
/// is not written out early. `nodelalloc`: blocks are allocated at once, so that every commit of the journal writes
/// data. `data=writeback`: data may reach the disk after the file size that covers it.
pub const MOUNT_OPTIONS: [&str; 4] =
    ["loop", "loop,noauto_da_alloc", "loop,nodelalloc", "loop,noauto_da_alloc,data=writeback"];

/// Reason why no such disk can be made here.
#[derive(Debug, thiserror::Error)]
pub enum NoDisk {
    /// Only root mounts.
    #[error("only root can mount a disk")]
    NotRoot,
    /// The kernel has no loop devices, or the container does not let us have one.
    #[error("no loop device can be mounted here: {0}")]
    NoLoopDevice(String),
    /// The container may not mount.
    #[error("no disk in memory can be mounted here: {0}")]
    NotMounted(String),
    /// A tool is not installed.
    #[error("{0} is not installed")]
    NoTool(&'static str),
    /// Something else went wrong.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The disk. It is mounted until it is dropped.
#[derive(Debug)]
pub struct Disk {
    image: PathBuf,
    mount_point: PathBuf,
    options: &'static str,
}

impl Disk {
    /// Makes an empty disk of the file `image` and mounts it.
    pub fn make(image: PathBuf, mount_point: PathBuf, options: &'static str) -> Result<Self, NoDisk> {
        if !rustix::process::geteuid().is_root() {
            return Err(NoDisk::NotRoot);
        }
        File::create(&image)?.set_len(DISK_BYTES)?;
        fs::create_dir_all(&mount_point)?;
        match run(Command::new("mkfs.ext4").arg("-q").arg(&image)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(NoDisk::NoTool("mkfs.ext4")),
            other => other?,
        }
        let disk = Self { image, mount_point, options };
        disk.mount().map_err(|error| NoDisk::NoLoopDevice(error.to_string()))?;
        Ok(disk)
    }

    /// Where it is mounted.
    pub fn path(&self) -> &Path {
        &self.mount_point
    }

    /// Cuts the power. Every process that uses the disk gets errors from now on.
    pub fn cut(&self) -> io::Result<()> {
        power::cut(&self.mount_point)
    }

    /// Freezes the disk: every write blocks until [`Self::thaw`].
    pub fn freeze(&self) -> io::Result<()> {
        run(Command::new("fsfreeze").arg("--freeze").arg(&self.mount_point))
    }

    /// Ends the freeze.
    pub fn thaw(&self) -> io::Result<()> {
        run(Command::new("fsfreeze").arg("--unfreeze").arg(&self.mount_point))
    }

    /// Mounts the disk again after a cut, which replays the journal. No process may still use it.
    pub fn power_on(&self) -> io::Result<()> {
        run(Command::new("umount").arg(&self.mount_point))?;
        self.mount()
    }

    fn mount(&self) -> io::Result<()> {
        run(Command::new("mount").arg("-o").arg(self.options).arg(&self.image).arg(&self.mount_point))
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // A frozen disk cannot be unmounted, and a process that writes to it cannot be killed. Most disks are not
        // frozen: the error is ignored.
        let _ = self.thaw();
        // Lazy, because a process that still holds a file open after a failure must not keep the disk mounted for good.
        let _ = run(Command::new("umount").arg("--lazy").arg(&self.mount_point));
    }
}

/// A small disk in memory that can be filled. It is mounted until it is dropped.
#[derive(Debug)]
pub struct SmallDisk {
    mount_point: PathBuf,
    bytes: u64,
}

impl SmallDisk {
    /// Mounts an empty one.
    pub fn mount(mount_point: PathBuf, bytes: u64) -> Result<Self, NoDisk> {
        if !rustix::process::geteuid().is_root() {
            return Err(NoDisk::NotRoot);
        }
        fs::create_dir_all(&mount_point)?;
        let size = format!("size={bytes}");
        run(Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(&mount_point))
            .map_err(|error| NoDisk::NotMounted(error.to_string()))?;
        Ok(Self { mount_point, bytes })
    }

    /// Where it is mounted.
    pub fn path(&self) -> &Path {
        &self.mount_point
    }

    fn filler(&self) -> PathBuf {
        self.mount_point.join("filler")
    }

    /// Fills the disk completely.
    pub fn fill(&self) {
        let filled = io::copy(&mut io::repeat(0).take(self.bytes), &mut File::create(self.filler()).expect("made"));
        assert_eq!(filled.expect_err("more than fits").kind(), io::ErrorKind::StorageFull);
    }

    /// Fills the disk until `free_bytes` are left.
    pub fn fill_to(&self, free_bytes: u64) {
        let mut filler = File::create(self.filler()).expect("made");
        // In steps, because brokers write meanwhile.
        loop {
            let disk = rustix::fs::statvfs(&self.mount_point).expect("mounted");
            let step = (disk.f_bavail * disk.f_frsize).saturating_sub(free_bytes).min(FILL_STEP_BYTES);
            if io::copy(&mut io::repeat(0).take(step), &mut filler).expect("there is room") == 0 {
                return;
            }
        }
    }

    /// Frees the space that [`Self::fill`] or [`Self::fill_to`] took.
    pub fn free(&self) {
        fs::remove_file(self.filler()).expect("removed");
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // A mount that is left behind ends with the machine.
        let _ = run(Command::new("umount").arg("--lazy").arg(&self.mount_point));
    }
}

/// Runs a command to its end; where it fails, the error holds its standard error.
fn run(command: &mut Command) -> io::Result<()> {
    let output = command.output()?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(format!("{} failed: {}", command.get_program().display(), said.trim())))
}
