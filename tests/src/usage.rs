//! Resources that a process has used, from `/proc`: CPU-seconds (user and system, of every thread it ever had) and
//! resident memory.

use std::collections::HashMap;
use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

/// Ticks a second in `/proc/PID/stat`: fixed by the kernel's interface to programs, whatever its own timer does.
const USER_HZ: f64 = 100.0;

/// CPU-seconds that `pid` has used so far, in user and in system mode.
pub fn cpu_seconds(pid: u32) -> io::Result<f64> {
    cpu_seconds_in(&format!("/proc/{pid}"))
}

/// CPU-seconds of the running threads of `pid` whose names begin with one of `names`. The kernel keeps 15 letters of a
/// name.
pub fn thread_cpu_seconds(pid: u32, names: &[&str]) -> io::Result<f64> {
    let mut seconds = 0.0;
    for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
        let thread = thread?.path();
        // A thread that has ended since the listing has no name any more.
        let name = fs::read_to_string(thread.join("comm")).unwrap_or_default();
        if names.iter().any(|wanted| name.starts_with(wanted)) {
            seconds += cpu_seconds_in(&thread.display().to_string())?;
        }
    }
    Ok(seconds)
}

/// CPU-seconds of the process or thread that this directory of `/proc` describes.
fn cpu_seconds_in(directory: &str) -> io::Result<f64> {
    let stat = fs::read_to_string(format!("{directory}/stat"))?;
    // The second field is the program's name in parentheses and may hold anything; `utime` and `stime` are the 14th and 15th.
    let after_name = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
    let fields: Vec<&str> = after_name.split_ascii_whitespace().collect();
    let ticks = |index: usize| fields.get(index).and_then(|field| field.parse::<f64>().ok());
    match (ticks(11), ticks(12)) {
        (Some(user), Some(system)) => Ok((user + system) / USER_HZ),
        _ => Err(io::Error::other(format!("{directory}/stat has an unknown shape"))),
    }
}

/// A stopwatch for the CPU time of a process, for spans that are too short to be counted in ticks. It misses the last lap
/// of a thread that ends.
#[derive(Debug)]
pub struct CpuWatch {
    pid: u32,
    /// The time of each thread at the end of the last lap.
    threads_ns: HashMap<PathBuf, u64>,
}

impl CpuWatch {
    /// Begins the first lap.
    pub fn start(pid: u32) -> io::Result<CpuWatch> {
        let mut watch = CpuWatch { pid, threads_ns: HashMap::new() };
        if watch.lap()?.is_zero() {
            return Err(io::Error::other(format!("the kernel counts no time in /proc/{pid}/schedstat")));
        }
        Ok(watch)
    }

    /// Returns the CPU time of this lap, and begins the next.
    pub fn lap(&mut self) -> io::Result<Duration> {
        let mut lap_ns = 0;
        for thread in fs::read_dir(format!("/proc/{}/task", self.pid))? {
            let thread = thread?.path();
            let counters = fs::read_to_string(thread.join("schedstat")).unwrap_or_default();
            if let Some(Ok(now_ns)) = counters.split(' ').next().map(str::parse::<u64>) {
                lap_ns += now_ns.saturating_sub(self.threads_ns.insert(thread, now_ns).unwrap_or(0));
            }
        }
        Ok(Duration::from_nanos(lap_ns))
    }
}

/// Resident bytes of `pid`, files it maps included (`VmRSS`).
pub fn resident_bytes(pid: u32) -> io::Result<f64> {
    status_bytes(pid, "VmRSS")
}

/// The same without the pages of code, which come in whenever the process does something for the first time (`RssAnon`).
pub fn anonymous_bytes(pid: u32) -> io::Result<f64> {
    status_bytes(pid, "RssAnon")
}

/// The largest resident memory that `pid` ever had, in bytes (`VmHWM`).
pub fn peak_resident_bytes(pid: u32) -> io::Result<f64> {
    status_bytes(pid, "VmHWM")
}

fn status_bytes(pid: u32, name: &str) -> io::Result<f64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    let kibibytes = line.and_then(|line| line.split_ascii_whitespace().next()?.parse::<f64>().ok());
    kibibytes.map(|count| count * 1024.0).ok_or_else(|| io::Error::other(format!("/proc/{pid}/status has no {name}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_has_memory_and_its_cpu_time_only_grows() {
        let me = std::process::id();
        let before = cpu_seconds(me).expect("own stat");
        let resident = resident_bytes(me).expect("own status");
        assert!(resident > 100_000.0 && peak_resident_bytes(me).expect("own status") >= resident);
        assert!(cpu_seconds(me).expect("own stat") >= before);
    }

    #[test]
    fn a_thread_is_found_by_the_beginning_of_its_name() {
        let me = std::process::id();
        let busy = move || {
            let own = || thread_cpu_seconds(me, &["usage-"]).expect("own threads");
            while own() == 0.0 {}
        };
        let thread = std::thread::Builder::new().name("usage-of-a-thread".to_owned()).spawn(busy).expect("a thread");
        thread.join().expect("it has used a tick of CPU time");
        assert_eq!(thread_cpu_seconds(me, &["no-such-thread"]).expect("own threads"), 0.0);
    }
}
