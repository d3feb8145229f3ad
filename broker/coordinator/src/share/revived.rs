//! The dead letters whose records were made available again, so that a second redrive of a letter changes nothing.
//!
//! ```text
//! version i16  log i32  swept_end i64  swept_ms i64  [offset i64  written_ms i64]
//! ```
//!
//! It only has to cover the letters that the bookmark has not settled yet. When in doubt it forgets, which can run a job
//! twice but never loses one.

use std::collections::VecDeque;

use bytes::Bytes;
use weir_private::settlement::{Revival, RevivedLetter};
use weir_protocol::codec::{ReadError, Reader, Writer};

/// Its number among the stored pages. It is written last, so an interrupted write stores no letter without its record.
pub(super) const REVIVED_PAGE: i64 = i64::MAX;
const VERSION: i16 = 0;
/// Most letters beyond the last sweep.
const MAX_SINGLES: usize = 1_000;

#[derive(Debug, Default)]
pub(super) struct Revived {
    /// See [`Revival::log`].
    log: u32,
    /// The offset after the letters of all sweeps, and their latest timestamp.
    swept_end: i64,
    swept_ms: i64,
    /// The offsets and timestamps of other letters, in the order of their revival.
    singles: VecDeque<(i64, i64)>,
}

impl Revived {
    pub(super) fn has(&self, log: u32, letter: &RevivedLetter) -> bool {
        let is_swept = letter.offset < self.swept_end && letter.written_ms <= self.swept_ms;
        log == self.log && (is_swept || self.singles.contains(&(letter.offset, letter.written_ms)))
    }

    pub(super) fn add(&mut self, Revival { log, is_sweep, letters }: &Revival) {
        // The dead-letter topic was created again, or has lost its end.
        let is_rewritten = letters.iter().any(|it| it.offset < self.swept_end && it.written_ms > self.swept_ms);
        if *log != self.log || is_rewritten {
            *self = Self { log: *log, ..Self::default() };
        }
        for letter in letters {
            if *is_sweep {
                self.swept_end = self.swept_end.max(letter.offset + 1);
                self.swept_ms = self.swept_ms.max(letter.written_ms);
            } else {
                self.singles.push_back((letter.offset, letter.written_ms));
            }
        }
        self.singles.drain(..self.singles.len().saturating_sub(MAX_SINGLES));
        self.singles.retain(|(offset, written_ms)| *offset >= self.swept_end || *written_ms > self.swept_ms);
    }

    pub(super) fn encode(&self) -> Bytes {
        let mut out = Writer::flexible(Vec::new());
        out.i16(VERSION);
        out.i32(self.log.cast_signed());
        out.i64(self.swept_end);
        out.i64(self.swept_ms);
        out.array(&self.singles, |out, (offset, written_ms)| {
            out.i64(*offset);
            out.i64(*written_ms);
        });
        out.freeze()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        let mut reader = Reader::flexible(bytes);
        reader.version("Revived", VERSION, 0)?;
        Ok(Self {
            log: reader.i32()?.cast_unsigned(),
            swept_end: reader.i64()?,
            swept_ms: reader.i64()?,
            singles: reader.array_or_empty(|it| Ok((it.i64()?, it.i64()?)))?.into(),
        })
    }
}
