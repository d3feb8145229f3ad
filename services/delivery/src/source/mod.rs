//! The committed records of a job's partitions, filtered and with their schemas, read with the owner's rights.
//!
//! ```text
//! leaders ── fetch ──► answer ──► pieces, still compressed ──► sieve ──► chunk ──► target
//! ```
//!
//! | file | owns |
//! |---|---|
//! | `chunk`, `piece` | the unit that a target gets; fetched batches, unpacked within a bound |
//! | `large_record` | the key of a record that does not fit the memory |
//! | `framing`, `decoder` | the schemas that records name; the formats and schemas of both parts |
//! | `reader` | the decoder of a job, with the subjects and the forms of keys that earlier runs have settled |
//! | `upgrade` | the checks of a delivery that is stored without its subjects or the mark of its rules |
//! | `selection`, `sieve` | the filters' decision on a record; the way from a piece to a chunk |
//! | `sample` | masks and declared columns tried on a topic's newest records |
//! | `fetch`, `leaders` | one exchange with a leader; the requests in flight |
//! | `cursor`, `answers` | the state of one partition, and how answers change it |
//! | `scan`, `written` | a fixed range of a topic; the records that have a dead letter already |
//! | `excerpt` | such a range as Parquet, for SQL over a topic |
//! | `replay` | the pieces of a redrive, in place of the leaders' |
//!
//! The chunks of a partition follow each other without a hole. A source takes a quarter of its job's memory.

mod answers;
mod chunk;
mod cursor;
mod decoder;
mod excerpt;
mod fetch;
mod framing;
mod large_record;
mod leaders;
mod piece;
mod reader;
mod replay;
mod sample;
mod scan;
mod selection;
mod sieve;
#[cfg(test)]
mod tests;
mod upgrade;
mod written;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use weir_protocol::ordered::Ordered;

pub(crate) use self::chunk::Chunk;
use self::cursor::Cursor;
pub(crate) use self::excerpt::{excerpt, query_client};
use self::leaders::{Leaders, SILENCE, next_done};
use self::piece::Piece;
use self::replay::Replay;
pub(crate) use self::replay::{ErasedLetters, add_rescan, count_letters, preview, read_letter};
pub(crate) use self::sample::{Sample, Sampler, ends_with_letters, unmatched_mask};
pub(crate) use self::scan::Log;
use self::sieve::Sieve;
use self::written::Written;
use crate::halt::Halt;
use crate::job::Job;
use crate::position::{Position, Positions};

pub(crate) struct ChunkSource {
    job: Arc<Job>,
    cursors: BTreeMap<i32, Cursor>,
    leaders: Leaders,
    /// Whether a partition may lack a fetch.
    is_changed: bool,
    /// The rest of one answer.
    pieces: VecDeque<Piece>,
    sieve: Arc<Sieve>,
    /// At most one task. It goes on while the target is busy, and so never keeps a reservation that the target waits for.
    sifting: JoinSet<Result<(Chunk, Piece), Halt>>,
    /// The time since which the metadata lacks the topic's id.
    missing_since: Option<Instant>,
    replay: Option<Replay>,
    written: Written,
    /// The task that finds `written`, before the first chunk.
    finding: JoinSet<Result<Written, Halt>>,
}

impl ChunkSource {
    /// Begins to read the job's inputs, which are the keys of `positions`.
    pub(crate) fn open(job: &Arc<Job>, positions: Positions) -> Self {
        let mut leaders = Leaders::new(job);
        if job.redrive.is_none() {
            leaders.refresh(Duration::ZERO);
        }
        let mut finding = JoinSet::new();
        finding.spawn(Written::find(job.clone(), positions.clone()));
        Self {
            job: job.clone(),
            cursors: positions.into_iter().map(|(partition, position)| (partition, Cursor::new(position))).into_map(),
            leaders,
            is_changed: false,
            pieces: VecDeque::new(),
            sieve: Arc::new(Sieve::new(job)),
            sifting: JoinSet::new(),
            missing_since: None,
            replay: Replay::of(job),
            written: Written::default(),
            finding,
        }
    }

    /// Waits for the next chunk of any partition. Nothing is lost if the future is dropped. An error ends the source.
    pub(crate) async fn next(&mut self) -> Result<Chunk, Halt> {
        if !self.finding.is_empty() {
            self.written = next_done(&mut self.finding).await?;
        }
        loop {
            if std::mem::take(&mut self.is_changed) {
                self.fetch_more();
            }
            if !self.sifting.is_empty() {
                let (mut chunk, rest) = next_done(&mut self.sifting).await?;
                if self.takes(chunk.partition, chunk.from) {
                    let cursor = self.cursor(chunk.partition);
                    (cursor.position, cursor.fetched, cursor.is_at_end) = (chunk.next, rest.end, chunk.is_at_end);
                    self.pieces.extend(Some(rest).filter(|rest| !rest.is_done()));
                    self.written.apply(&mut chunk);
                    return Ok(chunk);
                }
            } else if let Some(piece) = self.pieces.pop_front() {
                if self.takes(piece.partition, piece.position.offset) {
                    self.sifting.spawn(self.sieve.clone().next_chunk(piece));
                }
            } else if let Some(replay) = &mut self.replay {
                self.pieces.push_back(replay.next(&self.cursors).await?);
            } else {
                if self.leaders.has_silent_one() {
                    self.leaders.refresh(SILENCE / 4);
                }
                if let Ok(answer) = timeout(SILENCE, self.leaders.next()).await {
                    self.is_changed = true;
                    self.on_answer(answer)?;
                }
            }
        }
    }

    /// Gives no chunk of `partition` until it is resumed.
    pub(crate) fn pause(&mut self, partition: i32) {
        self.cursor(partition).is_paused = true;
    }

    pub(crate) fn resume(&mut self, partition: i32) {
        self.is_changed |= std::mem::take(&mut self.cursor(partition).is_paused);
    }

    /// Makes the next chunk of `partition` begin at `position`. A paused partition stays paused.
    pub(crate) fn seek(&mut self, partition: i32, position: Position) {
        let cursor = self.cursor(partition);
        (cursor.position, cursor.fetched) = (position, position);
        (cursor.is_at_end, cursor.checked_epoch) = (false, None);
        self.is_changed = true;
    }

    /// Whether no partition is known to have more committed records.
    pub(crate) fn is_at_end(&self) -> bool {
        let end = self.job.redrive.as_ref().map_or(i64::MAX, |redrive| redrive.end());
        self.cursors.values().all(|cursor| cursor.is_at_end || cursor.position.offset >= end)
    }

    /// The partitions that may have more committed records.
    pub(crate) fn behind(&self) -> impl Iterator<Item = i32> {
        let behind = self.cursors.iter().filter(|(_, cursor)| !cursor.is_at_end || cursor.failing_since.is_some());
        behind.map(|(partition, _)| *partition)
    }

    fn takes(&mut self, partition: i32, offset: i64) -> bool {
        let takes = self.cursor(partition).takes(offset);
        self.is_changed |= !takes;
        takes
    }

    fn fetch_more(&mut self) {
        let mut cursors: Vec<_> = self.cursors.iter().collect();
        cursors.sort_by_key(|(_, cursor)| cursor.served_at);
        let mut by_leader = BTreeMap::<_, Vec<_>>::new();
        for (leader, wanted) in cursors.into_iter().filter_map(|(partition, cursor)| cursor.wanted(*partition)) {
            by_leader.entry(leader).or_default().push(wanted);
        }
        self.leaders.fetch(by_leader);
    }

    fn cursor(&mut self, partition: i32) -> &mut Cursor {
        self.cursors.get_mut(&partition).expect("the source was opened with this partition")
    }
}
