//! The text from which a search continues. It is Base64 for URLs, of:
//!
//! ```text
//! version (1 byte)   scope (4)   in versions 2 and 4, a time (8)   a zigzag varint for each partition   checksum (4)
//! ```
//!
//! A varint is the partition's offset minus that of the one before, since partitions mostly grow alike. The offset -1
//! means that the search has not reached the partition. In versions 3 and 4, a count of hidden offsets follows each varint.

use std::fmt;
use std::str::FromStr;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use weir_client::murmur2;
use weir_protocol::ids::TopicId;

use super::Query;

const VERSION: u8 = 1;
const VERSION_WITH_TIME: u8 = 2;
const VERSION_WITH_HIDDEN: u8 = 3;
const VERSION_WITH_BOTH: u8 = 4;

/// The place just behind the records that a search has handed out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    /// See [`scope`].
    pub(super) scope: [u8; 4],
    /// The lower bound, if it is a time. Counted anew, a bound such as `2h` would skip the records that have aged meanwhile.
    pub(super) from_ms: Option<i64>,
    /// The edge of the remaining offsets in each chosen partition, by ascending index.
    pub(super) offsets: Vec<Option<i64>>,
    /// For each of them, the offsets that a transaction hid from a search that goes newest first, and so never returns there.
    pub(super) hidden: Vec<u64>,
}

/// A hash of all that gives the offsets their meaning: the topic, the direction and the choice of partitions.
pub(super) fn scope(topic_id: TopicId, query: &Query) -> [u8; 4] {
    let mut bytes = topic_id.as_bytes().to_vec();
    bytes.push(query.direction as u8);
    bytes.extend(query.partitions.iter().flat_map(|index| index.to_be_bytes()));
    murmur2(&bytes).to_be_bytes()
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let has_hidden = self.hidden.iter().any(|count| *count > 0);
        let version = match (self.from_ms, has_hidden) {
            (None, false) => VERSION,
            (Some(_), false) => VERSION_WITH_TIME,
            (None, true) => VERSION_WITH_HIDDEN,
            (Some(_), true) => VERSION_WITH_BOTH,
        };
        let mut bytes = vec![version];
        bytes.extend(self.scope);
        bytes.extend(self.from_ms.into_iter().flat_map(i64::to_be_bytes));
        let mut previous = 0;
        for (offset, hidden) in self.offsets.iter().map(|offset| offset.unwrap_or(-1)).zip(&self.hidden) {
            write_varint(offset.wrapping_sub(previous), &mut bytes);
            if has_hidden {
                write_varint(*hidden as i64, &mut bytes);
            }
            previous = offset;
        }
        bytes.extend(murmur2(&bytes).to_be_bytes());
        f.write_str(&BASE64_URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Position {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let position = BASE64_URL_SAFE_NO_PAD.decode(text).ok().and_then(|bytes| read(&bytes));
        position
            .ok_or_else(|| "this is not a valid search position: copy all of it, or begin the search again".to_owned())
    }
}

fn read(bytes: &[u8]) -> Option<Position> {
    let (body, _) = bytes.split_last_chunk().filter(|(body, checksum)| murmur2(body).to_be_bytes() == **checksum)?;
    let (&[version, scope @ ..], rest) = body.split_first_chunk::<5>()?;
    let (from_ms, mut rest) = match version {
        VERSION | VERSION_WITH_HIDDEN => (None, rest),
        VERSION_WITH_TIME | VERSION_WITH_BOTH => {
            rest.split_first_chunk().map(|(time, rest)| (Some(i64::from_be_bytes(*time)), rest))?
        }
        _ => return None,
    };
    let (mut offsets, mut offset) = (Vec::new(), 0_i64);
    let has_hidden = matches!(version, VERSION_WITH_HIDDEN | VERSION_WITH_BOTH);
    let mut hidden = Vec::new();
    while !rest.is_empty() {
        offset = offset.wrapping_add(read_varint(&mut rest)?);
        offsets.push((offset >= 0).then_some(offset));
        hidden.push(if has_hidden { u64::try_from(read_varint(&mut rest)?).ok()? } else { 0 });
    }
    Some(Position { scope, from_ms, offsets, hidden })
}

fn write_varint(number: i64, bytes: &mut Vec<u8>) {
    let mut zigzag = ((number << 1) ^ (number >> 63)) as u64;
    while zigzag >= 0x80 {
        bytes.push(zigzag as u8 | 0x80);
        zigzag >>= 7;
    }
    bytes.push(zigzag as u8);
}

fn read_varint(rest: &mut &[u8]) -> Option<i64> {
    let last = rest.iter().take(10).position(|byte| byte & 0x80 == 0)?;
    let zigzag = rest.split_off(..=last)?.iter().rev().fold(0, |value, byte| value << 7 | u64::from(byte & 0x7f));
    Some((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
}
