//! The wire format of AWS Glue's serializers.
//!
//! ```text
//! 0x03, 0x00, version (16 bytes), body          body = index, payload
//! 0x03, 0x05, version (16 bytes), zlib(body)
//! ```
//!
//! The version is the UUID of a schema version. Only Protobuf has an index: an unsigned varint, which counts all messages of
//! the file in the order of their full names.

use std::borrow::Cow;
use std::io::Read;

use flate2::bufread::ZlibDecoder;
use uuid::{Uuid, Variant};

use super::{Content, FIRST_MESSAGE, read_varint};
use crate::limits::MAX_INFLATED_BYTES;
use crate::schema::{Parsed, Schema};
use crate::terms::BadPayload;

pub(super) const MAGIC: u8 = 3;
const PLAIN: u8 = 0;
const ZLIB: u8 = 5;
const TAG_BYTES: usize = 18;

/// The schema version that `data` names. Little-endian numbers begin like a tag too, so it must be a well-formed UUID.
pub(super) fn version(data: &[u8]) -> Option<Uuid> {
    let [MAGIC, PLAIN | ZLIB, version @ ..] = *data.first_chunk::<TAG_BYTES>()? else { return None };
    Some(Uuid::from_bytes(version)).filter(|it| it.get_variant() == Variant::RFC4122 && it.get_version_num() != 0)
}

#[inline]
pub(super) fn is_compressed(data: &[u8]) -> bool {
    matches!(data, [MAGIC, ZLIB, ..])
}

pub(super) fn content<'a>(data: &'a [u8], schema: &Schema) -> Result<Content<'a>, BadPayload> {
    let Parsed::Protobuf(file) = &schema.0 else {
        return Ok(Content { message: FIRST_MESSAGE.into(), payload: payload(data, TAG_BYTES)?, start: TAG_BYTES });
    };
    let body = payload(data, TAG_BYTES)?;
    let mut rest = &*body;
    let index = read_varint(&mut rest).ok_or_else(|| bad("no index of a Protobuf message follows the id"))?;
    let message = file.sorted_message(index).ok_or_else(|| bad(format!("the schema has no message {index}")))?;
    let index_bytes = body.len() - rest.len();
    Ok(Content { message: message.to_vec().into(), payload: skip(body, index_bytes), start: TAG_BYTES + index_bytes })
}

/// The bytes from `start` on, as if `data` were not compressed.
pub(super) fn payload(data: &[u8], start: usize) -> Result<Cow<'_, [u8]>, BadPayload> {
    let body = data.get(TAG_BYTES..).unwrap_or_default();
    let body = if is_compressed(data) { inflate(body)?.into() } else { body.into() };
    Ok(skip(body, start.saturating_sub(TAG_BYTES)))
}

fn skip(bytes: Cow<'_, [u8]>, count: usize) -> Cow<'_, [u8]> {
    let count = count.min(bytes.len());
    match bytes {
        Cow::Borrowed(bytes) => bytes[count..].into(),
        Cow::Owned(mut bytes) => {
            bytes.drain(..count);
            bytes.into()
        }
    }
}

fn inflate(compressed: &[u8]) -> Result<Vec<u8>, BadPayload> {
    let mut decoder = ZlibDecoder::new(compressed);
    let mut body = Vec::new();
    let outcome = decoder.by_ref().take(MAX_INFLATED_BYTES as u64 + 1).read_to_end(&mut body);
    if body.len() > MAX_INFLATED_BYTES {
        return Err(bad(format!("it decompresses to more than {MAX_INFLATED_BYTES} bytes")));
    }
    if outcome.is_err() || compressed.is_empty() || !decoder.get_ref().is_empty() {
        return Err(bad("its zlib data are corrupt"));
    }
    Ok(body)
}

fn bad(reason: impl Into<String>) -> BadPayload {
    BadPayload(reason.into())
}
