//! The traits by which a broker gets records with a schema as JSON. A service implements them, so that neither imports
//! the other.

use weir_protocol::acl::Operation;
use weir_protocol::records::RecordView;

/// Tells whether the client of a search may perform an operation on a topic.
pub type TopicRights = Box<dyn Fn(Operation, &str) -> bool + Send>;

/// The schema registry, as a search sees it.
pub trait Schemas: Send + Sync + 'static {
    /// The stack that a thread needs to run a decoder.
    fn stack_bytes(&self) -> usize;

    /// A decoder for one step in `topic`. It costs nothing until a record needs a schema. `bare_subjects` are
    /// [those of the filter](super::Filter::bare_subjects).
    fn decoder(&self, topic: &str, bare_subjects: &[Option<String>; 2], rights: TopicRights) -> Box<dyn Decoder>;
}

/// Decodes the records of one topic.
pub trait Decoder {
    /// Appends a part of `record` to `json`. May block while it loads a schema.
    fn decode(&mut self, record: &RecordView<'_>, part: Part, json: &mut Vec<u8>) -> Decoding;
}

/// A part of a record that may have a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

/// The outcome of [`Decoder::decode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decoding {
    /// The part names no schema.
    Plain,
    /// Its JSON was appended.
    Json,
    /// It seems to name a schema, which is unknown or does not fit.
    Failed,
}
