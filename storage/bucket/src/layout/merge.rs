//! Parts that are read back from the bucket, to be stored again: alone, or merged with their neighbours.

use bytes::Bytes;
use weir_protocol::bucket::Extent;
use weir_protocol::ids::Offset;
use weir_protocol::records::batch::{batches, crc_matches};

use super::{Aborted, CHUNK_BYTES, Chunk, Entry, LayoutError, Part, PartIndex, require};

impl Entry {
    /// The batches of this part, and its index after them.
    pub fn whole_extent(&self) -> Extent {
        Extent { length: self.at.length + self.index_length, ..self.at }
    }
}

impl Part {
    /// The part that `entry` names, from the bytes of [`Entry::whole_extent`]. Checks the CRC of each batch.
    pub fn stored(entry: &Entry, bytes: &Bytes) -> Result<Self, LayoutError> {
        require(bytes.len() == entry.whole_extent().length as usize, "a part has another length than its entry")?;
        let index = PartIndex::decode(entry, bytes)?;
        let content = bytes.slice(..entry.at.length as usize);
        let is_intact = batches(&content).all(|batch| batch.is_ok_and(|(_, batch)| crc_matches(batch)));
        require(is_intact, "a batch fails its CRC")?;
        let part = Self::new(entry.start, content, Vec::new(), entry.newest_ms).ok().filter(|it| it.end == entry.end);
        let part = part.ok_or(LayoutError::Contradictory("the batches of a part do not end with it"))?;
        let is_flagged = entry.is_flagged() && entry.is_hole();
        Ok(Self { index, is_flagged, first_epoch: entry.first_epoch, max_timestamp: entry.max_timestamp, ..part })
    }

    /// The part without the batches that end at `start` or before it, unless that leaves none.
    pub fn without_batches_before(self, start: Offset) -> Self {
        let all = batches(&self.batches).map_while(Result::ok);
        let cut: usize = all.take_while(|(header, _)| header.next_offset() <= start.get()).map(|it| it.1.len()).sum();
        let rest = self.batches.slice(cut..);
        let first = batches(&rest).next().and_then(Result::ok).map(|(header, _)| Offset(header.base_offset).min(start));
        let Some(first) = first.filter(|first| cut > 0 && *first > self.start) else { return self };
        let aborted = self.index.aborted.iter().filter(|it| it.last_offset >= first).copied().collect();
        Self::new(first, rest, aborted, self.arrived_ms).unwrap_or(self)
    }

    /// Whether `next` can become one part with this one, without any change for a reader.
    pub fn merges_with(&self, next: &Self) -> bool {
        let first = batches(&next.batches).next().and_then(Result::ok);
        let continues = self.end == next.start && first.is_some_and(|(header, _)| header.base_offset >= self.end.get());
        // After an unclean election, a part may name a transaction whose marker never came. In one part with later records
        // of that producer, it would hide them.
        let agree = self.index.aborted.iter().all(|it| it.last_offset < self.end || next.names(it))
            && next.index.aborted.iter().all(|it| it.first_offset >= next.start || self.names(it));
        continues && agree && self.has_records() && next.has_records()
    }

    /// One part of `parts`, of which each [merges with](Self::merges_with) the next. `None` if there are none.
    pub fn merged(parts: &[Self]) -> Option<Self> {
        let (first, later) = parts.split_first()?;
        let mut merged = first.clone();
        for part in later {
            debug_assert_eq!(merged.end, part.start, "merged parts leave a gap");
            for chunk in &part.index.chunks {
                match merged.index.chunks.last_mut().filter(|it| it.length.saturating_add(chunk.length) <= CHUNK_BYTES)
                {
                    Some(last) => {
                        let newest_ms = last.newest_ms.max(chunk.newest_ms);
                        *last = Chunk { end: chunk.end, length: last.length + chunk.length, newest_ms };
                    }
                    None => merged.index.chunks.push(*chunk),
                }
            }
            for aborted in &part.index.aborted {
                if aborted.first_offset >= part.start && !merged.names(aborted) {
                    merged.index.aborted.push(*aborted);
                }
            }
            merged.end = part.end;
            merged.last_epoch = part.last_epoch;
            merged.max_timestamp = merged.max_timestamp.max(part.max_timestamp);
            merged.arrived_ms = merged.arrived_ms.max(part.arrived_ms);
        }
        if !later.is_empty() {
            merged.batches = parts.iter().map(|part| &part.batches[..]).collect::<Vec<_>>().concat().into();
        }
        Some(merged)
    }

    /// A part that a restore wrote may give a transaction a later first offset, so its marker identifies it.
    fn names(&self, aborted: &Aborted) -> bool {
        let is_same = |it: &Aborted| (it.producer_id, it.last_offset) == (aborted.producer_id, aborted.last_offset);
        self.index.aborted.iter().rev().any(is_same)
    }

    /// A hole has none.
    fn has_records(&self) -> bool {
        batches(&self.batches).map_while(Result::ok).any(|(header, _)| header.records_count > 0)
    }
}
