//! This process, and the kernel that runs it.

use std::{fs, io};

use rustix::process::{Resource, Rlimit, getpid, getrlimit, setrlimit};
use rustix::thread::{CapabilitySet, capabilities};
use rustix::time::ClockId;

use crate::KernelTable;

/// A monotonic clock that goes on while the machine sleeps.
pub const CLOCK_WITH_SLEEP: ClockId = ClockId::Boottime;

/// An id that is never the same under two boots of the operating system; `None` if there is none.
pub fn boot_id() -> Option<String> {
    let id = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    Some(id.trim().to_owned()).filter(|id| !id.is_empty())
}

/// The table's text; empty if it is unavailable.
pub fn kernel_table(table: KernelTable) -> String {
    let path = match table {
        KernelTable::Locks => "/proc/locks",
        KernelTable::Mounts => "/proc/self/mountinfo",
        KernelTable::Ipv4Routes => "/proc/net/route",
        KernelTable::Ipv6Routes => "/proc/net/ipv6_route",
        KernelTable::ProcessUsage => "/proc/self/stat",
    };
    fs::read_to_string(path).unwrap_or_default()
}

/// Raises the soft limit on open files to the hard limit.
pub fn raise_open_file_limit() -> io::Result<()> {
    let limit = getrlimit(Resource::Nofile);
    if limit.current != limit.maximum {
        setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit })?;
    }
    Ok(())
}

/// Adds to the niceness of the calling thread. Other threads keep theirs.
pub fn lower_thread_priority(niceness: i32) -> io::Result<()> {
    rustix::process::nice(niceness)?;
    Ok(())
}

/// Makes this process the parent of its descendants' orphans.
pub fn adopt_orphans() -> io::Result<()> {
    Ok(rustix::process::set_child_subreaper(Some(getpid()))?)
}

/// Whether this process may take any user and group.
pub fn may_change_user() -> io::Result<bool> {
    Ok(capabilities(None)?.effective.contains(CapabilitySet::SETUID | CapabilitySet::SETGID))
}

/// Whether this process ignores the signal with this number; `None` if the system does not tell.
pub fn ignores_signal(signal: i32) -> Option<bool> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    // The lowest bit stands for signal 1.
    Some(u128::from_str_radix(mask.trim(), 16).ok()? & (1 << (signal - 1)) != 0)
}
