//! The shell: feeds the lanes from the source, runs their tasks, and reports their progress.
//!
//! The source has a quarter of the job's memory, the lanes have half, and answers have the rest.

use std::future::pending;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::task::{JoinError, JoinSet};
use weir_protocol::clock::now_ms;

use super::courier::Courier;
use super::lane::{Done, Schedule, Task};
use crate::halt::Halt;
use crate::job::Job;
use crate::position::Positions;
use crate::source::{Chunk, ChunkSource};

/// Largest chunk that is prepared at once, and not behind the work of tables.
const MAX_INLINE_BYTES: usize = 64 << 10;
/// Least memory for the answer of one call. A job with less makes fewer calls at once.
const MIN_ANSWER_BYTES: usize = 64 << 10;
/// Time between two attempts to free memory.
const SHORTAGE_INTERVAL: Duration = Duration::from_millis(50);

type Finished = (i32, Result<Done, Halt>);

pub(super) struct Driver {
    job: Arc<Job>,
    courier: Arc<Courier>,
    source: ChunkSource,
    lanes: Schedule,
    tasks: JoinSet<Finished>,
    /// The tasks that are calls. Letters take no turn, since they may wait for long.
    calls: usize,
    next_shortage: Instant,
}

impl Driver {
    pub(super) async fn open(job: &Arc<Job>) -> Result<Self, Halt> {
        let (courier, positions) = (Arc::new(Courier::open(job).await?), job.positions());
        let mut settings = courier.settings().clone();
        // A redrive asks for old records.
        settings.max_age.take_if(|_| job.redrive.is_some());
        let lanes = Schedule::new(&positions, &settings);
        let source = ChunkSource::open(job, positions);
        Ok(Self {
            job: job.clone(),
            courier,
            source,
            lanes,
            tasks: JoinSet::new(),
            calls: 0,
            next_shortage: Instant::now(),
        })
    }

    pub(super) async fn run(mut self) -> Result<(), Halt> {
        let mut outcome = self.deliver().await;
        // A call that is abandoned would be repeated, perhaps while its handler still runs.
        while let Some(finished) = self.tasks.join_next().await {
            outcome = outcome.and(self.on_finished(finished));
        }
        outcome
    }

    async fn deliver(&mut self) -> Result<(), Halt> {
        while !self.job.is_ending() {
            let deadline = self.start_tasks();
            let has_room = self.has_room();
            tokio::select! {
                () = self.job.ending() => {}
                () = until(deadline) => {}
                Some(finished) = self.tasks.join_next() => self.on_finished(finished)?,
                chunk = self.source.next(), if has_room => self.on_chunk(chunk?).await,
            }
        }
        Ok(())
    }

    /// Returns the time at which to look again, unless the end of a task must come first.
    fn start_tasks(&mut self) -> Option<Instant> {
        let (now, answer_bytes) = (Instant::now(), MIN_ANSWER_BYTES.max(self.job.memory.bytes() / 4));
        let turns =
            self.courier.settings().max_calls.min(self.job.partitions.len()).min(answer_bytes / MIN_ANSWER_BYTES);
        while self.calls < turns {
            let Some((partition, task)) = self.lanes.next_task(now, now_ms()) else {
                let shortage = self.relieve(now);
                return shortage.into_iter().chain(self.lanes.next_deadline()).min();
            };
            self.calls += usize::from(matches!(task, Task::Call(_)));
            let courier = self.courier.clone();
            self.tasks.spawn(async move { (partition, courier.perform(task, answer_bytes / turns).await) });
            self.follow(now, partition);
        }
        None
    }

    /// Frees memory if its lack leaves a turn unused. Returns the time of the next attempt, if one is needed.
    fn relieve(&mut self, now: Instant) -> Option<Instant> {
        if !self.has_room() && now >= self.next_shortage {
            self.next_shortage = now + SHORTAGE_INTERVAL;
            for (partition, position) in self.lanes.on_shortage(now, self.budget_bytes()) {
                self.source.seek(partition, position);
                self.follow(now, partition);
            }
        }
        (!self.has_room()).then_some(self.next_shortage)
    }

    async fn on_chunk(&mut self, chunk: Chunk) {
        let (partition, next, max_bytes) = (chunk.partition, chunk.next, self.budget_bytes() / 4);
        let stretch = if chunk.size_bytes <= MAX_INLINE_BYTES {
            self.courier.prepare(chunk, max_bytes)
        } else {
            let courier = self.courier.clone();
            self.job.node.compute(move || courier.prepare(chunk, max_bytes)).await
        };
        if stretch.next != next {
            self.source.seek(partition, stretch.next);
        }
        let now = Instant::now();
        self.lanes.update(now, partition, |lane| lane.on_read(now, stretch));
        self.follow(now, partition);
    }

    fn on_finished(&mut self, finished: Result<Finished, JoinError>) -> Result<(), Halt> {
        let (partition, done) = match finished.map_err(JoinError::try_into_panic) {
            Ok((partition, done)) => (partition, done?),
            Err(Ok(panic)) => resume_unwind(panic),
            // The threads are stopping, and drop this run too.
            Err(Err(_)) => return Ok(()),
        };
        self.calls -= usize::from(matches!(done, Done::Called(_)));
        let now = Instant::now();
        self.lanes.update(now, partition, |lane| {
            lane.on_done(now, fastrand::f64(), done);
            self.job.trouble(partition, lane.trouble().cloned());
        });
        self.follow(now, partition);
        Ok(())
    }

    /// Tells the source and the job about the state of a lane.
    fn follow(&mut self, now: Instant, partition: i32) {
        self.lanes.update(now, partition, |lane| {
            if lane.wants_records() {
                self.source.resume(partition);
            } else {
                self.source.pause(partition);
            }
            if let Some((position, counts)) = lane.take_progress() {
                self.job.advance(&Positions::from([(partition, position)]), counts);
            }
        });
    }

    fn budget_bytes(&self) -> usize {
        self.job.memory.bytes() / 2
    }

    fn has_room(&self) -> bool {
        self.lanes.size_bytes() <= self.budget_bytes()
    }
}

async fn until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline.into()).await,
        None => pending().await,
    }
}
