//! The time at which brokers that the load does not need may go.
//!
//! Each change of the size moves replicas, and a load that has gone often returns. So three rules keep spare brokers. Their
//! times are multiples of `scale_in_after_ms`, by default ten minutes:
//!
//! 1. A broker stays for that time after it was last needed.
//! 2. Half of the most brokers that were needed stay for three hours. A step costs the more moves the smaller the cluster is,
//!    so the lower half is the dear one to give up and to get back.
//! 3. The others go together, once their idle times add up to half an hour for each broker that stays. Many go soon, and
//!    one of many late. A load that sinks slowly is followed in few steps, and one step moves less than several.
//!
//! Only the first rule holds for a load that fits on one broker, and for a cluster that sleeps.

use super::Policy;
use super::target::Target;

/// Time for which half of the needed brokers stay, in multiples of `scale_in_after_ms`.
const HALF_STAYS: i64 = 18;
/// Idle time that pays for the moves to one broker that stays, in the same unit.
const PRICE_OF_MOVES: i64 = 3;

/// The times at which brokers were needed.
#[derive(Debug)]
pub(super) struct Surplus {
    start_ms: i64,
    /// At index n, the last time at which more than n brokers were needed. Beyond its end that is `start_ms`: the time
    /// before is unknown.
    needed_ms: Vec<i64>,
}

impl Surplus {
    pub(super) fn new(now_ms: i64) -> Self {
        Self { start_ms: now_ms, needed_ms: Vec::new() }
    }

    pub(super) fn note_need(&mut self, now_ms: i64, brokers: usize) {
        self.needed_ms.resize(self.needed_ms.len().max(brokers), self.start_ms);
        self.needed_ms[..brokers].fill(now_ms);
    }

    /// The brokers to keep of `present`, if `needed` would do now. The ceiling ends every wait.
    pub(super) fn kept(&self, now_ms: i64, policy: &Policy, is_asleep: bool, present: usize, needed: Target) -> Target {
        let present = present.min(policy.ceiling);
        let lately = self.lately_needed(now_ms, patience_ms(policy, is_asleep), present);
        if is_asleep || lately.brokers <= 1 {
            return needed.at_least(lately);
        }
        let kept = needed.at_least(lately).at_least(self.half(now_ms, policy, present));
        match self.pays_in_ms(now_ms, policy, present, kept.brokers) {
            ..=0 => kept,
            left_ms => {
                let (fewer, seconds) = (kept.brokers, left_ms.unsigned_abs().div_ceil(1000));
                Target::new(present, format!("{fewer} would do, but the saving pays for the moves only in {seconds} s"))
            }
        }
    }

    /// The time until one broker of `present` goes, if the load needs all others.
    pub(super) fn one_goes_in_ms(&self, now_ms: i64, policy: &Policy, is_asleep: bool, present: usize) -> i64 {
        let patient_ms = self.last_needed_ms(present) + patience_ms(policy, is_asleep) - now_ms;
        if is_asleep || present <= 2 {
            return patient_ms;
        }
        // The smallest need whose half is all brokers.
        let peak_ms = self.needed_ms.get(2 * present - 2);
        let half_ms = peak_ms.map_or(0, |peak_ms| peak_ms + HALF_STAYS * policy.scale_in_after_ms - now_ms);
        patient_ms.max(half_ms).max(self.pays_in_ms(now_ms, policy, present, present - 1))
    }

    fn last_needed_ms(&self, brokers: usize) -> i64 {
        self.needed_ms.get(brokers.wrapping_sub(1)).copied().unwrap_or(self.start_ms)
    }

    /// The most brokers, up to `present`, that were needed within `patience_ms`.
    fn lately_needed(&self, now_ms: i64, patience_ms: i64, present: usize) -> Target {
        let brokers = (1..=present).rev().find(|count| now_ms - self.last_needed_ms(*count) < patience_ms).unwrap_or(0);
        let seconds = patience_ms / 1000;
        if self.last_needed_ms(brokers) == self.start_ms {
            Target::new(brokers, format!("this controller has watched the load for less than {seconds} s"))
        } else {
            Target::new(brokers, format!("{brokers} were needed within the last {seconds} s"))
        }
    }

    fn half(&self, now_ms: i64, policy: &Policy, present: usize) -> Target {
        let stay_ms = HALF_STAYS * policy.scale_in_after_ms;
        let most = self.needed_ms.partition_point(|needed_ms| now_ms - needed_ms < stay_ms);
        let reason = format!("{most} were needed within the last {} s, and half of them stay", stay_ms / 1000);
        Target::new(most.div_ceil(2).min(present), reason)
    }

    /// The time until the brokers beyond `kept` have been idle for long enough; 0 if there are none.
    fn pays_in_ms(&self, now_ms: i64, policy: &Policy, present: usize, kept: usize) -> i64 {
        let idle_ms: i64 = (kept + 1..=present).map(|count| now_ms - self.last_needed_ms(count)).sum();
        let price_ms = PRICE_OF_MOVES * policy.scale_in_after_ms * kept as i64;
        (price_ms - idle_ms).checked_div(present.saturating_sub(kept) as i64).unwrap_or(0)
    }
}

/// The time for which a broker stays in any case after it was needed.
fn patience_ms(policy: &Policy, is_asleep: bool) -> i64 {
    if is_asleep { policy.scale_in_after_ms.min(policy.sleep_after_ms) } else { policy.scale_in_after_ms }
}
