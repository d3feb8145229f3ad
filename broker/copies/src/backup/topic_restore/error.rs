//! The reasons why a topic is not restored, each with the next step.

use std::ops::RangeInclusive;

use weir_bucket::BucketError;
use weir_client::timestamp::format as time;
use weir_controller::decide::ApiError;
use weir_controller::image::{BUCKET_VERSION_FEATURE, BUCKET_VERSION_WITH_HISTORY};
use weir_private::Refused;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{Offset, PartitionIndex};

/// The reason why a topic is not restored.
#[derive(Debug, thiserror::Error)]
pub(super) enum RestoreError {
    #[error("{0} is an internal topic; only the restore of a whole cluster recovers it")]
    Internal(String),
    #[error(
        "the feature {BUCKET_VERSION_FEATURE} is below {BUCKET_VERSION_WITH_HISTORY}; finish the upgrade of all nodes first"
    )]
    FeatureLevel,
    #[error("the cluster is a read-only restore, which writes nothing to the bucket")]
    ReadOnly,
    #[error("this cluster does not own its bucket, or has not reached it yet; `weir health` shows the cause")]
    NotOwner,
    #[error("the bucket has no readable backup of this cluster; `weir health` shows the cause")]
    NoBackup,
    #[error("no kept backup has a topic of this name; the backups are {}", span(.0))]
    NotInBackups(RangeInclusive<i64>),
    #[error("no readable backup is of that time or earlier; the oldest is of {}", time(*.0))]
    TooEarly(i64),
    #[error("the backup of {} does not have the topic; those that have it are {}", time(*backup_ms), span(having))]
    NotInBackup { backup_ms: i64, having: RangeInclusive<i64> },
    #[error(
        "the backup of {} has no copy of its records. Backups copy tiered and compacted topics, and others only with \
         bucket.backup.all.topics=true; backup.enable=false leaves a topic out",
        time(*.0)
    )]
    NoCopy(i64),
    #[error(
        "the last topic of this name had no copy in the backup of {}. An earlier topic of this name has one: add --at {}",
        time(*cut_ms),
        time(*earlier_ms)
    )]
    OnlyEarlierTopic { cut_ms: i64, earlier_ms: i64 },
    #[error(
        "not authorised: the ACLs in the backup of {} did not let this user read the topic; a user with Alter on the cluster can \
         restore it",
        time(*.0)
    )]
    NotReadThen(i64),
    #[error("another topic has the name {0}; choose a free name with --as NEW")]
    NameInUse(String),
    #[error("it exists, and the backups have no record before its start; --as NEW makes a second topic from a backup")]
    NothingGone,
    #[error(
        "it exists, and the backup of {} has no record before its start. An earlier one may: without --at, the command takes the \
         newest that has any",
        time(*.0)
    )]
    NothingGoneThen(i64),
    #[error("{0}. --as NEW restores the backup's records as a second topic")]
    NotInPlace(#[from] Obstacle),
    #[error("--config is for a new topic, and this one exists; change it with `weir topic alter`, or add --as NEW")]
    ConfigsInPlace,
    #[error(
        "{key}={value} would delete {expiring} of the {restored} restored offsets again at once; {}",
        retention_remedy(key, *is_in_place)
    )]
    Retention { key: &'static str, value: i64, expiring: u64, restored: u64, is_in_place: bool },
    #[error("the backup of {} has expired, or is damaged", time(*.0))]
    BackupGone(i64),
    #[error("the topic or the bucket kept changing during the restore; run the command again")]
    Overtaken,
    #[error("the controller does not answer ({}); run the command again", .0.message())]
    NoController(ErrorCode),
    #[error("{}", .0.message.as_deref().unwrap_or(.0.code.message()))]
    Rejected(ApiError),
    #[error(transparent)]
    Store(#[from] BucketError),
}

/// The reason why the records of a backup cannot be put in front of a topic's present ones.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    #[error(
        "it exists, and only a topic that is tiered, and was at the backup, can get its earlier records back in place"
    )]
    NotTiered,
    #[error("a link copies it, so its start follows the source's")]
    Linked,
    #[error("the backup is from before a restore or a reclaim of the bucket, so its records may be of another history")]
    OtherGeneration,
    #[error(
        "partition {partition} starts at {start} and ends at {end} in the backup, so the offsets between would be missing"
    )]
    Gap { partition: PartitionIndex, end: Offset, start: Offset },
    #[error("partition {0} had an open transaction at the backup, whose outcome was deleted or comes later")]
    OpenTransaction(PartitionIndex),
    #[error("the batches of partition {0} in the backup are not contiguous with its present ones")]
    Mismatch(PartitionIndex),
}

fn span(times: &RangeInclusive<i64>) -> String {
    format!("from {} to {}", time(*times.start()), time(*times.end()))
}

fn retention_remedy(key: &str, is_in_place: bool) -> String {
    if is_in_place {
        format!("first raise {key} with `weir topic alter`, or add --as NEW -c {key}=-1")
    } else {
        format!("add -c {key}=-1, or another value that keeps them")
    }
}

impl From<RestoreError> for Refused {
    fn from(error: RestoreError) -> Self {
        let code = match &error {
            RestoreError::Internal(_) => ErrorCode::InvalidTopicException,
            RestoreError::FeatureLevel => ErrorCode::UnsupportedVersion,
            RestoreError::NotInBackups(_) | RestoreError::NotInBackup { .. } => ErrorCode::UnknownTopicOrPartition,
            RestoreError::NotReadThen(_) => ErrorCode::TopicAuthorizationFailed,
            RestoreError::NameInUse(_) => ErrorCode::TopicAlreadyExists,
            RestoreError::Retention { .. } => ErrorCode::PolicyViolation,
            RestoreError::Overtaken => ErrorCode::RequestTimedOut,
            RestoreError::NoController(code) => *code,
            RestoreError::Rejected(error) => error.code,
            RestoreError::Store(_) => ErrorCode::KafkaStorageError,
            _ => ErrorCode::InvalidRequest,
        };
        Self { code, message: error.to_string() }
    }
}
