//! A manifest: the list of a log's parts, and its producers at the end of the last one.
//!
//! ```text
//! manifest   version i16, topic id uuid, partition i32, [entry], producers bytes
//! page       version i16, [entry]
//! entry      level i8            0 for a part; for a page, more than any of its entries has
//!            start i64, end i64  offsets
//!            first epoch i32
//!            max timestamp i64, newest time i64
//!            bytes i64           of all batches that it stands for
//!            extent              sweep i32, random i64, position i32, length i32: of the batches, or of the page
//!            index length i32    the index of a part follows its batches
//! ```

use bytes::Bytes;
use weir_protocol::bucket::Extent;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};

use super::{CHUNK_BYTES, Folder, LayoutError, reader, require, writer};

/// The number of entries in a page. A manifest of a million parts has five levels, and 75 entries at most.
pub const PAGE_ENTRIES: usize = 16;

/// A part, or a page of entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// 0 for a part. A page has entries of lower levels than its own.
    pub level: u8,
    /// The first offset.
    pub start: Offset,
    /// The offset after the last.
    pub end: Offset,
    /// The leader epoch of the first batch.
    pub first_epoch: LeaderEpoch,
    /// The largest timestamp of the records, -1 if none has one.
    pub max_timestamp: i64,
    /// The time from which retention counts: the same, or the arrival of the last record if that is later.
    pub newest_ms: i64,
    /// The size of the batches.
    pub bytes: u64,
    /// The place of the batches, or of the page, in a data object.
    pub at: Extent,
    /// The size of a part's index.
    pub index_length: u32,
}

impl Entry {
    /// The folder of its object. An entry without an index stands for the bare batches of a backup up to format 4.
    pub fn folder(&self) -> Folder {
        if self.level == 0 && self.index_length == 0 { Folder::Copies } else { Folder::Data }
    }

    /// Whether this part is so small that one request reads its batches and its index.
    pub fn is_read_whole(&self) -> bool {
        self.at.length <= CHUNK_BYTES
    }

    /// The extent to read for the index of this part. It ends with the index.
    pub fn index_extent(&self) -> Extent {
        if self.is_read_whole() {
            Extent { length: self.at.length + self.index_length, ..self.at }
        } else {
            Extent { position: self.at.position + self.at.length, length: self.index_length, ..self.at }
        }
    }

    fn write(out: &mut Writer, entry: &Self) {
        out.i8(entry.level.cast_signed());
        out.i64(entry.start.get());
        out.i64(entry.end.get());
        out.i32(entry.first_epoch.get());
        out.i64(entry.max_timestamp);
        out.i64(entry.newest_ms);
        out.i64(entry.bytes.cast_signed());
        entry.at.write(out);
        out.i32(entry.index_length.cast_signed());
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(Self {
            level: input.i8()?.cast_unsigned(),
            start: Offset(input.i64()?),
            end: Offset(input.i64()?),
            first_epoch: LeaderEpoch(input.i32()?),
            max_timestamp: input.i64()?,
            newest_ms: input.i64()?,
            bytes: input.i64()?.cast_unsigned(),
            at: Extent::read(input)?,
            index_length: input.i32()?.cast_unsigned(),
        })
    }
}

/// The parts of one log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// The log's topic.
    pub topic_id: TopicId,
    /// Its partition.
    pub partition: PartitionIndex,
    /// Pages and parts, in the order of their offsets and without a gap. The first ones may have expired.
    pub entries: Vec<Entry>,
    /// The producers at the end of the last part, as a producer snapshot of Kafka's; empty for none.
    pub producers: Bytes,
}

impl Manifest {
    /// The manifest of a log without parts.
    pub fn new(topic_id: TopicId, partition: PartitionIndex) -> Self {
        Self { topic_id, partition, entries: Vec::new(), producers: Bytes::new() }
    }

    /// Drops the entries that lie wholly below `start`.
    pub fn forget_before(&mut self, start: Offset) {
        self.entries.retain(|entry| entry.end > start);
    }

    /// The size of the batches of all entries.
    pub fn bytes(&self) -> u64 {
        self.entries.iter().fold(0, |sum, entry| entry.bytes.saturating_add(sum))
    }

    /// The time from which the retention of the newest record counts.
    pub fn newest_ms(&self) -> i64 {
        self.entries.iter().map(|entry| entry.newest_ms).max().unwrap_or(i64::MIN)
    }

    /// Adds a part. Each full page is passed to `store`, which returns its place.
    pub(super) fn push(&mut self, part: Entry, mut store: impl FnMut(Bytes) -> Extent) {
        // A leader keeps a manifest for each partition, so spare capacity adds up.
        self.entries.reserve_exact(1);
        self.entries.push(part);
        while let Some(from) = self.entries.len().checked_sub(PAGE_ENTRIES)
            && self.entries[from..].iter().all(|entry| entry.level == self.entries[from].level)
        {
            let spilled = self.entries.split_off(from);
            self.entries.push(page_of(&spilled, |_, _, page| store(page)));
            self.entries.shrink_to_fit();
        }
    }

    /// Its bytes.
    pub fn encode(&self) -> Bytes {
        let mut out = writer();
        out.uuid(&self.topic_id);
        out.i32(self.partition.get());
        out.array(&self.entries, Entry::write);
        out.bytes(&self.producers);
        out.freeze()
    }

    /// Reads the manifest at the beginning of `bytes`, and returns it with its length.
    pub fn decode_first(bytes: &Bytes) -> Result<(Self, usize), LayoutError> {
        let mut input = reader(bytes)?;
        let (topic_id, partition) = (input.uuid()?, PartitionIndex(input.i32()?));
        let entries = read_entries(&mut input)?;
        let producers = bytes.slice_ref(input.bytes("producers")?);
        Ok((Self { topic_id, partition, entries, producers }, bytes.len() - input.left()))
    }

    /// Reads the manifest of a partition from bytes that hold nothing else.
    pub fn decode(bytes: &Bytes, topic_id: TopicId, partition: PartitionIndex) -> Result<Self, LayoutError> {
        let (manifest, length) = Self::decode_first(bytes)?;
        let is_expected = length == bytes.len() && (manifest.topic_id, manifest.partition) == (topic_id, partition);
        require(is_expected, "a manifest belongs to another partition")?;
        Ok(manifest)
    }
}

/// The entry of a new page. `store` returns the page's place, given its level, its end and its bytes.
pub(super) fn page_of(entries: &[Entry], store: impl FnOnce(u8, Offset, Bytes) -> Extent) -> Entry {
    debug_assert!(are_contiguous(entries), "a page with a gap could not be read again");
    let all = entries[1..].iter().fold(entries[0], |page, entry| Entry {
        level: page.level.max(entry.level),
        end: entry.end,
        max_timestamp: page.max_timestamp.max(entry.max_timestamp),
        newest_ms: page.newest_ms.max(entry.newest_ms),
        bytes: page.bytes.saturating_add(entry.bytes),
        ..page
    });
    let mut page = writer();
    page.array(entries, Entry::write);
    let level = all.level + 1;
    Entry { level, at: store(level, all.end, page.freeze()), index_length: 0, ..all }
}

/// Reads the entries that `page` stands for.
pub fn decode_page(page: &Entry, bytes: &[u8]) -> Result<Vec<Entry>, LayoutError> {
    let mut input = reader(bytes)?;
    let entries = read_entries(&mut input)?;
    input.finish()?;
    let range = entries.first().zip(entries.last()).map(|(first, last)| (first.start, last.end));
    // Falling levels bound the depth of a walk.
    let is_expected = range == Some((page.start, page.end)) && entries.iter().all(|entry| entry.level < page.level);
    require(is_expected, "a page does not match its entry")?;
    Ok(entries)
}

fn read_entries(input: &mut Reader<'_>) -> Result<Vec<Entry>, LayoutError> {
    let entries: Vec<_> = input.array("entries", Entry::read)?;
    let fits = |entry: &Entry| entry.at.range().end + u64::from(entry.index_length) <= u64::from(u32::MAX);
    let is_sound = |entry: &Entry| entry.start < entry.end && entry.level < u8::MAX && fits(entry);
    require(entries.iter().all(is_sound), "an entry is impossible")?;
    require(are_contiguous(&entries), "entries leave a gap")?;
    Ok(entries)
}

fn are_contiguous(entries: &[Entry]) -> bool {
    entries.is_sorted_by(|one, next| one.end == next.start)
}
