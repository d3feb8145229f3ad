//! The `duckdb` process: its start script, its signals and its exit status.

use std::ffi::OsString;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};
use std::{env, fs};

use clap::ValueEnum;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::signal::unix::SignalKind;
use weir_sql::prints_only_rows;

use super::values::Correction;
use crate::error::{CommandError, Failure};
use crate::process::interrupted::{end_by, signalled};

/// The form of a query's result.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Output {
    Table,
    Json,
    Jsonl,
    Csv,
    Markdown,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum DuckDbError {
    #[error("`weir sql` needs DuckDB, and there is no program {}", .0.display())]
    Missing(OsString),
    #[error("cannot run DuckDB: {0}")]
    Process(io::Error),
    #[error("cannot write DuckDB's start script: {0}")]
    Script(io::Error),
    #[error("cannot write the result: {0}")]
    Output(io::Error),
}

impl Failure for DuckDbError {
    fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Missing(_) | Self::Process(_) => {
                "get it by `brew install duckdb`, `pip install duckdb-cli` or from https://duckdb.org/install; \
                 --duckdb names one outside the PATH"
            }
            Self::Script(_) => "TMPDIR names another folder for it",
            Self::Output(_) => return None,
        };
        Some(hint.to_owned())
    }
}

/// The scripts of one run, in a folder that only the user can read. They hold no secret.
pub(super) struct Scripts(TempDir);

impl Scripts {
    pub(super) fn new(views: &str) -> Result<Self, DuckDbError> {
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
        let folder = tempfile::Builder::new().prefix("weir-sql-").permissions(private).tempdir();
        let scripts = Self(folder.map_err(DuckDbError::Script)?);
        // `-init` takes the place of the user's own start script, which may say where the extensions are.
        let own = env::home_dir().and_then(|home| fs::read_to_string(home.join(".duckdbrc")).ok()).unwrap_or_default();
        // After a redirection, DuckDB does not ask the terminal for its colours, which loses the input that is typed meanwhile.
        let start = format!(".startup_text none\n{own}\n;\n.bail off\n{}", silent(""));
        fs::write(scripts.start(), start).map_err(DuckDbError::Script)?;
        scripts.set_views(views)?;
        Ok(scripts)
    }

    /// Returns the dot command that defines the views, or brings them up to date.
    pub(super) fn read_views(&self) -> String {
        format!(".read \"{}\"", self.views().to_string_lossy().replace('\\', r"\\").replace('"', "\\\""))
    }

    fn views(&self) -> PathBuf {
        self.0.path().join("views")
    }

    /// Replaces the script of the views at once, since DuckDB may be reading it.
    pub(super) fn set_views(&self, views: &str) -> Result<(), DuckDbError> {
        let draft = self.0.path().join("draft");
        fs::write(&draft, silent(views)).and_then(|()| fs::rename(&draft, self.views())).map_err(DuckDbError::Script)
    }

    fn start(&self) -> PathBuf {
        self.0.path().join("start")
    }
}

/// Keeps the answers to these statements out of the user's result.
fn silent(statements: &str) -> String {
    format!(".output /dev/null\n{statements}.output\n")
}

/// One run of DuckDB. Without a query it reads standard input.
pub(super) struct DuckDb {
    pub(super) program: OsString,
    pub(super) query: Option<String>,
    pub(super) output: Output,
    pub(super) is_prompt: bool,
}

impl DuckDb {
    /// Runs it to its end, on the streams of this process.
    pub(super) async fn run(&self, scripts: &Scripts) -> Result<ExitStatus, DuckDbError> {
        let mut command = Command::new(&self.program);
        command.arg("-init").arg(scripts.start()).args(self.mode());
        let correction = self.correction();
        if let Some(Correction::Csv { null }) = &correction {
            command.arg("-nullvalue").arg(null);
        }
        if correction.is_some() {
            command.stdout(Stdio::piped());
        }
        // A view that fails must not end the run, as it would in the start script. A failed statement of the user's script must.
        command.args(["-cmd", &scripts.read_views(), "-cmd", if self.is_prompt { ".bail off" } else { ".bail on" }]);
        command.args(self.query.iter().flat_map(|query| ["-c", query]));
        let mut child = command.spawn().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => DuckDbError::Missing(self.program.clone()),
            _ => DuckDbError::Process(error),
        })?;
        let process = Pid::from_child(&child);
        let copying = correction.zip(child.stdout.take());
        let copying =
            copying.map(|(correction, rows)| tokio::task::spawn_blocking(move || correction.copy(rows, io::stdout())));
        let mut ended = tokio::task::spawn_blocking(move || child.wait());
        let status = loop {
            let signal = tokio::select! {
                biased;
                status = &mut ended => break status.unwrap_or_else(|error| Err(error.into())).map_err(DuckDbError::Process)?,
                signal = signalled() => if signal == SignalKind::interrupt() { Signal::INT } else { Signal::TERM },
            };
            // At the prompt, DuckDB has had Ctrl-C from the terminal, and ends only its query.
            if !(self.is_prompt && signal == Signal::INT) {
                // It may just have ended.
                let _ = kill_process(process, signal);
            }
        };
        // A launcher that was killed may have left DuckDB running, with the pipe open.
        let is_killed = status.signal().is_some_and(|signal| SignalKind::from_raw(signal) != SignalKind::pipe());
        let Some(copying) = copying.filter(|_| !is_killed) else { return Ok(status) };
        tokio::select! {
            copied = copying => match copied.unwrap_or_else(|error| Err(error.into())) {
                Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(DuckDbError::Output(error)),
                _ => Ok(status),
            },
            signal = signalled() => Ok(ExitStatus::from_raw(signal.as_raw_value())),
        }
    }

    /// CSV stays as it is if a script may send rows elsewhere, or print other text.
    fn correction(&self) -> Option<Correction> {
        match self.output {
            Output::Json | Output::Jsonl if !self.is_prompt => Some(Correction::Json),
            Output::Csv if self.query.as_deref().is_some_and(prints_only_rows) => {
                Some(Correction::Csv { null: format!("null{:x}", RandomState::new().hash_one(0_u8)) })
            }
            _ => None,
        }
    }

    fn mode(&self) -> &'static [&'static str] {
        match self.output {
            Output::Table if self.is_prompt => &[],
            // DuckDB's default leaves out rows and columns.
            Output::Table => &["-box"],
            Output::Json => &["-json"],
            Output::Jsonl => &["-jsonlines"],
            Output::Csv => &["-csv", "-nullvalue", ""],
            Output::Markdown => &["-markdown"],
        }
    }
}

/// Ends the command as DuckDB has ended. A reader that has left (`| head`) is no failure.
pub(super) fn outcome(status: ExitStatus) -> Result<(), CommandError> {
    match status.signal().map(SignalKind::from_raw) {
        Some(signal) if signal == SignalKind::pipe() => Ok(()),
        Some(signal) if [SignalKind::interrupt(), SignalKind::terminate()].contains(&signal) => end_by(signal),
        Some(_) => Err(DuckDbError::Process(io::Error::other(format!("it has ended by {status}"))).into()),
        None if status.success() => Ok(()),
        None => Err(CommandError::Told),
    }
}
