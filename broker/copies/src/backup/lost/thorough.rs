//! The thorough pass over the logs in the bucket: it reads their objects, and so finds corruption too. It only raises suspicions,
//! which `watch` examines.
//!
//! An object is read whole and once in a round, because the parts of slow partitions are too small for a request each. Of a
//! damaged object each part is read by itself, which tells the offsets that are lost.

use std::sync::atomic::AtomicU64;

use weir_broker::partition::PartitionKey;
use weir_bucket::BucketError;
use weir_controller::record::BucketPointer;
use weir_protocol::ids::Offset;

use super::Losses;
use super::loss::Piece;
use super::objects::Objects;
use super::survey::{Survey, manifest_of};
use super::watch::last_offset;

/// The parts of one step. Each step reads the manifest and the pages above them again.
const PARTS_OF_A_STEP: usize = 64;

/// One round.
pub(crate) struct Thorough<'a> {
    losses: &'a Losses,
    objects: Objects<'a>,
}

impl<'a> Thorough<'a> {
    /// Adds the size of all that it reads to `read_bytes`.
    pub(crate) fn new(losses: &'a Losses, read_bytes: &'a AtomicU64) -> Self {
        Self { losses, objects: losses.objects().reading_whole().counting(read_bytes) }
    }

    /// Reads the next parts of a log from `from` on, at `rate` bytes per second. Returns the offset after them.
    pub(crate) async fn step(
        &mut self,
        (key, pointer): (PartitionKey, BucketPointer),
        from: Offset,
        rate: u64,
    ) -> Result<Offset, BucketError> {
        self.objects.set_rate(rate);
        let objects = &self.objects;
        let within = from.max(pointer.start.offset)..pointer.end.offset;
        let survey = Survey { within, max_pieces: PARTS_OF_A_STEP, ..Survey::of(objects, &pointer) };
        let surveyed =
            async { survey.of_parts().probing().run(&pointer, manifest_of(objects, key, &pointer).await?).await };
        let pieces = match surveyed.await {
            // The readers report an object of a newer release.
            Err(BucketError::Newer { .. }) => Vec::new(),
            surveyed => surveyed?.pieces,
        };
        for loss in pieces.iter().filter_map(Piece::loss) {
            self.losses.tiering.findings.suspect(key, last_offset(loss));
        }
        Ok(pieces.last().map_or(pointer.end.offset, Piece::end))
    }
}
