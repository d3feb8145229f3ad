//! The command of `--exec`: runs for one record at a time, and its exit status is the verdict.
//!
//! The shell gets the user's line and nothing else. The value is on standard input and the other parts are in variables, so
//! no text of a record is ever read as a command. Each run is a process group of its own, so a signal reaches all its
//! processes, and reaches them once.
//!
//! A run that reaches its time limit or loses its lock gets SIGTERM, and SIGKILL after [`GRACE`]. Its record is released
//! whatever its exit status is, because a handler of the signal may exit with 0. If this process dies, the
//! `watchdog` sends the two signals.
//!
//! A signal often ends the shell at once, while its children tidy up or work on. The record stays locked until they have ended.

use std::ffi::{OsStr, OsString};
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, WaitOptions, kill_process_group, test_kill_process_group, waitpgid};
use tokio::signal::unix::SignalKind;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, sleep, sleep_until};
use weir_admin::records::line::headers_as_json;
use weir_admin::text::{base64, quantity};
use weir_client::ShareRecord;
use weir_protocol::ids::TopicPartition;
use weir_protocol::share::AcknowledgeType;

use super::shell_line::{lacks_program, only_runs_script};
use super::watchdog::Watchdog;
use crate::error::{CommandError, Failure};
use crate::output::remark;

/// The exit status that rejects a record: `EX_DATAERR` of `sysexits.h`.
const REJECT_STATUS: i32 = 65;
/// The statuses of a shell that cannot execute a command, or cannot find it.
const CANNOT_RUN_STATUSES: [i32; 2] = [126, 127];
/// The time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(10);
/// The time between two looks at the processes that a stopped shell has left.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Reads the value of `--time-limit`.
pub(in crate::consume) fn time_limit(text: &str) -> Result<Duration, String> {
    Some(quantity::duration(text)?).filter(|it| !it.is_zero()).ok_or_else(|| "write a duration above 0".to_owned())
}

/// Why the command can work on no record. Going on would use up the deliveries of the whole queue.
#[derive(Debug, thiserror::Error)]
enum ExecError {
    #[error("cannot run the command of --exec: {0}")]
    System(io::Error),
    #[error("the shell cannot run the command of --exec (exit status {0})")]
    Shell(i32),
    /// The records may be the cause, so they have lost an attempt.
    #[error("the shell cannot run a program in the command of --exec (exit status {0})")]
    Unexplained(i32),
}

impl Failure for ExecError {
    fn hint(&self) -> Option<String> {
        let fate = if matches!(self, Self::Unexplained(_)) { "has lost an attempt" } else { "is back in the queue" };
        Some(format!("check its name, and that it is executable; the record {fate}"))
    }
}

#[derive(Debug)]
pub(super) struct RecordCommand {
    line: String,
    time_limit: Option<Duration>,
    cannot_run: bool,
    last_run: LastRun,
    /// `None` also for a record that the command could not be given.
    run: Option<Run>,
    watchdog: Watchdog,
}

/// Whether the shell has found the programs of the last run.
#[derive(Debug, PartialEq, Eq)]
enum LastRun {
    None,
    Found,
    /// With the partition and the offset of the record.
    NotFound((TopicPartition, i64)),
}

#[derive(Debug)]
struct Run {
    /// The record, in words.
    record: String,
    place: (TopicPartition, i64),
    process_group: Pid,
    waiting: JoinHandle<io::Result<ExitStatus>>,
    /// The shell's, once it has ended.
    status: Option<ExitStatus>,
    /// The reason why it is stopped.
    stop_cause: Option<&'static str>,
    /// Whether Ctrl-C or SIGTERM was passed on to it.
    is_interrupted: bool,
    /// The time of its next signal.
    deadline: Option<Instant>,
}

impl Run {
    /// Waits for the end of the shell, and after a signal for that of all its processes. The future may be dropped at any point.
    async fn wait(&mut self) -> io::Result<ExitStatus> {
        loop {
            if let Some(status) = self.status {
                let awaits_all = match self.stop_cause {
                    Some(_) => self.deadline.is_some(),
                    None => self.is_interrupted && status.code().is_none(),
                };
                if !awaits_all || !self.has_processes() {
                    return Ok(status);
                }
            }
            tokio::select! {
                biased;
                ended = &mut self.waiting, if self.status.is_none() => self.status = Some(ended??),
                () = sleep_until(self.deadline.unwrap_or_else(Instant::now)), if self.deadline.is_some() => {
                    if self.stop_cause.is_some() {
                        self.deadline = None;
                        self.signal(Signal::KILL);
                    }
                    self.stop("its time limit is over");
                }
                () = sleep(LOOK_EVERY), if self.status.is_some() => {}
            }
        }
    }

    /// Whether the shell, which has ended, has left any. Those that this process has adopted count until it reaps them.
    fn has_processes(&self) -> bool {
        while let Ok(Some(_)) = waitpgid(self.process_group, WaitOptions::NOHANG) {}
        test_kill_process_group(self.process_group).is_ok()
    }

    fn stop(&mut self, cause: &'static str) {
        if self.stop_cause.is_none() {
            self.stop_cause = Some(cause);
            self.deadline = Some(Instant::now() + GRACE);
            self.signal(Signal::TERM);
        }
    }

    fn signal(&self, signal: Signal) {
        // It may just have ended.
        let _ = kill_process_group(self.process_group, signal);
    }
}

impl RecordCommand {
    pub(super) fn new(line: &str, time_limit: Option<Duration>) -> Self {
        Self {
            line: line.to_owned(),
            time_limit,
            cannot_run: false,
            last_run: LastRun::None,
            run: None,
            watchdog: Watchdog::default(),
        }
    }

    /// Whether the command could not be started.
    pub(super) fn cannot_run(&self) -> bool {
        self.cannot_run
    }

    pub(super) fn start(&mut self, partition: &TopicPartition, delivered: &ShareRecord) -> Result<(), CommandError> {
        let mut command = Command::new("/bin/sh");
        command.arg("-c").arg(&self.line).stdin(Stdio::piped()).process_group(0);
        for (name, value) in variables(partition, delivered) {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        let record =
            format!("delivery {} of {partition} at offset {}", delivered.delivery_count, delivered.record.offset);
        let mut child = match self.watchdog.start(GRACE).and_then(|()| command.spawn()) {
            Err(error) if error.kind() == io::ErrorKind::ArgumentListTooLong => {
                remark(&format!("{record} is released: its key or its headers are too large for a variable"));
                return Ok(());
            }
            child => child.inspect_err(|_| self.cannot_run = true).map_err(ExecError::System)?,
        };
        let process_group = Pid::from_child(&child);
        self.watchdog.watch(Some(process_group));
        if let Some((mut input, value)) = child.stdin.take().zip(delivered.record.value.clone()) {
            // The command need not read its input.
            thread::spawn(move || input.write_all(&value));
        }
        self.run = Some(Run {
            record,
            place: (partition.clone(), delivered.record.offset),
            process_group,
            waiting: spawn_blocking(move || child.wait()),
            status: None,
            stop_cause: None,
            is_interrupted: false,
            deadline: self.time_limit.and_then(|limit| Instant::now().checked_add(limit)),
        });
        Ok(())
    }

    /// Waits for the end of the run. The future may be dropped at any point.
    pub(super) async fn verdict(&mut self) -> Result<AcknowledgeType, CommandError> {
        let Some(run) = &mut self.run else { return Ok(AcknowledgeType::Release) };
        let status = run.wait().await;
        let stop_cause = run.stop_cause;
        let record = std::mem::take(&mut run.record);
        let not_found = LastRun::NotFound(run.place.clone());
        self.run = None;
        self.watchdog.watch(None);
        let status = status.map_err(ExecError::System)?;
        if let Some(cause) = stop_cause {
            remark(&format!("{record} is released: the command was stopped, because {cause}"));
            return Ok(AcknowledgeType::Release);
        }
        match status.code().filter(|code| CANNOT_RUN_STATUSES.contains(code) && !only_runs_script(&self.line)) {
            None => self.last_run = LastRun::Found,
            Some(code) if lacks_program(&self.line) => {
                self.cannot_run = true;
                return Err(ExecError::Shell(code).into());
            }
            // The command has worked for the record before this one.
            Some(_) if self.last_run == LastRun::Found || self.last_run == not_found => self.last_run = not_found,
            Some(code) => return Err(ExecError::Unexplained(code).into()),
        }
        let (verdict, word) = match status.code() {
            Some(0) => return Ok(AcknowledgeType::Accept),
            Some(REJECT_STATUS) => (AcknowledgeType::Reject, "rejected"),
            _ => (AcknowledgeType::Release, "released"),
        };
        let end = status.code().map_or_else(|| status.to_string(), |code| format!("exit status {code}"));
        remark(&format!("{record} is {word}: the command ended with {end}"));
        Ok(verdict)
    }

    /// Ends the run, if there is one, whether or not it obeys.
    pub(super) fn stop(&mut self, cause: &'static str) {
        self.run.iter_mut().for_each(|run| run.stop(cause));
    }

    /// Passes Ctrl-C or SIGTERM on.
    pub(super) fn interrupt(&mut self, kind: SignalKind) {
        if let Some(run) = &mut self.run {
            run.is_interrupted = true;
            // Adopts the shell's orphans, because the first process of a container may never reap them.
            let _ = weir_os::adopt_orphans();
            remark("waiting for the command to end; Ctrl-C again kills it");
        }
        self.signal(if kind == SignalKind::interrupt() { Signal::INT } else { Signal::TERM });
    }

    pub(super) fn kill(&self) {
        self.signal(Signal::KILL);
    }

    fn signal(&self, signal: Signal) {
        self.run.iter().for_each(|run| run.signal(signal));
    }
}

/// The variables for a record. One without a value is unset, also if this process has it.
fn variables(partition: &TopicPartition, delivered: &ShareRecord) -> [(&'static str, Option<OsString>); 8] {
    let record = &delivered.record;
    let text = |value: &dyn ToString| Some(OsString::from(value.to_string()));
    // A variable cannot hold a zero byte.
    let key = record.key.as_deref().filter(|key| !key.contains(&0));
    [
        ("RECORD_TOPIC", text(&partition.topic)),
        ("RECORD_PARTITION", text(&partition.partition)),
        ("RECORD_OFFSET", text(&record.offset)),
        ("RECORD_TIMESTAMP", text(&record.timestamp)),
        ("RECORD_DELIVERY_COUNT", text(&delivered.delivery_count)),
        ("RECORD_KEY", key.map(|key| OsStr::from_bytes(key).to_owned())),
        ("RECORD_KEY_BASE64", record.key.as_deref().map(|key| base64::encode(key).into())),
        ("RECORD_HEADERS", text(&headers_as_json(&record.headers))),
    ]
}
