//! Makes the next chunk of a piece: unpacks it, attaches schemas, and applies the filter.
//!
//! Little work is done on the spot, so that a record on its way to an endpoint does not queue behind a table's files.

use std::sync::Arc;

use bytes::Bytes;
use weir_json::Json;
use weir_protocol::records::RecordError;
use weir_table::change::is_null;
use weir_table::entry::{BadRecord, Entry, Part};
use weir_table::mask::Mask;

use super::chunk::Chunk;
use super::framing::{Framer, SchemaCache};
use super::piece::{CHUNK_BYTES, Piece, Room};
use crate::filter::Content;
use crate::halt::Halt;
use crate::job::Job;
use crate::letters::{Letter, MAX_RECORD_BYTES, detached};
use crate::settings::{Columns, EventShape, HttpSettings, LambdaSettings, SchemaFormat, Settings, Target};

/// Most bytes that are unpacked or filtered without a change of thread.
const INLINE_BYTES: usize = 64 << 10;
/// The largest chunk of several records.
const MAX_CHUNK_BYTES: usize = 8 << 20;
/// The size up to which a record is read under any budget.
const LEAST_RECORD_BYTES: usize = 8 << 20;

pub(super) struct Sieve {
    job: Arc<Job>,
    /// One for each part that is not passed on as bytes.
    caches: Vec<SchemaCache>,
    filters_keys: bool,
    filters_values: bool,
}

impl Sieve {
    pub(super) fn new(job: &Arc<Job>) -> Self {
        let parts = [Part::Key, Part::Value];
        let decoded = parts.into_iter().filter(|part| needs_schema(&job.settings, *part));
        let caches = decoded.map(|part| SchemaCache::new(&job.definition.topic, part)).collect();
        let [filters_keys, filters_values] = parts.map(|part| job.settings.filters.reads(part));
        Self { job: job.clone(), caches, filters_keys, filters_values }
    }

    /// Returns the next chunk, and the rest of the piece.
    pub(super) async fn next_chunk(self: Arc<Self>, piece: Piece) -> Result<(Chunk, Piece), Halt> {
        let (node, partition, offset) = (self.job.node.clone(), piece.partition, piece.position.offset);
        let (chunk, piece) = self.unpack(piece).await.map_err(|error| {
            let topic = &self.job.definition.topic;
            Halt::wait(format!("{topic}-{partition} is damaged at offset {offset}: {error}"), "see `weir health`")
        })?;
        let mut framers = Vec::new();
        for cache in &self.caches {
            framers.push(
                cache
                    .framer_for(&chunk.entries, |id, subject| node.schemas.get(&*self.job.caller, id, subject))
                    .await?,
            );
        }
        if chunk.size_bytes <= INLINE_BYTES {
            return Ok((self.sift(chunk, framers), piece));
        }
        Ok((node.compute(move || self.sift(chunk, framers)).await, piece))
    }

    async fn unpack(&self, mut piece: Piece) -> Result<(Chunk, Piece), RecordError> {
        let node = &self.job.node;
        let record_bytes = node.memory.work_bytes().clamp(LEAST_RECORD_BYTES, MAX_RECORD_BYTES);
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

    fn sift(&self, mut chunk: Chunk, mut framers: Vec<Framer>) -> Chunk {
        let count = chunk.entries.len();
        let is_mirror = self.job.definition.is_mirror();
        chunk.entries.retain_mut(|entry| {
            match framers.iter_mut().try_for_each(|framer| framer.attach(entry)).and_then(|()| self.passes(entry)) {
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

    fn passes(&self, entry: &Entry) -> Result<bool, BadRecord> {
        let Settings { filters, target, .. } = &self.job.settings;
        if filters.is_empty() {
            return Ok(true);
        }
        let text = |part, is_read| if is_read { entry.text(part, &Mask::default()) } else { Ok(None) };
        let (key, value) = (text(Part::Key, self.filters_keys)?, text(Part::Value, self.filters_values)?);
        // Without its tombstone, a deleted key would stay in an index, in a compacted topic, or in the view of the newest rows.
        let deletes = match &entry.record.value {
            None => matches!(target, Target::Table(_) | Target::Topic(_) | Target::Search(_)),
            Some(value) => matches!(target, Target::Table(_)) && entry.record.key.is_some() && is_null(value),
        };
        let value = if deletes { Content::Opaque } else { content(entry, Part::Value, value.as_ref()) };
        Ok(filters.passes(content(entry, Part::Key, key.as_ref()), value))
    }
}

fn content<'a>(entry: &Entry, part: Part, text: Option<&'a Bytes>) -> Content<'a> {
    let Some(text) = text else { return Content::Null };
    entry.framing(part).and_then(|_| Json::parse(text)).map_or_else(|| Content::of(text), Content::Json)
}

/// Whether anything looks inside this part of a record.
fn needs_schema(settings: &Settings, part: Part) -> bool {
    let takes_bytes = match &settings.target {
        Target::Table(table) => matches!(table.columns, Columns::Bytes) && !table.is_mirror,
        Target::Http(HttpSettings { calls, .. }) | Target::Lambda(LambdaSettings { calls, .. }) => {
            matches!((&calls.event, &calls.schema_format), (EventShape::Lambda, SchemaFormat::Raw))
        }
        Target::Topic(_) => true,
        Target::Files(_) | Target::Search(_) => false,
    };
    !takes_bytes || settings.filters.reads(part) || !part.rule(&settings.mask).is_keep()
}
