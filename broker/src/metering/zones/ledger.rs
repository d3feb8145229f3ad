//! The bytes of each flow, in the present period and the few before it. Time is an argument.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use weir_private::cost::{BucketRequests, Flow};

/// The length of a period.
pub const PERIOD: Duration = Duration::from_secs(15 * 60);
/// The periods before the present one that are kept.
const PAST_PERIODS: usize = 4;
/// The number of flows in a period from which new ones lose their client.
const MAX_FLOWS_WITH_CLIENT: usize = 2048;
/// The number from which they lose their topic too. Their bytes still count.
const MAX_FLOWS_WITH_TOPIC: usize = 4096;

pub(super) struct Ledger {
    present: Period,
    /// The oldest first.
    past: VecDeque<Period>,
}

struct Period {
    began: Instant,
    /// The broker's totals at that time.
    requests_before: BucketRequests,
    flows: BTreeMap<Flow, Arc<AtomicU64>>,
}

/// The sum of all periods.
pub struct Window {
    pub length: Duration,
    pub requests: BucketRequests,
    /// A flow is listed once for each period that has it.
    pub flows: Vec<(Flow, u64)>,
}

impl Ledger {
    pub(super) fn new(began: Instant) -> Self {
        let present = Period { began, requests_before: BucketRequests::default(), flows: BTreeMap::new() };
        Self { present, past: VecDeque::new() }
    }

    /// The counter of a flow's bytes in the present period.
    pub(super) fn counter(&mut self, mut flow: Flow) -> Arc<AtomicU64> {
        let flows = &mut self.present.flows;
        if flows.len() >= MAX_FLOWS_WITH_CLIENT && !flows.contains_key(&flow) {
            flow.client = None;
        }
        if flows.len() >= MAX_FLOWS_WITH_TOPIC && !flows.contains_key(&flow) {
            flow.topic = None;
        }
        flows.entry(flow).or_default().clone()
    }

    pub(super) fn begin_period(&mut self, began: Instant, requests_before: BucketRequests) {
        if self.past.len() == PAST_PERIODS {
            self.past.pop_front();
        }
        let next = Period { began, requests_before, flows: BTreeMap::new() };
        self.past.push_back(std::mem::replace(&mut self.present, next));
    }

    pub(super) fn window(&self, now: Instant, totals: BucketRequests) -> Window {
        let oldest = self.past.front().unwrap_or(&self.present);
        let flows = self.past.iter().chain([&self.present]).flat_map(|period| &period.flows);
        Window {
            length: now.saturating_duration_since(oldest.began),
            requests: BucketRequests {
                writes: totals.writes.saturating_sub(oldest.requests_before.writes),
                reads: totals.reads.saturating_sub(oldest.requests_before.reads),
            },
            flows: flows.map(|(flow, bytes)| (flow.clone(), bytes.load(Ordering::Relaxed))).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use weir_private::cost::{Cause, Party, Via};

    use super::*;

    fn add(ledger: &mut Ledger, name: u32, bytes: u64) {
        let client = Party { client_id: name.to_string(), user: String::new(), zone: None, via: Via::Produce };
        let topic = Some(name.to_string().into());
        let flow = Flow { cause: Cause::Producers, is_certain: false, topic, client: Some(Arc::new(client)) };
        ledger.counter(flow).fetch_add(bytes, Ordering::Relaxed);
    }

    fn bytes(window: &Window) -> u64 {
        window.flows.iter().map(|(_, bytes)| bytes).sum()
    }

    #[test]
    fn bytes_and_requests_leave_the_window_with_their_time() {
        let start = Instant::now();
        let mut ledger = Ledger::new(start);
        for period in 1..=6 {
            add(&mut ledger, 0, u64::from(period));
            ledger.begin_period(start + PERIOD * period, BucketRequests { writes: u64::from(period), reads: 0 });
        }
        let window = ledger.window(start + PERIOD * 6, BucketRequests { writes: 6, reads: 0 });
        assert_eq!((window.length, bytes(&window), window.requests.writes), (PERIOD * 4, 3 + 4 + 5 + 6, 4));
    }

    #[test]
    fn flows_beyond_the_limits_lose_their_names_and_keep_their_bytes() {
        let mut ledger = Ledger::new(Instant::now());
        (0..10_000).for_each(|name| add(&mut ledger, name, 1));
        let window = ledger.window(Instant::now(), BucketRequests::default());
        assert_eq!((window.flows.len(), bytes(&window)), (MAX_FLOWS_WITH_TOPIC + 1, 10_000));
    }
}
