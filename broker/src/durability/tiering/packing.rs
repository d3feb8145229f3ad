//! Packs the records of many partitions into objects. Reads disks, so it runs on a thread that may wait.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use weir_bucket::Pieces;
use weir_bucket::layout::{Aborted, DataObject, Part};
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::log::{Log, ReadError, producers_after};
use weir_storage::producer_state::decode_snapshot;

use super::decide::Draft;
use super::recent_uploads::NewParts;
use crate::partition::Partition;

/// The size at which an object is closed. One batch may exceed it.
pub const OBJECT_BYTES: u32 = 32 << 20;

/// A partition's share of a round.
pub(super) struct Target {
    pub(super) partition: Arc<Partition>,
    pub(super) leader_epoch: LeaderEpoch,
    /// The offset at which the round ends.
    pub(super) upper: Offset,
}

/// A partition whose upload is under way.
pub(super) struct Packed {
    pub(super) target: Target,
    pub(super) draft: Draft,
    pub(super) parts: NewParts,
}

/// The partitions of one commit.
#[derive(Default)]
pub(super) struct Packing {
    /// The partitions that have more to upload, in the order of their turns.
    pub(super) unfinished: VecDeque<Packed>,
    pub(super) finished: Vec<Packed>,
    /// The sweep number of all objects of the commit.
    pub(super) sweep: u32,
    /// The first partition whose disk could not be read, with the reason.
    pub(super) failure: Option<String>,
}

/// A new id. The store sees no name twice, so it needs no conditional write.
pub fn new_object_id(sweep: u32) -> ObjectId {
    let (high, low) = uuid::Uuid::new_v4().as_u64_pair();
    ObjectId { sweep, random: high ^ low }
}

impl Packing {
    /// Fills an object of about `max_bytes`. Each partition takes as much as fits, and then goes to the end of the queue.
    pub(super) fn fill(&mut self, buffer: &mut BytesMut, max_bytes: u32) -> DataObject {
        let mut object = DataObject::new(new_object_id(self.sweep));
        while let Some(mut packed) = self.unfinished.pop_front() {
            let room = max_bytes.saturating_sub(object.size());
            match packed.add_part(&mut object, buffer, room) {
                Ok(true) => {
                    self.unfinished.push_back(packed);
                    break;
                }
                Ok(false) => self.finished.push(packed),
                Err(reason) => {
                    let name = packed.target.partition.topic_partition();
                    self.failure.get_or_insert_with(|| format!("{name} cannot be uploaded: {reason}"));
                    self.finished.push(packed);
                }
            }
            if object.size() >= max_bytes {
                break;
            }
        }
        object
    }
}

impl Packed {
    /// Returns whether the partition has more to upload.
    fn add_part(&mut self, object: &mut DataObject, buffer: &mut BytesMut, room: u32) -> Result<bool, String> {
        let Target { partition, leader_epoch, upper } = &self.target;
        // The controller would refuse the upload of a leadership that has ended.
        let Ok((log, _)) = partition.log_as_leader(*leader_epoch) else { return Ok(false) };
        let from = self.draft.end();
        let export = match log.export_into(buffer, from, *upper, room) {
            Ok(Some(export)) => export,
            // The records have expired meanwhile. The next round begins after them.
            Ok(None) | Err(ReadError::OffsetOutOfRange { .. }) => return Ok(false),
            Err(error) => return Err(error.to_string()),
        };
        let producers = producers(&log, &self.draft.manifest.producers, &export.batches)?;
        let aborted = export.aborted.iter().map(|it| Aborted {
            producer_id: it.producer_id,
            first_offset: it.first_offset,
            last_offset: it.last_offset,
        });
        let part =
            Part::new(from, export.batches, aborted.collect(), export.arrived_ms).map_err(|error| error.to_string())?;
        debug_assert!(part.end <= *upper, "an upload passes the last stable offset");
        self.draft.note(&part);
        self.parts.push((object.id(), part.end));
        self.draft.manifest.producers = producers;
        object.append(&mut self.draft.manifest, part);
        Ok(export.end < *upper)
    }
}

/// The snapshot of the producers after `batches`, given the one `before` them. The log tells which have expired.
fn producers(log: &Log, before: &[u8], batches: &[u8]) -> Result<Bytes, String> {
    let before = if before.is_empty() { Vec::new() } else { decode_snapshot(before).map_err(|it| it.to_string())? };
    producers_after(before, batches, log.config().first_own_epoch, |id| log.knows_producer(id))
        .map_err(|error| error.to_string())
}

/// Lays manifests into objects, one after the other. Returns the objects, and the place of each manifest.
pub fn pack_manifests(
    sweep: u32,
    manifests: impl Iterator<Item = Bytes>,
) -> (Vec<(ObjectId, Vec<Bytes>)>, Vec<Extent>) {
    let (mut objects, mut places) = (Vec::<(ObjectId, Pieces)>::new(), Vec::<Extent>::new());
    for manifest in manifests {
        let next = places.last().map(|last| (last.object, last.position + last.length));
        let (object, position) = next.filter(|(_, position)| *position < OBJECT_BYTES).unwrap_or_else(|| {
            let object = new_object_id(sweep);
            objects.push((object, Pieces::default()));
            (object, 0)
        });
        places.push(Extent { object, position, length: manifest.len() as u32 });
        objects.last_mut().expect("the object of this place").1.push(manifest);
    }
    (objects.into_iter().map(|(object, pieces)| (object, pieces.finish())).collect(), places)
}
