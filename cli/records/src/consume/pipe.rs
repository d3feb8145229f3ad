//! Tells when the reader of a pipe has taken all that was written. A write alone only fills the pipe's buffer.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::terminal;

/// No call waits for an empty pipe. So the pause between two looks is a part of the wait so far, and this at most.
const MAX_PAUSE: Duration = Duration::from_millis(20);
const PAUSES_PER_WAIT: u32 = 8;
/// A reader that keeps up has read by then. A pause would take longer.
const SHORT_WAIT: Duration = Duration::from_micros(100);

#[derive(Debug)]
pub(super) struct Pipe(File);

impl Pipe {
    /// `None` if standard output is something else, such as a file or a terminal.
    pub(super) fn of_standard_output() -> Option<Self> {
        let file = terminal::standard_output().ok()?;
        file.metadata().ok()?.file_type().is_fifo().then_some(Self(file))
    }

    /// Waits until the pipe is empty. Returns false if its reader has gone before that, or the command `is_stopped`.
    pub(super) fn until_read(&self, is_stopped: &AtomicBool) -> io::Result<bool> {
        let began = Instant::now();
        while self.has_unread()? {
            let waited = began.elapsed();
            let pause = if waited < SHORT_WAIT { Duration::ZERO } else { (waited / PAUSES_PER_WAIT).min(MAX_PAUSE) };
            let pause = Timespec { tv_sec: 0, tv_nsec: pause.subsec_nanos().into() };
            // Errors and hang-ups are reported unasked.
            let is_closed = poll(&mut [PollFd::new(&self.0, PollFlags::empty())], Some(&pause)).is_ok_and(|it| it > 0);
            if is_closed || is_stopped.load(Ordering::Relaxed) {
                return Ok(!self.has_unread()?);
            }
            std::thread::yield_now();
        }
        Ok(true)
    }

    fn has_unread(&self) -> io::Result<bool> {
        // Linux tells it in the first way, and macOS in the second.
        Ok(rustix::io::ioctl_fionread(&self.0)? > 0 || self.0.metadata()?.len() > 0)
    }
}
