//! The waits that quotas have caused: by quota, and for the clients that have waited longest.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::registry::Unit;
use weir_protocol::quota::QuotaKey;

use super::detail::keep_largest;
use super::{COUNTER, counter, gauge};
use crate::metering::quota::Quotas;

/// The most accounts whose waits a scrape shows.
const MAX_SHOWN_ACCOUNTS: usize = 100;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, quotas: &Quotas) -> std::fmt::Result {
    // The limits of tenants have metrics of their own.
    let keys = || QuotaKey::ALL.into_iter().filter(|key| !key.is_of_tenant());
    let help = "Times that a quota made a client wait.";
    let mut family = encoder.encode_descriptor("quota_throttles", help, None, COUNTER)?;
    for key in keys() {
        let count = quotas.throttles(key).count.load(Ordering::Relaxed);
        ConstCounter::new(count).encode(family.encode_family(&[("quota", key.name())])?)?;
    }
    let help = "Time for which quotas made clients wait.";
    let mut family = encoder.encode_descriptor("quota_throttle", help, Some(&Unit::Seconds), COUNTER)?;
    for key in keys() {
        let seconds = quotas.throttles(key).time_ms.load(Ordering::Relaxed) as f64 / 1e3;
        ConstCounter::new(seconds).encode(family.encode_family(&[("quota", key.name())])?)?;
    }
    let (open, overflows, longest) = quotas.inspect(|accounts| {
        let mut throttled: Vec<_> = accounts.throttle_times().filter(|(_, time_ms)| *time_ms > 0).collect();
        keep_largest(&mut throttled, MAX_SHOWN_ACCOUNTS, |(_, time_ms)| *time_ms);
        let longest: Vec<_> = throttled.into_iter().map(|(key, time_ms)| (key.clone(), time_ms)).collect();
        (accounts.throttle_times().len(), accounts.overflows(), longest)
    });
    // Two quotas of different entities can have had accounts for the same clients.
    let mut by_labels = BTreeMap::new();
    for (key, time_ms) in &longest {
        let (user, client) = (key.user.as_deref().unwrap_or(""), key.client.as_deref().unwrap_or(""));
        *by_labels.entry([("quota", key.quota.name()), ("user", user), ("client", client)]).or_insert(0) += time_ms;
    }
    let help = "Time for which a quota made the clients of an account wait.";
    let mut family = encoder.encode_descriptor("quota_account_throttle", help, Some(&Unit::Seconds), COUNTER)?;
    for (labels, time_ms) in by_labels {
        ConstCounter::new(time_ms as f64 / 1e3).encode(family.encode_family(&labels)?)?;
    }
    gauge(encoder, "quota_accounts", "Accounts in which quotas count the use of clients.", open)?;
    let help = "Times that a client got a shared account, because there were too many.";
    counter(encoder, "quota_overflows", help, None, &AtomicU64::new(overflows))
}
