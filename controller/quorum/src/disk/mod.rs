//! The files of the quorum in `__cluster_metadata-0`: the log, the vote and the snapshots.
//!
//! | file | owns |
//! |---|---|
//! | `metadata_log`, `tail_check` | the Raft log as a storage log; a torn, damaged or newer end at a start |
//! | `quorum_state`, `identity` | the vote; the id with which this node is a member of the quorum |
//! | `snapshot_file`, `snapshot_receiver` | snapshots; those that arrive in parts |
//! | `entry_batch`, `membership_codec` | the bytes of entries, snapshots and memberships |
//! | `file_stream` | sequential access to a file that may be encrypted |
//! | `readable` | the check for records that only a newer build can read |
//! | `space` | the wait for free space |

pub(super) mod entry_batch;
mod file_stream;
pub(super) mod identity;
mod membership_codec;
pub(super) mod metadata_log;
pub(super) mod quorum_state;
pub(super) mod readable;
pub(super) mod snapshot_file;
pub(super) mod snapshot_receiver;
pub(super) mod space;
mod tail_check;
