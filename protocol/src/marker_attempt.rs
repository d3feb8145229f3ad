//! Numbers each attempt to send a transaction's marker, so that a log can refuse a late one.
//!
//! ```text
//! uuid topic id   int32 leader epoch   int64 broker epoch   uint64 count
//! ```

use bytes::{Buf, BufMut};

use crate::ids::{BrokerEpoch, LeaderEpoch, TopicId};

const ATTEMPT_BYTES: usize = 36;

/// One sending of a marker to one partition.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct MarkerAttempt {
    /// The only topic in which it counts: the epochs of one that is created again begin anew.
    pub topic_id: TopicId,
    /// The only leader epoch in which it counts: the numbers that other leaders have seen are not in the log.
    pub leader_epoch: LeaderEpoch,
    /// Higher than that of each earlier attempt in the same epoch of the coordinator.
    pub number: AttemptNumber,
}

/// The place of an attempt among all that one broker has made.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct AttemptNumber {
    /// The broker's epoch, since a coordinator's epoch can outlast its process.
    pub broker_epoch: BrokerEpoch,
    /// Rises within the process.
    pub count: u64,
}

impl AttemptNumber {
    /// Before the first.
    pub const NONE: Self = Self { broker_epoch: BrokerEpoch::NONE, count: 0 };
}

impl MarkerAttempt {
    /// Appends it to a field of `MARKER_ATTEMPT_TAG`.
    pub fn write(&self, field: &mut Vec<u8>) {
        field.put_u128(self.topic_id.as_u128());
        field.put_i32(self.leader_epoch.get());
        field.put_i64(self.number.broker_epoch.get());
        field.put_u64(self.number.count);
    }

    /// The attempt in this place of such a field; `None` if the field is too short.
    pub fn read(field: &[u8], place: usize) -> Option<Self> {
        let mut bytes = field.as_chunks::<ATTEMPT_BYTES>().0.get(place)?.as_slice();
        Some(Self {
            topic_id: TopicId::from_u128(bytes.get_u128()),
            leader_epoch: LeaderEpoch(bytes.get_i32()),
            number: AttemptNumber { broker_epoch: BrokerEpoch(bytes.get_i64()), count: bytes.get_u64() },
        })
    }
}
