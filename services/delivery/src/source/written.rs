//! The letters that earlier runs have written beyond a run's positions, because their commit failed or came too late.
//!
//! Such a letter is binding: its record is neither delivered nor written as a letter again, whatever the options are
//! now. Otherwise a redrive would deliver the record a second time. A letter that was announced and is not found binds too,
//! since a frozen node may still write it (`letters/promises`).

use std::collections::BTreeSet;
use std::sync::Arc;

use super::chunk::Chunk;
use super::scan::Log;
use crate::halt::Halt;
use crate::job::{Job, Offsets, Redrive};
use crate::letters::{Journal, Letter, Signer};
use crate::position::{Positions, redrive_input};

/// Most letters that are remembered. One commit has far fewer.
const MAX_LETTERS: usize = 1 << 20;
const INTERRUPTED: &str = "an earlier attempt rejected the record, and was interrupted: a redrive tries it again";

/// The input of each letter, and the offset of its record.
#[derive(Default)]
pub(super) struct Written {
    found: BTreeSet<(i32, i64)>,
    announced: BTreeSet<(i32, i64)>,
}

impl Written {
    pub(super) async fn find(job: Arc<Job>, positions: Positions) -> Result<Self, Halt> {
        let mut written = Self::default();
        let mut journals = Journal::of_inputs(&job)?;
        journals.retain(|input, journal| {
            let mut starts = Offsets::new();
            journal.locate(positions.get(input).map_or(i64::MAX, |position| position.offset), &mut starts);
            !starts.is_empty()
        });
        if journals.is_empty() {
            return Ok(written);
        }
        // A redrive reads only the present dead-letter topic, so a letter in a former one binds nothing.
        let Some(log) = Log::of_letters(&job.node, &job.settings.dead_letters, None).await? else { return Ok(written) };
        let mut starts = Offsets::new();
        for (input, journal) in journals.iter().filter(|(_, journal)| journal.topic_id == log.id) {
            let from = positions[input].offset;
            journal.locate(from, &mut starts);
            let announced = journal.announced(*input, job.definition.round, from);
            written.announced.extend(announced.map(|position| (*input, position - job.base())));
        }
        let signer = Signer::load(&job.node.state, &job.definition)?;
        let redriven = Redrive::load(&job.node.state, &job.definition)?.until;
        let own = job.stamp();
        let mut scan = log.scan(starts.into_iter().map(|(partition, from)| (partition, from..i64::MAX)));
        while let Some(chunk) = scan.next().await? {
            for (stamp, letter) in chunk.entries.iter().filter_map(|entry| signer.open(&entry.record)) {
                let offset = letter.record.offset;
                let (input, binds) = if own.redrive > 0 {
                    (redrive_input(letter.partition), stamp.redrive == own.redrive)
                } else {
                    // A table that was rolled back reads records again whose letters are spent.
                    (letter.partition, stamp == own && !redriven.has_passed(own.round, letter.partition, offset))
                };
                let is_ahead = positions.get(&input).is_some_and(|position| job.base() + offset >= position.offset);
                if binds && is_ahead && written.found.len() < MAX_LETTERS {
                    written.found.insert((input, offset));
                    written.announced.remove(&(input, offset));
                }
            }
        }
        job.unwritten_letters.lock().clone_from(&written.announced);
        Ok(written)
    }

    /// Puts a letter in the place of each record of `chunk` that has one. A letter that was found needs no write.
    pub(super) fn apply(&self, chunk: &mut Chunk) {
        let input = chunk.partition;
        let in_chunk = (input, chunk.from - chunk.base)..(input, chunk.next.offset - chunk.base);
        if !self.announced.is_empty() {
            let owed = chunk.entries.extract_if(.., |entry| self.announced.contains(&(input, entry.record.offset)));
            chunk.letters.extend(owed.map(|entry| Letter::new(input, &entry.record, INTERRUPTED)));
        }
        if in_chunk.is_empty() || self.found.range(in_chunk.clone()).next().is_none() {
            return;
        }
        chunk.dropped.extend(chunk.entries.extract_if(.., |entry| self.found.contains(&(input, entry.record.offset))));
        chunk.letters.retain(|letter| !self.found.contains(&(input, letter.offset())));
        chunk.letters.extend(self.found.range(in_chunk).map(|&(input, offset)| Letter::written(input, offset)));
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::records::{Record, TimestampType};
    use weir_table::entry::Entry;

    use super::*;
    use crate::position::Position;

    #[test]
    fn a_record_with_a_letter_is_neither_delivered_nor_written_again() {
        let record = |offset| Record { offset, timestamp: 0, key: None, value: None, headers: Vec::new() };
        let mut chunk = Chunk::empty(-1, Position { offset: 101, epoch: None });
        chunk.base = 100;
        chunk.next.offset = 106;
        chunk.entries = [1, 2, 5].map(|offset| Entry::new(record(offset), TimestampType::CreateTime)).into();
        chunk.letters = [3, 4].map(|offset| Letter::new(-1, &record(offset), "bad")).into();
        let found = [(-1, 0), (-1, 2), (-1, 3), (-1, 6), (0, 1)].into();
        Written { found, announced: [(-1, 4), (-1, 5)].into() }.apply(&mut chunk);
        assert!(chunk.entries.iter().map(|entry| entry.record.offset).eq([1]));
        assert!(chunk.letters.iter().map(|it| (it.offset(), it.is_written)).eq([
            (4, false),
            (5, false),
            (2, true),
            (3, true)
        ]));
    }
}
