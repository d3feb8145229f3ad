//! Avro, Protobuf and JSON Schema, as a schema registry and its clients use them. No socket, no file, no async runtime.
//!
//! | room | owns |
//! |---|---|
//! | `terms`, `limits` | the arguments and results that all formats share; the bounds of their input |
//! | `ordered_json` | JSON that keeps the order of its keys |
//! | `utf8` | the check of a payload's strings |
//! | `frame` | the id of a schema in a record, in Confluent's and AWS Glue's wire formats; records without one |
//! | `shape` | a schema as a tree of types, in the same terms for all formats |
//! | `logical` | the logical types of Kafka Connect and Debezium |
//! | `branched` | the JSON of an Avro payload, with the branch of each union |
//! | `avro`, `protobuf`, `json` | one format each: its text, its rules of compatibility, its payloads |
//! | `schema` | a schema of any format |
//! | `references` | the versions that a registered schema refers to, and which of them a name means |
//! | `walker` | its shapes, and the typed values of its payloads |
//! | `reserved` | the names that its fields must not have |
//!
//! Every input may be hostile. Its size and depth are checked before a library sees it, and no reference is followed to a
//! URL or a file.

pub mod avro;
mod branched;
pub mod frame;
mod json;
pub mod limits;
mod logical;
mod ordered_json;
mod protobuf;
mod references;
mod reserved;
mod schema;
pub mod shape;
mod terms;
mod utf8;
mod walker;

pub use branched::Branched;
pub use logical::Logical;
pub use references::{References, Target};
pub use reserved::RESERVED_PROPERTY;
pub use schema::Schema;
pub use terms::{BadPayload, Format, Import, Incompatibility, InvalidSchema, JsonStyle, Origin, Policy};
pub use walker::Walker;
