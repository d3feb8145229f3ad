//! Writes audit events to a file, one line each, on the thread `weir-audit-file`.
//!
//! A file that reaches its size is renamed to `NAME.1`, which replaces the one before it. A file that another program
//! has renamed or removed is opened anew. Only its owner may read it. The lines that have gathered are written and flushed
//! together, and a failure is retried until it passes.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;

use super::Backlog;

/// The most events between two flushes.
const MAX_BATCH_EVENTS: usize = 4096;
/// Pause before a write or a flush is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

struct Writer {
    path: PathBuf,
    max_bytes: u64,
    file: File,
}

/// Opens the file, and starts the thread. It ends when the other end of `backlog` is dropped.
pub(super) fn start(path: PathBuf, max_bytes: u64, backlog: Backlog) -> io::Result<()> {
    let writer = Writer { file: open(&path)?, path, max_bytes };
    std::thread::Builder::new().name("weir-audit-file".into()).spawn(move || writer.run(backlog)).map(drop)
}

impl Writer {
    fn run(mut self, mut backlog: Backlog) {
        let mut lines = Vec::new();
        while backlog.lines.blocking_recv_many(&mut lines, MAX_BATCH_EVENTS) > 0 {
            let mut written = 0;
            while let Err(error) = self.store(&lines, &mut written) {
                if backlog.lines.is_closed() {
                    return;
                }
                backlog.on_failure(&error);
                std::thread::sleep(RETRY_PAUSE);
            }
            backlog.on_stored(&mut lines);
        }
    }

    /// Writes the lines that are not `written` yet, and flushes them.
    fn store(&mut self, lines: &[Bytes], written: &mut usize) -> io::Result<()> {
        for line in &lines[*written..] {
            self.write(line)?;
            *written += 1;
        }
        // The kernel may have discarded the pages of a flush that failed.
        self.flush().inspect_err(|_| *written = 0)
    }

    fn flush(&self) -> io::Result<()> {
        if self.file.metadata()?.is_file() { self.file.sync_data() } else { Ok(()) }
    }

    fn write(&mut self, line: &[u8]) -> io::Result<()> {
        let open_now = self.file.metadata()?;
        // A pipe or a terminal, such as /dev/stdout, has no size.
        let mut size = open_now.is_file().then_some(open_now.len());
        if let Some(bytes) = size {
            let is_in_place = fs::metadata(&self.path).is_ok_and(|named| named.ino() == open_now.ino());
            let is_full = bytes > 0 && bytes + line.len() as u64 >= self.max_bytes && !self.path.is_symlink();
            if is_in_place && is_full {
                fs::rename(&self.path, self.path.with_added_extension("1"))?;
            }
            if !is_in_place || is_full {
                self.flush()?;
                self.file = open(&self.path)?;
                size = Some(self.file.metadata()?.len());
            }
        }
        // Half a line would spoil the next one too.
        self.file.write_all(&[line, b"\n"].concat()).inspect_err(|_| drop(size.map(|size| self.file.set_len(size))))
    }
}

fn open(path: &Path) -> io::Result<File> {
    let file = OpenOptions::new().append(true).create(true).mode(0o600).open(path)?;
    // The name must outlast a power cut too. The node may have no right to read the folder.
    let _ = File::open(path.with_file_name(".")).and_then(|folder| folder.sync_all());
    Ok(file)
}

#[cfg(test)]
mod tests {
    use weir_wait::until;

    use super::*;
    use crate::process::troubles::Troubles;
    use crate::security::audit::Queue;

    #[test]
    fn events_wait_while_the_file_cannot_be_written_and_health_says_so() {
        let (dir, troubles) = (tempfile::tempdir().unwrap(), Troubles::default());
        let (queue, backlog) = Queue::new("audit.log.file", &troubles);
        let path = dir.path().join("audit.log");
        start(path.clone(), 4096, backlog).unwrap();
        fs::remove_file(&path).unwrap();
        fs::create_dir(&path).unwrap();
        assert!(queue.push("one".into(), true) && queue.push("two".into(), true));
        until("a problem", || !troubles.all().is_empty());
        fs::remove_dir(&path).unwrap();
        until("both events", || fs::read_to_string(&path).is_ok_and(|text| text == "one\ntwo\n"));
        until("no problem", || troubles.all().is_empty());
    }

    #[test]
    fn the_file_and_its_predecessor_hold_the_newest_lines_and_a_removed_file_returns() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit.log");
        let mut writer = Writer { file: open(&path).unwrap(), path: path.clone(), max_bytes: 10 };
        ["one", "two", "three", "four", "five", "six"].iter().for_each(|line| writer.write(line.as_bytes()).unwrap());
        let read = |name| fs::read_to_string(dir.path().join(name)).unwrap();
        assert_eq!((read("audit.log.1"), read("audit.log")), ("four\nfive\n".into(), "six\n".into()));
        fs::remove_file(&path).unwrap();
        writer.write(b"seven").unwrap();
        assert_eq!((read("audit.log"), fs::metadata(&path).unwrap().mode() & 0o777), ("seven\n".into(), 0o600));
    }
}
