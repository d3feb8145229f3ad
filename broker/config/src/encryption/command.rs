//! Runs the command that prints the master keys, with a time limit.
//!
//! Its standard error is dropped, because a script that traces its steps prints the keys there.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process_group};

use super::{MAX_TEXT_BYTES, read_text};

const NEXT_STEP: &str = "run it as the user of this process to see its messages";

/// The standard output of `line`, as far as [`read_text`] reads. The error is a sentence without its full stop.
pub(super) fn output(line: &str, timeout: Duration) -> Result<Vec<u8>, String> {
    let failed = |error: io::Error| format!("The command cannot be run: {error}");
    let mut command = Command::new("/bin/sh");
    // In a group of its own, the command is ended together with the programs that it has started.
    command.args(["-c", line]).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).process_group(0);
    let child = command.spawn().map_err(failed)?;
    let (group, (sender, ended)) = (Pid::from_child(&child), mpsc::channel());
    let waiter = std::thread::Builder::new().name("weir-key".to_owned()).spawn(move || sender.send(wait(child)));
    let Ok(outcome) = ended.recv_timeout(timeout) else {
        let _ = kill_process_group(group, Signal::KILL);
        waiter.map_err(failed)?;
        return Err(format!("The command has not ended within {} ms; {NEXT_STEP}", timeout.as_millis()));
    };
    match outcome.map_err(failed)? {
        // A command whose output is too long fails at the closed pipe, and the caller names the real cause.
        (text, Some(status)) if !status.success() && text.len() as u64 <= MAX_TEXT_BYTES => {
            Err(format!("The command has failed ({status}); {NEXT_STEP}"))
        }
        (text, _) => Ok(text),
    }
}

/// The output and the exit status. The first process of a container reaps every child, and may take the status away.
fn wait(mut child: Child) -> io::Result<(Vec<u8>, Option<ExitStatus>)> {
    let text = child.stdout.take().map_or(Ok(Vec::new()), read_text)?;
    match child.wait() {
        Err(error) if Errno::from_io_error(&error) == Some(Errno::CHILD) => Ok((text, None)),
        status => Ok((text, Some(status?))),
    }
}
