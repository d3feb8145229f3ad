//! The records of a topic: browse, search, follow, export, write and send again.
//!
//! The node keeps nothing between two requests. The position of a search is in the link to its next step, which the user or
//! `records.js` follows.
//!
//! | file | owns |
//! |---|---|
//! | `selection`, `reading` | the search that an address asks for; its memory and errors |
//! | `schemas`, `content`, `times` | the schemas that records name; a key or a value for people; its fields that are times |
//! | `list`, `bar`, `histogram`, `rows`, `columns`, `progress` | the table of records, and its parts |
//! | `record`, `raw`, `export` | the page of one record; its bytes as a file; a selection as a file |
//! | `headers`, `draft`, `write` | a record in the fields of a form; the forms that write it |
//! | `placement` | the partitions for a form's record, by those of its key |
//! | `value_editor` | the value of a dead letter, shown and corrected |

mod bar;
mod columns;
mod content;
mod draft;
pub(crate) mod export;
mod headers;
mod histogram;
pub(crate) mod list;
mod placement;
mod progress;
mod raw;
mod reading;
pub(crate) mod record;
mod rows;
mod schemas;
mod selection;
mod times;
mod value_editor;
pub(crate) mod write;

pub(crate) use rows::previews;
pub(crate) use value_editor::ValueEditor;
