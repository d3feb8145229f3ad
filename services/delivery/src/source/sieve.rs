//! Makes the next chunk of a piece: unpacks it, attaches schemas, and applies the filter.
//!
//! Little work is done on the spot, so that a record on its way to an endpoint does not queue behind a table's files.

use std::sync::Arc;

use tokio::sync::OnceCell;
use weir_os::budget;
use weir_protocol::records::RecordError;
use weir_table::entry::{BadRecord, Entry, Part};
use weir_table::mask::Matches;

use super::chunk::Chunk;
use super::decoder::Framers;
use super::piece::{CHUNK_BYTES, Piece, Room};
use super::reader::Reader;
use super::selection::select;
use crate::halt::Halt;
use crate::job::{Event, Job};
use crate::letters::{Letter, detached};

/// Most bytes that are unpacked or filtered without a change of thread.
const INLINE_BYTES: usize = 64 << 10;
/// The largest chunk of several records.
const MAX_CHUNK_BYTES: usize = 8 << 20;

pub(super) struct Sieve {
    job: Arc<Job>,
    reader: OnceCell<Arc<Reader>>,
}

impl Sieve {
    pub(super) fn new(job: &Arc<Job>) -> Self {
        Self { job: job.clone(), reader: OnceCell::new() }
    }

    /// Returns the next chunk, and the rest of the piece.
    pub(super) async fn next_chunk(self: Arc<Self>, piece: Piece) -> Result<(Chunk, Piece), Halt> {
        let (node, partition, offset) = (self.job.node.clone(), piece.partition, piece.position.offset);
        let (mut chunk, piece) = self.unpack(piece).await.map_err(|error| {
            let topic = &self.job.definition.topic;
            Halt::wait(format!("{topic}-{partition} is damaged at offset {offset}: {error}"), "see `weir health`")
        })?;
        // A mirror also needs the schemas of the keys of records that are too large.
        let is_mirror = self.job.definition.is_mirror();
        let count = chunk.entries.len();
        chunk.entries.extend(chunk.dropped.drain(..).filter(|_| is_mirror));
        if chunk.entries.is_empty() {
            return Ok((chunk, piece));
        }
        let open = || Box::pin(async { Reader::open(&self.job, &chunk).await.map(Arc::new) });
        let reader = self.reader.get_or_try_init(open).await?.clone();
        Box::pin(reader.check_masks(&chunk.entries)).await?;
        let mut framers = reader.framers(&chunk.entries).await?;
        chunk.dropped = chunk.entries.split_off(count);
        let origin = chunk.origin();
        let is_small = chunk.size_bytes <= INLINE_BYTES;
        let shared = reader.clone();
        let sift = move || {
            let chunk = self.sift(chunk, &mut framers);
            (shared.new_forms(&framers, &chunk.entries), chunk, framers.bad_key)
        };
        let (new_forms, chunk, bad_key) = if is_small { sift() } else { node.compute(sift).await };
        if let Some((offset, cause)) = bad_key.filter(|_| is_mirror) {
            return Err(Halt::stop(
                format!(
                    "the key at offset {offset} of partition {origin} cannot be read, so its row would stay outdated ({cause})"
                ),
                "restore that schema or name its subject with --schema-subject, and resume; or mirror a new snapshot",
            ));
        }
        reader.remember(&new_forms).await?;
        Ok((chunk, piece))
    }

    async fn unpack(&self, mut piece: Piece) -> Result<(Chunk, Piece), RecordError> {
        let node = &self.job.node;
        let record_bytes = node.memory.record_bytes();
        let mut room = Room { batch_bytes: INLINE_BYTES, record_bytes, streams: false };
        if piece.size_bytes() <= INLINE_BYTES
            && let Some(chunk) = piece.unpack(room)?
        {
            return Ok((chunk, piece));
        }
        room.batch_bytes = (self.job.memory.bytes() / 8).clamp(CHUNK_BYTES, MAX_CHUNK_BYTES);
        loop {
            // The window may grow to the largest record.
            let _window = if room.streams { Some(node.memory.reserve(record_bytes).await) } else { None };
            let (unpacked, rest) = node.compute(move || (piece.unpack(room), piece)).await;
            match unpacked? {
                Some(chunk) => return Ok((chunk, rest)),
                None => (piece, room.streams) = (rest, true),
            }
        }
    }

    fn sift(&self, mut chunk: Chunk, framers: &mut Framers) -> Chunk {
        let matches = self.job.matches.of(chunk.partition);
        let count = chunk.entries.len();
        let is_mirror = self.job.definition.is_mirror();
        for entry in &mut chunk.dropped {
            // The record has its letter, and `framers` notes a bad key.
            let _ = framers.attach(entry, &self.job.settings.mask);
        }
        chunk.entries.retain_mut(|entry| {
            budget::give_way();
            match self.passes(entry, framers, matches) {
                Ok(true) => return true,
                Ok(false) => chunk.filtered += 1,
                Err(cause) => chunk.letters.push(Letter::new(chunk.partition, &entry.record, cause)),
            }
            chunk.dropped.extend(is_mirror.then(|| entry.clone()));
            false
        });
        if chunk.entries.len() < count {
            // The target counts only these entries, so they must not keep the bytes of the others alive.
            chunk.entries.iter_mut().for_each(|entry| entry.record = detached(&entry.record));
            chunk.entries.shrink_to_fit();
            chunk.size_bytes =
                chunk.entries.iter().map(Entry::size_bytes).chain(chunk.letters.iter().map(Letter::size_bytes)).sum();
        }
        chunk
    }

    fn passes(
        &self,
        entry: &mut Entry,
        framers: &mut Framers,
        matches: Option<&Arc<Matches>>,
    ) -> Result<bool, BadRecord> {
        let settings = &self.job.settings;
        let offset = entry.record.offset;
        let note = |event: Event| matches.iter().for_each(|matches| matches.note(offset, &[event.index()]));
        let is_undecoded = framers.attach(entry, &settings.mask)?;
        if !settings.filters.is_empty() {
            note(Event::FiltersChecked);
            if !select(settings, entry, is_undecoded, |index| note(Event::FilterMatched(index)))? {
                return Ok(false);
            }
        }
        for part in [Part::Key, Part::Value].into_iter().filter(|part| is_undecoded[*part as usize]) {
            note(Event::Undecoded(part));
        }
        if !settings.mask.is_empty() {
            note(Event::MasksChecked);
            entry.matches = matches.cloned();
        }
        Ok(true)
    }
}
