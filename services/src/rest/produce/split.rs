//! Cuts a stream of concatenated JSON objects into the texts of single ones. It looks at each byte once, and validates nothing.

use std::time::{Duration, Instant};

use bytes::{Buf, Bytes, BytesMut};

use crate::web::{BYTE_ORDER_MARK, MAX_BODY_BYTES, Refusal};

/// The time in which an object must arrive, once it has begun.
const OBJECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Follows JSON in and out of its strings.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Strings {
    #[default]
    Outside,
    Inside,
    AfterBackslash,
}

impl Strings {
    /// Moves past the next byte, and returns whether that is part of a string.
    pub(super) fn takes(&mut self, byte: u8) -> bool {
        *self = match (*self, byte) {
            (Self::Inside, b'"') => Self::Outside,
            (Self::Inside, b'\\') => Self::AfterBackslash,
            (Self::Outside, b'"') | (Self::Inside | Self::AfterBackslash, _) => Self::Inside,
            (Self::Outside, _) => return false,
        };
        true
    }
}

#[derive(Default)]
pub(super) struct Splitter {
    buffer: BytesMut,
    /// The bytes of the first object that have been looked at, and the state behind them.
    scanned: usize,
    depth: usize,
    strings: Strings,
    /// The start of the wait for the rest of that object.
    waiting_since: Option<Instant>,
}

impl Splitter {
    pub(super) fn push(&mut self, chunk: &[u8]) {
        self.buffer.extend_from_slice(chunk);
    }

    /// The bytes that it keeps.
    pub(super) fn pending_bytes(&self) -> usize {
        self.buffer.len()
    }

    /// Refuses to wait any longer for an object that trickles in: it holds memory.
    pub(super) fn check_wait(&mut self, now: Instant) -> Result<(), Refusal> {
        if now - *self.waiting_since.get_or_insert(now) < OBJECT_TIMEOUT {
            return Ok(());
        }
        Err(Refusal::coded(408, format!("A record did not arrive within {} s", OBJECT_TIMEOUT.as_secs())))
    }

    /// The next object, if all of it has arrived. No object follows an error.
    pub(super) fn next_object(&mut self) -> Result<Option<Bytes>, Refusal> {
        if self.scanned == 0 {
            self.waiting_since = None;
            // Each of several joined files may begin with a byte order mark.
            let is_filler = |byte: &&u8| byte.is_ascii_whitespace() || BYTE_ORDER_MARK.contains(byte);
            self.buffer.advance(self.buffer.iter().take_while(is_filler).count());
            if self.buffer.first().is_some_and(|first| *first != b'{') {
                return Err(Refusal::coded(400, "The body must be JSON objects, with only white space between them"));
            }
        }
        let last = self.buffer[self.scanned..].iter().position(|&byte| {
            match byte {
                _ if self.strings.takes(byte) => {}
                b'{' => self.depth += 1,
                b'}' => self.depth -= 1,
                _ => {}
            }
            self.depth == 0
        });
        let had_objects = self.scanned == 0;
        self.scanned = last.map_or(self.buffer.len(), |last| self.scanned + last + 1);
        if self.scanned > MAX_BODY_BYTES {
            return Err(Refusal::coded(413, format!("A record has more than {MAX_BODY_BYTES} bytes: send less")));
        }
        if last.is_none() && had_objects {
            // The rest must not keep the memory of the objects before it.
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
        Ok(last.map(|_| self.buffer.split_to(std::mem::take(&mut self.scanned)).freeze()))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::value::RawValue;

    use super::*;
    use crate::rest::fuzz::variants;

    #[test]
    fn objects_end_where_a_json_parser_ends_them_however_the_stream_is_cut() {
        let mut compared = 0;
        for (round, stream) in variants(br#"{"a":"}\"{\\"} {"b":{"c":[{}]}}{}  {"d":1}"#).enumerate() {
            let (mut splitter, mut found) = (Splitter::default(), Vec::new());
            for chunk in stream.chunks(1 + round % 20) {
                splitter.push(chunk);
                found.extend(std::iter::from_fn(|| splitter.next_object().ok()?));
            }
            let values = serde_json::Deserializer::from_slice(&stream).into_iter::<&RawValue>().map_while(Result::ok);
            let expected: Vec<_> = values.map(RawValue::get).take_while(|text| text.starts_with('{')).collect();
            assert_eq!(found[..expected.len()], expected);
            compared += expected.len();
        }
        assert!(compared > 1000);
    }

    #[test]
    fn a_stream_may_last_but_an_object_may_not_trickle() {
        let (mut splitter, mut now) = (Splitter::default(), Instant::now());
        for (chunk, may_wait) in [(" ", true), (" ", true), ("{", true), ("}{", true), (" ", false)] {
            now += OBJECT_TIMEOUT;
            splitter.push(chunk.as_bytes());
            while splitter.next_object().unwrap().is_some() {}
            assert_eq!(splitter.check_wait(now).is_ok(), may_wait);
        }
    }

    #[test]
    fn an_object_that_never_ends_is_refused() {
        let mut splitter = Splitter::default();
        splitter.push(&vec![b'{'; MAX_BODY_BYTES + 1]);
        assert_eq!(splitter.next_object().unwrap_err().error_code, 413);
    }
}
