//! The pure core of a coordinator, as its runtime needs it (Kafka's `CoordinatorShard` and `CoordinatorRecordSerde`).

mod effects;

use std::error::Error;

use bytes::Bytes;
use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{Offset, ProducerId};
use weir_protocol::messages::StrBytes;

use crate::InternalTopic;
use crate::clock::Now;
pub use effects::Effects;
pub(crate) use effects::RECORD_OVERHEAD_BYTES;

/// The state machine of one partition of an internal topic.
///
/// An operation is a method of the shard that the runtime calls with the time and an empty [`Effects`]. It may change
/// the state that is lost with the shard, such as timers and parked requests. The state in the log changes only by
/// [`CoordinatorShard::replay`] and [`CoordinatorShard::replay_end_transaction`]. There is no clock, lock, random
/// number or I/O in a shard.
pub trait CoordinatorShard: Sized + Send + 'static {
    /// The topic that holds the records.
    const TOPIC: &'static InternalTopic;

    /// A record of the topic.
    type Record: LogRecord;

    /// The answer to a parked request.
    type Answer: ParkedAnswer;

    /// Applies one record of the log; `producer` is set for records of a transactional batch. Replay validates nothing
    /// and cannot fail: operations validate before they emit.
    fn replay(&mut self, offset: Offset, producer: Option<ProducerId>, record: Self::Record);

    /// Applies the end of a producer's transaction.
    fn replay_end_transaction(&mut self, _producer: ProducerId, _committed: bool) {}

    /// Starts the shard: its log has been replayed, and requests follow.
    fn on_loaded(&mut self, now: Now, effects: &mut Effects<Self>);

    /// Follows [`Self::on_loaded`]. Finds the keys that requests look for in another partition, because the topic has
    /// grown since they were stored. Returns their number.
    fn on_misplaced(&mut self, _now: Now, _is_misplaced: &dyn Fn(&str) -> bool) -> usize {
        0
    }

    /// Removes the state that belongs to deleted topics.
    fn on_topics_deleted(&mut self, _topics: &[DeletedTopic], _effects: &mut Effects<Self>) {}

    /// Returns the state outside the log to what it was without `records`, which the log has refused; it may have
    /// accepted earlier records of the same operation. Clients get `code`. Emits refusals of parked requests, and no
    /// records.
    fn on_refused(&mut self, now: Now, code: ErrorCode, records: Vec<Self::Record>, effects: &mut Effects<Self>);

    /// Ends the shard: answers every parked request with `code`.
    fn on_unloaded(&mut self, now: Now, code: ErrorCode, effects: &mut Effects<Self>);

    /// The time of the next call of [`CoordinatorShard::on_timeout`]: at or before the first deadline, on the monotonic
    /// clock.
    fn next_deadline_ms(&self) -> Option<i64>;

    /// Handles what is due. It may stop after records that the rest depends on: it is called again after their replay.
    fn on_timeout(&mut self, now: Now, effects: &mut Effects<Self>);

    /// Number of keys (groups, transactional ids) that the shard has state for; told once it is loaded.
    fn key_count(&self) -> usize;
}

/// A record of an internal topic. Its key starts with its type.
pub trait LogRecord: Sized + Send + 'static {
    /// The reason why a record cannot be read.
    type Error: Error;

    /// The key's bytes; `None` for an unknown type, which is never written.
    fn encode_key(&self) -> Option<Bytes>;

    /// The value's bytes; `None` for a tombstone.
    fn encode_value(&self) -> Option<Bytes>;

    /// An upper bound of the size of key and value, close to the real size.
    fn size_bound_bytes(&self) -> usize;

    /// Reads a record's key and value. A type that this broker does not know is no error.
    fn decode(key: Option<Bytes>, value: Option<Bytes>) -> Result<Self, Self::Error>;

    /// The key's type, if this broker does not know it. Replay skips such a record, and the log keeps it.
    fn unknown_type(&self) -> Option<i16>;
}

/// The answer to a parked request.
pub trait ParkedAnswer: Send + 'static {
    /// The ticket of the request.
    fn ticket(&self) -> Ticket;

    /// The refusal that the client gets in place of this answer.
    fn refused(self, code: ErrorCode) -> Self;
}

/// The id of one parked request. The runtime issues it, and the shard returns it with the answer.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Ticket(pub u64);

/// A deleted topic.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DeletedTopic {
    /// The topic's name, which a new topic may have by now.
    pub name: StrBytes,
    /// Its id.
    pub id: Uuid,
}
