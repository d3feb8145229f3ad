//! Writes audit events to a file, one line each, on the thread `weir-audit-file`.
//!
//! A file that reaches its size is renamed to `NAME.1`, which replaces the one before it. A file that another program
//! has renamed or removed is opened anew. Only its owner may read it.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use bytes::Bytes;

use super::MAX_QUEUED_EVENTS;

/// The longest wait of a node that stops.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The queue of the thread, which ends when this is dropped.
#[derive(Debug)]
pub(crate) struct AuditFile(SyncSender<Task>);

enum Task {
    Append(Bytes),
    /// Asks for a sign once all earlier lines are written: this sender is dropped.
    Flush(#[expect(dead_code, reason = "only dropped")] SyncSender<()>),
}

struct Writer {
    path: PathBuf,
    max_bytes: u64,
    file: File,
}

impl AuditFile {
    pub(super) fn open(path: PathBuf, max_bytes: u64, dropped: Arc<AtomicU64>) -> io::Result<Self> {
        let writer = Writer { file: open(&path)?, path, max_bytes };
        let (queue, tasks) = sync_channel(MAX_QUEUED_EVENTS);
        std::thread::Builder::new().name("weir-audit-file".into()).spawn(move || writer.run(&tasks, &dropped))?;
        Ok(Self(queue))
    }

    /// Queues a line. Returns false if the queue is full.
    pub(super) fn append(&self, line: Bytes) -> bool {
        self.0.try_send(Task::Append(line)).is_ok()
    }

    pub(super) fn flush(&self) {
        let (sign, signs) = sync_channel(0);
        if self.0.try_send(Task::Flush(sign)).is_ok() {
            let _ = signs.recv_timeout(FLUSH_TIMEOUT);
        }
    }
}

impl Writer {
    fn run(mut self, tasks: &Receiver<Task>, dropped: &AtomicU64) {
        let mut is_failing = false;
        for task in tasks {
            let Task::Append(line) = task else { continue };
            let written = self.write(&line);
            if let Err(error) = &written {
                dropped.fetch_add(1, Ordering::Relaxed);
                if !is_failing {
                    tracing::warn!(path = %self.path.display(), %error, "audit events are dropped: audit.log.file cannot be written");
                }
            }
            is_failing = written.is_err();
        }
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
                self.file = open(&self.path)?;
                size = Some(self.file.metadata()?.len());
            }
        }
        // Half a line would spoil the next one too.
        self.file.write_all(&[line, b"\n"].concat()).inspect_err(|_| drop(size.map(|size| self.file.set_len(size))))
    }
}

fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(0o600).open(path)
}

#[cfg(test)]
mod tests {
    use super::*;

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
