//! Records as rows, rows as Parquet, and the metadata of Iceberg. No socket, no clock, no async runtime.
//!
//! A room imports only rooms above it in this table.
//!
//! | room | owns |
//! |---|---|
//! | `types` | the types of columns, and how a table's columns may change |
//! | `connect` | the wrapper of Kafka Connect's JSON |
//! | `debezium` | the rule that recognises the envelope of a change event |
//! | `mask` | the fields that are left out or hashed, and their matches |
//! | `entry` | a record with its schemas |
//! | `columns` | values in memory, with Parquet's levels |
//! | `rows` | from records to columns. The mapping of types is a format |
//! | `change` | the effect of a record on a mirror: tombstones, and Debezium's change events |
//! | `parquet` | data files and delete files: writing, merging and reading by column |
//! | `mirror` | the rows that a commit to a mirror replaces or deletes; its index, in a scratch file |
//! | `iceberg` | metadata, manifests and snapshots of format 2; the choice of files to merge and to remove |

pub mod change;
pub mod columns;
pub mod connect;
pub mod debezium;
pub mod entry;
pub mod iceberg;
pub mod mask;
pub mod mirror;
pub mod parquet;
pub mod rows;
pub mod types;
