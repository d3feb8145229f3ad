//! The end of a lane's task. Only a handler's failure uses up an attempt, and halving uses up none.
//!
//! A slow call with one record uses up an attempt only if a later call of this node, for another partition, has
//! succeeded meanwhile. Otherwise it cannot be told from an outage. Attempts are counted in memory, so the count starts
//! again when the partition moves.

use std::time::{Duration, Instant};

use bytes::Bytes;
use weir_protocol::backoff::Backoff;

use super::{Activity, Lane};
use crate::halt::Halt;
use crate::letters::Letter;
use crate::position::partition_of;
use crate::push::outcome::{Outcome, RecordOutcome};

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// Longest pause that a target can ask for.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(300);

/// The end of a [`Task`](super::Task).
pub(in crate::push) enum Done {
    Called(Outcome),
    SetAside(Vec<Letter>, Result<(), Halt>),
}

/// A reason to pause, and the least pause that the target has asked for.
struct Setback(Halt, Option<Duration>);

impl Lane {
    /// Ends the task. `jitter` is a random number from 0 to 1.
    pub(in crate::push) fn on_done(&mut self, now: Instant, jitter: f64, done: Done) {
        let records = self.in_call();
        assert!(self.activity != Activity::Idle, "a task was under way");
        (self.activity, self.has_dropped) = (Activity::Idle, false);
        let setback = match done {
            Done::Called(outcome) => self.on_outcome(records, outcome),
            Done::SetAside(letters, Ok(())) => {
                self.size_bytes -= letters.iter().map(Letter::size_bytes).sum::<usize>();
                None
            }
            Done::SetAside(letters, Err(halt)) => {
                self.letters.splice(..0, letters);
                Some(Setback(halt, None))
            }
        };
        let Some(Setback(halt, asked)) = setback else {
            (self.pauses, self.paused_until, self.trouble) = (0, None, None);
            return;
        };
        let pause = Backoff::new(FIRST_PAUSE, MAX_PAUSE).pause_after(self.pauses);
        let least = asked.unwrap_or_default().clamp(pause / 2, MAX_RETRY_AFTER);
        self.paused_until = Some(now + least + (pause / 2).mul_f64(jitter));
        (self.pauses, self.trouble) = (self.pauses.saturating_add(1), Some(halt));
    }

    fn on_outcome(&mut self, records: usize, outcome: Outcome) -> Option<Setback> {
        self.end_batch_after(records);
        let verdicts = match outcome {
            Outcome::Each(verdicts) => {
                self.limit.on_answer(records);
                verdicts
            }
            Outcome::Failed(cause) if records == 1 || !self.settings.bisect => {
                vec![RecordOutcome::Failed(cause); records]
            }
            Outcome::TooLarge if records == 1 => {
                vec![RecordOutcome::Refused("the record is too large for the target".into())]
            }
            Outcome::Failed(_) | Outcome::TooLarge => {
                self.end_batch_after(records / 2);
                return None;
            }
            Outcome::Overwhelmed(halt) => {
                self.limit.on_overwhelmed(records);
                self.end_batch_after(records / 2);
                return Some(Setback(halt, None));
            }
            Outcome::Away { halt, retry_after } => return Some(Setback(halt, retry_after)),
        };
        assert_eq!(verdicts.len(), records);
        self.on_verdicts(verdicts).map(|halt| Setback(halt, None))
    }

    /// Returns a reason if any record must be sent again.
    fn on_verdicts(&mut self, verdicts: Vec<RecordOutcome>) -> Option<Halt> {
        let (records, mut verdicts, mut reason) = (verdicts.len(), verdicts.into_iter(), None);
        let kept = self.sift(records, &mut |lane, queued| {
            let verdict = verdicts.next().expect("each record has a verdict");
            queued.attempts += u32::from(matches!(verdict, RecordOutcome::Failed(_) | RecordOutcome::Refused(_)));
            match verdict {
                RecordOutcome::Delivered => {
                    let parts = [&queued.item.record.key, &queued.item.record.value];
                    lane.counts.bytes += parts.into_iter().flatten().map(Bytes::len).sum::<usize>() as u64;
                    lane.counts.records += 1;
                    false
                }
                RecordOutcome::Later(halt) => {
                    reason.get_or_insert(halt);
                    true
                }
                RecordOutcome::Failed(cause) if queued.attempts < lane.settings.max_attempts => {
                    reason.get_or_insert_with(|| failing(lane.partition, queued.item.record.offset, &cause));
                    true
                }
                RecordOutcome::Failed(cause) | RecordOutcome::Refused(cause) => {
                    lane.set_aside(queued, &cause);
                    false
                }
            }
        });
        if kept < records {
            self.pauses = 0;
        }
        self.end_batch_after(kept);
        reason
    }

    fn end_batch_after(&mut self, records: usize) {
        if let Some(last) = records.checked_sub(1) {
            self.queue[last].ends_batch = true;
        }
    }
}

/// The details of a cause follow a colon. They are left to the dead letter, because they may quote the record.
fn failing(input: i32, offset: i64, cause: &str) -> Halt {
    let kind = cause.split_once(": ").map_or(cause, |(kind, _)| kind);
    Halt::wait(
        format!("the record at offset {offset} of partition {} fails, because {kind}", partition_of(input)),
        "see the handler's log; after --max-attempts the record becomes a dead letter with the cause",
    )
}
