//! The core of Fetch: decides whether a request is answered now, or until when it waits.
//!
//! It reads no clock, takes no lock and reads no log. [`Terms::on_first_read`] decides whether a request waits at all,
//! and sets its deadline. [`Wait::on_read`] then judges each read, and sets the time of the next.

use std::time::Duration;

use tokio::time::Instant;

/// The time after which a session's next request reads all its partitions: the default of `replica.fetch.wait.max.ms`.
pub(super) const MAX_REST: Duration = Duration::from_millis(500);

/// The rest of a follower's session that is confirmed as a whole, for each of its partitions. So the cost of idle replicas
/// does not grow with their number, up to [`MAX_CONFIRMED_REST`].
const REST_PER_PARTITION: Duration = Duration::from_millis(10);

/// The longest time until a follower learns of a change that notifies nobody, such as a log start that retention has moved.
const MAX_CONFIRMED_REST: Duration = Duration::from_secs(30);

/// Delay of a follower's response that has news but no records, such as a high watermark. If records follow soon, their
/// response carries the news; if not, this is still early enough for consumers of the follower.
const NEWS_DELAY: Duration = Duration::from_millis(5);

/// Interval at which a fetch that waits for the bucket reads again. A download wakes it sooner, but nothing does when a
/// quota or a full cache lets it go on.
const BUCKET_RECHECK: Duration = Duration::from_millis(100);

/// The next step of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Send the results of the last read.
    AnswerNow,
    /// Wait until this time at most.
    WaitUntil(Instant),
}

/// The facts that one read has found, over all partitions of a request.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Findings {
    /// Size of the records.
    pub(super) bytes: usize,
    /// The last reason found, if there is any.
    pub(super) urgency: Option<Urgency>,
    pub(super) news: News,
    /// The earliest time at which a throttled replica may be sent records, if any was held back.
    pub(super) held_back_until: Option<Instant>,
    /// Whether some partition waits for the bucket.
    pub(super) awaits_bucket: bool,
}

/// A reason to answer at once, however few bytes there are.
#[derive(Clone, Copy, Debug)]
pub(super) enum Urgency {
    /// A partition has more records than it may return at once: waiting would not add any.
    MoreRecords,
    /// A partition was not read: the fetcher gets an error, a closer replica, or the point where its log diverges.
    NotRead,
    /// A partition has records, but is beyond its limit in serverless mode.
    OverLimit,
    /// A roll call may wait for the follower's next fetch.
    RollCall,
}

/// The state of a follower's news other than records: a high watermark or a log start offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum News {
    /// The follower knows everything.
    #[default]
    None,
    /// There are uncommitted records: the high watermark is about to move, and that wakes no follower.
    Expected,
    /// The response would carry news.
    Ready,
}

impl Findings {
    /// Whether the read justifies a response before the deadline.
    pub(super) fn is_enough(&self, min_bytes: usize) -> bool {
        // Each upload brings a new manifest, so a consumer that asks seldom and never waits might never get records.
        let min_bytes = if self.awaits_bucket { min_bytes.max(1) } else { min_bytes };
        self.urgency.is_some() || self.bytes >= min_bytes
    }
}

/// The terms on which a request is willing to wait.
#[derive(Clone, Copy, Debug)]
pub(super) struct Terms {
    pub(super) is_follower: bool,
    pub(super) min_bytes: usize,
    pub(super) max_wait: Duration,
    pub(super) arrived_at: Instant,
}

/// The first read of a request, with its circumstances.
#[derive(Clone, Copy, Debug)]
pub(super) struct FirstRead<'a> {
    pub(super) findings: &'a Findings,
    /// Whether the request names partitions, or continues a session that may have some.
    pub(super) has_partitions: bool,
    /// Whether a consumer must wait until this broker knows which partitions it still leads.
    pub(super) waits_for_presence: bool,
    /// The time until which the session's other partitions rest; `None` if all were read.
    pub(super) rest_ends: Option<Instant>,
}

impl Terms {
    /// The longest time for which the session's partitions may rest, if its pulse confirms so many.
    pub(super) fn max_rest(&self, confirmed: usize) -> Duration {
        let unconfirmed = if self.is_follower { MAX_REST.min(self.max_wait) } else { MAX_REST };
        (REST_PER_PARTITION * u32::try_from(confirmed).unwrap_or(u32::MAX)).clamp(unconfirmed, MAX_CONFIRMED_REST)
    }

    /// Decides whether the request waits, and until which deadline.
    ///
    /// `bucket_wait` gives the least time that a request waits for the bucket, if the broker has one. It is called only
    /// if the read has no records and awaits the bucket.
    pub(super) fn on_first_read(
        &self,
        read: FirstRead<'_>,
        bucket_wait: impl FnOnce() -> Option<Duration>,
    ) -> Decision {
        if read.findings.is_enough(self.min_bytes) && !read.waits_for_presence {
            return Decision::AnswerNow;
        }
        let mut max_wait = self.max_wait;
        if read.findings.awaits_bucket && read.findings.bytes == 0 {
            max_wait = max_wait.max(bucket_wait().unwrap_or_default());
        }
        if max_wait.is_zero() || !read.has_partitions {
            return Decision::AnswerNow;
        }
        let deadline = self.arrived_at + max_wait;
        match read.rest_ends {
            // Without a pulse, the leader must hear of each replica as often as if none rested.
            Some(rest_ends) if self.is_follower => Decision::WaitUntil(rest_ends.min(deadline)),
            _ => Decision::WaitUntil(deadline),
        }
    }
}

/// The state of a request that waits.
#[derive(Debug)]
pub(super) struct Wait {
    min_bytes: usize,
    deadline: Instant,
    /// The time at which a follower is sent news without records.
    news_at: Option<Instant>,
}

impl Wait {
    pub(super) fn new(min_bytes: usize, deadline: Instant) -> Self {
        Self { min_bytes, deadline, news_at: None }
    }

    /// Decides whether the latest read is sent, or when the next is due if no partition is notified before.
    pub(super) fn on_read(&mut self, now: Instant, findings: &Findings) -> Decision {
        let is_news_due = self.news_at.is_some_and(|at| now >= at);
        if findings.is_enough(self.min_bytes) || (findings.news == News::Ready && is_news_due) {
            return Decision::AnswerNow;
        }
        self.news_at = match findings.news {
            News::None => None,
            News::Expected | News::Ready if self.news_at.is_some() && !is_news_due => self.news_at,
            News::Expected | News::Ready => Some(now + NEWS_DELAY),
        };
        let bucket_at = findings.awaits_bucket.then(|| now + BUCKET_RECHECK);
        let times = [self.news_at, findings.held_back_until, bucket_at];
        Decision::WaitUntil(times.into_iter().flatten().fold(self.deadline, Instant::min))
    }

    /// Whether a timer that fires at `now` ends the wait. The request is then read once more, and answered.
    pub(super) fn is_over(&self, now: Instant) -> bool {
        now >= self.deadline
    }
}

#[cfg(test)]
mod tests;
