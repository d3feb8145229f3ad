//! The scrub of the disks: reads the logs at `scrub.disk.bytes.per.second`, and keeps trying to mend what is damaged.
//!
//! All its work runs on the thread `weir-scrub`, which may wait for a disk. The thread ends when nothing is due soon.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout_at};
use weir_client::one_thread_runtime;
use weir_os::budget::{self, Kind};
use weir_protocol::clock::now_ms;
use weir_storage::log::Reading;

use super::mending::{Case, Outcome};
use super::reports::{self, Mended};
use super::round::{Round, SAVE_INTERVAL, Span};
use super::{Place, Scrub, time_of};

const FILE: &str = ".weir-scrub-disks";

/// The bytes that are read between two pauses.
const PIECE_BYTES: u64 = 4 << 20;

/// The bytes that a piece counts as at least, for the files that it opens.
const MIN_PIECE_BYTES: u64 = 64 << 10;

/// The longest wait for which the thread stays.
const MAX_IDLE: Duration = Duration::from_secs(10);

/// The most damaged segments that are kept track of. A later round finds the others again.
const MAX_CASES: usize = 1_000;

/// The state that outlasts the thread.
struct Disks {
    scrub: Arc<Scrub>,
    /// `None` until the file was read.
    round: Option<Round>,
    saved: Instant,
    /// The time and the size of the last piece.
    last_piece: (Instant, u64),
    /// By the base offsets of their segments.
    cases: BTreeMap<Place, Case>,
    mended: Mended,
}

pub(super) async fn run(scrub: Arc<Scrub>) {
    let mut disks = Disks::new(&scrub);
    while !scrub.is_stopped() {
        if !disks.is_due_within(Duration::ZERO) {
            disks.wait().await;
            continue;
        }
        disks = match on_own_thread(disks).await {
            Ok(disks) => disks,
            Err(error) => {
                tracing::error!(%error, "the thread of the scrub has failed; it is started again");
                sleep(MAX_IDLE).await;
                Disks::new(&scrub)
            }
        };
    }
}

async fn on_own_thread(mut disks: Disks) -> io::Result<Disks> {
    let (done, outcome) = oneshot::channel();
    std::thread::Builder::new().name("weir-scrub".to_owned()).spawn(move || {
        budget::join(Kind::Scrub);
        let runtime = one_thread_runtime();
        let worked = runtime.map(|runtime| runtime.block_on(disks.work()));
        // The receiver is gone if the node has stopped.
        let _ = done.send(worked.map(|()| disks));
    })?;
    outcome.await.map_err(io::Error::other)?
}

impl Disks {
    fn new(scrub: &Arc<Scrub>) -> Self {
        let (now, mended) = (Instant::now(), Mended::new(&scrub.node.troubles));
        Self { scrub: scrub.clone(), round: None, saved: now, last_piece: (now, 0), cases: BTreeMap::new(), mended }
    }

    /// The time of the round's next piece; `None` if rounds are off.
    fn next_piece(&self) -> Option<Instant> {
        let settings = Some(self.scrub.settings()).filter(|settings| settings.disk_rate > 0)?;
        let due_in = self.round.as_ref().map_or(Duration::ZERO, |round| round.due_in(now_ms(), settings.interval));
        let paced = self.last_piece.0 + time_of(self.last_piece.1, settings.disk_rate);
        let earliest = paced.max(self.scrub.first_round());
        Some(if due_in.is_zero() { earliest } else { earliest.max(Instant::now().checked_add(due_in)?) })
    }

    fn next_work(&self) -> Option<Instant> {
        self.cases.values().map(|case| case.due).chain(self.next_piece()).min()
    }

    fn is_due_within(&self, time: Duration) -> bool {
        !self.scrub.suspects.lock().waiting.is_empty() || self.next_work().is_some_and(|at| at <= Instant::now() + time)
    }

    /// Waits until work is due, or may be.
    async fn wait(&self) {
        match self.next_work() {
            Some(at) => drop(timeout_at(at, self.scrub.news.notified()).await),
            None => self.scrub.news.notified().await,
        }
    }

    async fn work(&mut self) {
        if self.round.is_none() {
            let round = Round::load(self.scrub.path_of(FILE).as_deref());
            round.damaged.iter().for_each(|span| self.open_case((span.partition, span.start), Reading::Disk));
            self.round = Some(round);
        }
        while !self.scrub.is_stopped() && self.is_due_within(MAX_IDLE) {
            self.take_suspects();
            self.attempt_cases().await;
            if self.next_piece().is_some_and(|at| at <= Instant::now()) {
                self.read_piece();
            }
            if self.is_due_within(MAX_IDLE) && !self.is_due_within(Duration::ZERO) && !self.scrub.is_stopped() {
                self.wait().await;
            }
        }
    }

    fn take_suspects(&mut self) {
        let suspects = std::mem::take(&mut self.scrub.suspects.lock().waiting);
        for (key, offset) in suspects {
            let log = self.scrub.partition(key).and_then(|partition| self.scrub.log(&partition));
            if let Some(Ok(base_offset)) = log.map(|log| log.segment_of(offset)) {
                self.open_case((key, base_offset), Reading::Cache);
            }
        }
    }

    fn open_case(&mut self, place: Place, reading: Reading) {
        if self.cases.len() < MAX_CASES {
            self.cases.entry(place).or_insert_with(|| Case::new(reading));
        }
    }

    async fn attempt_cases(&mut self) {
        let now = Instant::now();
        let due: Vec<_> = self.cases.iter().filter(|(_, case)| case.due <= now).map(|(place, _)| *place).collect();
        for place in &due {
            let Some(mut case) = self.cases.remove(place) else { continue };
            match case.attempt(&self.scrub, *place).await {
                Outcome::Open => drop(self.cases.insert(*place, case)),
                Outcome::Sound => {}
                Outcome::Mended(segment) => {
                    self.mended.note(segment);
                    self.scrub.figures.mended_segments.fetch_add(1, Ordering::Relaxed);
                }
            }
        }
        if !due.is_empty() && !self.scrub.is_stopped() {
            let unmended: Vec<_> = self.cases.values().filter_map(|case| case.unmended.as_ref()).collect();
            reports::unmended_segments(&self.scrub.node.troubles, &unmended);
            let count = unmended.len() as u64;
            self.save();
            self.scrub.figures.damaged_segments.store(count, Ordering::Relaxed);
        }
    }

    fn read_piece(&mut self) {
        let (scrub, Some(round)) = (self.scrub.clone(), &mut self.round) else { return };
        let span = round.next(now_ms(), || scrub.partitions.all().iter().map(|partition| partition.key()).collect());
        let log = span.and_then(|span| scrub.partition(span.partition)).and_then(|partition| scrub.log(&partition));
        let unread = span.zip(log).map(|(span, log)| (span.partition, span.start.max(log.log_start_offset()), log));
        let mut damaged = None;
        match unread.filter(|(_, from, log)| *from < log.high_watermark()) {
            Some((key, from, log)) => {
                let mut read_bytes = 0;
                match log.check(from, PIECE_BYTES) {
                    Ok(checked) => {
                        round.advance(checked.next, log.high_watermark());
                        (read_bytes, damaged) = (checked.read_bytes, checked.damaged_segment.map(|base| (key, base)));
                    }
                    Err(error) => {
                        let partition = log.topic_partition();
                        tracing::info!(%partition, %error, "the scrub leaves the rest of a log to its next round");
                        round.pass_partition();
                    }
                }
                scrub.figures.disk_bytes.fetch_add(read_bytes, Ordering::Relaxed);
                self.last_piece = (Instant::now(), read_bytes.max(MIN_PIECE_BYTES));
            }
            None => round.pass_partition(),
        }
        let has_ended = !round.is_under_way();
        if let Some(place) = damaged {
            self.open_case(place, Reading::Disk);
        }
        if has_ended || self.saved.elapsed() >= SAVE_INTERVAL {
            self.save();
        }
        scrub.figures.disk_rounds.fetch_add(u64::from(has_ended), Ordering::Relaxed);
    }

    fn save(&mut self) {
        let Some(round) = &mut self.round else { return };
        round.damaged =
            self.cases.keys().map(|&(partition, start)| Span { partition, start, end: start + 1 }).collect();
        round.save(self.scrub.path_of(FILE).as_deref());
        self.saved = Instant::now();
    }
}
