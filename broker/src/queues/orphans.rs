//! Opens the queues that have work although no member may ever fetch there again: an earlier leader has left dead letters
//! unwritten, or the log has lost records that the stored state still counts as waiting. It also begins a queue in added
//! partitions, whose records nothing would count until a member joins.

use std::sync::Arc;
use std::time::Duration;

use weir_controller::image::MetadataImage;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};

use super::{QueueParts, Queues};
use crate::cluster::retention_holds;
use crate::cluster::share_progress::{Starts, ask_coordinators};
use crate::durability::tiering::WholeLog;
use crate::partition::{Partition, PartitionTable};
use crate::peers::other_metadata_than;

/// Time between two rounds of questions to the coordinators, unless a partition is trimmed.
const INTERVAL: Duration = Duration::from_secs(5);

/// Looks for such queues again and again, while any share group is set up as a queue.
pub async fn adopt(queues: Arc<Queues>, partitions: Arc<PartitionTable>) {
    let Some(parts) = queues.parts.get() else { return };
    loop {
        let _ = tokio::time::timeout(INTERVAL, queues.trimmed.notified()).await;
        let image = parts.node.image();
        let asked: Vec<_> = retention_holds::queues(&image).collect();
        if asked.is_empty() {
            other_metadata_than(&parts.node.controller, &image).await;
        }
        for (group, told) in ask_coordinators(parts.node.id, &image, &parts.groups, &parts.peers, &asked).await {
            if lacks_partitions(&image, &told.starts) {
                // It fails where another broker coordinates.
                drop(parts.groups.begin_added_partitions(&group));
            }
            for (key, start) in told.starts {
                // The state in a link's copy follows that at the source.
                let Some(partition) = partitions.get(key.0, key.1).filter(|it| !it.is_copy()) else { continue };
                if told.dying.contains(&key) || has_lost(parts, &partition, start) {
                    // It fails where another broker leads.
                    let _ = queues.open(&group, partition);
                }
            }
        }
    }
}

/// Whether a topic has grown since the group got its states.
fn lacks_partitions(image: &MetadataImage, starts: &Starts) -> bool {
    let mut successors = starts.keys().map(|(topic, index)| (*topic, PartitionIndex(index.get() + 1)));
    successors.any(|next| !starts.contains_key(&next) && image.partition(next.0, next.1).is_some())
}

/// Whether this broker leads the partition, and its log no longer has the first unfinished record.
fn has_lost(parts: &QueueParts, partition: &Arc<Partition>, start: Offset) -> bool {
    start != Offset::NONE
        && partition.check_leadership(LeaderEpoch::NONE).is_ok()
        && WholeLog::new(partition, parts.tiering.as_ref()).offsets().is_ok_and(|log| start < log.start)
}
