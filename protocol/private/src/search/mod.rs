//! A search for records: the question for one step of it, and the pure core that a leader runs over its batches.
//!
//! | file | owns |
//! |---|---|
//! | `step` | the question and its answer |
//! | `found` | a matching record, whole or cut |
//! | `filter` | the conditions, and their texts |
//! | `matcher` | the traits by which a service decides about one record |
//! | `scan` | walks over batches in either direction |

mod filter;
mod found;
mod matcher;
mod scan;
mod step;
#[cfg(test)]
mod tests;

pub use filter::{FieldCondition, Filter, HeaderCondition};
pub use found::Found;
pub use matcher::{MatchOutcome, Matcher, Schemas, TopicRights};
pub use scan::{Chunk, Damage, Scan};
pub use step::{Bound, Direction, MAX_ANSWER_BYTES, MAX_SPANS, Scanned, Span, Step, StepAnswer, Times};
