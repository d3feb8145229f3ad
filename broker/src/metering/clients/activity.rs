//! The requests and records of one connection.
//!
//! Counting takes no lock and reads no clock: its time is the arrival of the last request, in whole seconds since the
//! connection began. Only a topic that is new to the connection allocates. A rate covers the present window and the one
//! before it, so it needs no timer.

use std::mem::take;
use std::sync::Arc;
use std::time::{Duration, Instant};

use weir_private::clients::{Client, Flow, Flows, Identity};
use weir_protocol::ids::TopicId;
use weir_protocol::quota::QuotaKey;

const WINDOW_SECONDS: u32 = 10;
/// The most topics that a connection counts one by one. Further ones are added up, until others have fallen idle.
const MAX_TOPICS: usize = 256;
/// Stands for all further topics. No topic has this id.
const REST: TopicId = TopicId::nil();
/// Time after the end of a wait for which a client still counts as throttled.
pub(crate) const THROTTLE_SHOWN: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Direction {
    Written,
    Read,
}

#[derive(Debug)]
pub(crate) struct Activity {
    began: Instant,
    last_request_second: u32,
    /// The number of the present window.
    window: u32,
    requests: Counter,
    /// Sorted by [`Topic::key`].
    topics: Vec<Topic>,
    /// The quota that last made the client wait, and the second at which that wait ends.
    throttle: Option<(QuotaKey, u32)>,
    /// The value in the last Produce request.
    pub(crate) acks: Option<i16>,
}

#[derive(Debug)]
struct Topic {
    id: TopicId,
    direction: Direction,
    records: Counter,
    bytes: Counter,
    last_record_second: u32,
}

impl Topic {
    fn key(&self) -> (u128, Direction) {
        (self.id.as_u128(), self.direction)
    }
}

/// A count by its age.
#[derive(Clone, Copy, Debug, Default)]
struct Counter {
    present: u64,
    previous: u64,
    older: u64,
}

impl Counter {
    fn age(&mut self, windows: u32) {
        for _ in 0..windows.min(2) {
            *self = Self { present: 0, previous: self.present, older: self.older + self.previous };
        }
    }

    fn recent(self) -> u64 {
        self.present + self.previous
    }

    fn total(self) -> u64 {
        self.recent() + self.older
    }
}

impl Activity {
    pub(crate) fn new(began: Instant) -> Self {
        let (requests, topics) = Default::default();
        Self { began, last_request_second: 0, window: 0, requests, topics, throttle: None, acks: None }
    }

    pub(crate) fn on_request(&mut self, arrived: Instant) {
        self.last_request_second = self.advance(arrived).as_secs() as u32;
        self.requests.present += 1;
    }

    /// Counts records. An answer without any still makes the client a reader of its topic.
    pub(crate) fn on_records(&mut self, direction: Direction, id: TopicId, records: u64, bytes: u64) {
        let at = self.find(direction, id).unwrap_or_else(|_| self.admit(direction, id));
        let topic = &mut self.topics[at];
        topic.records.present += records;
        topic.bytes.present += bytes;
        if bytes > 0 {
            topic.last_record_second = self.last_request_second;
        }
    }

    pub(crate) fn on_throttle(&mut self, key: QuotaKey, time_ms: i32) {
        if time_ms > 0 {
            self.throttle = Some((key, self.last_request_second + time_ms.unsigned_abs() / 1000));
        }
    }

    pub(crate) fn has_moved_records(&self) -> bool {
        self.topics.iter().any(|topic| topic.bytes.total() > 0)
    }

    /// Leaves the totals, and no rate.
    pub(crate) fn on_closed(&mut self) {
        self.age(u32::MAX);
    }

    /// Describes the connection at `now`, which is `now_ms` on the wall clock.
    pub(crate) fn describe(
        &mut self,
        identity: Identity,
        (now, now_ms): (Instant, i64),
        name_of: impl Fn(TopicId) -> Option<Arc<str>>,
    ) -> Client {
        let age = self.advance(now);
        let since_ms = now_ms - age.as_millis() as i64;
        let time_ms = |second| since_ms + i64::from(second) * 1000;
        let seconds = (age.as_secs_f64() - f64::from(self.window.saturating_sub(1) * WINDOW_SECONDS)).max(1.0);
        let rate = |counter: Counter| (counter.recent() as f64 / seconds * 100.0).round() / 100.0;
        let flows = |direction| {
            let mut flows = Flows::default();
            flows.extend(self.topics.iter().filter(|topic| topic.direction == direction).map(|topic| Flow {
                topic: name_of(topic.id),
                records: topic.records.total(),
                bytes: topic.bytes.total(),
                records_per_second: rate(topic.records),
                bytes_per_second: rate(topic.bytes).ceil() as u64,
                last_record_ms: (topic.bytes.total() > 0).then(|| time_ms(topic.last_record_second)),
            }));
            flows
        };
        let throttle = self.throttle.filter(|&(_, end)| age < Duration::from_secs(end.into()) + THROTTLE_SHOWN);
        Client {
            identity,
            connections: 1,
            since_ms,
            last_request_ms: time_ms(self.last_request_second),
            requests_per_second: rate(self.requests),
            acks: self.acks,
            throttled_by: Vec::from_iter(throttle.map(|(key, _)| key.name().to_owned())),
            writes: flows(Direction::Written),
            reads: flows(Direction::Read),
        }
    }

    /// Moves on to the window of `now`. Returns the age of the connection.
    fn advance(&mut self, now: Instant) -> Duration {
        let age = now.saturating_duration_since(self.began);
        let window = age.as_secs() as u32 / WINDOW_SECONDS;
        if window > self.window {
            self.age(window - self.window);
            self.window = window;
            if self.topics.len() >= MAX_TOPICS {
                self.add_up_idle_topics();
            }
        }
        age
    }

    fn age(&mut self, windows: u32) {
        self.requests.age(windows);
        for topic in &mut self.topics {
            topic.records.age(windows);
            topic.bytes.age(windows);
        }
    }

    #[cold]
    fn add_up_idle_topics(&mut self) {
        let idle;
        (idle, self.topics) = take(&mut self.topics).into_iter().partition(|topic| topic.bytes.recent() == 0);
        for topic in idle {
            let at = self.admit(topic.direction, REST);
            let rest = &mut self.topics[at];
            rest.records.older += topic.records.total();
            rest.bytes.older += topic.bytes.total();
            rest.last_record_second = rest.last_record_second.max(topic.last_record_second);
        }
    }

    fn find(&self, direction: Direction, id: TopicId) -> Result<usize, usize> {
        self.topics.binary_search_by_key(&(id.as_u128(), direction), Topic::key)
    }

    /// Returns the place at which a new topic is counted.
    #[cold]
    fn admit(&mut self, direction: Direction, id: TopicId) -> usize {
        let id = if self.topics.len() < MAX_TOPICS { id } else { REST };
        self.find(direction, id).unwrap_or_else(|at| {
            let (records, bytes) = Default::default();
            // Most connections have one topic.
            self.topics.reserve_exact(1);
            self.topics.insert(at, Topic { id, direction, records, bytes, last_record_second: 0 });
            at
        })
    }
}

#[cfg(test)]
mod tests {
    use weir_private::clients::Kind;

    use super::*;

    fn write(activity: &mut Activity, second: u64, topic: u128) {
        activity.on_request(activity.began + Duration::from_secs(second));
        activity.on_records(Direction::Written, TopicId::from_u128(topic), 1, 100);
    }

    fn seen(activity: &mut Activity, second: u64) -> Client {
        let (client_id, user, library, listener) = Default::default();
        let identity = Identity { kind: Kind::Kafka, client_id, user, host: [127, 0, 0, 1].into(), library, listener };
        let now = (activity.began + Duration::from_secs(second), second as i64 * 1000);
        activity.describe(identity, now, |id| (id != REST).then(|| id.as_u128().to_string().into()))
    }

    #[test]
    fn a_rate_is_right_at_any_moment_and_ends_with_the_traffic() {
        let mut activity = Activity::new(Instant::now());
        for second in 0..45 {
            write(&mut activity, second, 1);
            assert_eq!(seen(&mut activity, second + 1).writes.total().bytes_per_second, 100, "at {second}");
        }
        let later = seen(&mut activity, 60).writes.total();
        assert_eq!((later.bytes_per_second, later.records, later.last_record_ms), (0, 45, Some(44_000)));
    }

    #[test]
    fn topics_beyond_the_limit_are_added_up_until_others_fall_idle() {
        let mut activity = Activity::new(Instant::now());
        (1..=1000).for_each(|topic| write(&mut activity, 0, topic));
        assert_eq!(activity.topics.len(), MAX_TOPICS + 1);
        write(&mut activity, 20, 1000);
        let writes = seen(&mut activity, 20).writes;
        let records = Vec::from_iter(writes.ranked().iter().map(|flow| (flow.topic.as_deref(), flow.records)));
        assert_eq!(records, [(Some("1000"), 1), (None, 1000)]);
    }

    #[test]
    fn a_quota_is_named_during_its_wait_and_shortly_after() {
        let mut activity = Activity::new(Instant::now());
        activity.on_throttle(QuotaKey::ProducerByteRate, 60_000);
        activity.on_throttle(QuotaKey::RequestPercentage, 0);
        assert_eq!(seen(&mut activity, 89).throttled_by, ["producer_byte_rate"]);
        assert!(seen(&mut activity, 90).throttled_by.is_empty());
    }

    #[test]
    fn a_connection_with_one_topic_stays_small() {
        assert!(size_of::<Activity>() + size_of::<Topic>() <= 160);
    }
}
