//! Gives a broker a core of its own, so that it waits neither for the store nor for a load.

use std::{fs, io};

use rustix::process::Pid;
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

/// While this exists, one broker runs on the last core, and the benchmark with its other children on the rest.
#[derive(Debug)]
pub(crate) struct Pinned {
    all: CpuSet,
}

impl Pinned {
    pub(crate) fn new(broker_pid: u32) -> io::Result<Self> {
        let all = sched_getaffinity(None)?;
        if let Some(last) = (0..CpuSet::MAX_CPU).rfind(|core| all.is_set(*core)).filter(|_| all.count() > 1) {
            let mut rest = all;
            rest.unset(last);
            pin(std::process::id(), &rest);
            let mut own = CpuSet::new();
            own.set(last);
            pin(broker_pid, &own);
        }
        Ok(Self { all })
    }
}

impl Drop for Pinned {
    fn drop(&mut self) {
        pin(std::process::id(), &self.all);
    }
}

/// Pins all threads of a process and of its descendants. Errors are ignored, because each may end meanwhile.
fn pin(pid: u32, cores: &CpuSet) {
    for thread in fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten() {
        if let Ok(id) = thread.file_name().to_string_lossy().parse() {
            let _ = sched_setaffinity(Pid::from_raw(id), cores);
        }
        let children = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        children.split_whitespace().filter_map(|child| child.parse().ok()).for_each(|child| pin(child, cores));
    }
}
