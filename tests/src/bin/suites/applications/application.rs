//! A program of the JVM that is stopped or killed, and started again.

use std::io;
use std::path::PathBuf;
use std::process::Command;

use rustix::process::Signal;
use weir_tests::process::Process;
use weir_wait::PATIENCE;

/// The program, which runs except during a restart.
pub(crate) struct Application {
    command: Command,
    log: PathBuf,
    process: Process,
}

impl Application {
    pub(crate) fn start(mut command: Command, log: PathBuf) -> io::Result<Application> {
        let process = Process::start(&mut command, &log)?;
        Ok(Application { command, log, process })
    }

    /// Ends it, as `kill -9` does or as an operator does, and starts it again. It must not have ended by itself.
    pub(crate) fn restart(&mut self, kill: bool) -> io::Result<()> {
        self.check_runs()?;
        // The exit status of a JVM that is stopped is that of the signal.
        let ended = if kill { self.process.kill() } else { self.process.stop(PATIENCE) };
        ended?;
        self.process = Process::start(&mut self.command, &self.log)?;
        Ok(())
    }

    /// Ends it as an operator does. It must not have ended by itself.
    pub(crate) fn stop(mut self) -> io::Result<()> {
        self.check_runs()?;
        self.process.stop(PATIENCE).map(drop)
    }

    /// An error if it has ended by itself.
    pub(crate) fn check_runs(&mut self) -> io::Result<()> {
        match self.process.ended()? {
            Some(status) => Err(io::Error::other(format!("ended by itself ({status}):\n{}", self.log_tail()))),
            None => Ok(()),
        }
    }

    /// Halts it, as a long pause of the garbage collector does.
    pub(crate) fn freeze(&mut self) -> io::Result<()> {
        self.check_runs()?;
        self.process.signal(Signal::STOP)
    }

    /// Lets it go on after [`Self::freeze`].
    pub(crate) fn thaw(&self) -> io::Result<()> {
        self.process.signal(Signal::CONT)
    }

    /// The end of its output.
    pub(crate) fn log_tail(&self) -> String {
        self.process.log_tail(30)
    }
}
