//! The inputs of a redrive: the records of dead letters, with their own offsets, in the order of their partition.
//!
//! A run reads either these or its topic, never both. So a record that arrives after a letter was checked against its key's
//! later records also reaches the target after that letter.
//!
//! | file | owns |
//! |---|---|
//! | `census` | the letters that a new redrive finds |
//! | `window` | as many of them as fit the memory, checked against the topic |
//! | `rescan` | the records of the topic that stand in for lost letters |
//! | `erased` | the letters whose keys were erased from the table |
//! | `unsigned` | the letters that are stored without a signature |
//! | `keys` | the keys of records, as a table decodes them |

mod census;
mod erased;
mod keys;
mod rescan;
mod unsigned;
mod window;

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::task::JoinSet;
use weir_client::host::Resource;
use weir_protocol::acl::Operation;
use weir_protocol::records::TimestampType;
use weir_table::entry::Entry;

pub(crate) use self::census::{count_letters, preview, read_letter};
pub(crate) use self::erased::ErasedLetters;
pub(crate) use self::rescan::add_rescan;
use self::window::{Selector, Slot, Window};
use super::chunk::Chunk;
use super::cursor::Cursor;
use super::leaders::next_done;
use super::piece::{CHUNK_BYTES, Piece};
use crate::halt::Halt;
use crate::job::{Job, Offsets, Redrive};
use crate::letters::Letter;
use crate::position::{Position, partition_of};

pub(super) struct Replay {
    job: Arc<Job>,
    redrive: Arc<Redrive>,
    window: Window,
    /// At most one task.
    loading: JoinSet<Result<Window, Halt>>,
}

impl Replay {
    pub(super) fn of(job: &Arc<Job>) -> Option<Self> {
        let redrive = job.redrive.clone()?;
        Some(Self { job: job.clone(), redrive, window: Window::default(), loading: JoinSet::new() })
    }

    /// Waits until an input that is not paused has letters left. Nothing is lost if the future is dropped.
    pub(super) async fn next(&mut self, cursors: &BTreeMap<i32, Cursor>) -> Result<Piece, Halt> {
        loop {
            if !self.loading.is_empty() {
                self.window = next_done(&mut self.loading).await.map_err(|halt| self.explain(halt))?;
            }
            if let Some(chunk) = self.next_chunk(cursors) {
                return Ok(Piece::ready(chunk));
            }
            if self.loading.is_empty() {
                return std::future::pending().await;
            }
        }
    }

    /// Begins to load the next window if no input has letters left in this one.
    fn next_chunk(&mut self, cursors: &BTreeMap<i32, Cursor>) -> Option<Chunk> {
        let open = || cursors.iter().filter(|(_, cursor)| cursor.position.offset < self.redrive.end());
        let offset = |cursor: &Cursor| (cursor.position.offset - self.redrive.base).max(0);
        let covered = || open().filter(|(input, cursor)| self.window.covers(partition_of(**input), offset(cursor)));
        if let Some((&input, cursor)) = covered().find(|(_, cursor)| !cursor.is_paused) {
            return Some(self.chunk(input, cursor.position));
        }
        if covered().next().is_none() && open().next().is_some() {
            let from = open().map(|(&input, cursor)| (partition_of(input), offset(cursor))).collect();
            self.window = Window::default();
            self.loading.spawn(load(self.job.clone(), self.redrive.clone(), from));
        }
        None
    }

    fn chunk(&self, input: i32, from: Position) -> Chunk {
        let Redrive { base, span, .. } = *self.redrive;
        let partition = partition_of(input);
        let mut chunk = Chunk::empty(input, from);
        let mut end = self.window.end_in(partition).unwrap_or(span);
        for (offset, slot) in self.window.slots_from(partition, from.offset - base) {
            if chunk.size_bytes >= CHUNK_BYTES {
                end = offset;
                break;
            }
            chunk.size_bytes += slot.size_bytes();
            match slot {
                Slot::Record(record) => chunk.entries.push(Entry::new(record.clone(), TimestampType::CreateTime)),
                Slot::Pointer { timestamp } => {
                    let cause = "the record is too large for delivery.memory.bytes".to_owned();
                    chunk.letters.push(Letter::without_copy(input, offset, *timestamp, cause));
                }
                Slot::Skipped(fate) => self.job.note_fate(input, offset, *fate),
            }
        }
        Chunk { base, next: Position { offset: base + end, epoch: None }, is_at_end: end == span, ..chunk }
    }

    fn explain(&self, halt: Halt) -> Halt {
        let stop = format!("weir delivery redrive {} --stop", self.job.definition.name);
        Halt::wait(format!("the redrive waits: {}", halt.cause), format!("{}, or run `{stop}`", halt.next))
    }
}

async fn load(job: Arc<Job>, redrive: Arc<Redrive>, from: Offsets) -> Result<Window, Halt> {
    let Job { node, definition, caller, .. } = &*job;
    // The letters are read with the node's rights, and hold the topic's records.
    if !caller.may(Operation::Read, Resource::Topic(&definition.topic)) {
        let cause = format!("{} may not read topic {}", caller.name(), definition.topic);
        return Err(Halt::wait(cause, "grant that right"));
    }
    let selector = Selector { node, definition, settings: &job.settings, caller: &**caller, redrive: &redrive };
    selector.load(from, job.memory.bytes() / 4).await
}
