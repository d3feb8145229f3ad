//! The fetched batches of one partition, and their way into chunks of bounded size. Pure.
//!
//! Nothing decompressed outlives its chunk. A batch that fills several chunks is read again for each.

use bytes::Bytes;
use weir_os::budget;
use weir_protocol::compression::CompressionError;
use weir_protocol::messages::fetch_response::AbortedTransaction;
use weir_protocol::records::{
    Aborts, BatchError, BatchHeader, Header, Record, RecordError, RecordSkim, RecordView, RecordViews, batch, batches,
};
use weir_schema::frame::KEY_HEADER;
use weir_table::entry::Entry;

use super::chunk::Chunk;
use super::large_record::{self, Key};
use crate::letters::Letter;
use crate::position::Position;

/// The size from which a chunk takes no further batch.
pub(super) const CHUNK_BYTES: usize = 1 << 20;

/// The memory for one call of [`Piece::unpack`].
#[derive(Clone, Copy)]
pub(super) struct Room {
    /// The largest batch that is decompressed at once, and the size at which a chunk ends inside a batch.
    pub(super) batch_bytes: usize,
    /// The largest record. A larger one becomes a letter without a copy.
    pub(super) record_bytes: usize,
    /// Whether a larger batch is read through a window. Otherwise the chunk ends before it.
    pub(super) streams: bool,
}

pub(super) struct Piece {
    pub(super) partition: i32,
    /// The place up to which it was unpacked.
    pub(super) position: Position,
    /// The place after its last whole batch.
    pub(super) end: Position,
    last_stable_offset: i64,
    batches: Bytes,
    aborts: Aborts,
    /// The chunk of a piece that has no batches to unpack.
    ready: Option<Box<Chunk>>,
}

impl Piece {
    pub(super) fn new(
        partition: i32,
        position: Position,
        mut bytes: Bytes,
        aborted: &[AbortedTransaction],
        last_stable_offset: i64,
    ) -> Self {
        let (mut end, mut length) = (position, 0);
        for walked in batches(&bytes) {
            match walked {
                Ok((header, whole)) => (end, length) = (after(&header, end), length + whole.len()),
                Err(BatchError::Truncated { .. }) => {}
                // `unpack` reports the damage when it gets there.
                Err(_) => length = bytes.len(),
            }
        }
        bytes.truncate(length);
        Self {
            partition,
            position,
            end,
            last_stable_offset,
            batches: bytes,
            aborts: Aborts::listed(aborted),
            ready: None,
        }
    }

    /// The records of a redrive, on their way through the sieve.
    pub(super) fn ready(chunk: Chunk) -> Self {
        let empty = Self::new(chunk.partition, Position { offset: chunk.from, epoch: None }, Bytes::new(), &[], 0);
        Self { end: chunk.next, ready: Some(Box::new(chunk)), ..empty }
    }

    /// The stand-in for the records before `log_start`, which are deleted.
    pub(super) fn gap(partition: i32, position: Position, log_start: i64) -> Self {
        Self {
            end: Position { offset: log_start, epoch: None },
            ..Self::new(partition, position, Bytes::new(), &[], i64::MAX)
        }
    }

    /// The size of the batches that are left.
    pub(super) fn size_bytes(&self) -> usize {
        self.batches.len()
    }

    pub(super) fn is_done(&self) -> bool {
        self.batches.is_empty() && self.position == self.end
    }

    pub(super) fn is_at_end(&self) -> bool {
        self.position.offset >= self.last_stable_offset
    }

    /// The next chunk; `None` if the next batch needs more room. Fails if the damage is at the position.
    pub(super) fn unpack(&mut self, room: Room) -> Result<Option<Chunk>, RecordError> {
        if let Some(chunk) = self.ready.take() {
            self.position = chunk.next;
            return Ok(Some(*chunk));
        }
        let mut chunk = Chunk::empty(self.partition, self.position);
        if self.batches.is_empty() {
            (chunk.next, chunk.gap) = (self.end, self.end.offset.abs_diff(chunk.from));
        }
        while !self.batches.is_empty() && chunk.size_bytes < room.batch_bytes.min(CHUNK_BYTES) {
            budget::give_way();
            match self.read_batch(room, &mut chunk) {
                Ok(()) => {}
                Err(_) if chunk.next.offset > chunk.from => break,
                Err(RecordError::Compression(CompressionError::TooLarge { .. })) if !room.streams => return Ok(None),
                Err(error) => return Err(error),
            }
        }
        self.position = chunk.next;
        chunk.is_at_end = self.is_at_end();
        Ok(Some(chunk))
    }

    /// Adds the first batch to `chunk`, and passes it unless the chunk is full before its end.
    fn read_batch(&mut self, room: Room, chunk: &mut Chunk) -> Result<(), RecordError> {
        let (header, whole, _) = batch::split_first(&self.batches)?;
        batch::verify_crc(whole)?;
        let mut filling = Filling { chunk, header, room };
        if self.aborts.hides(&header, whole)?
            || if room.streams { filling.stream(whole)? } else { filling.share(whole)? }
        {
            chunk.next = after(&header, chunk.next);
            self.batches = self.batches.slice(header.size_bytes()..);
        }
        Ok(())
    }
}

/// The position after a batch, unless `position` is beyond it.
fn after(header: &BatchHeader, position: Position) -> Position {
    if header.next_offset() < position.offset { position } else { within(header, header.next_offset()) }
}

fn within(header: &BatchHeader, offset: i64) -> Position {
    Position { offset, epoch: Some(header.partition_leader_epoch).filter(|epoch| *epoch >= 0) }
}

/// The way of one batch into a chunk.
struct Filling<'a> {
    chunk: &'a mut Chunk,
    header: BatchHeader,
    room: Room,
}

impl Filling<'_> {
    /// Adds records that share one copy of the batch, and so keep no whole answer alive. Returns whether all fitted.
    fn share(&mut self, batch: &[u8]) -> Result<bool, RecordError> {
        let records =
            Bytes::from(batch::decompressed_records(&self.header, batch, self.room.batch_bytes)?.into_owned());
        for view in RecordViews::new(&self.header, &records) {
            if self.is_full() {
                return Ok(false);
            }
            self.add(&view?, |bytes| records.slice_ref(bytes));
        }
        Ok(true)
    }

    /// Adds copies of records, and decompresses only one at a time. Returns whether all fitted.
    fn stream(&mut self, batch: &[u8]) -> Result<bool, RecordError> {
        let mut skim = RecordSkim::new(batch, i32::MAX as usize)?.with_max_window_bytes(self.room.record_bytes);
        let mut index = 0;
        while !self.is_full() {
            let Some(record) = skim.next_shown(|view| self.add(view, Bytes::copy_from_slice)).transpose()? else {
                return Ok(true);
            };
            let offset = self.header.base_offset.saturating_add(record.offset_delta.into());
            // A record that was shown has moved the position.
            if offset >= self.chunk.next.offset {
                let key = large_record::key(&self.header, batch, index, self.room.record_bytes);
                self.refuse(offset, record.timestamp, key);
            }
            index += 1;
        }
        Ok(false)
    }

    fn is_full(&self) -> bool {
        self.chunk.size_bytes >= self.room.batch_bytes
    }

    fn add(&mut self, view: &RecordView<'_>, own: impl Fn(&[u8]) -> Bytes) {
        let (offset, timestamp) = (view.offset(&self.header), view.timestamp(&self.header));
        if offset < self.chunk.next.offset {
            return;
        }
        // An empty header takes two bytes in a batch, and many more in memory.
        let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let headers = view.headers().map(|(name, value)| size_of::<Header>() + name.len() + length(value));
        let content_bytes = length(view.key) + length(view.value) + headers.sum::<usize>();
        if content_bytes > self.room.record_bytes {
            let header = view.headers().filter(|(name, _)| *name == KEY_HEADER.as_bytes()).last();
            let header = header.map(|(name, value)| (own(name), value.map(&own)));
            let key = view.key.filter(|key| key.len() <= self.room.record_bytes);
            return self.refuse(offset, timestamp, key.map(|key| Key { bytes: own(key), header }));
        }
        let mut headers = Vec::with_capacity(view.headers_count());
        headers.extend(view.headers().map(|(name, value)| (own(name), value.map(&own))));
        let record = Record { offset, timestamp, key: view.key.map(&own), value: view.value.map(&own), headers };
        self.chunk.entries.push(Entry::new(record, self.header.timestamp_type()));
        self.pass(offset, size_of::<Entry>() + content_bytes);
    }

    fn refuse(&mut self, offset: i64, timestamp: i64, key: Option<Key>) {
        if let Some(Key { bytes, header }) = key {
            let record = Record { offset, timestamp, key: Some(bytes), value: None, headers: Vec::from_iter(header) };
            self.chunk.size_bytes +=
                self.chunk.dropped.push_mut(Entry::new(record, self.header.timestamp_type())).size_bytes();
        }
        let cause =
            format!("the record takes more than {} bytes of memory: see delivery.memory.bytes", self.room.record_bytes);
        let letter = Letter::without_copy(self.chunk.partition, offset, timestamp, cause);
        self.pass(offset, letter.size_bytes());
        self.chunk.letters.push(letter);
    }

    fn pass(&mut self, offset: i64, size_bytes: usize) {
        self.chunk.next = within(&self.header, offset.saturating_add(1));
        self.chunk.size_bytes += size_bytes;
    }
}
