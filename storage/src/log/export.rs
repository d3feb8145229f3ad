//! Reads a range of batches into memory, with everything that a copy elsewhere needs to stand for them.

use std::io;

use bytes::{Bytes, BytesMut};
use weir_os::budget::{self, SLICE_BYTES};
use weir_protocol::ids::{LeaderEpoch, Offset, ProducerId};
use weir_protocol::records::batch::{BatchError, batches, split_first, verify_crc};

use super::read::Wanted;
use super::replay::replay_producer;
use super::{FileSlice, Log, ReadError};
use crate::access::Access;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::{ProducerState, ProducerStateEntry, encode_snapshot};
use crate::transaction_index::AbortedTransaction;

/// Whole batches, whose CRCs were checked.
#[derive(Clone, Debug)]
pub struct Export {
    /// The batches; at least one.
    pub batches: Bytes,
    /// The offset after the last of them.
    pub end: Offset,
    /// The aborted transactions with records among them, as far as their markers are in the log.
    pub aborted: Vec<AbortedTransaction>,
    /// A time by which all of them had arrived.
    pub arrived_ms: i64,
}

impl Log {
    /// Reads the batches from the one that holds `from` up to `upper`, across segments: at most `max_bytes`, or one batch.
    /// `None` if there is none. Fails at a damaged batch, which must not outlive the sound copies of other replicas.
    pub fn export(&self, from: Offset, upper: Offset, max_bytes: u32) -> Result<Option<Export>, ReadError> {
        self.export_into(&mut BytesMut::new(), from, upper, max_bytes)
    }

    /// [`Self::export`], with the batches split off `buffer`.
    pub fn export_into(
        &self,
        buffer: &mut BytesMut,
        from: Offset,
        upper: Offset,
        max_bytes: u32,
    ) -> Result<Option<Export>, ReadError> {
        self.with_stable_segments(|log| {
            let (mut end, epochs) = (from, log.lock_to_read()?.epochs.clone());
            let mut arrived_ms = i64::MIN;
            buffer.clear();
            loop {
                let room = max_bytes.saturating_sub(buffer.len() as u32);
                let read = log.try_read(end, room, upper, buffer.is_empty(), Wanted::Batches, Access::MayWait)?;
                let Some(slice) = read.slice else { break };
                let (at, start) = (buffer.len(), end);
                append(buffer, &slice)?;
                arrived_ms = arrived_ms.max(slice.arrived_ms()?);
                let length = check_batches(&buffer[at..], &mut end, upper)?;
                buffer.truncate(at + length);
                if !is_regular(&buffer[at..], start, &epochs) {
                    log.require_sound(start..end)?;
                }
            }
            if buffer.is_empty() {
                return Ok(None);
            }
            debug_assert!(from < end && end <= upper, "an export of {from}..{upper} ends at {end}");
            let aborted = log.find_aborted(from, end)?;
            Ok(Some(Export { batches: buffer.split().freeze(), end, aborted, arrived_ms }))
        })
    }

    /// The base offset of the first segment that was written to at or after `since_ms`; else the log end.
    pub fn first_written_since(&self, since_ms: i64) -> Result<Offset, ReadError> {
        self.with_stable_segments(|log| {
            let state = log.lock_to_read()?;
            let views: Vec<_> = (0..=state.sealed.len()).map(|index| state.view(index)).collect();
            let log_end = state.log_end;
            drop(state);
            for view in views.iter().filter(|view| view.size > 0) {
                if view.segment.last_write_ms(view.dir())? >= since_ms {
                    return Ok(view.segment.base_offset);
                }
            }
            Ok(log_end)
        })
    }

    /// The base offset of the fewest last segments that hold `bytes`; that of the first if the log is smaller.
    pub fn start_of_last(&self, bytes: u64) -> Offset {
        let Ok(state) = self.lock_to_read() else { return self.log_start_offset() };
        let (mut index, mut size) = (state.sealed.len(), u64::from(state.active.size));
        while size < bytes && index > 0 {
            index -= 1;
            size += u64::from(state.sealed[index].size);
        }
        state.base_offset_at(index)
    }

    /// The size of the batches from the one that holds `from` on.
    pub fn bytes_from(&self, from: Offset) -> Result<u64, ReadError> {
        self.with_stable_segments(|log| {
            let state = log.lock_to_read()?;
            if from >= state.log_end {
                return Ok(0);
            }
            let index = state.segment_index(from);
            let later = state.sealed.iter().map(|sealed| sealed.size).chain([state.active.size]).skip(index);
            let (bytes, view) = (later.map(u64::from).sum::<u64>(), state.view(index));
            drop(state);
            Ok(bytes - u64::from(log.locate(&view, from)?.map_or(view.size, |found| found.position)))
        })
    }
}

/// Reads `slice` in pieces, each of which is still in the processor's cache from being zeroed.
fn append(buffer: &mut BytesMut, slice: &FileSlice) -> io::Result<()> {
    const PIECE_BYTES: u32 = SLICE_BYTES as u32;
    buffer.reserve(slice.length as usize);
    for done in (0..slice.length).step_by(SLICE_BYTES) {
        let at = buffer.len();
        buffer.resize(at + PIECE_BYTES.min(slice.length - done) as usize, 0);
        slice.file.read_in_slices_at(&mut buffer[at..], slice.position + u64::from(done))?;
    }
    Ok(())
}

/// Checks the batches of a read, and moves `end` past them. Returns their size: the read's limit may have cut off a
/// later one.
fn check_batches(read: &[u8], end: &mut Offset, upper: Offset) -> Result<usize, ReadError> {
    let mut rest = read;
    loop {
        budget::give_way();
        let corrupt = |reason: String| ReadError::Corrupt { base_offset: *end, reason };
        let (header, batch, later) = match split_first(rest) {
            Ok(found) => found,
            // If it is damaged and not cut off, the next read begins with it.
            Err(_) if rest.len() < read.len() => return Ok(read.len() - rest.len()),
            Err(error) => return Err(corrupt(error.to_string())),
        };
        verify_crc(batch).map_err(|error| corrupt(error.to_string()))?;
        // The CRC does not cover the base offset.
        if header.next_offset() <= end.0 || header.next_offset() > upper.0 {
            return Err(corrupt(format!("the next batch ends at offset {}", header.last_offset())));
        }
        (*end, rest) = (Offset(header.next_offset()), later);
    }
}

/// Whether batches go on from `start` without gap or overlap, and have the epochs of their offsets. No CRC covers these
/// fields. A log that was once compacted has gaps too.
fn is_regular(read: &[u8], start: Offset, epochs: &LeaderEpochCache) -> bool {
    let mut next = start.0;
    batches(read).map_while(Result::ok).all(|(header, _)| {
        std::mem::replace(&mut next, header.next_offset()) == header.base_offset && !epochs.contradicts(&header)
    })
}

/// The snapshot of the producers after `bytes`, given those `before` them; empty if there is none. It holds a producer
/// without an open transaction only if that `is_known` still.
pub fn producers_after(
    before: Vec<ProducerStateEntry>,
    bytes: &[u8],
    first_own_epoch: LeaderEpoch,
    is_known: impl Fn(ProducerId) -> bool,
) -> Result<Bytes, BatchError> {
    let mut producers = ProducerState::of_snapshot(before, Offset(0));
    for batch in batches(bytes) {
        let (header, batch) = batch?;
        replay_producer(&mut producers, &header, batch, first_own_epoch);
    }
    let is_kept =
        |it: &&ProducerStateEntry| it.current_transaction_first_offset().is_some() || is_known(it.producer_id());
    let mut kept = producers.producers().filter(is_kept).peekable();
    Ok(if kept.peek().is_some() { encode_snapshot(kept).into() } else { Bytes::new() })
}
