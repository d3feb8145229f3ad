//! The queue of one partition. Pure: time and chance are arguments.
//!
//! A lane has at most one task under way, and a batch is settled before any later record is sent. Its position passes a
//! record only after the target has taken it, or its letter is stored.
//!
//! | file | owns |
//! |---|---|
//! | `settle` | the end of a task: back-off, halving and the limit of attempts |
//! | `limit` | the size of the batches that the target answers in time |
//! | `schedule` | all lanes of a job: their turns and their memory |

mod limit;
mod schedule;
mod settle;

use std::collections::VecDeque;
use std::mem;
use std::time::{Duration, Instant};

use super::item::{Batch, Item, MAX_BATCH_BYTES, Stretch};
use crate::api::Counts;
use crate::halt::Halt;
use crate::letters::Letter;
use crate::position::{Position, partition_of};
use crate::settings::CallSettings;
use limit::BatchLimit;
pub(super) use schedule::Schedule;
pub(super) use settle::Done;

/// Age of a call from which its lane gives memory back. Records behind a quicker call are not worth reading twice.
const SLOW_CALL: Duration = Duration::from_millis(200);

/// Work for the shell, which answers with [`Lane::on_done`].
pub(super) enum Task {
    Call(Batch),
    SetAside(Vec<Letter>),
}

struct Queued {
    item: Item,
    arrived: Instant,
    /// The calls in which the handler has failed on it.
    attempts: u32,
    /// Whether a repeated or halved batch ends with it.
    ends_batch: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Activity {
    Idle,
    /// The first `records` of the queue are in a call.
    Calling {
        records: usize,
        since: Instant,
    },
    SettingAside,
}

pub(super) struct Lane {
    partition: i32,
    settings: CallSettings,
    limit: BatchLimit,
    queue: VecDeque<Queued>,
    letters: Vec<Letter>,
    activity: Activity,
    /// The memory of the queue and of all letters that are not stored.
    size_bytes: usize,
    /// The position after the last record that the lane has got.
    read: Position,
    /// The highest offset that `read` has had. Letters and counts below it are not taken twice.
    seen: i64,
    /// The position of the last [`Self::take_progress`], and the counts since.
    reported: Position,
    counts: Counts,
    /// The pauses since the last progress.
    pauses: u32,
    paused_until: Option<Instant>,
    /// The arrival up to which records wait for no window.
    flushed: Option<Instant>,
    /// Whether it has dropped records since its last task ended.
    has_dropped: bool,
    trouble: Option<Halt>,
}

impl Lane {
    fn new(partition: i32, start: Position, settings: CallSettings) -> Self {
        Self {
            partition,
            limit: BatchLimit::new(settings.batch_records),
            settings,
            queue: VecDeque::new(),
            letters: Vec::new(),
            activity: Activity::Idle,
            size_bytes: 0,
            read: start,
            seen: start.offset,
            reported: start,
            counts: Counts::default(),
            pauses: 0,
            paused_until: None,
            flushed: None,
            has_dropped: false,
            trouble: None,
        }
    }

    /// Takes the next records of the partition.
    pub(super) fn on_read(&mut self, now: Instant, stretch: Stretch) {
        let seen = self.seen;
        stretch
            .letters
            .into_iter()
            .filter(|letter| stretch.base + letter.offset() >= seen)
            .for_each(|letter| self.post(letter));
        self.counts.filtered += stretch.filtered.min((stretch.next.offset - seen).try_into().unwrap_or(0));
        self.counts.skipped += stretch.gap;
        for item in stretch.items {
            self.size_bytes += item.size_bytes;
            self.queue.push_back(Queued { item, arrived: now, attempts: 0, ends_batch: false });
        }
        (self.read, self.seen) = (stretch.next, seen.max(stretch.next.offset));
    }

    /// Whether the partition should be read: up to one batch ahead, unless the lane is stuck.
    pub(super) fn wants_records(&self) -> bool {
        self.pauses == 0 && !self.has_dropped && self.letters.is_empty() && !self.batch_from(self.in_call()).1
    }

    /// The reason why the lane is stuck.
    pub(super) fn trouble(&self) -> Option<&Halt> {
        self.trouble.as_ref()
    }

    /// The position and the counts, if the position has moved since the last call.
    pub(super) fn take_progress(&mut self) -> Option<(Position, Counts)> {
        let position = self.queue.front().map_or(self.read, |first| first.item.at);
        let owes_letters = !self.letters.is_empty() || self.activity == Activity::SettingAside;
        if owes_letters || position.offset == self.reported.offset {
            return None;
        }
        self.reported = position;
        Some((position, mem::take(&mut self.counts)))
    }

    /// The time, not before `now`, at which the lane has a task.
    fn next_deadline(&self, now: Instant) -> Option<Instant> {
        if self.activity != Activity::Idle {
            return None;
        }
        let earliest = self.paused_until.map_or(now, |until| until.max(now));
        if !self.letters.is_empty() {
            return Some(earliest);
        }
        let arrived = self.queue.front()?.arrived;
        let is_due = self.settings.window.is_zero() || self.flushed >= Some(arrived) || self.batch_from(0).1;
        Some(if is_due { earliest } else { earliest.max(arrived + self.settings.window) })
    }

    /// Begins the task whose deadline has come.
    fn on_deadline(&mut self, now: Instant, now_ms: i64) -> Task {
        self.expire(now_ms);
        if !self.letters.is_empty() {
            self.activity = Activity::SettingAside;
            return Task::SetAside(mem::take(&mut self.letters));
        }
        let (records, _) = self.batch_from(0);
        self.activity = Activity::Calling { records, since: now };
        let (offsets, texts) =
            self.queue.range(..records).map(|it| (it.item.record.offset, it.item.text.clone())).unzip();
        Task::Call(Batch { partition: partition_of(self.partition), offsets, texts })
    }

    /// Ends the window, and drops records beyond `fair_bytes`. Returns the position from which they must be read again.
    fn on_shortage(&mut self, now: Instant, fair_bytes: usize) -> Option<Position> {
        self.flushed = Some(now);
        let is_slow = matches!(self.activity, Activity::Calling { since, .. } if now >= since + SLOW_CALL);
        if self.pauses == 0 && !is_slow {
            return None;
        }
        // Records with attempts stay: others between them may be delivered.
        let (kept, mut again) = (self.in_call().max(1), None);
        while self.size_bytes > fair_bytes && self.queue.len() > kept {
            let Some(last) = self.queue.pop_back_if(|last| last.attempts == 0) else { break };
            self.size_bytes -= last.item.size_bytes;
            again = Some(last.item.at);
        }
        (self.read, self.has_dropped) = (again?, true);
        self.queue.shrink_to_fit();
        again
    }

    fn in_call(&self) -> usize {
        if let Activity::Calling { records, .. } = self.activity { records } else { 0 }
    }

    /// The length of the batch that begins at `first`, and whether it is full. One record always fits.
    fn batch_from(&self, first: usize) -> (usize, bool) {
        let mut bytes = 0;
        for (before, queued) in self.queue.range(first..).enumerate() {
            bytes += queued.item.text.len();
            if bytes > MAX_BATCH_BYTES {
                return (before.max(1), true);
            }
            if queued.ends_batch || before + 1 == self.limit.records() {
                return (before + 1, true);
            }
        }
        (self.queue.len() - first, false)
    }

    /// Sets aside the records of the next batch that are too old. A record without a timestamp has no age.
    fn expire(&mut self, now_ms: i64) {
        let Some(max_age) = self.settings.max_age else { return };
        let too_old = 0..now_ms - max_age.as_millis() as i64;
        self.sift(self.batch_from(0).0, &mut |lane, queued| {
            let is_too_old = too_old.contains(&queued.item.record.timestamp);
            if is_too_old {
                let last = lane.trouble.as_ref().map(|halt| format!("; {}", halt.cause)).unwrap_or_default();
                lane.set_aside(queued, &format!("the record is older than --max-age{last}"));
            }
            !is_too_old
        });
    }

    /// Keeps those of the first `records` for which `stays` holds, and returns their number.
    fn sift(&mut self, records: usize, stays: &mut dyn FnMut(&mut Self, &mut Queued) -> bool) -> usize {
        let mut batch: Vec<_> = self.queue.drain(..records).collect();
        for gone in batch.extract_if(.., |queued| !stays(self, queued)).collect::<Vec<_>>() {
            self.size_bytes -= gone.item.size_bytes;
        }
        let kept = batch.len();
        batch.into_iter().rev().for_each(|queued| self.queue.push_front(queued));
        if self.queue.len() < self.queue.capacity() / 4 {
            self.queue.shrink_to_fit();
        }
        kept
    }

    fn set_aside(&mut self, queued: &Queued, cause: &str) {
        self.post(Letter::new(self.partition, &queued.item.record, cause).with_attempts(queued.attempts));
    }

    fn post(&mut self, letter: Letter) {
        self.size_bytes += letter.size_bytes();
        self.letters.push(letter);
    }
}

#[cfg(test)]
mod tests;
