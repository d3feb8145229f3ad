//! The operator's next step for each finding of `weir log verify`. `docs/guides/recover.md` has the steps in full.

use std::io::ErrorKind;

use weir_storage::encryption::UnknownKey;
use weir_storage::inspect::Problem;

/// The remedy for a file that this user may not read.
pub(super) const AS_OWNER: &str = "run this command as the user that the broker runs as";

/// The remedy for a damaged object.
pub(super) const REPLACE_OBJECT: &str = "restore the object from an earlier version or a copy of the bucket; `weir \
    health` shows whether a topic needs it. A downloaded copy must keep its name and folders: CLUSTER_ID/data/NAME";

/// The remedy for an object that a later release has written.
pub(super) const UPGRADE: &str = "check it with the release that the cluster runs";

const REPLACE_METADATA: &str = "if there are other controllers, stop this node and move __cluster_metadata-0 out of the \
    log directory: the node gets the metadata from them. If there are none, keep the folder and restore a backup";

const REPLACE_REPLICA: &str = "if another replica is intact, Weir's next scrub fetches the batch again; or move the \
    partition off this broker and back (`weir partition move`). If none is, keep a copy of the folder, and restore a \
    backup or remove the damaged batches (docs/guides/recover.md). After a power failure, start the broker first: it \
    drops damage beyond what was flushed";

/// The next step for a problem in a topic's partition, or in the metadata log.
pub(super) fn remedy(problem: &Problem, is_metadata_log: bool) -> &'static str {
    match problem {
        Problem::Io(error) if error.kind() == ErrorKind::PermissionDenied => AS_OWNER,
        Problem::Io(error) if UnknownKey::is_cause_of(error) => {
            "an encrypted file is read only below the meta.properties of the log directory that wrote it"
        }
        Problem::Io(_) => "check the file, and the kernel's log for errors of the disk; replace a disk that fails",
        Problem::InvalidMetadataSnapshot(_) => REPLACE_METADATA,
        Problem::UnreadableBatches { .. } | Problem::InvalidBatch(_) if is_metadata_log => REPLACE_METADATA,
        Problem::UnreadableBatches { .. } | Problem::InvalidBatch(_) => REPLACE_REPLICA,
        Problem::EndsEarly { .. } => {
            "a follower copies the missing records from its leader; an only replica has lost them, unless a backup has them"
        }
        Problem::WrongIndex(_) => {
            "stop the broker, and delete this segment's .index, .timeindex and .txnindex together: a start rebuilds them"
        }
        Problem::InvalidProducerSnapshot(_) => {
            "start the broker: it drops the snapshot, and finds the producers in the log again"
        }
        Problem::InvalidCheckpoint(_) => {
            "start the broker: Weir checks the logs without this file, and writes it again"
        }
        Problem::TornTail { .. } => "a crash interrupted a write that was not flushed; the next start truncates it",
        Problem::Unflushed(_) => "a crash left this; the next start repairs it",
        Problem::Preallocated { .. } => "no action is needed",
        Problem::MissingIndex => "the next start rebuilds it",
        Problem::MissingSegment => "a start removes it; if a .log was deleted by hand, its records are lost here",
        Problem::Gaps { .. } => {
            "compaction leaves gaps; in a topic that was never compacted, these records are lost here"
        }
        Problem::EpochGoesBack { .. } => "no CRC covers the epoch; compare this batch with that of another replica",
        Problem::LegacyFormat { .. } => "Apache Kafka's kafka-dump-log.sh reads them",
    }
}
