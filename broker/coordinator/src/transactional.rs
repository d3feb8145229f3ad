//! A coordinator's writes for a producer's transaction: records that count once it commits, and its marker.

use bytes::BytesMut;
use weir_protocol::ids::{ProducerEpoch, ProducerId};
use weir_protocol::marker_attempt::MarkerAttempt;
use weir_protocol::records::{BuildError, EndTransactionMarker};
use weir_storage::log::Admission;

/// One incarnation of a producer. A higher epoch fences all lower ones.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Producer {
    /// Its id.
    pub id: ProducerId,
    /// Its epoch.
    pub epoch: ProducerEpoch,
}

impl Producer {
    /// The protocol's value for no producer.
    pub const NONE: Producer = Producer::new(-1, -1);

    /// The producer with the id and the epoch that a request names.
    pub const fn new(id: i64, epoch: i16) -> Self {
        Producer { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
    }
}

/// The end of a transaction, as each of its partitions is told.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Marker {
    /// The producer, with the epoch that the partition knows from then on.
    pub producer: Producer,
    /// Whether the transaction was committed rather than aborted.
    pub committed: bool,
    /// The leader epoch of the transaction's coordinator.
    pub coordinator_epoch: i32,
    /// Whether the epoch is above that of the transaction's batches.
    pub raises_epoch: bool,
    /// Set if it raises no epoch, and a coordinator has sent it from another broker.
    pub attempt: Option<MarkerAttempt>,
}

impl Marker {
    /// The control batch that holds it.
    pub fn to_batch(self, now_ms: i64) -> Result<BytesMut, BuildError> {
        let record = EndTransactionMarker { committed: self.committed, coordinator_epoch: self.coordinator_epoch };
        record.to_batch(self.producer.id.get(), self.producer.epoch.get(), now_ms)
    }

    /// The grounds on which a log appends it.
    pub fn admission(self) -> Admission {
        match self.attempt {
            _ if self.raises_epoch => Admission::RaisingMarker,
            Some(attempt) => Admission::SentMarker(attempt),
            None => Admission::Unchecked,
        }
    }
}

/// The part of an operation that belongs to a transaction.
#[derive(Clone, Debug)]
pub(super) enum Transactional {
    /// All records of the operation.
    Records(Producer, Admission),
    /// A marker, and no records.
    End(Marker),
}
