//! The commands for deliveries and their answers. Any broker takes any command.
//!
//! | file | owns |
//! |---|---|
//! | `command` | the body of a request |
//! | `description` | a delivery as users see it |
//! | `pattern` | one topic of a pattern |
//! | `redrive` | the letters that a redrive finds, and their outcome |
//! | `letter` | single dead letters, of deliveries and of other writers |
//! | `matching` | the counts of its masks and filters |
//! | `misfit` | a field whose values have not all fitted its column |
//! | `erase` | an erasure and its outcome |
//! | `tables`, `excerpt` | the tables as SQL needs them; the records of a topic as Parquet |
//! | `offsets` | the offsets that a query reads, and those that open transactions hide |
//! | `calls` | the client's side, for `weir delivery` and the console |

mod calls;
mod command;
mod description;
mod erase;
mod excerpt;
pub mod letter;
mod matching;
mod misfit;
mod offsets;
mod pattern;
mod redrive;
mod tables;

pub use calls::{
    ApiError, alter, create, delete, describe, erase, excerpt, list, list_unless_kafka, pause, redrive, resume, table,
    table_names, tables, try_masks,
};
pub use command::{Alter, Changed, Create};
pub(crate) use command::{Asked, Command};
pub use description::{Counts, Description, Obstacle, PartitionProgress, Status};
pub use erase::{EraseAnswer, ErasureState, ErasureStatus, MAX_ERASED_KEY_BYTES, MAX_ERASED_KEYS, check_erased_keys};
pub use excerpt::{Excerpt, ExcerptRequest, ExcerptSummary, OffsetRanges};
pub use matching::{MatchCount, Matching, Warning};
pub use misfit::Misfit;
pub use offsets::{topic_offsets, withheld_offsets};
pub use pattern::PatternTopic;
pub use redrive::{
    FoundLetters, RedriveAction, RedriveAnswer, RedriveCounts, RedriveOptions, RedriveState, RedriveStatus,
};
pub use tables::{Content, FileWithDeletes, TableListing, TableVersion, Uncommitted};
