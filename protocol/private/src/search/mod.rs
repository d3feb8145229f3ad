//! A search for records: the question for one step of it, and the pure core that a leader runs over its batches.
//!
//! | file | owns |
//! |---|---|
//! | `step` | the question and its answer |
//! | `found` | a matching record, whole or cut |
//! | `filter` | the conditions, and their texts |
//! | `field`, `text` | the look-up of a field in JSON; of a text, also if JSON has escaped it |
//! | `decoder` | the traits by which a broker gets records with a schema as JSON |
//! | `matcher` | decides about one record |
//! | `scan` | walks over batches in either direction |

mod decoder;
mod field;
mod filter;
mod found;
mod matcher;
mod scan;
mod step;
#[cfg(test)]
mod tests;
mod text;

pub use decoder::{Decoder, Decoding, Part, Schemas, TopicRights};
pub use filter::{FieldCondition, Filter, HeaderCondition};
pub use found::Found;
pub use matcher::Matcher;
pub use scan::{Chunk, Scan};
pub use step::{Bound, Direction, MAX_ANSWER_BYTES, MAX_SPANS, Scanned, Span, Step, StepAnswer};
pub use text::json_escape;
