//! File systems that ignore the case of names, as that of macOS does by default.
//!
//! There the topics `a` and `A` would have one folder, and the creation of the second would set the first one's records
//! aside as a leftover. So the second gets no log on this node. That holds for all directories, since a log can move.

use std::collections::HashMap;
use std::path::Path;

use weir_protocol::ids::TopicPartition;

use super::error::CreateError;
use super::load::CLUSTER_METADATA_TOPIC;
use super::state::Slot;
use crate::identity::LOCK_FILE;

/// Whether the file system of this locked log directory ignores case.
pub(super) fn is_ignored_in(dir: &Path) -> bool {
    dir.join(LOCK_FILE.to_ascii_uppercase()).exists()
}

/// Fails if the folder of a new partition differs only in case from that of one of `logs`, or of the metadata log.
pub(super) fn check(new: &TopicPartition, logs: &HashMap<TopicPartition, Slot>) -> Result<(), CreateError> {
    let topics = logs.keys().filter(|other| other.partition == new.partition).map(|other| &*other.topic);
    match topics.chain([CLUSTER_METADATA_TOPIC]).find(|topic| topic.eq_ignore_ascii_case(&new.topic)) {
        Some(topic) => Err(CreateError::OtherCase { partition: new.clone(), existing: topic.to_owned() }),
        None => Ok(()),
    }
}
