//! A user at a shell: runs the steps of a transcript one after the other, in a home directory of its own.

use std::env;
use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};
use weir_tests::certificates::Certificates;
use weir_tests::paths;
use weir_tests::process::Process;
use weir_wait::PATIENCE;

use super::AnyError;
use super::nodes::Nodes;
use super::transcript::{Action, Step, with_single_blanks};

/// How often the output and the end of a command are looked for.
const POLL: Duration = Duration::from_millis(5);
/// Lines of output in a report.
const REPORTED_LINES: usize = 20;

/// The user's shell.
pub(crate) struct Session {
    dir: PathBuf,
    /// Ports in place of 9092 and 9093 on the pages.
    ports: [u16; 2],
    /// The address in place of `localhost:9080` on the pages, if a node has a web listener.
    pub(crate) web: Option<String>,
    pub(crate) nodes: Nodes,
    /// Functions that earlier lines define. Each line has a shell of its own.
    functions: String,
}

impl Session {
    /// A session below `dir`, with `weir` and the certificates that it trusts in the user's home.
    pub(crate) fn new(dir: &Path, ports: [u16; 2], certificates: &Certificates) -> io::Result<Session> {
        let home = dir.join("home");
        let programs = home.join(".local/bin");
        fs::create_dir_all(&programs)?;
        symlink(fs::canonicalize(paths::weir_binary())?, programs.join("weir"))?;
        fs::copy(certificates.authority(), home.join("ca.pem"))?;
        Ok(Session {
            dir: dir.to_path_buf(),
            ports,
            web: None,
            nodes: Nodes::new(&home, ports),
            functions: String::new(),
        })
    }

    /// Runs all steps, and returns a report of each command that failed.
    pub(crate) fn run(&mut self, steps: &[Step]) -> Result<Vec<String>, AnyError> {
        let mut failures = Vec::new();
        for (number, step) in steps.iter().enumerate() {
            match &step.action {
                Action::Skip => {}
                Action::Nodes(line) => self.nodes.act(line)?,
                Action::Run(command) if command.contains("() {") => self.functions += &format!("{command}\n"),
                Action::Run(command) => {
                    let output = self.dir.join(format!("{number}.log"));
                    failures.extend(self.run_command(command, step, &output)?);
                }
            }
        }
        Ok(failures)
    }

    /// Runs a command with its output in a file, and returns a report if it failed.
    fn run_command(&self, command: &str, step: &Step, output: &Path) -> io::Result<Option<String>> {
        let mut process = Process::start(&mut self.shell(command), output)?;
        let mut guard = guard_of(&process)?;
        let deadline = Instant::now() + PATIENCE;
        let mut is_interrupted = false;
        let status = loop {
            if let Some(status) = process.ended()? {
                break status;
            }
            if Instant::now() > deadline {
                signal_all(&process, Signal::KILL)?;
                is_interrupted = false;
            } else if step.is_interrupted && !is_interrupted && missing_texts(step, output)?.is_empty() {
                signal_all(&process, Signal::INT)?;
                is_interrupted = true;
            }
            thread::sleep(POLL);
        };
        guard.kill()?;
        guard.wait()?;
        let missing = missing_texts(step, output)?;
        if missing.is_empty() && (status.success() || is_interrupted) {
            return Ok(None);
        }
        let said = process.log_tail(REPORTED_LINES);
        Ok(Some(format!("{command}\n{status}, missing in its output: {missing:?}\n{said}\n")))
    }

    /// A shell for one line. Nothing of the environment of the tests reaches it but the path to programs.
    fn shell(&self, command: &str) -> Command {
        let home = self.dir.join("home");
        let [port, second_port] = self.ports;
        let path = format!("{}/.local/bin:{}", home.display(), env::var("PATH").unwrap_or_default());
        let command =
            self.web.as_ref().map_or_else(|| command.to_owned(), |web| command.replace("localhost:9080", web));
        let mut shell = Command::new("bash");
        shell.arg("-c").arg(format!("{}{command}", self.functions)).current_dir(&home).env_clear();
        shell.env("HOME", &home).env("PATH", path);
        shell.env("WEIR_BOOTSTRAP", format!("127.0.0.1:{port}")).env("PORT_9093", second_port.to_string());
        shell.envs(self.web.as_ref().map(|web| ("WEIR_REGISTRY", format!("http://{web}"))));
        // Ctrl-C reaches the group: the shell and the commands in it.
        shell.process_group(0);
        shell
    }
}

/// Texts that the output of a step does not have.
fn missing_texts<'a>(step: &'a Step, output: &Path) -> io::Result<Vec<&'a String>> {
    let output = with_single_blanks(&String::from_utf8_lossy(&fs::read(output)?));
    Ok(step.output.iter().filter(|text| !output.contains(text.as_str())).collect())
}

/// Starts a process that kills the group of `process` if this program ends first. The terminal's Ctrl-C misses that group.
fn guard_of(process: &Process) -> io::Result<Child> {
    let mut guard = Command::new("bash");
    guard.args(["-c", "read -r; kill -KILL 0"]).stdin(Stdio::piped()).process_group(process.pid().cast_signed()).spawn()
}

/// Sends a signal to a running process and to those that it has started.
fn signal_all(process: &Process, signal: Signal) -> io::Result<()> {
    let group = i32::try_from(process.pid()).ok().and_then(Pid::from_raw);
    let group = group.ok_or_else(|| io::Error::other("no such process id"))?;
    Ok(kill_process_group(group, signal)?)
}
