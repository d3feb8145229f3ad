//! JSON from outside. `serde_json` checks its syntax; this crate knows no schema and no record.
//!
//! | reader | numbers | keys | use |
//! |---|---|---|---|
//! | [`tree`] | 64 bits | sorted; the last duplicate wins | a document of any shape, as a `Value` |
//! | [`Json`] | as written | as written | a few members of a record, without allocation |
//! | [`tokens()`] | as written | as written | a whole text in one pass, to print or convert it |

pub mod surrogates;
mod tokens;
pub mod tree;
mod view;

pub use self::tokens::{string_length, tokens, unquote};
pub use self::view::{Json, Kind, write_string};
