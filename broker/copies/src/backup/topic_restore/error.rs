//! The reasons why a topic is not restored, each with the next step.

use std::ops::RangeInclusive;

use weir_bucket::BucketError;
use weir_client::timestamp::format as time;
use weir_controller::decide::ApiError;
use weir_controller::image::{BUCKET_VERSION_FEATURE, BUCKET_VERSION_WITH_HISTORY};
use weir_private::Refused;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;

use crate::backup::room::NoRoom;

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
    #[error("the backup of {} does not have the topic; choose another time with --at", time(*.0))]
    NotInBackup(i64),
    #[error("it exists, so choose the backup with --at: one from before the loss, or 0s for the newest. The backups are {}", span(.0))]
    NoTime(RangeInclusive<i64>),
    #[error(
        "the backup of {} has no copy of its records: they were deleted before, or the topic was left out by backup.enable or \
         bucket.backup.all.topics. --at chooses an earlier backup",
        time(*.0)
    )]
    NoCopy(i64),
    #[error("the backup of {} has no offsets of that group in a topic that still has those records", time(*.0))]
    NoOffsets(i64),
    #[error("the backup of {} is of a history that a restore or a reclaim has left; choose another time", time(*.0))]
    OtherHistory(i64),
    #[error(
        "not authorised: the ACLs in the backup of {} did not let this user read the topic; a user with Alter on the cluster can \
         restore it",
        time(*.0)
    )]
    NotReadThen(i64),
    #[error("a topic has the name {0}; choose a free name with --as NEW")]
    NameInUse(String),
    #[error(
        "{key}={value} would delete {expiring} of the {restored} restored offsets again at once; add -c {key}=-1, or another \
         value that keeps them"
    )]
    Retention { key: &'static str, value: i64, expiring: u64, restored: u64 },
    #[error("its replicas do not fit the disks: broker {broker} {source}. Free or add space first")]
    NoRoom { broker: BrokerId, source: NoRoom },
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

fn span(times: &RangeInclusive<i64>) -> String {
    format!("from {} to {}", time(*times.start()), time(*times.end()))
}

impl From<RestoreError> for Refused {
    fn from(error: RestoreError) -> Self {
        let code = match &error {
            RestoreError::Internal(_) => ErrorCode::InvalidTopicException,
            RestoreError::FeatureLevel => ErrorCode::UnsupportedVersion,
            RestoreError::NotInBackups(_) | RestoreError::NotInBackup(_) => ErrorCode::UnknownTopicOrPartition,
            RestoreError::NotReadThen(_) => ErrorCode::TopicAuthorizationFailed,
            RestoreError::NameInUse(_) => ErrorCode::TopicAlreadyExists,
            RestoreError::Retention { .. } | RestoreError::NoRoom { .. } => ErrorCode::PolicyViolation,
            RestoreError::Overtaken => ErrorCode::RequestTimedOut,
            RestoreError::NoController(code) => *code,
            RestoreError::Rejected(error) => error.code,
            RestoreError::Store(_) => ErrorCode::KafkaStorageError,
            _ => ErrorCode::InvalidRequest,
        };
        Self { code, message: error.to_string() }
    }
}
