//! The order of the batches that a stand-in forwards from one client connection to one partition.
//!
//! A channel to a leader keeps the order, and fails all later requests with the first. This core covers the step from one
//! channel to the next. A leader accepts any first sequence of a producer, so a batch that overtook a failed one would make
//! it reject that one for ever.

/// Time for which a failed batch is awaited. Its producer may have given up, or sent it to another broker.
const GRACE_MS: i64 = 5_000;
/// The most producers whose failed batch is awaited. The oldest makes room.
const MAX_AWAITED: usize = 128;

/// The place of a batch among those of an idempotent producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sequence {
    /// The producer's id and epoch.
    pub producer: (i64, i16),
    /// The sequence of the first record.
    pub first: i32,
}

impl Sequence {
    /// Sequences wrap from `i32::MAX` to 0.
    fn follows(self, other: Self) -> bool {
        self.producer == other.producer && (1..1 << 30).contains(&(self.first.wrapping_sub(other.first) & i32::MAX))
    }
}

/// The state of one partition on one client connection.
#[derive(Clone, Debug, Default)]
pub struct Order {
    channel: u64,
    in_flight: usize,
    /// The first failed batch of each producer, with the time of the failure.
    awaited: Vec<(Sequence, i64)>,
}

impl Order {
    /// Whether a batch may be sent over `channel`. If so, [`Self::on_answer`] must follow. If not, the client is told to retry.
    pub fn admit(&mut self, now_ms: i64, channel: u64, batch: Option<Sequence>) -> bool {
        self.awaited.retain(|(_, failed_ms)| now_ms - failed_ms < GRACE_MS);
        if (self.in_flight > 0 && channel != self.channel) || batch.is_some_and(|batch| self.is_early(batch)) {
            self.expect_again(now_ms, batch);
            return false;
        }
        self.awaited.retain(|(awaited, _)| batch.is_none_or(|batch| batch.producer != awaited.producer));
        debug_assert!(self.in_flight == 0 || self.channel == channel, "the batches in flight share one channel");
        self.channel = channel;
        self.in_flight += 1;
        true
    }

    /// Precedes [`Self::admit`]. If `batch` continues the local log, the failed batches before it have reached the leader
    /// by another route. `last_stored` gives the last sequence of its producer there, and is called only after a failure.
    pub fn forget_stored(&mut self, batch: Sequence, last_stored: impl FnOnce() -> Option<i32>) {
        if self.is_early(batch) && last_stored().is_some_and(|last| (last.wrapping_add(1) & i32::MAX) == batch.first) {
            self.awaited.retain(|(awaited, _)| awaited.producer != batch.producer);
        }
    }

    /// Notes the answer to an admitted batch, and whether it makes the client send the batch again.
    pub fn on_answer(&mut self, now_ms: i64, batch: Option<Sequence>, is_retried: bool) {
        self.in_flight -= 1;
        if is_retried {
            self.expect_again(now_ms, batch);
        }
    }

    /// Whether it can be forgotten.
    pub fn is_idle(&self) -> bool {
        self.in_flight == 0 && self.awaited.is_empty()
    }

    fn is_early(&self, batch: Sequence) -> bool {
        self.awaited.iter().any(|(awaited, _)| batch.follows(*awaited))
    }

    fn expect_again(&mut self, now_ms: i64, batch: Option<Sequence>) {
        let Some(batch) = batch.filter(|batch| !self.is_early(*batch)) else { return };
        self.awaited.retain(|(awaited, _)| awaited.producer != batch.producer);
        if self.awaited.len() == MAX_AWAITED {
            self.awaited.remove(0);
        }
        self.awaited.push((batch, now_ms));
    }
}
