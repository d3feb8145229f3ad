//! The latency of acknowledgements under 1,000 records/s, alone and beside background work.
//!
//! The broker has one core, which its requests share with that work. The producer has real-time priority on the other cores,
//! so it waits for a processor only while the kernel cannot preempt another process. Those waits count as the broker's.

pub(super) mod moves;
pub(super) mod scrub;

use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{io, thread};

use weir_tests::process::output_of;

use super::Bench;
use crate::child::ChildProcess;
use crate::cores::Pinned;
use crate::load::{self, Load, LoadRun, PARTITIONS, VALUE_BYTES, Work};
use crate::memory;
use crate::subject::Subject;

const LIVE: &str = "live";
/// The topic that [`fill`] writes to.
pub(super) const LARGE: &str = "large";
const RECORDS_PER_SECOND: u64 = 1000;
/// The longest measurement.
const MAX_SECONDS: u64 = 5;

/// The producer whose latency is measured.
#[derive(Debug)]
pub(super) struct Live {
    load: Load,
    pub(super) seconds: u64,
}

impl Live {
    /// Creates its topic, with these configs.
    pub(super) fn new(bench: &Bench<'_>, subject: &mut Subject, configs: &[(&str, &str)]) -> io::Result<Self> {
        subject.create_topic(LIVE, PARTITIONS, configs)?;
        Ok(Self::at(bench, subject.bootstrap(), subject.pid()))
    }

    /// For a broker that has the topic already.
    fn at(bench: &Bench<'_>, bootstrap: String, pid: u32) -> Self {
        let seconds = bench.options.seconds().min(MAX_SECONDS);
        let work = Work::Paced {
            topic: LIVE.to_owned(),
            partitions: PARTITIONS,
            records_per_second: RECORDS_PER_SECOND,
            seconds,
            consumed: false,
        };
        Self { load: Load::new(bootstrap, vec![pid], work), seconds }
    }

    /// Follows a restart of the broker.
    pub(super) fn restarted(&mut self, subject: &mut Subject) {
        self.load.broker_pids = vec![subject.pid()];
    }

    /// The 99th percentile in milliseconds, once the disk has finished all earlier writes.
    pub(super) fn p99_alone(&self) -> io::Result<f64> {
        rustix::fs::sync();
        self.p99()
    }

    /// The same while `step` is repeated. Its argument tells a long step that the measurement is over.
    pub(super) fn p99_beside(
        &self,
        mut step: impl FnMut(&dyn Fn() -> bool) -> io::Result<()> + Send,
    ) -> io::Result<f64> {
        let has_ended = AtomicBool::new(false);
        let is_over = || has_ended.load(Ordering::Relaxed);
        thread::scope(|scope| {
            let steps = scope.spawn(|| {
                while !is_over() {
                    step(&is_over)?;
                }
                io::Result::Ok(())
            });
            let p99 = self.p99();
            has_ended.store(true, Ordering::Relaxed);
            steps.join().map_err(|_| io::Error::other("the background work panicked"))?.and(p99)
        })
    }

    /// The same beside the work that the broker does by itself.
    pub(super) fn p99(&self) -> io::Result<f64> {
        memory::make_ready(self.seconds * RECORDS_PER_SECOND * VALUE_BYTES as u64);
        let _pinned = Pinned::new(self.load.broker_pids[0])?;
        let mut producer = ChildProcess::start(load::ROLE, &self.load)?;
        let pid = producer.pid().to_string();
        let raise = || output_of(Command::new("chrt").args(["--all-tasks", "--fifo", "--pid", "1", &pid]));
        // It fails if one of the threads ends meanwhile.
        if let Err(error) = raise().or_else(|_| raise()) {
            println!("  the next figure includes the producer's waits for a processor: {error}");
        }
        let run: LoadRun = producer.next()?;
        run.acknowledgement.map(|latency| latency.p99).ok_or_else(|| io::Error::other("nothing was acknowledged"))
    }
}

/// Fills the one partition of [`LARGE`], as the input of background work.
pub(super) fn fill(bench: &Bench<'_>, bootstrap: String) -> io::Result<()> {
    let bytes = bench.options.throughput_bytes();
    let work = Work::Produce { topic: LARGE.to_owned(), partitions: 1, batch_bytes: 64 << 10, bytes };
    load::run(&Load::new(bootstrap, Vec::new(), work)).map(drop)
}
