//! One connection of a tenant: charges its requests, and keeps the time until which it has to wait.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ahash::AHashMap;
use weir_controller::quota::throttle_time_ms;
use weir_protocol::ids::TopicId;

use super::MeteredPartition;
use super::{Bound, Limits, MAX_SHORT_WAIT, MAX_WAIT, Shared, Tenant};
use crate::metering::usage::Bytes;

/// The most topics whose counters a connection keeps at hand.
const MAX_TOPICS_AT_HAND: usize = 4_096;

/// A connection's part in the limits.
#[derive(Debug)]
pub(crate) struct Tenancy {
    limits: Arc<Limits>,
    tenant: Arc<Tenant>,
    /// Whether the connection counts among those of the tenant.
    is_counted: Cell<bool>,
    last_wait: Cell<Option<(Bound, Instant)>>,
    topics: RefCell<AHashMap<TopicId, Arc<Bytes>>>,
}

impl Tenancy {
    /// A connection of `principal`, which does not count yet.
    pub(crate) fn new(limits: &Arc<Limits>, principal: &str, now: Instant) -> Self {
        let tenant = limits.tenants.lock().open(principal, limits.nanos(now));
        let (is_counted, last_wait, topics) = Default::default();
        Self { limits: limits.clone(), tenant, is_counted, last_wait, topics }
    }

    /// Counts the connection, unless it does already. Returns false if there are too many.
    pub(crate) fn count_connection(&self) -> bool {
        self.is_counted.set(self.is_counted.get() || self.tenant.open_connection());
        self.is_counted.get()
    }

    /// Notes that the connection is closed because there are too many. Returns the limit.
    pub(crate) fn refuse_connection(&self) -> Bound {
        let bound = self.tenant.bound(Shared::Connections);
        self.note_refusal(bound);
        bound
    }

    /// Notes that a limit has refused the tenant something.
    pub(crate) fn note_refusal(&self, bound: Bound) {
        self.note(bound, Duration::ZERO, Instant::now());
    }

    /// The end of the longest wait that the connection was given.
    pub(crate) fn waits_until(&self) -> Option<Instant> {
        self.last_wait().map(|(_, end)| end)
    }

    /// The limit that gave that wait, and its end.
    pub(crate) fn last_wait(&self) -> Option<(Bound, Instant)> {
        self.last_wait.get()
    }

    /// The rest of that wait.
    pub(crate) fn throttle_time_ms(&self, now: Instant) -> i32 {
        self.waits_until().map_or(0, |until| throttle_time_ms(until.saturating_duration_since(now)))
    }

    pub(crate) fn charge_request(&self, now: Instant) {
        let debt = self.tenant.charge(Shared::Requests, 1, self.limits.nanos(now));
        self.wait(self.tenant.bound(Shared::Requests), debt.min(MAX_SHORT_WAIT), now);
    }

    /// Charges a Produce request to the tenant, whatever becomes of its records.
    pub(crate) fn charge_produce(&self, frame_bytes: u64, now: Instant) {
        let debt = self.tenant.charge(Shared::BytesIn, frame_bytes, self.limits.nanos(now));
        self.wait(self.tenant.bound(Shared::BytesIn), debt.min(MAX_WAIT), now);
    }

    /// Charges bytes that were appended to their partition, and adds them to the bill.
    pub(crate) fn on_appended(&self, partition: MeteredPartition<'_>, bytes: u64, now: Instant) {
        let debt = self.limits.charge_partition(Bound::PartitionIn, &partition.rates.bytes_in, bytes, now);
        self.wait(Bound::PartitionIn, debt.min(MAX_WAIT), now);
        self.bill(partition, |counters| counters.add_in(bytes));
    }

    /// The most bytes of records for one fetch: those of a second.
    pub(crate) fn max_fetch_bytes(&self) -> usize {
        self.tenant.rate(Shared::BytesOut).per_second() as usize
    }

    /// The same for one partition, or else the time for which that is in debt.
    pub(crate) fn max_partition_bytes(&self, partition: MeteredPartition<'_>, now: Instant) -> Result<u32, Duration> {
        let (rate, now_ns) = (&partition.rates.bytes_out.rate, self.limits.nanos(now));
        rate.set(self.limits.rate(Bound::PartitionOut), now_ns);
        match rate.debt(now_ns) {
            Duration::ZERO => Ok(rate.per_second() as u32),
            debt => Err(debt),
        }
    }

    /// Makes a consumer wait for a partition that is in debt.
    pub(crate) fn wait_for_partition(&self, debt: Duration, now: Instant) {
        self.wait(Bound::PartitionOut, debt.min(MAX_SHORT_WAIT), now);
    }

    /// Makes a consumer wait while its tenant is in debt. Returns whether it is.
    pub(crate) fn withholds_records(&self, now: Instant) -> bool {
        let debt = self.tenant.rate(Shared::BytesOut).debt(self.limits.nanos(now));
        self.wait(self.tenant.bound(Shared::BytesOut), debt.min(MAX_SHORT_WAIT), now);
        !debt.is_zero()
    }

    /// Charges bytes that a consumer is sent to the tenant and the partition, and adds them to the bill.
    pub(crate) fn on_sent(&self, partition: MeteredPartition<'_>, bytes: u64, now: Instant) {
        self.tenant.charge(Shared::BytesOut, bytes, self.limits.nanos(now));
        self.limits.charge_partition(Bound::PartitionOut, &partition.rates.bytes_out, bytes, now);
        self.bill(partition, |counters| counters.add_out(bytes));
    }

    fn bill(&self, partition: MeteredPartition<'_>, add: impl FnOnce(&Bytes)) {
        let mut topics = self.topics.borrow_mut();
        if topics.len() >= MAX_TOPICS_AT_HAND {
            topics.clear();
        }
        add(topics
            .entry(partition.topic_id)
            .or_insert_with(|| self.limits.usage.counters(&self.tenant.principal, partition.topic)));
    }

    /// Extends the connection's wait. The limit is charged with the time that it adds.
    fn wait(&self, bound: Bound, wait: Duration, now: Instant) {
        let from = self.waits_until().map_or(now, |until| until.max(now));
        if now + wait > from {
            self.last_wait.set(Some((bound, now + wait)));
            self.note(bound, now + wait - from, now);
        }
    }

    fn note(&self, bound: Bound, wait: Duration, now: Instant) {
        self.limits.note_throttle(bound, wait);
        self.tenant.note_wait(bound, wait, self.limits.nanos(now));
    }
}

impl Drop for Tenancy {
    fn drop(&mut self) {
        if self.is_counted.get() {
            self.tenant.close_connection();
        }
    }
}
