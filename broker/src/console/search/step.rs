//! One step of a search: a turn for each partition, within the step's time and bytes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use weir_os::budget;
use weir_private::search::{Bound, Found, MAX_ANSWER_BYTES, Scan, Scanned, Schemas, Step, StepAnswer, TopicRights};
use weir_private::{Outcome, Refused};
use weir_protocol::error_code::ErrorCode;

use super::source::SearchedLog;
use super::turn::{Buffers, take_turn};
use crate::durability::tiering::Tiering;
use crate::partition::{Partition, PartitionError};

/// The time from the arrival of a step to its end. So steps get shorter while many wait.
const STEP_TIME: Duration = Duration::from_millis(100);
/// The time that a step gets however long it has waited.
const MIN_STEP_TIME: Duration = Duration::from_millis(20);
/// The most stored bytes that a step reads. Each partition gets an equal part, so that all advance together.
const MAX_STEP_BYTES: u64 = 256 << 20;

/// A step that its client may take.
pub(crate) struct Job {
    pub(crate) step: Step,
    pub(crate) rights: TopicRights,
    /// The partition of each span, if it is here.
    pub(crate) partitions: Vec<Option<Arc<Partition>>>,
    pub(crate) tiering: Option<Arc<Tiering>>,
    /// The bytes that the client's quota has left.
    pub(crate) allowed_bytes: Option<u64>,
    pub(crate) arrived: Instant,
}

/// The answer to a step, and its cost.
pub(crate) struct Done {
    /// The encoded [`Outcome`]. Encoding megabytes would hold up a network thread.
    pub(crate) body: Bytes,
    pub(crate) read_bytes: u64,
    /// The size of the keys and values from each partition that has matches.
    pub(crate) sent_bytes: Vec<(Arc<Partition>, u64)>,
    pub(crate) time: Duration,
}

impl Job {
    pub(super) fn run(self, schemas: &dyn Schemas) -> Done {
        let (step, began) = (&self.step, Instant::now());
        let deadline = (self.arrived + STEP_TIME).max(began + MIN_STEP_TIME);
        // The scan calls this after every few records.
        let is_late = || {
            budget::give_way();
            Instant::now() >= deadline
        };
        let max_read_bytes = self.allowed_bytes.unwrap_or(u64::MAX).clamp(1, MAX_STEP_BYTES);
        let turn_bytes = max_read_bytes.div_ceil(step.spans.len().max(1) as u64);
        let mut matcher = match schemas.matcher(&step.topic, &step.filter, self.rights) {
            Ok(matcher) => matcher,
            Err(refused) => {
                let body = encoded(&Err(refused));
                return Done { body, read_bytes: 0, sent_bytes: Vec::new(), time: began.elapsed() };
            }
        };
        let (mut buffers, mut room_bytes) = (Buffers::default(), step.max_bytes.min(MAX_ANSWER_BYTES));
        let (mut answer, mut read_bytes, mut sent_bytes) = (StepAnswer::default(), 0, Vec::new());
        for (&span, partition) in step.spans.iter().zip(&self.partitions) {
            let Some(partition) = partition else {
                answer.partitions.push((span.partition, Err(ErrorCode::NotLeaderOrFollower.into())));
                continue;
            };
            let outcome = SearchedLog::open(partition, self.tiering.as_ref(), step.uncommitted).and_then(|source| {
                let offsets = source.resolve(span.from, span.until)?;
                let scanned =
                    Scanned { remaining: offsets.clone(), offsets, unstable: source.unstable(), ..Scanned::default() };
                let scan = Scan {
                    step,
                    span,
                    matcher: &mut *matcher,
                    room_bytes: &mut room_bytes,
                    is_late: &is_late,
                    scanned,
                };
                take_turn(&source, scan, turn_bytes, &mut buffers)
            });
            if let Ok(scanned) = &outcome {
                read_bytes += scanned.read_bytes;
                let sent = scanned.matches.iter().map(payload_bytes).sum();
                sent_bytes.extend((sent > 0).then(|| (partition.clone(), sent)));
            }
            answer.partitions.push((span.partition, outcome.map_err(refusal)));
            // Idle partitions cost next to nothing, and must not keep a step from those behind them.
            let has_worked = read_bytes > 0 || [span.from, span.until].iter().any(|it| matches!(it, Bound::Time(_)));
            if room_bytes == 0 || read_bytes >= max_read_bytes || has_worked && is_late() {
                break;
            }
        }
        answer.reports_unstable = true;
        answer.unseen_fields = matcher.unseen_fields();
        answer.incomparable = matcher.incomparable();
        Done { body: encoded(&Ok(answer)), read_bytes, sent_bytes, time: began.elapsed() }
    }
}

fn encoded(outcome: &Outcome<Step>) -> Bytes {
    serde_json::to_vec(outcome).expect("an answer has only numbers and texts").into()
}

fn payload_bytes(found: &Found) -> u64 {
    found.record.key.iter().chain(&found.record.value).map(|bytes| bytes.len() as u64).sum()
}

fn refusal(PartitionError { code, message, .. }: PartitionError) -> Refused {
    message.map_or_else(|| code.into(), |message| Refused { code, message })
}
