//! The pace of uploads. A round gathers the bytes of one object.
//!
//! Uploads are an interval apart, unless an object is full. A trickle that would not pay for an upload does not wait for one.
//!
//! A producer with few small batches in flight is fast while it is turned away, and sends nothing more while a round holds them.
//! Only a round can tell it from a producer that would fill one. So rounds that end too small are tried more and more rarely.

use super::Direct;

/// The size at which a round closes at once.
pub const OBJECT_BYTES: usize = 8 << 20;
/// The most bytes in the open round and in running uploads.
const MAX_PENDING_BYTES: usize = 16 * OBJECT_BYTES;
/// The least time for which a round is open, so that a burst shares one object.
const LINGER_MS: i64 = 20;
/// Intervals after an upload in which more traffic is expected.
const BUSY_INTERVALS: i64 = 4;
/// Intervals from a round that was too small to the next attempt. They double with each further one, up to the maximum.
const MIN_BACKOFF_INTERVALS: i64 = 4;
const MAX_BACKOFF_INTERVALS: i64 = 64;

/// The rounds of one broker.
#[derive(Clone, Debug)]
pub struct Rounds {
    interval_ms: i64,
    min_bytes: usize,
    open: Option<Gathered>,
    /// The bytes that were turned away within the last interval.
    trickle: Option<Gathered>,
    last_upload_ms: i64,
    /// Until this time only bytes that pay for an upload by themselves open a round.
    backoff_until_ms: i64,
    /// The length of the next backoff.
    backoff_intervals: i64,
    pending_bytes: usize,
}

#[derive(Clone, Copy, Debug)]
struct Gathered {
    since_ms: i64,
    bytes: usize,
}

impl Rounds {
    /// Takes `bucket.relay.interval.ms` and `bucket.relay.min.bytes`.
    pub fn new(interval_ms: i64, min_bytes: usize) -> Self {
        Self {
            interval_ms,
            min_bytes,
            open: None,
            trickle: None,
            last_upload_ms: i64::MIN,
            backoff_until_ms: i64::MIN,
            backoff_intervals: MIN_BACKOFF_INTERVALS,
            pending_bytes: 0,
        }
    }

    /// Adds bytes to the open round, or opens one for them.
    pub fn admit(&mut self, now_ms: i64, bytes: usize) -> Result<(), Direct> {
        if self.pending_bytes + bytes > MAX_PENDING_BYTES {
            return Err(Direct::Late);
        }
        if self.open.is_none() && now_ms < self.backoff_until_ms && bytes < self.min_bytes {
            return Err(Direct::Small);
        }
        let empty = Gathered { since_ms: now_ms, bytes: 0 };
        if self.open.is_none() && now_ms > self.last_upload_ms + BUSY_INTERVALS * self.interval_ms {
            let trickle = self.trickle.take().filter(|it| now_ms < it.since_ms + self.interval_ms).unwrap_or(empty);
            if trickle.bytes + bytes < self.min_bytes {
                self.trickle = Some(Gathered { bytes: trickle.bytes + bytes, ..trickle });
                return Err(Direct::Small);
            }
        }
        self.open.get_or_insert(empty).bytes += bytes;
        self.pending_bytes += bytes;
        Ok(())
    }

    /// The time at which the open round closes.
    pub fn next_deadline(&self) -> Option<i64> {
        self.open.map(|Gathered { since_ms, bytes }| match bytes {
            OBJECT_BYTES.. => since_ms,
            _ if bytes < self.min_bytes => since_ms + self.interval_ms,
            _ => (since_ms + LINGER_MS.min(self.interval_ms)).max(self.last_upload_ms + self.interval_ms),
        })
    }

    /// Closes the open round if it is due. Returns the size to upload, or the reason against an upload.
    pub fn close(&mut self, now_ms: i64) -> Option<Result<usize, Direct>> {
        self.next_deadline().filter(|due_ms| *due_ms <= now_ms)?;
        let bytes = self.open.take()?.bytes;
        if bytes < self.min_bytes {
            self.pending_bytes -= bytes;
            self.backoff_until_ms = now_ms + self.backoff_intervals * self.interval_ms;
            self.backoff_intervals = (2 * self.backoff_intervals).min(MAX_BACKOFF_INTERVALS);
            return Some(Err(Direct::Small));
        }
        self.backoff_until_ms = i64::MIN;
        self.backoff_intervals = MIN_BACKOFF_INTERVALS;
        self.last_upload_ms = now_ms;
        Some(Ok(bytes))
    }

    /// Notes that an upload of this size has succeeded or failed.
    pub fn on_upload_ended(&mut self, bytes: usize) {
        self.pending_bytes -= bytes;
    }
}
