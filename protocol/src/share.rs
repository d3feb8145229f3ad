//! What clients and brokers agree on about share groups (KIP-932), beside the messages.

/// The session epoch that opens a share session.
pub const OPENING_EPOCH: i32 = 0;
/// The session epoch that closes a share session.
pub const CLOSING_EPOCH: i32 = -1;
/// The `share_acquire_mode` in which `max_records` is never exceeded (KIP-1206).
pub const RECORD_LIMIT_MODE: i8 = 1;

/// A member's verdict on a record that it holds.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(i8)]
pub enum AcknowledgeType {
    /// The member found no record at the offset.
    Gap = 0,
    /// The record is done.
    Accept = 1,
    /// The record is to be delivered again.
    Release = 2,
    /// The record is given up.
    Reject = 3,
    /// The member needs more time (KIP-1222).
    Renew = 4,
}

impl AcknowledgeType {
    /// The type with this number.
    pub fn from_code(code: i8) -> Option<Self> {
        [Self::Gap, Self::Accept, Self::Release, Self::Reject, Self::Renew].get(usize::try_from(code).ok()?).copied()
    }
}

/// The headers that a broker adds to a dead letter (KIP-1191). All values are text.
pub mod dead_letter {
    /// The start of all their names.
    pub const PREFIX: &str = "__dlq.errors.";
    /// The record's topic.
    pub const TOPIC: &str = "__dlq.errors.topic";
    /// Its partition.
    pub const PARTITION: &str = "__dlq.errors.partition";
    /// Its offset.
    pub const OFFSET: &str = "__dlq.errors.offset";
    /// The group that gave it up.
    pub const GROUP: &str = "__dlq.errors.group";
    /// The number of its deliveries.
    pub const DELIVERY_COUNT: &str = "__dlq.errors.delivery.count";
    /// The cause.
    pub const MESSAGE: &str = "__dlq.errors.message";
    /// Weir's own: the reason why the dead letter lacks the record's key, value and headers.
    pub const OMITTED: &str = "__dlq.errors.omitted";
    /// Weir's own, in a dead letter without key and value: the record's timestamp. It tells the record from another at the same
    /// offset, as in a topic that was created again.
    pub const TIMESTAMP: &str = "__dlq.errors.timestamp";
}
