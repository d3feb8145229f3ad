//! Errors of the log manager, one enum per operation.

use std::io;
use std::path::PathBuf;

use uuid::Uuid;
use weir_protocol::ids::{TopicId, TopicPartition};

use crate::identity::IdentityError;
use crate::log::StorageError;

/// Reasons why the log directories cannot be opened. Every message is one sentence that names the path and what to do.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// No directory is configured.
    #[error("log.dirs is empty; name at least one directory")]
    NoDirectory,
    /// `log.dirs` names a directory twice.
    #[error("log.dirs names {} twice; name each directory once", path.display())]
    Repeated {
        /// The directory.
        path: PathBuf,
    },
    /// Two directories have the same id, because one is a copy of the other.
    #[error("the log directories {} and {} have the same directory.id; one is a copy of the other: let log.dirs name one of them", first.display(), second.display())]
    SameDirectoryId {
        /// The first directory.
        first: PathBuf,
        /// The second directory.
        second: PathBuf,
    },
    /// Two directories belong to different clusters.
    #[error("the log directories {} and {} belong to different clusters ({first_cluster} and {second_cluster}); let log.dirs name the directories of one cluster", first.display(), second.display())]
    MixedClusters {
        /// The first directory.
        first: PathBuf,
        /// The cluster of the first directory.
        first_cluster: String,
        /// The second directory.
        second: PathBuf,
        /// The cluster of the second directory.
        second_cluster: String,
    },
    /// A directory cannot be used.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A thread cannot be started.
    #[error("cannot start a storage thread: {0}; raise the limit of processes (ulimit -u)")]
    Thread(#[source] io::Error),
}

/// Reasons why a partition cannot be created.
#[derive(Debug, thiserror::Error)]
pub enum CreateError {
    /// The partition is being opened, created or deleted, or the partitions on disk have not been listed yet. The
    /// caller may try again soon.
    #[error("{0} is still being loaded")]
    Loading(TopicPartition),
    /// The partition exists, but could not be opened.
    #[error("{partition} could not be opened: {reason}")]
    Failed {
        /// The partition.
        partition: TopicPartition,
        /// The cause.
        reason: String,
    },
    /// The partition belongs to another topic of the same name.
    #[error("{partition} exists with topic id {found}, not {wanted}")]
    OtherTopic {
        /// The partition.
        partition: TopicPartition,
        /// The topic id of the existing partition.
        found: TopicId,
        /// The topic id of the partition to be created.
        wanted: TopicId,
    },
    /// The file system ignores case, and another topic has this name in another case.
    #[error(
        "{partition} would share its folder with the topic {existing}, because the file system ignores case; choose another name, or put log.dirs on a case-sensitive volume"
    )]
    OtherCase {
        /// The partition.
        partition: TopicPartition,
        /// The other topic.
        existing: String,
    },
    /// No directory is online.
    #[error("no log directory is online")]
    NoOnlineDirectory,
    /// The requested directory is unknown or offline.
    #[error("log directory {0} is not online on this node")]
    DirectoryNotOnline(Uuid),
    /// The partition's folder cannot be created. Unless the cause was a shortage, the directory goes offline.
    #[error("cannot create the folder of {partition}: {source}")]
    Io {
        /// The partition.
        partition: TopicPartition,
        /// The cause.
        source: io::Error,
    },
    /// The manager is closed.
    #[error("the log manager is closed")]
    Closed,
}

/// Reasons why a partition cannot be moved to another directory.
#[derive(Debug, thiserror::Error)]
pub enum MoveError {
    /// The partition is being opened, created or deleted.
    #[error("{0} is still being loaded")]
    Loading(TopicPartition),
    /// The partition is not in service here, or its move was cancelled.
    #[error("{0} is not in service on this node")]
    Absent(TopicPartition),
    /// The directory is unknown, offline or does not answer.
    #[error("log directory {0} is not online on this node")]
    DirectoryNotOnline(Uuid),
    /// A folder cannot be made or renamed.
    #[error("cannot move {partition}: {source}")]
    Io {
        /// The partition.
        partition: TopicPartition,
        /// The cause.
        source: io::Error,
    },
    /// The copy cannot be written.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// Reasons why a partition cannot be deleted.
#[derive(Debug, thiserror::Error)]
pub enum DeleteError {
    /// The partition is not on this node.
    #[error("{0} is not on this node")]
    Absent(TopicPartition),
    /// The partition is being opened, created or deleted.
    #[error("{0} is still being loaded")]
    Loading(TopicPartition),
    /// The partition's folder cannot be renamed. Unless the cause was a shortage or a disk that does not answer, the
    /// directory goes offline.
    #[error("cannot rename the folder of {partition}: {source}")]
    Io {
        /// The partition.
        partition: TopicPartition,
        /// The cause.
        source: io::Error,
    },
}
