//! All that the next commit covers: files, dead letters and positions. Pure.

use std::mem::take;

use weir_os::budget;
use weir_protocol::ids::TopicPartition;

use super::open_files::OpenFiles;
use crate::job::Counts;
use crate::letters::Letter;
use crate::position::Positions;
use crate::source::Chunk;

pub(super) struct Pending {
    pub(super) files: OpenFiles,
    pub(super) letters: Vec<Letter>,
    letter_bytes: usize,
    pub(super) positions: Positions,
    pub(super) counts: Counts,
}

impl Pending {
    pub(super) fn new(files: OpenFiles) -> Self {
        Self { files, letters: Vec::new(), letter_bytes: 0, positions: Positions::new(), counts: Counts::default() }
    }

    pub(super) fn is_full(&self, max_bytes: usize) -> bool {
        self.files.is_full() || self.files.size_bytes() + self.letter_bytes > max_bytes
    }

    /// Takes at least one record of `chunk`, and more until it is full. Returns the rest.
    pub(super) fn add(&mut self, topic: &str, mut chunk: Chunk, max_bytes: usize) -> Option<Chunk> {
        let from = TopicPartition::new(topic, chunk.origin());
        take(&mut chunk.letters).into_iter().for_each(|letter| self.set_aside(letter));
        self.counts.filtered += take(&mut chunk.filtered);
        self.counts.skipped += take(&mut chunk.gap);
        for (index, entry) in chunk.entries.iter().enumerate() {
            budget::give_way();
            if index > 0 && self.is_full(max_bytes) {
                self.positions.insert(chunk.partition, chunk.position_at(entry.record.offset));
                chunk.entries.drain(..index);
                return Some(chunk);
            }
            if self.files.skips(entry) {
                self.counts.filtered += 1;
                continue;
            }
            match self.files.push(&from, entry) {
                Ok(()) => {
                    let parts = entry.record.key.iter().chain(&entry.record.value);
                    self.counts.bytes += parts.map(|part| part.len() as u64).sum::<u64>();
                    self.counts.records += 1;
                }
                Err(cause) => self.set_aside(Letter::new(chunk.partition, &entry.record, cause)),
            }
        }
        if chunk.next.offset > chunk.from {
            self.positions.insert(chunk.partition, chunk.next);
        }
        None
    }

    fn set_aside(&mut self, letter: Letter) {
        self.letter_bytes += letter.size_bytes();
        self.letters.push(letter);
    }
}
