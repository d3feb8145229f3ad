//! The DuckDB process of one query: its environment, its limits, its pipes and its end.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::net::unix::pipe::{Receiver, Sender};
use tokio::runtime::Handle;
use tokio::sync::OwnedSemaphorePermit;
use weir_os::SharedFile;

/// No start script, no prompt and no decoration. The first error ends it.
const ARGUMENTS: [&str; 6] = ["-init", "/dev/null", "-batch", "-bail", "-list", "-noheader"];
/// DuckDB starts a thread for each processor before it reads a setting, and each stack counts as memory.
const START_BYTES_PER_PROCESSOR: u64 = 16 << 20;

/// Dropping it kills the process. Its turn is free once it has ended.
pub(super) struct Process {
    id: Pid,
    memory_bytes: u64,
    running: Option<(Child, OwnedSemaphorePermit)>,
}

pub(super) struct Pipes {
    pub(super) input: Sender,
    pub(super) output: Receiver,
    pub(super) errors: Receiver,
}

impl Process {
    /// The process inherits `files` under their present numbers.
    pub(super) fn start(
        program: &Path,
        files: Vec<SharedFile>,
        memory_bytes: u64,
        turn: OwnedSemaphorePermit,
    ) -> io::Result<(Self, Pipes)> {
        let processors = std::thread::available_parallelism().map_or(1, usize::from) as u64;
        let start_bytes = memory_bytes.saturating_add(processors * START_BYTES_PER_PROCESSOR);
        let mut command = Command::new(program);
        command.args(ARGUMENTS).env_clear().current_dir("/").process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = weir_os::spawn_confined(command, files, start_bytes)?;
        let streams = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let process = Self { id: Pid::from_child(&child), memory_bytes, running: Some((child, turn)) };
        let (Some(input), Some(output), Some(errors)) = streams else { unreachable!("all three are piped") };
        let pipes = Pipes {
            input: Sender::from_owned_fd(input.into())?,
            output: Receiver::from_owned_fd(output.into())?,
            errors: Receiver::from_owned_fd(errors.into())?,
        };
        Ok((process, pipes))
    }

    /// Takes back the memory that was allowed for the start.
    pub(super) fn limit_memory(&self) -> io::Result<()> {
        weir_os::limit_memory(self.id, self.memory_bytes)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended. The group also has the children of a launcher.
        let _ = kill_process_group(self.id, Signal::KILL);
        if let (Some((mut child, turn)), Ok(runtime)) = (self.running.take(), Handle::try_current()) {
            runtime.spawn_blocking(move || {
                // The first process of a container reaps every child by itself.
                let _ = child.wait();
                drop(turn);
            });
        }
    }
}
