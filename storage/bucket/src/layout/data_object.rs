//! A data object: parts of any number of logs, and pages of their manifests.
//!
//! ```text
//! header     version i16, position of the contents i32, their length i32
//! ...        parts and pages
//! contents   version i16, [topic id uuid, partition i32, end offset i64, position i32, length i32]: one for each part
//!            version 1 adds a level i8 to each, and also lists pages
//! ```
//!
//! Readers of a log never need the contents. They tell the sweep which manifests may name the object. The page that an upload
//! writes is needed no longer than its last part, and so is not listed. The pages of a splice are.

use std::ops::Range;

use bytes::Bytes;
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::codec::{Reader, Writer};
use weir_protocol::ids::{Offset, PartitionIndex, TopicId};

use super::splice::fold;
use super::{Entry, LayoutError, Manifest, Part, VERSION, reader, writer};
use crate::pieces::Pieces;

/// The size of the header.
pub const HEADER_BYTES: u32 = 10;

/// The version of a table of contents that lists pages.
const CONTENTS_WITH_PAGES: i16 = 1;

/// A part or a page in the table of contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contained {
    /// Its topic.
    pub topic_id: TopicId,
    /// Its partition.
    pub partition: PartitionIndex,
    /// 0 for a part.
    pub level: u8,
    /// The offset after its last batch.
    pub end: Offset,
    /// The position of its batches, or of the page.
    pub position: u32,
    /// Their size.
    pub length: u32,
}

/// A data object that is being filled.
#[derive(Debug)]
pub struct DataObject {
    id: ObjectId,
    /// Everything between the header and the contents.
    pieces: Pieces,
    size: u32,
    contents: Vec<Contained>,
}

impl DataObject {
    /// An object without parts.
    pub fn new(id: ObjectId) -> Self {
        Self { id, pieces: Pieces::default(), size: HEADER_BYTES, contents: Vec::new() }
    }

    /// Its id.
    pub fn id(&self) -> ObjectId {
        self.id
    }

    /// Its size so far, in bytes.
    pub fn size(&self) -> u32 {
        self.size
    }

    /// Whether it has no part and no page.
    pub fn is_empty(&self) -> bool {
        self.contents.is_empty()
    }

    /// Adds a part to the object, and to the manifest of its log.
    ///
    /// # Panics
    ///
    /// If the part is empty, if it does not continue the manifest, or if the object would reach 4 GiB.
    pub fn append(&mut self, manifest: &mut Manifest, part: Part) {
        let start = part.start;
        assert!(manifest.entries.last().is_none_or(|last| last.end == start), "a gap before {start}");
        let entry = self.add_part(manifest.topic_id, manifest.partition, part);
        manifest.push(entry, |page| self.add(page));
    }

    /// Adds a part, and returns its entry for a [splice](super::splice()).
    ///
    /// # Panics
    ///
    /// If the part is empty, or if the object would reach 4 GiB.
    pub fn add_part(&mut self, topic_id: TopicId, partition: PartitionIndex, part: Part) -> Entry {
        let newest_ms = part.newest_ms();
        let Part { batches, index, is_flagged, start, end, first_epoch, max_timestamp, .. } = part;
        assert!(start < end, "an empty part at {start}");
        let at = self.add(batches);
        let index_length = self.add(index.encode()).length;
        self.contents.push(Contained { topic_id, partition, level: 0, end, position: at.position, length: at.length });
        let bytes = if is_flagged { 0 } else { u64::from(at.length) };
        Entry { level: 0, start, end, first_epoch, max_timestamp, newest_ms, bytes, at, index_length }
    }

    /// Makes a manifest small again after a [splice](super::splice()), and adds the pages that this takes.
    pub fn add_pages(&mut self, manifest: &mut Manifest) {
        let Manifest { topic_id, partition, .. } = *manifest;
        manifest.entries = fold(std::mem::take(&mut manifest.entries), |level, end, page| {
            let at = self.add(page);
            self.contents.push(Contained { topic_id, partition, level, end, position: at.position, length: at.length });
            at
        });
    }

    fn add(&mut self, piece: Bytes) -> Extent {
        let (position, length) = (self.size, piece.len() as u32);
        self.size = u32::try_from(position as usize + piece.len()).expect("an object of less than 4 GiB");
        self.pieces.push(piece);
        Extent { object: self.id, position, length }
    }

    /// The content of the object, in pieces.
    pub fn finish(mut self) -> Vec<Bytes> {
        let has_pages = self.contents.iter().any(|it| it.level > 0);
        let mut contents = Writer::flexible(Vec::new());
        contents.i16(if has_pages { CONTENTS_WITH_PAGES } else { VERSION });
        contents.array(&self.contents, |out, part| {
            out.uuid(&part.topic_id);
            out.i32(part.partition.get());
            out.i64(part.end.get());
            out.i32(part.position.cast_signed());
            out.i32(part.length.cast_signed());
            if has_pages {
                out.i8(part.level.cast_signed());
            }
        });
        let at = self.add(contents.freeze());
        let mut header = writer();
        header.i32(at.position.cast_signed());
        header.i32(at.length.cast_signed());
        std::iter::once(header.freeze()).chain(self.pieces.finish()).collect()
    }
}

/// The positions of the table of contents, by the first [`HEADER_BYTES`] of an object.
pub fn contents_range(header: &[u8]) -> Result<Range<u64>, LayoutError> {
    let mut input = reader(header)?;
    let position = u64::from(input.i32()?.cast_unsigned());
    Ok(position..position + u64::from(input.i32()?.cast_unsigned()))
}

/// Reads a table of contents.
pub fn decode_contents(bytes: &[u8]) -> Result<Vec<Contained>, LayoutError> {
    let mut input = Reader::flexible(bytes);
    let has_pages = match input.i16()? {
        VERSION => false,
        CONTENTS_WITH_PAGES => true,
        other => return Err(LayoutError::Newer(other)),
    };
    let contents = input.array("contents", |input| {
        Ok(Contained {
            topic_id: input.uuid()?,
            partition: PartitionIndex(input.i32()?),
            end: Offset(input.i64()?),
            position: input.i32()?.cast_unsigned(),
            length: input.i32()?.cast_unsigned(),
            level: if has_pages { input.i8()?.cast_unsigned() } else { 0 },
        })
    })?;
    input.finish()?;
    Ok(contents)
}
