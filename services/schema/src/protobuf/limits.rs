//! The bounds that only Protobuf has. Most of them cap work that grows faster than the input does.

/// The most declarations, options and list items of one file, and the most declarations of a schema with its imports.
pub(super) const MAX_ITEMS: usize = 100_000;
/// The longest full name, and the longest path of an import. Each declaration keeps a copy of its parent's name.
pub(super) const MAX_NAME_BYTES: usize = 512;
/// The deepest nesting of messages, which `protox` sets, and the most parts of a package's name.
pub(super) const MAX_NESTING: usize = 31;
/// The deepest nesting of an option's value, and the most parts of its name.
pub(super) const MAX_OPTION_DEPTH: usize = 16;
/// The longest chain of files that import each other.
pub(super) const MAX_IMPORT_DEPTH: usize = 100;
/// The most ranges, extensions, required fields and fields in oneofs of one message, each.
pub(super) const MAX_MEMBERS: usize = 1000;
/// The most values of one enum.
pub(super) const MAX_ENUM_VALUES: usize = 10_000;
/// The most values of a payload that is converted to or from JSON. Each takes between 50 and 700 bytes of memory.
pub(super) const MAX_JSON_VALUES: usize = 250_000;
/// The deepest nesting of `Any` in a payload that is converted to JSON. Each level holds a copy of its content.
pub(super) const MAX_ANY_DEPTH: usize = 8;
/// The longest text of an error that repeats input.
const MAX_REASON_BYTES: usize = 1000;

/// Cuts `text` to a length that suits an error.
pub(super) fn shorten(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().find(|(at, _)| *at >= MAX_REASON_BYTES) {
        text.replace_range(end.., "…");
    }
    text
}

/// Refuses a `count` of `things` above `limit`.
pub(super) fn at_most(limit: usize, count: usize, owner: &str, things: &str) -> Result<(), String> {
    if count > limit { Err(format!("{owner} has more than {limit} {things}")) } else { Ok(()) }
}
