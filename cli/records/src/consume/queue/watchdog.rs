//! Stops the command of `--exec` if this process dies, because the command's lock ends with the connection.
//!
//! The watchdog is one shell for all runs. It reads the process group of each from a pipe that only this process holds, so
//! its input ends however this process does. It has a process group of its own, which no signal of a terminal reaches.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::Pid;

/// Each line is a process group, or empty between two runs. The argument is the seconds between SIGTERM and SIGKILL.
const SCRIPT: &str = r#"trap '' HUP INT TERM
group= left=$1
while read -r line; do group=$line; done
[ -n "$group" ] && kill -TERM "-$group" || exit
while [ $((left -= 1)) -ge 0 ]; do sleep 1; kill -0 "-$group" || exit; done
kill -KILL "-$group""#;

#[derive(Debug, Default)]
pub(super) struct Watchdog(Option<Child>);

impl Watchdog {
    /// Starts the shell, unless it is running.
    pub(super) fn start(&mut self, grace: Duration) -> io::Result<()> {
        if !self.0.as_mut().is_some_and(|shell| matches!(shell.try_wait(), Ok(None))) {
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", SCRIPT, "weir-watchdog"]).arg(grace.as_secs().to_string()).process_group(0);
            self.0 = Some(shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?);
        }
        Ok(())
    }

    /// Names the process group to stop, in place of the previous one.
    pub(super) fn watch(&mut self, group: Option<Pid>) {
        let line = group.map_or_else(|| "\n".to_owned(), |group| format!("{}\n", group.as_raw_nonzero()));
        if let Some(input) = self.0.as_mut().and_then(|shell| shell.stdin.as_mut()) {
            // A shell that was killed is replaced before the next run.
            let _ = input.write_all(line.as_bytes());
        }
    }
}
