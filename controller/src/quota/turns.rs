//! One rate that users share evenly, where a single node counts all of its use.
//!
//! Each user has a meter at the rate divided by the number of users whose use is not paid for yet. A user that has used
//! up the rate leaves a newcomer its even part, with that part's burst.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use super::{Limit, Meter};

/// The meters of the users of one rate.
#[derive(Debug, Default)]
pub struct Turns {
    meters: HashMap<Arc<str>, (Arc<Meter>, Limit)>,
}

impl Turns {
    /// The meter of `user` and its present limit, if all users together get `amount` in each `window`.
    pub fn of(&mut self, user: &Arc<str>, amount: f64, window: Duration, now_ns: u64) -> (Arc<Meter>, Limit) {
        self.meters.retain(|_, (meter, _)| !meter.is_idle(now_ns));
        let users = self.meters.len() + usize::from(!self.meters.contains_key(user));
        let limit = Limit::new(amount / window.as_secs_f64() / users as f64, window, window);
        let (meter, before) = self.meters.entry(user.clone()).or_insert_with(|| (Arc::default(), limit));
        meter.change_limit(&std::mem::replace(before, limit), &limit, now_ns);
        (meter.clone(), limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_that_has_used_everything_leaves_a_newcomer_half() {
        let mut turns = Turns::default();
        let mut allowance_before = |user: &str, used: f64, now_s: u64| {
            let (meter, limit) = turns.of(&user.into(), 100.0, Duration::from_secs(100), now_s * 1_000_000_000);
            let allowance = meter.allowance(&limit, now_s * 1_000_000_000);
            meter.charge(&limit, used, now_s * 1_000_000_000);
            allowance
        };
        assert_eq!([allowance_before("flood", 150.0, 0), allowance_before("other", 1.0, 0)], [100.0, 50.0]);
        assert!(allowance_before("flood", 0.0, 0) < 0.0);
        assert_eq!(allowance_before("other", 0.0, 1_000), 100.0);
    }
}
