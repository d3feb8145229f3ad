//! What the operations did and when, by the clock of the nodes' logs. It is printed after a failure.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Mutex;
use std::thread;
use std::time::SystemTime;

use crate::crossings::site::held;

/// The lines of a cluster's life.
pub(crate) struct Journal {
    /// Has all lines, for a look at a run that is under way.
    file: File,
    /// The lines of the present round.
    lines: Mutex<Vec<String>>,
}

impl Journal {
    pub(crate) fn create(path: &Path) -> io::Result<Journal> {
        Ok(Journal { file: File::create(path)?, lines: Mutex::default() })
    }

    /// Adds a line with the time in UTC and the name of this thread, which is that of its operation.
    pub(crate) fn note(&self, text: impl Display) {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let (hour, minute, second) = (now.as_secs() / 3600 % 24, now.as_secs() / 60 % 60, now.as_secs() % 60);
        let time = format!("{hour:02}:{minute:02}:{second:02}.{:03}", now.subsec_millis());
        let line = format!("{time} {}: {text}", thread::current().name().unwrap_or_default());
        let mut lines = held(&self.lines);
        // A failure prints `lines`, so nothing depends on the file.
        let _ = writeln!(&self.file, "{line}");
        lines.push(line);
    }

    /// Returns the lines since the last call.
    pub(crate) fn take(&self) -> Vec<String> {
        std::mem::take(&mut held(&self.lines))
    }
}
