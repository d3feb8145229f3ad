//! The name of one delivery of a record. It is no secret: the leader checks the rights of each acknowledgement.
//!
//! ```text
//! base64url of: version (1 byte), leader (4), topic id (16), partition (4), holder (8), delivery count (2), offset (8)
//! ```

use std::fmt;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::{Buf, BufMut};
use weir_private::share::Claim;
use weir_protocol::ids::{BrokerId, TopicId};

const VERSION: u8 = 1;
const BYTES: usize = 43;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Receipt {
    pub(super) origin: Origin,
    pub(super) offset: i64,
}

/// The part that receipts share if one ShareAcknowledge can settle them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Origin {
    /// No other broker has the lock.
    pub(super) leader: BrokerId,
    pub(super) topic: TopicId,
    pub(super) partition: i32,
    pub(super) claim: Claim,
}

impl Receipt {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let bytes: [u8; BYTES] = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok()?;
        let mut rest = bytes.strip_prefix(&[VERSION])?;
        let origin = Origin {
            leader: BrokerId(rest.get_i32()),
            topic: TopicId::from_u128(rest.get_u128()),
            partition: rest.get_i32(),
            claim: Claim { holder: rest.get_i64(), delivery_count: rest.get_i16() },
        };
        Some(Self { origin, offset: rest.get_i64() }).filter(|it| (0..i64::MAX).contains(&it.offset))
    }
}

impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Origin { leader, topic, partition, claim }, mut bytes) = (self.origin, Vec::with_capacity(BYTES));
        bytes.put_u8(VERSION);
        bytes.put_i32(leader.get());
        bytes.put_u128(topic.as_u128());
        bytes.put_i32(partition);
        bytes.put_i64(claim.holder);
        bytes.put_i16(claim.delivery_count);
        bytes.put_i64(self.offset);
        f.write_str(&BASE64_URL_SAFE_NO_PAD.encode(bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rest::fuzz::variants;

    #[test]
    fn a_receipt_has_exactly_one_text() {
        let claim = Claim { holder: -7, delivery_count: 2 };
        let origin = Origin { leader: BrokerId(3), topic: TopicId::from_u128(99), partition: 4, claim };
        let text = Receipt { origin, offset: 17 }.to_string();
        assert_eq!(Receipt::parse(&text), Some(Receipt { origin, offset: 17 }));
        for damaged in variants(text.as_bytes()).filter_map(|bytes| String::from_utf8(bytes).ok()) {
            assert!(Receipt::parse(&damaged).is_none_or(|receipt| receipt.to_string() == damaged));
        }
    }
}
