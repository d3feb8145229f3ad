//! The bounds that all formats share.

/// The largest text of one schema.
pub const MAX_SCHEMA_BYTES: usize = 1_000_000;
/// The most schemas that one refers to, directly or through others.
pub const MAX_IMPORTS: usize = 1000;
/// The largest sum of their texts.
pub const MAX_IMPORTED_BYTES: usize = 8 * MAX_SCHEMA_BYTES;
/// The deepest nesting of a payload.
pub const MAX_PAYLOAD_DEPTH: usize = 100;
/// The largest payload that is decompressed.
pub const MAX_INFLATED_BYTES: usize = 16 << 20;
/// The largest JSON text that is made from one payload.
pub const MAX_JSON_BYTES: usize = 32 << 20;
/// The most incompatibilities that one comparison names.
pub const MAX_INCOMPATIBILITIES: usize = 20;
/// The most warnings of one kind about a schema.
pub const MAX_WARNINGS: usize = 20;
/// The stack that a thread needs to call this crate with any input.
pub const STACK_BYTES: usize = 16 << 20;
