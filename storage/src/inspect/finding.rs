//! The things that a verification can find, and which of them are damage.

use std::io;
use std::path::PathBuf;

use weir_protocol::ids::Offset;

use super::batches::Unreadable;

/// A problem, and its place.
#[derive(Debug)]
pub struct Finding {
    /// The file or folder.
    pub path: PathBuf,
    /// The byte position in the file, unless the problem concerns the whole file.
    pub position: Option<u64>,
    /// The problem.
    pub problem: Problem,
}

/// Something that is not as a clean stop leaves it.
#[derive(Debug, thiserror::Error)]
pub enum Problem {
    /// The operating system refuses to read a file or a folder.
    #[error("it cannot be read: {0}")]
    Io(io::Error),
    /// Bytes of a segment are no intact batch, and no crash explains that.
    #[error("{reason}; {bytes} bytes are unreadable")]
    UnreadableBatches {
        /// The reason why no batch begins at the position.
        reason: Unreadable,
        /// The number of bytes up to the next intact batch, or to the end of the file.
        bytes: u64,
    },
    /// A batch matches its CRC, but has wrong offsets or records that do not decode.
    #[error("{0}")]
    InvalidBatch(String),
    /// The log has fewer records than were flushed.
    #[error("the log ends at offset {end}, but it was flushed up to {recovery_point}")]
    EndsEarly {
        /// The offset after the last batch.
        end: Offset,
        /// The recovery point in the directory's checkpoint.
        recovery_point: Offset,
    },
    /// An index disagrees with its segment.
    #[error("{0}")]
    WrongIndex(String),
    /// A producer snapshot does not decode.
    #[error("the snapshot is invalid: {0}")]
    InvalidProducerSnapshot(String),
    /// A metadata snapshot is damaged or incomplete.
    #[error("{0}")]
    InvalidMetadataSnapshot(String),
    /// A checkpoint file of the log directory does not parse.
    #[error("{0}")]
    InvalidCheckpoint(String),
    /// The last write to the log did not finish.
    #[error("torn tail of {bytes} bytes: {reason}")]
    TornTail {
        /// The reason why no batch begins at the position.
        reason: Unreadable,
        /// The number of bytes up to the end of the file.
        bytes: u64,
    },
    /// A crash has left an index or a producer snapshot incomplete, or ahead of its segment.
    #[error("{0}, beyond what was flushed")]
    Unflushed(String),
    /// Zeros follow the content of an index or of the last segment.
    #[error("{bytes} bytes are preallocated")]
    Preallocated {
        /// The number of zeros.
        bytes: u64,
    },
    /// A sealed segment lacks an index.
    #[error("the index is missing")]
    MissingIndex,
    /// An index lacks its segment.
    #[error("the index has no segment")]
    MissingSegment,
    /// No batch has these offsets, in a log that was not compacted here.
    #[error("no batch has the offsets {first} to {last} (gap 1 of {gaps})")]
    Gaps {
        /// The first offset of the first gap.
        first: Offset,
        /// The last offset of the first gap.
        last: Offset,
        /// The number of gaps in the log.
        gaps: u64,
    },
    /// A batch has a lower leader epoch than the one before it.
    #[error("leader epoch {epoch} follows epoch {previous}")]
    EpochGoesBack {
        /// The epoch of the batch.
        epoch: i32,
        /// The epoch of the batch before it.
        previous: i32,
    },
    /// Messages of the formats v0 and v1 are not checked.
    #[error("{bytes} bytes hold messages of a format before Kafka 0.11, which are not checked")]
    LegacyFormat {
        /// Their size.
        bytes: u64,
    },
}

impl Problem {
    /// Whether an operator has to act. A running broker, a crash or compaction explains every other problem.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Io(_)
            | Self::UnreadableBatches { .. }
            | Self::InvalidBatch(_)
            | Self::EndsEarly { .. }
            | Self::WrongIndex(_)
            | Self::InvalidProducerSnapshot(_)
            | Self::InvalidMetadataSnapshot(_)
            | Self::InvalidCheckpoint(_) => true,
            Self::TornTail { .. }
            | Self::Unflushed(_)
            | Self::Preallocated { .. }
            | Self::MissingIndex
            | Self::MissingSegment
            | Self::Gaps { .. }
            | Self::EpochGoesBack { .. }
            | Self::LegacyFormat { .. } => false,
        }
    }
}
