//! The waits that quotas have caused: by quota, and for the clients that have waited longest.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::metering::quota::Quotas;
use weir_protocol::quota::QuotaKey;

use super::detail::keep_largest;
use super::table;

/// The most accounts whose waits a scrape shows.
const MAX_SHOWN_ACCOUNTS: usize = 100;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, quotas: &Quotas) -> std::fmt::Result {
    // The limits of tenants have metrics of their own.
    let keys = || QuotaKey::ALL.into_iter().filter(|key| !key.is_of_tenant());
    table::QUOTA_THROTTLES.write_all(encoder, keys().map(|key| ([key.name()], &quotas.throttles(key).count)))?;
    let seconds = |key| quotas.throttles(key).time_ms.load(Ordering::Relaxed) as f64 / 1e3;
    table::QUOTA_THROTTLE_TIME.write_all(encoder, keys().map(|key| ([key.name()], seconds(key))))?;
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
        *by_labels.entry([key.quota.name(), user, client]).or_insert(0) += time_ms;
    }
    let times = by_labels.into_iter().map(|(labels, time_ms)| (labels, time_ms as f64 / 1e3));
    table::QUOTA_ACCOUNT_THROTTLE_TIME.write_all(encoder, times)?;
    table::QUOTA_ACCOUNTS.write(encoder, open)?;
    table::QUOTA_OVERFLOWS.write(encoder, overflows)
}
