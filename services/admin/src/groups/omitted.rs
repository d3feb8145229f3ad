//! Finds the partitions that a group's lag leaves out, which make it a lower bound. Pure.
//!
//! A broker does not know where a consumer without a committed offset began, so it cannot count that lag.

use weir_private::groups::{Group, PartitionProgress, TopicLag};

/// Whether the lag in a topic leaves out a partition that was written to, or may have been.
pub fn in_topic(lag: &TopicLag) -> bool {
    lag.unanswered.is_some()
        || lag.beyond_end.is_some()
        || lag.progress.iter().any(is_uncommitted)
        || lag.partitions.iter().any(|it| it.end.is_none() && it.offset > 0)
}

/// The same for any topic of a group, including the hidden ones.
pub fn in_group(group: &Group) -> bool {
    group.has_hidden_topics || group.topics.iter().any(in_topic)
}

/// The number of partitions that were written to, and in which the group has no offset.
pub fn uncommitted(group: &Group) -> usize {
    group.topics.iter().flat_map(|lag| &lag.progress).filter(|it| is_uncommitted(it)).count()
}

fn is_uncommitted(progress: &PartitionProgress) -> bool {
    progress.offset.is_none() && progress.end > Some(0)
}
