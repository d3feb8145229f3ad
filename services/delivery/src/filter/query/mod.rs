//! The conditions of a search. Each comparison becomes a rule of the deliveries' patterns, so both judge a field alike.
//!
//! | file | owns |
//! |---|---|
//! | `tokens`, `parse` | the text of a query |
//! | `path` | the name of a field |
//! | `typed`, `meaning` | the values of a field in a document; the dates, times and decimals that a schema makes of them |
//! | `condition` | the tree of conditions, from a query and from the options `--key`, `--field` and the like |
//! | `misfit` | the values that a condition cannot compare |
//! | `text` | the look-up of a text, in any spelling |
//! | `probe` | judges fields of Avro and Protobuf without making JSON of the whole record |
//! | `parts` | the key and the value of the current record, decoded only as far as a condition needs |
//! | `matcher` | decides about one record |
//! | `defaults` | the remark on fields with an Avro default |
//!
//! A query is data: it has no script and no regular expression, and its size and depth are limited.

mod condition;
mod defaults;
mod matcher;
mod meaning;
mod misfit;
mod parse;
mod parts;
mod path;
mod probe;
#[cfg(test)]
mod tests;
mod text;
mod tokens;
mod typed;

pub use defaults::default_remark;
pub use matcher::Matcher;
pub use meaning::Meaning;
pub use parse::{Outline, QueryError, outline};
pub use parts::SchemaSource;
pub use path::FieldPath;
pub use text::json_escape;
pub use typed::Typed;

pub use super::order::lacks_zone;
