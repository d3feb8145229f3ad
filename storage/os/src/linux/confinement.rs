//! Limits of a child process, and files for it to read.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};

use rustix::fs::{MemfdFlags, SealFlags, fcntl_add_seals, memfd_create};
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::process::{
    Pid, Resource, Rlimit, Signal, getrlimit, nice, prlimit, set_parent_process_death_signal, setrlimit,
};

/// Whether [`spawn_confined`] works.
pub const CAN_CONFINE: bool = true;

const NICENESS: i32 = 10;

/// A read-only file for another process. It is in memory and has no name in any folder.
#[derive(Debug)]
pub struct SharedFile(File);

impl SharedFile {
    /// `name` only labels the file.
    pub fn new(name: &str, content: &[u8]) -> io::Result<Self> {
        let mut file = File::from(memfd_create(name, MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING)?);
        file.write_all(content)?;
        fcntl_add_seals(&file, SealFlags::WRITE | SealFlags::GROW | SealFlags::SHRINK | SealFlags::SEAL)?;
        Ok(Self(file))
    }

    /// The path for any process of this user, until the drop.
    pub fn path(&self) -> String {
        format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd())
    }

    /// The path for a process that has inherited the file from [`spawn_confined`].
    pub fn inherited_path(&self) -> String {
        format!("/proc/self/fd/{}", self.0.as_raw_fd())
    }
}

/// Starts a process that inherits `files`, has limited memory and a low priority, can make no file grow, and is killed
/// when the calling thread ends.
pub fn spawn_confined(mut command: Command, files: Vec<SharedFile>, memory_bytes: u64) -> io::Result<Child> {
    let limit = data_limit(memory_bytes);
    let restrict = move || -> io::Result<()> {
        set_parent_process_death_signal(Some(Signal::KILL))?;
        setrlimit(Resource::Data, limit)?;
        // A core dump would put records on disk.
        for resource in [Resource::Fsize, Resource::Core] {
            setrlimit(resource, Rlimit { current: Some(0), maximum: Some(0) })?;
        }
        nice(NICENESS)?;
        for file in &files {
            fcntl_setfd(&file.0, FdFlags::empty())?;
        }
        Ok(())
    };
    // SAFETY: between fork and exec, `restrict` only makes system calls. It allocates nothing and takes no lock.
    #[expect(unsafe_code, reason = "limits and inherited files must be set in the child, before the program runs")]
    unsafe {
        command.pre_exec(restrict);
    }
    let child = command.spawn()?;
    // If the machine runs out of memory, the kernel ends the child first. The limit holds without that.
    let _ = fs::write(format!("/proc/{}/oom_score_adj", child.id()), "1000");
    Ok(child)
}

/// Lowers the memory limit of a confined process.
pub fn limit_memory(process: Pid, bytes: u64) -> io::Result<()> {
    prlimit(Some(process), Resource::Data, data_limit(bytes))?;
    Ok(())
}

/// The limit of this process cannot be raised.
fn data_limit(bytes: u64) -> Rlimit {
    let bytes = getrlimit(Resource::Data).maximum.map_or(bytes, |own| own.min(bytes));
    Rlimit { current: Some(bytes), maximum: Some(bytes) }
}
