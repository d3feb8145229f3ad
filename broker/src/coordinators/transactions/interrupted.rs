//! The transactions that have been open in a partition since before its topic was deleted and brought back.
//!
//! Their coordinators have noted their outcomes in the metadata (`controller/decide/undo/transactions.rs`). `hanging` appends the
//! markers. Until then the partition accepts no batch and no marker of such a producer: they belong to a later transaction.

use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_controller::record::Loss;
use weir_coordinator::{Marker, Producer};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::ProducerId;
use weir_storage::log::{Admission, ProducerSnapshotView};

use super::append_admitted_marker;
use crate::partition::{Partition, PartitionError};

/// A transaction that gets no marker from its coordinator.
enum Interrupted {
    /// It has ended in its other partitions.
    Ended { committed: bool },
    /// It knows the topic by a former name, so its outcome will be noted.
    Undecided,
}

fn find(image: &MetadataImage, partition: &Partition, id: ProducerId) -> Result<Option<Interrupted>, PartitionError> {
    for change in image.undo().of_topic(partition.topic().id) {
        let Loss::Returned { name, epochs, .. } = &change.loss else { continue };
        let interrupted = match image.undo().outcome(id, change.id) {
            Some(committed) => Interrupted::Ended { committed },
            None if **name != *partition.topic().name => Interrupted::Undecided,
            None => continue,
        };
        let log = partition.log()?;
        let Some(open) = log.open_transaction(id)? else { break };
        let began_in = log.epoch_for_offset(open.current_transaction_first_offset.max(log.log_start_offset()))?;
        if began_in.zip(epochs.get(&partition.index())).is_some_and(|(began_in, last)| began_in <= *last) {
            return Ok(Some(interrupted));
        }
    }
    Ok(None)
}

/// Fails while the producer's transaction lacks the marker that it has missed. Clients and coordinators retry after this error.
pub(crate) fn refuse_if_marker_is_missed(
    image: &MetadataImage,
    partition: &Partition,
    id: ProducerId,
) -> Result<(), PartitionError> {
    match find(image, partition, id)? {
        Some(Interrupted::Ended { .. }) => {
            let message = "The producer's transaction from before the deletion of this topic is being ended.";
            Err(PartitionError::new(ErrorCode::NotEnoughReplicas, message))
        }
        Some(Interrupted::Undecided) | None => Ok(()),
    }
}

/// Appends the marker that an open transaction has missed, if its outcome is noted. Returns whether a deletion may have
/// interrupted the transaction. If the append fails, the next search finds the transaction again.
pub(super) fn end(image: &MetadataImage, partition: &Arc<Partition>, open: &ProducerSnapshotView) -> bool {
    let interrupted = find(image, partition, open.producer_id);
    if let Ok(Some(Interrupted::Ended { committed })) = interrupted {
        // The epoch stays, because the producer may still use it.
        let producer = Producer { id: open.producer_id, epoch: open.producer_epoch };
        let coordinator_epoch = open.coordinator_epoch.max(0);
        let marker = Marker { producer, committed, coordinator_epoch, raises_epoch: false, attempt: None };
        let _ = append_admitted_marker(partition.clone(), marker, &Admission::AfterSequence(open.last_sequence));
    }
    !matches!(interrupted, Ok(None))
}
