//! The two starts of the partitions that this broker leads: it hides records, and releases those whose deletion is final.

use std::collections::BTreeSet;
use std::sync::Arc;

use weir_config::in_metadata::visible_log_config;
use weir_controller::decide::{NewStart, Stamp, UndoRequest};
use weir_controller::image::{MetadataImage, UndoImage};
use weir_controller::record::VisibleStart;
use weir_private::undo::ChangeId;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId};
use weir_storage::log::Log;

use crate::broker::Broker;
use crate::durability::tiering::{WholeLog, on_disk};
use crate::partition::{Partition, PartitionError, PartitionKey};

/// The request to hide the records of a partition below `before`, which are committed. Its offsets may be none.
pub(crate) fn new_start(partition: &Partition, before: Offset) -> Result<NewStart, PartitionError> {
    partition.refuse_if_cut_off()?;
    let (log, leader_epoch) = partition.log_as_leader(LeaderEpoch::NONE)?;
    if before > log.high_watermark() {
        // It was checked under an earlier leadership.
        return Err(ErrorCode::NotLeaderOrFollower.into());
    }
    Ok(NewStart { partition: partition.index(), leader_epoch, offsets: partition.visible_start(&log)..before })
}

/// Has the controller raise the starts that clients see.
pub(crate) async fn hide(
    broker: &Broker,
    stamp: Stamp,
    (topic_id, part_of): (TopicId, Option<ChangeId>),
    starts: Vec<NewStart>,
) -> Result<(), ErrorCode> {
    let request = UndoRequest::Hide { stamp, topic_id, part_of, starts };
    let answer = broker.administration.submit(request).await.map_err(|_| ErrorCode::RequestTimedOut)?;
    answer.map_err(|error| error.code)
}

/// Hides the records that have expired only by a change that can still be undone.
pub(super) async fn hide_expired(broker: &Broker, image: &MetadataImage) {
    if image.undo().changes().next().is_none() {
        return;
    }
    let now_ms = broker.administration.clock.visible_ms();
    for topic in image.topics() {
        let Some(cause) = image.shortening(topic.id) else { continue };
        let Some(state) = broker.partitions.topic_state(topic.id) else { continue };
        let config = Arc::new(visible_log_config(broker.id(), broker.settings(), image, &topic.name));
        if *config == state.config.load().log && image.undo().skipped_ms(now_ms) == 0 {
            continue;
        }
        let mut starts = Vec::new();
        let partitions = topic.partitions().filter(|(_, it)| it.leader == broker.id());
        for partition in Vec::from_iter(partitions.filter_map(|(index, _)| broker.partitions.get(topic.id, index))) {
            let end =
                WholeLog::expired_end(partition.clone(), broker.durability.tiering(), config.clone(), now_ms).await;
            let Some(end) = end else { continue };
            let start = on_disk(move || new_start(&partition, end).ok()).await.flatten();
            starts.extend(start.filter(|start| !start.offsets.is_empty()));
        }
        if !starts.is_empty() {
            let stamp = Stamp { by: cause.by.clone(), at_ms: now_ms, until_ms: cause.until_ms };
            let _ = hide(broker, stamp, (topic.id, Some(cause.id)), starts).await;
        }
    }
}

/// The partitions whose replicas on this broker may still store hidden records. A visible start stays for its topic's life, and
/// most have no such records. The default has yet to look at all of them.
#[derive(Default)]
pub(super) struct Unreleased {
    seen: UndoImage,
    partitions: BTreeSet<PartitionKey>,
}

impl Unreleased {
    /// Raises the stored starts past the hidden records that no change can bring back, and reports the records that a change
    /// could bring back and a replica has removed. The followers learn the starts from their leader.
    pub(super) async fn release(&mut self, broker: &Broker, image: &MetadataImage) {
        self.partitions.extend(self.seen.starts_changed_in(image.undo()));
        self.seen = image.undo().clone();
        let mut given_up = Vec::new();
        for key @ (topic_id, index) in std::mem::take(&mut self.partitions) {
            let Some(visible) = image.undo().visible_start(topic_id, index) else { continue };
            let Some(partition) = broker.partitions.get(topic_id, index) else { continue };
            let Some(log) = partition.opened_log().map(|log| Arc::clone(&log)) else {
                self.partitions.insert(key);
                continue;
            };
            let first_kept = image.undo().first_kept(topic_id, index).map(|(first, _)| first);
            let stored = partition.log_start(log.log_start_offset());
            // The bucket still has the records that have left the disk of a replica.
            let is_on_disks = image.bucket().pointer(topic_id, index).is_none() && !partition.is_tiered();
            let is_given_up = is_on_disks && first_kept.is_some_and(|first| first < stored);
            given_up.extend(is_given_up.then_some((topic_id, index, stored)));
            if is_given_up || stored < visible.offset {
                self.partitions.insert(key);
                release_one(broker, &partition, &log, visible, first_kept).await;
            }
        }
        if !given_up.is_empty() {
            let _ = broker.administration.submit(UndoRequest::GivenUp(given_up)).await;
        }
    }
}

async fn release_one(
    broker: &Broker,
    partition: &Arc<Partition>,
    log: &Log,
    visible: VisibleStart,
    first_kept: Option<Offset>,
) {
    // Uploads make room in a tiered log. If they are stuck, only its deletion does.
    let is_stuck = partition.is_tiered()
        && log.context().is_tight()
        && partition.pointer().is_none_or(|pointer| pointer.end.offset < log.hidden_end());
    // The log may hide more than `visible`, and that is not final.
    let kept = first_kept.filter(|_| !is_stuck).map_or(visible.offset, |first| first.min(visible.offset));
    follow_lost_end(broker, partition, log, visible).await;
    let before = kept.min(log.hidden_end()).min(log.high_watermark());
    if before > partition.log_start(log.log_start_offset()) && partition.check_leadership(LeaderEpoch::NONE).is_ok() {
        let _ = remove_records(broker, partition, before).await;
    }
}

/// Deletes the records below `before` for good, in a partition that this broker leads. If the log is in the bucket too, the
/// controller commits its start first.
pub(crate) async fn remove_records(
    broker: &Broker,
    partition: &Arc<Partition>,
    before: Offset,
) -> Result<(), PartitionError> {
    if partition.is_tiered() || partition.pointer().is_some() {
        let tiering = broker.durability.tiering().ok_or(ErrorCode::KafkaStorageError)?;
        tiering.commit_start(partition, before).await?;
    }
    let own = partition.clone();
    on_disk(move || own.delete_records(before)).await.ok_or(ErrorCode::KafkaStorageError)??;
    broker.queues.on_trim(partition, before);
    Ok(())
}

/// Lowers the visible start of a log that has lost its end and continued below that start, as after an unclean election. Only
/// the leader epochs tell the new records from the hidden ones, and a tiered log forgets its oldest epochs.
async fn follow_lost_end(broker: &Broker, partition: &Partition, log: &Log, visible: VisibleStart) {
    let offset = log.hidden_end();
    if (Offset(1)..visible.offset.min(log.high_watermark())).contains(&offset)
        && partition.check_leadership(LeaderEpoch::NONE).is_ok()
        && let Some(epoch) = log.latest_epoch().filter(|epoch| *epoch > visible.epoch)
    {
        let (topic_id, partition) = partition.key();
        let _ = broker.administration.submit(UndoRequest::Continued { topic_id, partition, epoch, offset }).await;
    }
}
