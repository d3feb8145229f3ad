//! Kafka Connect: a distributed worker whose connectors copy the lines of a file into a topic, and from there into
//! another file.
//!
//! The worker keeps its connectors, their state and their positions in compacted topics. Besides the two that stay,
//! there is always a third connector, which is replaced again and again, so that there are tombstones.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::json;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;

use super::worker::{FILE_SINK, FILE_SOURCE, Worker};

/// The topic between the two files.
pub(crate) const LINES: &str = "lines";
const SOURCE: &str = "lines-in";
const SINK: &str = "lines-out";
/// Files that the connectors read and write.
const SENT: &str = "sent.txt";
const RECEIVED: &str = "received.txt";
/// A file without lines, for the connectors that are replaced.
const EMPTY: &str = "empty.txt";
/// Time between two lines.
const LINE_EVERY: Duration = Duration::from_millis(10);
/// Lines that one restart may repeat: those of a minute. A position that was replaced longer ago repeats more.
const REPEATED_PER_RESTART_MAX: u64 = 6_000;

/// The worker and its connectors.
pub(crate) struct Connect {
    worker: Worker,
    dir: PathBuf,
    /// Number of the connector that is replaced next.
    replaced: u32,
}

impl Connect {
    /// Starts the worker and its connectors.
    pub(crate) fn start(bootstrap: &str, dir: &Path) -> Result<Connect, AnyError> {
        fs::create_dir_all(dir)?;
        File::create(dir.join(SENT))?;
        File::create(dir.join(EMPTY))?;
        let connect = Connect { worker: Worker::start(bootstrap, dir, "")?, dir: dir.to_owned(), replaced: 0 };
        connect.put_source(SOURCE, SENT)?;
        let sink = json!({ "connector.class": FILE_SINK, "topics": LINES, "file": connect.dir.join(RECEIVED) });
        connect.worker.put(SINK, &sink)?;
        connect.put_source(&short_lived(0), EMPTY)?;
        connect.wait_until_at_work()?;
        Ok(connect)
    }

    /// Writes numbered lines to the first file until told to stop; returns how many.
    pub(crate) fn spawn_writer(&self, goes_on: Arc<AtomicBool>) -> thread::JoinHandle<io::Result<u64>> {
        let path = self.dir.join(SENT);
        thread::spawn(move || {
            let mut file = File::options().append(true).open(path)?;
            let mut lines = 0;
            while goes_on.load(Ordering::Relaxed) {
                writeln!(file, "<{lines}>")?;
                lines += 1;
                thread::sleep(LINE_EVERY);
            }
            Ok(lines)
        })
    }

    /// Deletes the third connector and creates another.
    pub(crate) fn replace_connector(&mut self) -> Result<(), AnyError> {
        self.worker.delete(&short_lived(self.replaced))?;
        self.replaced += 1;
        self.put_source(&short_lived(self.replaced), EMPTY)
    }

    pub(crate) fn restart(&mut self, kill: bool) -> io::Result<()> {
        self.worker.application.restart(kill)
    }

    /// Waits until the worker has exactly the connectors that it should have, all of them at work.
    pub(crate) fn wait_until_at_work(&self) -> Result<(), AnyError> {
        self.worker.wait_until_at_work(&[SOURCE, SINK, &short_lived(self.replaced)])
    }

    /// Waits until the last of `lines` lines has arrived, and checks the others.
    pub(crate) fn check(&self, lines: u64, restarts: u64, verdict: &mut Verdict) -> Result<(), AnyError> {
        let last = lines.saturating_sub(1);
        // A missing end is a violation in the verdict.
        let _ = self.worker.until(|| {
            if numbers_in(&self.dir.join(RECEIVED))?.contains(&last) {
                Ok(())
            } else {
                Err(io::Error::other("the last line has not arrived"))
            }
        });
        let received = numbers_in(&self.dir.join(RECEIVED))?;
        let distinct: BTreeSet<u64> = received.iter().copied().collect();
        let missing: Vec<String> =
            (0..lines).filter(|line| !distinct.contains(line)).map(|line| format!("line {line}")).collect();
        let repeated = received.len() as u64 - distinct.len() as u64;
        println!("{}: {lines} lines, {repeated} of them repeated", verdict.suite());
        verdict.check("Kafka Connect copies every line", &missing);
        verdict.holds("Kafka Connect goes on where it was", repeated <= restarts * REPEATED_PER_RESTART_MAX, || {
            format!("{repeated} lines were repeated by {restarts} restarts")
        });
        Ok(())
    }

    fn put_source(&self, name: &str, file: &str) -> Result<(), AnyError> {
        self.worker.put(name, &json!({ "connector.class": FILE_SOURCE, "topic": LINES, "file": self.dir.join(file) }))
    }
}

/// The numbers of the lines that a sink has written. A worker that is killed may leave half a line.
pub(crate) fn numbers_in(file: &Path) -> io::Result<Vec<u64>> {
    let text = fs::read_to_string(file)?;
    Ok(text.split('<').filter_map(|rest| rest.split_once('>')?.0.parse().ok()).collect())
}

/// The name of the third connector.
fn short_lived(number: u32) -> String {
    format!("short-lived-{number}")
}
