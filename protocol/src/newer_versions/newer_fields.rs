//! Fields of a request that the codec crate's struct lacks.
//!
//! A decoded request is always one of the crate's structs. So the bytes of such fields are kept among its unknown
//! tagged fields, under a negative tag, which no message has. They are never sent as a tagged field.

use bytes::Bytes;

use super::primitives::TaggedFields;

const TAG: i32 = -1;

/// The tagged fields of a request, and `bytes` among them.
pub(super) fn with(mut fields: TaggedFields, bytes: Bytes) -> TaggedFields {
    fields.insert(TAG, bytes);
    fields
}

/// The bytes that [`with`] has added; none if it has not.
pub(super) fn get(fields: &TaggedFields) -> Bytes {
    fields.get(&TAG).cloned().unwrap_or_default()
}

/// The tagged fields that are sent.
pub(super) fn without(fields: &TaggedFields) -> TaggedFields {
    let mut fields = fields.clone();
    fields.remove(&TAG);
    fields
}
