//! The errors of a partition, as Kafka's error codes. Only this file maps the log's errors to the protocol's.

use std::fmt;

use weir_protocol::error_code::ErrorCode;
use weir_storage::log::{AppendError, LogStartError, ReadError, RefusedRecord};
use weir_storage::manager::CreateError;
use weir_storage::producer_state::ProducerStateError;

/// The code of [`AppendError::HeldBack`], which no other error of an append has. No client gets it.
const HELD_BACK: ErrorCode = ErrorCode::PolicyViolation;
const IN_HAND_OVER: &str = "the partition is being handed over";
const STARTS_FROM_BUCKET: &str = "the replica starts from the bucket";

/// An error code, and a message where the protocol has room for one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionError {
    /// Kafka's code.
    pub code: ErrorCode,
    /// Details, if the code does not say everything.
    pub message: Option<String>,
    /// The records that break a rule of the topic, if a produced batch is refused because of single records.
    pub refused_records: Vec<RefusedRecord>,
}

impl PartitionError {
    /// An error code with a message.
    pub fn new(code: ErrorCode, message: impl fmt::Display) -> Self {
        Self { message: Some(message.to_string()), ..Self::from(code) }
    }

    /// The error of a replica that waits for its start from the bucket.
    pub(super) fn awaiting_bucket() -> Self {
        Self::new(ErrorCode::NotLeaderOrFollower, STARTS_FROM_BUCKET)
    }

    /// Whether it is that error. The partition cannot tell: its wait may be over by now.
    pub(crate) fn is_awaiting_bucket(&self) -> bool {
        self.message.as_deref() == Some(STARTS_FROM_BUCKET)
    }

    /// The error of an append that a hand-over holds. The caller waits, and tries again.
    pub(super) fn in_hand_over() -> Self {
        Self::new(ErrorCode::NotLeaderOrFollower, IN_HAND_OVER)
    }

    /// Whether it is that error.
    pub(crate) fn is_in_hand_over(&self) -> bool {
        self.message.as_deref() == Some(IN_HAND_OVER)
    }

    /// Whether an append has failed only because of its screen.
    pub(crate) fn is_held_back(&self) -> bool {
        self.code == HELD_BACK
    }
}

impl From<ErrorCode> for PartitionError {
    fn from(code: ErrorCode) -> Self {
        Self { code, message: None, refused_records: Vec::new() }
    }
}

impl From<CreateError> for PartitionError {
    fn from(error: CreateError) -> Self {
        let code = match error {
            // Temporary: the log is being recovered, or an earlier topic of the same name is being deleted.
            CreateError::Loading(_) | CreateError::OtherTopic { .. } => ErrorCode::NotLeaderOrFollower,
            _ => ErrorCode::KafkaStorageError,
        };
        Self::new(code, error)
    }
}

impl From<AppendError> for PartitionError {
    fn from(error: AppendError) -> Self {
        let refusal = Self::new(append_error(&error), &error);
        match error {
            AppendError::RefusedRecords(refused) => Self { refused_records: refused.named, ..refusal },
            _ => refusal,
        }
    }
}

impl From<LogStartError> for PartitionError {
    fn from(error: LogStartError) -> Self {
        let code = match error {
            LogStartError::BeyondHighWatermark { .. } => ErrorCode::OffsetOutOfRange,
            LogStartError::Storage(_) => ErrorCode::KafkaStorageError,
        };
        Self::new(code, error)
    }
}

impl From<ReadError> for PartitionError {
    fn from(error: ReadError) -> Self {
        Self::new(read_error(&error), error)
    }
}

/// The code of a refused append.
pub fn append_error(error: &AppendError) -> ErrorCode {
    match error {
        AppendError::CorruptBatch(_) => ErrorCode::CorruptMessage,
        AppendError::UnsupportedFormat(_) => ErrorCode::UnsupportedForMessageFormat,
        AppendError::TooLarge { .. } => ErrorCode::MessageTooLarge,
        AppendError::LargerThanSegment { .. } => ErrorCode::RecordListTooLarge,
        AppendError::RefusedRecords(refused) if refused.for_timestamp => ErrorCode::InvalidTimestamp,
        AppendError::RefusedRecords(_) | AppendError::InvalidRecord(_) => ErrorCode::InvalidRecord,
        AppendError::HeldBack => HELD_BACK,
        AppendError::EndsElsewhere { .. } => ErrorCode::OffsetOutOfRange,
        AppendError::Producer(error) => producer_error(error),
        AppendError::OffsetsOutOfOrder { .. } => ErrorCode::UnknownServerError,
        // Retriable: another replica may lead, or the disk may have room again.
        AppendError::Io(_)
        | AppendError::DirOffline { .. }
        | AppendError::DiskFull { .. }
        | AppendError::FolderGone
        | AppendError::OutOfHandles
        | AppendError::OutOfMemory => ErrorCode::KafkaStorageError,
        // The partition is being deleted; the metadata will say so.
        AppendError::Closed => ErrorCode::NotLeaderOrFollower,
    }
}

fn producer_error(error: &ProducerStateError) -> ErrorCode {
    match error {
        ProducerStateError::OutOfOrderSequence { .. } | ProducerStateError::NewEpochNotAtZero { .. } => {
            ErrorCode::OutOfOrderSequenceNumber
        }
        ProducerStateError::InvalidProducerEpoch { .. } => ErrorCode::InvalidProducerEpoch,
        ProducerStateError::ExpectedTransactional { .. } | ProducerStateError::TransactionEnded { .. } => {
            ErrorCode::InvalidTxnState
        }
        ProducerStateError::OvertakenByMarker { .. } => ErrorCode::ConcurrentTransactions,
        // Unlike Kafka's, Weir's coordinator tries again after this error, as long as it has its shard.
        ProducerStateError::CoordinatorFenced { .. } | ProducerStateError::LateMarker { .. } => {
            ErrorCode::TransactionCoordinatorFenced
        }
    }
}

/// The code of a failed read.
pub fn read_error(error: &ReadError) -> ErrorCode {
    match error {
        ReadError::OffsetOutOfRange { .. } => ErrorCode::OffsetOutOfRange,
        ReadError::Corrupt { .. } => ErrorCode::CorruptMessage,
        ReadError::Io(_) => ErrorCode::KafkaStorageError,
    }
}

#[cfg(test)]
mod tests {
    use weir_storage::log::RefusedRecords;

    use super::*;

    #[test]
    fn refused_records_are_named_and_a_timestamp_among_them_gives_the_code() {
        for (for_timestamp, code) in [(true, ErrorCode::InvalidTimestamp), (false, ErrorCode::InvalidRecord)] {
            let named = vec![RefusedRecord { batch_index: 3, reason: "why".to_owned() }];
            let refused = RefusedRecords { named: named.clone(), count: 1, for_timestamp };
            let error = PartitionError::from(AppendError::RefusedRecords(Box::new(refused)));
            assert_eq!((error.code, error.refused_records), (code, named));
            assert!(error.message.unwrap().starts_with("One or more records have been rejected due to "));
        }
    }
}
