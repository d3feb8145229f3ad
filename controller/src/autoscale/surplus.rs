//! The time at which brokers that the load does not need may go.
//!
//! A broker stays for `scale_in_after_ms` after it was last needed, and in a cluster without traffic for `sleep_after_ms`.
//! The second wait doubles, up to the first, each time that the cluster must grow again soon after it has gone to sleep.

use super::Policy;
use super::target::Target;
use super::words::span;

/// The times at which brokers were needed.
#[derive(Debug)]
pub(super) struct Surplus {
    start_ms: i64,
    /// At index n, the last time at which more than n brokers were needed. Beyond its end that is `start_ms`: the time
    /// before is unknown.
    needed_ms: Vec<i64>,
    /// The time at which the cluster gave up brokers for lack of traffic, unless it has grown since.
    slept_ms: Option<i64>,
    /// The number of sleeps in a row that traffic has cut short.
    short_sleeps: u32,
}

impl Surplus {
    pub(super) fn new(now_ms: i64) -> Self {
        Self { start_ms: now_ms, needed_ms: Vec::new(), slept_ms: None, short_sleeps: 0 }
    }

    pub(super) fn note_need(&mut self, now_ms: i64, brokers: usize) {
        self.needed_ms.resize(self.needed_ms.len().max(brokers), self.start_ms);
        self.needed_ms[..brokers].fill(now_ms);
    }

    /// Notes that brokers go because there is no traffic.
    pub(super) fn note_sleep(&mut self, now_ms: i64) {
        self.slept_ms = Some(now_ms);
    }

    /// Notes that traffic makes the cluster grow.
    pub(super) fn note_growth(&mut self, now_ms: i64, policy: &Policy) {
        if let Some(slept_ms) = self.slept_ms.take() {
            let was_short = now_ms - slept_ms < policy.scale_in_after_ms;
            self.short_sleeps = if was_short { self.short_sleeps.saturating_add(1) } else { 0 };
        }
    }

    /// The time without traffic after which the cluster sleeps.
    pub(super) fn sleep_after_ms(&self, policy: &Policy) -> i64 {
        let doubled_ms = policy.sleep_after_ms.saturating_mul(2_i64.saturating_pow(self.short_sleeps));
        doubled_ms.min(policy.scale_in_after_ms).max(policy.sleep_after_ms)
    }

    /// The most brokers, up to `present`, that were needed so lately that they stay. The ceiling ends every wait.
    pub(super) fn kept(&self, now_ms: i64, policy: &Policy, is_asleep: bool, present: usize) -> Target {
        let stays = |count: &usize| self.goes_in_ms(now_ms, policy, is_asleep, *count) > 0;
        let brokers = (1..=present.min(policy.ceiling)).rev().find(stays).unwrap_or(0);
        let wait = span(self.wait_ms(policy, is_asleep));
        if self.last_needed_ms(brokers) == self.start_ms {
            Target::new(brokers, format!("this controller has watched the load for less than {wait}"))
        } else {
            Target::new(brokers, format!("{brokers} were needed within the last {wait}"))
        }
    }

    /// The time until the last of so many `brokers` may go.
    pub(super) fn goes_in_ms(&self, now_ms: i64, policy: &Policy, is_asleep: bool, brokers: usize) -> i64 {
        self.last_needed_ms(brokers) + self.wait_ms(policy, is_asleep) - now_ms
    }

    fn wait_ms(&self, policy: &Policy, is_asleep: bool) -> i64 {
        if is_asleep { policy.scale_in_after_ms.min(self.sleep_after_ms(policy)) } else { policy.scale_in_after_ms }
    }

    fn last_needed_ms(&self, brokers: usize) -> i64 {
        self.needed_ms.get(brokers.wrapping_sub(1)).copied().unwrap_or(self.start_ms)
    }
}
