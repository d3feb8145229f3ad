//! The traits by which a broker has records judged. A service implements them, so that neither imports the other.

use weir_protocol::acl::Operation;
use weir_protocol::records::RecordView;

use super::Filter;
use crate::Refused;

/// Tells whether the client of a search may perform an operation on a topic.
pub type TopicRights = Box<dyn Fn(Operation, &str) -> bool + Send>;

/// The schema registry and the language of queries, as a search sees them.
pub trait Schemas: Send + Sync + 'static {
    /// The stack that a thread needs to run a matcher.
    fn stack_bytes(&self) -> usize;

    /// Prepares `filter` for one step in `topic`, or refuses a query that is not understood. No schema is loaded until a
    /// record needs it.
    fn matcher(&self, topic: &str, filter: &Filter, rights: TopicRights) -> Result<Box<dyn Matcher>, Refused>;
}

/// A filter that is ready for the records of one topic.
pub trait Matcher {
    /// Takes the uncompressed bytes of the records that are judged next. One look at all may rule most of them out.
    fn begin_batch(&mut self, _records: &[u8]) {}

    /// Decides about a record. May block while it loads a schema.
    fn judge(&mut self, record: &RecordView<'_>, timestamp_ms: i64) -> MatchOutcome;

    /// The fields of the query for which no record has had a value. `None` before the first record.
    fn unseen_fields(&self) -> Option<Vec<String>>;

    /// The comparisons that have met a value of another kind, each like `price with a number`.
    fn incomparable(&self) -> Vec<String> {
        Vec::new()
    }
}

/// The decision about one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MatchOutcome {
    /// It meets the filter.
    Match,
    /// It does not.
    Miss,
    /// Its bytes do not match, and its schema or the chosen decoder does not decode it.
    Undecoded,
}
