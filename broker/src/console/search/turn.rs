//! The turn of one partition in a step: chooses the chunks to read, forwards or backwards.
//!
//! Chunks begin small and double, because a page often needs only a few records of each partition.
//!
//! A log can only be read forwards. So the way back begins with the one batch at its edge, and goes on with windows of
//! offsets that end where the last one began. A window that does not fit into one read is halved, which the index tells
//! before any record is read. A window with few bytes is doubled, which also crosses the gaps of compaction quickly.

use std::ops::ControlFlow;

use weir_private::search::{Direction, Scan, Scanned};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::RecordBuffer;

use super::source::{Located, SearchedLog};
use crate::partition::PartitionError;

const FIRST_CHUNK_BYTES: u32 = 16 << 10;
/// The largest read, unless one batch is larger.
const MAX_CHUNK_BYTES: u32 = 1 << 20;

/// The memory that the turns of a step share.
#[derive(Default)]
pub(super) struct Buffers {
    stored: Vec<u8>,
    decompressed: RecordBuffer,
}

/// Scans until about `max_bytes` are read, or the scan ends by itself.
pub(super) fn take_turn(
    source: &SearchedLog<'_>,
    scan: Scan<'_>,
    max_bytes: u64,
    buffers: &mut Buffers,
) -> Result<Scanned, PartitionError> {
    let mut turn = Turn { source, scan, max_bytes, buffers };
    let outcome = match turn.scan.step.direction {
        Direction::OldestFirst => turn.forwards(),
        Direction::NewestFirst => turn.backwards(),
    };
    source.check_leadership()?;
    let scanned = turn.scan.scanned;
    // The client gets the records before a failure now, and the failure in its next step.
    if scanned.remaining == scanned.offsets { outcome.map(|()| scanned) } else { Ok(scanned) }
}

struct Turn<'a, 's> {
    source: &'a SearchedLog<'a>,
    scan: Scan<'s>,
    max_bytes: u64,
    buffers: &'a mut Buffers,
}

impl Turn<'_, '_> {
    fn goes_on(&self) -> bool {
        let Scanned { remaining, read_bytes, awaits_bucket, .. } = &self.scan.scanned;
        self.scan.span.max_matches > 0 && !remaining.is_empty() && *read_bytes < self.max_bytes && !awaits_bucket
    }

    fn forwards(&mut self) -> Result<(), PartitionError> {
        let mut chunk_bytes = FIRST_CHUNK_BYTES;
        while self.goes_on() {
            let remaining = self.scan.scanned.remaining.clone();
            match self.source.around(&remaining, chunk_bytes)? {
                None => self.scan.scanned.awaits_bucket = true,
                Some(located) => {
                    if self.take(&located, remaining.start)?.is_break() {
                        break;
                    }
                    if located.size_bytes() == 0 {
                        self.scan.pass(remaining);
                    } else if self.scan.scanned.remaining == remaining {
                        return Err(damage("its offsets go backwards"));
                    }
                }
            }
            chunk_bytes = MAX_CHUNK_BYTES.min(2 * chunk_bytes);
        }
        Ok(())
    }

    fn backwards(&mut self) -> Result<(), PartitionError> {
        let mut width = 1;
        while self.goes_on() {
            let remaining = &self.scan.scanned.remaining;
            let window = remaining.start.max(remaining.end - width)..remaining.end;
            let located = match width {
                1 => self.source.around(&window, 1)?,
                _ => self.source.whole(&window, MAX_CHUNK_BYTES)?,
            };
            let Some(located) = located else {
                self.scan.scanned.awaits_bucket = width == 1;
                width /= 2;
                continue;
            };
            if self.take(&located, window.start)?.is_break() {
                break;
            }
            self.scan.pass(window.clone());
            if located.size_bytes() <= MAX_CHUNK_BYTES as usize / 2 {
                width = (window.end - self.scan.scanned.remaining.end).saturating_mul(2);
            }
        }
        Ok(())
    }

    /// Scans `located`, which the log has given for the offset `from`.
    fn take(&mut self, located: &Located, from: i64) -> Result<ControlFlow<()>, PartitionError> {
        let chunk = self.source.read(located, &mut self.buffers.stored)?;
        self.source.check_ends(located, from, chunk.batches).map_err(|error| match &error.message {
            Some(cause) if error.code == ErrorCode::CorruptMessage => damage(cause),
            _ => error,
        })?;
        self.scan.take(chunk, &mut self.buffers.decompressed).map_err(damage)
    }
}

fn damage(cause: impl std::fmt::Display) -> PartitionError {
    PartitionError::new(ErrorCode::CorruptMessage, format!("the log is damaged ({cause}); see `weir health`"))
}
