//! `kafka-server-start -daemon`: `weir serve` as a process in the background, with its log in a file.
//!
//! Kafka's script returns at once. This one waits a moment, so that a taken port is a failure of the script too.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::error::CommandError;
use crate::output;

const LOG_FILE: &str = "kafkaServer.out";
/// The longest wait for the start. One of several controllers is not up before the others have been started.
const PATIENCE: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(20);

/// Starts `weir serve` with these options. `script` is the path that this process was called by.
pub(super) fn start(script: &Path, options: &[OsString]) -> Result<(), CommandError> {
    let (log, path) = open_log(script).map_err(|error| {
        CommandError::Serve(format!("cannot open {LOG_FILE}: {error}; set LOG_DIR to a folder for the broker's log"))
    })?;
    let failed = |error| CommandError::Serve(format!("cannot start the broker in the background: {error}"));
    let mut reader = File::open(&path).map_err(failed)?;
    reader.seek(SeekFrom::End(0)).map_err(failed)?;
    let mut broker = spawn(options, log).map_err(failed)?;
    let (deadline, mut logged) = (Instant::now() + PATIENCE, Vec::new());
    loop {
        let has_ended = broker.try_wait().map_err(failed)?.is_some();
        reader.read_to_end(&mut logged).map_err(failed)?;
        let logged = String::from_utf8_lossy(&logged);
        if has_ended {
            return Err(CommandError::Serve(format!(
                "the broker has ended; {} says:\n{}",
                path.display(),
                logged.trim_end()
            )));
        }
        if logged.contains("weir is up") || Instant::now() >= deadline {
            output::remark(&format!("the broker runs as process {}, and logs to {}", broker.id(), path.display()));
            return Ok(());
        }
        std::thread::sleep(PAUSE);
    }
}

/// A process group of its own keeps the terminal's signals from the broker.
fn spawn(options: &[OsString], log: File) -> io::Result<Child> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg0("weir").arg("serve").args(options).process_group(0);
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).spawn()
}

/// Opens the log: in `LOG_DIR`, or in `logs` beside the script's folder as Kafka does, or else as a new temporary file.
fn open_log(script: &Path) -> io::Result<(File, PathBuf)> {
    let open_in = |dir: PathBuf| {
        fs::create_dir_all(&dir)?;
        let path = dir.join(LOG_FILE);
        Ok((File::options().append(true).create(true).open(&path)?, path))
    };
    if let Some(dir) = std::env::var_os("LOG_DIR").filter(|dir| !dir.is_empty()) {
        return open_in(dir.into());
    }
    // A script that was found on the PATH knows no folder.
    let home = script
        .parent()
        .filter(|bin| !bin.as_os_str().is_empty())
        .and_then(|bin| Some(std::path::absolute(bin).ok()?.parent()?.to_owned()));
    match home.map(|home| open_in(home.join("logs"))) {
        Some(Ok(log)) => Ok(log),
        _ => Ok(tempfile::Builder::new().prefix("kafkaServer-").suffix(".out").tempfile()?.keep()?),
    }
}
