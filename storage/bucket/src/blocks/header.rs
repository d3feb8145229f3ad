//! The first bytes of a block.

use bytes::{Buf, BufMut};
use weir_protocol::crc::crc32c;

use super::{CONTENT_BYTES, HEADER_BYTES, KeyId, TAG_BYTES};
use crate::error::BucketError;

const MAGIC: &[u8; 4] = b"WEIR";
pub(super) const VERSION: u16 = 1;
const CHECKSUM_AT: usize = HEADER_BYTES - 4;

/// The values that select the key of an encrypted object. They are the same in all its blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sealing {
    pub(super) key_id: KeyId,
    pub(super) salt: [u8; 16],
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Header {
    pub(super) version: u16,
    /// Bytes of content.
    pub(super) length: usize,
    /// `None` in the clear.
    pub(super) sealing: Option<Sealing>,
}

impl Header {
    /// The header's bytes in block `number` of the object `name`.
    pub(super) fn write(self, name: &str, number: u64) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        let mut rest = &mut bytes[..];
        rest.put_slice(MAGIC);
        rest.put_u16(self.version);
        rest.put_u16(self.length as u16);
        if let Some(Sealing { key_id, salt }) = self.sealing {
            rest.put_u64(key_id.get());
            rest.put_slice(&salt);
        }
        let checksum = checksum(&bytes[..CHECKSUM_AT], name, number);
        bytes[CHECKSUM_AT..].copy_from_slice(&checksum);
        bytes
    }

    /// The header at the start of `block`.
    pub(super) fn read(block: &[u8], name: &str, number: u64) -> Result<Self, BucketError> {
        let damaged = |what: &str| Err(BucketError::damaged(name, format!("block {number} {what}")));
        let Some(bytes) = block.get(..HEADER_BYTES) else { return damaged("is truncated") };
        let Some(mut fields) = bytes.strip_prefix(MAGIC) else { return damaged("does not begin as Weir's blocks do") };
        if bytes[CHECKSUM_AT..] != checksum(&bytes[..CHECKSUM_AT], name, number) {
            return damaged("was changed, or belongs to another object or place");
        }
        let (version, length, key_id) = (fields.get_u16(), usize::from(fields.get_u16()), fields.get_u64());
        if version > VERSION {
            return Err(BucketError::Newer { name: name.to_owned(), version });
        }
        if version == 0 || length > CONTENT_BYTES {
            return damaged("has an impossible header");
        }
        let mut salt = [0; 16];
        fields.copy_to_slice(&mut salt);
        Ok(Self { version, length, sealing: KeyId::new(key_id).map(|key_id| Sealing { key_id, salt }) })
    }
}

/// The ring key that the block at the start of `stored` needs; `None` if it is in the clear.
pub(crate) fn key_id_of(stored: &[u8], name: &str, number: u64) -> Result<Option<KeyId>, BucketError> {
    Ok(Header::read(stored, name, number)?.sealing.map(|sealing| sealing.key_id))
}

/// The tag of a block in the clear.
pub(super) fn clear_tag(header: &[u8], content: &[u8]) -> [u8; TAG_BYTES] {
    let mut tag = [0; TAG_BYTES];
    (&mut tag[..]).put_u32(crc32c(content) ^ (&header[CHECKSUM_AT..]).get_u32());
    tag
}

fn checksum(fields: &[u8], name: &str, number: u64) -> [u8; 4] {
    crc32c(&[fields, &number.to_be_bytes(), name.as_bytes()].concat()).to_be_bytes()
}
