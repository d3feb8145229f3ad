//! Tables and topics as views of DuckDB, for `weir sql` and the console. The SQL itself is DuckDB's.
//!
//! A room imports only rooms above it in this table.
//!
//! | room | owns |
//! |---|---|
//! | `syntax` | texts, paths and Iceberg's types in DuckDB's SQL |
//! | `words` | the names that a query reads, and whether it needs the content of records |
//! | `files` | the paths under which DuckDB opens files, on disk and in memory |
//! | `scan` | the query that reads one table |
//! | `secret` | the user's access to a table's store |
//! | `key`, `latest` | the form in which keys are compared; the query of the newest row of each key |
//! | `gaps` | the guards of columns that would give a wrong answer |
//! | `hints` | the remarks on how to read `_value` and `_headers` |
//! | `empties` | the `[]` and `{}` from before a field had its column |
//! | `namesakes` | the columns of a topic's fields with similar names |
//! | `topic` | the newest records of a topic, within a budget |
//! | `views` | the script that defines the views |
//! | `gather` | from a query to its views |
//! | `relations` | the names that a user may query |
//! | `confined` | one query of a console user, in a process of its own |
//!
//! # Invariants
//!
//! - Every listing and every record comes from a broker that has checked the user's right to read the topic.
//! - Records reach DuckDB in sealed files in memory, which end with the last process that has them open.
//! - A view that lacks records has a remark that says so.

pub mod confined;
mod empties;
mod files;
mod gaps;
mod gather;
mod hints;
mod key;
mod latest;
mod namesakes;
pub mod relations;
mod scan;
mod secret;
pub mod syntax;
mod topic;
mod views;
mod words;

pub use files::Reader;
pub use gather::{Extent, Wanted, gather};
pub use views::Views;
pub use words::{has_dash_after_table, prints_only_rows};
