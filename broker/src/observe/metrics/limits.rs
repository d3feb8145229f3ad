//! The limits of serverless mode with their use and their waits, and the usage by principal and topic.

use std::sync::atomic::Ordering;

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;
use weir_coordinator::clock::now_ms;

use super::detail::{Detail, keep_largest};
use super::{COUNTER, GAUGE, gauge};
use crate::broker::Broker;
use crate::metering::limits::{Bound, Limits};
use crate::metering::usage::Usage;

/// The most pairs of principal and limit whose waits a scrape shows.
const MAX_SHOWN_WAITS: usize = 100;
/// The most topics, and the most pairs of principal and topic, whose usage it shows.
const MAX_SHOWN_USAGES: usize = 5_000;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, broker: &Broker, detail: Detail) -> std::fmt::Result {
    let Some(limits) = &broker.administration.quotas.limits else { return Ok(()) };
    let uses = limits.uses(&broker.image());
    let mut family = encoder.encode_descriptor("limit", "A limit of the cluster, unless it has none.", None, GAUGE)?;
    for (bound, limit) in uses.iter().filter_map(|(bound, it)| Some((bound, it.limit?))) {
        ConstGauge::new(limit as f64).encode(family.encode_family(&[("limit", bound.name())])?)?;
    }
    let mut family = encoder.encode_descriptor("limit_use", "Use of a limit on this broker.", None, GAUGE)?;
    for (bound, used) in uses.iter().filter_map(|(bound, it)| Some((bound, it.used?))) {
        ConstGauge::new(used as f64).encode(family.encode_family(&[("limit", bound.name())])?)?;
    }
    throttles(encoder, limits)?;
    let open_s = usize::try_from((now_ms() - limits.usage.open_since_ms()) / 1_000).unwrap_or(0);
    gauge(encoder, "usage_interval_age_seconds", "Time since the last interval of usage ended.", open_s)?;
    if detail == Detail::Broker {
        return Ok(());
    }
    traffic(encoder, &limits.usage)?;
    partitions(encoder, broker, &limits.usage)
}

fn throttles(encoder: &mut DescriptorEncoder<'_>, limits: &Limits) -> std::fmt::Result {
    let help = "Times that a limit made a client wait, or refused it something.";
    let mut family = encoder.encode_descriptor("limit_throttles", help, None, COUNTER)?;
    for bound in Bound::ALL {
        let count = limits.throttles(bound).count.load(Ordering::Relaxed);
        ConstCounter::new(count).encode(family.encode_family(&[("limit", bound.name())])?)?;
    }
    let help = "Time for which a limit made clients wait.";
    let mut family = encoder.encode_descriptor("limit_throttle", help, Some(&Unit::Seconds), COUNTER)?;
    for bound in Bound::ALL {
        let seconds = limits.throttles(bound).time_ms.load(Ordering::Relaxed) as f64 / 1e3;
        ConstCounter::new(seconds).encode(family.encode_family(&[("limit", bound.name())])?)?;
    }
    let mut waits = limits.waits_of_tenants();
    keep_largest(&mut waits, MAX_SHOWN_WAITS, |(_, _, time_ms)| *time_ms);
    let help = "Time for which a limit made the clients of a principal wait.";
    let mut family = encoder.encode_descriptor("limit_principal_throttle", help, Some(&Unit::Seconds), COUNTER)?;
    for (principal, bound, time_ms) in &waits {
        let labels = [("limit", bound.name()), ("principal", &**principal)];
        ConstCounter::new(*time_ms as f64 / 1e3).encode(family.encode_family(&labels)?)?;
    }
    Ok(())
}

fn traffic(encoder: &mut DescriptorEncoder<'_>, usage: &Usage) -> std::fmt::Result {
    let mut pairs = usage.traffic();
    keep_largest(&mut pairs, MAX_SHOWN_USAGES, |(_, [bytes_in, bytes_out])| bytes_in + bytes_out);
    let sides = [("usage_in", "Bytes that a principal wrote to a topic."), ("usage_out", "Bytes that it read.")];
    for (side, (name, help)) in sides.into_iter().enumerate() {
        let mut family = encoder.encode_descriptor(name, help, Some(&Unit::Bytes), COUNTER)?;
        for ((principal, topic), bytes) in &pairs {
            let labels = [("principal", &**principal), ("topic", &**topic)];
            ConstCounter::new(bytes[side]).encode(family.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn partitions(encoder: &mut DescriptorEncoder<'_>, broker: &Broker, usage: &Usage) -> std::fmt::Result {
    let mut stored: Vec<_> = broker.stored().into_iter().collect();
    keep_largest(&mut stored, MAX_SHOWN_USAGES, |(_, stored)| stored.bytes);
    let help = "Bytes of a topic's logs that are led here.";
    let mut family = encoder.encode_descriptor("usage_stored", help, Some(&Unit::Bytes), GAUGE)?;
    for (topic, stored) in &stored {
        ConstGauge::new(stored.bytes as i64).encode(family.encode_family(&[("topic", &**topic)])?)?;
    }
    let mut times: Vec<_> = usage.partition_times(now_ms()).into_iter().collect();
    keep_largest(&mut times, MAX_SHOWN_USAGES, |(_, time_ms)| *time_ms);
    let help = "Time for which a topic's partitions were led here, added up.";
    let mut family = encoder.encode_descriptor("usage_partition", help, Some(&Unit::Seconds), COUNTER)?;
    for (topic, time_ms) in &times {
        ConstCounter::new(*time_ms as f64 / 1e3).encode(family.encode_family(&[("topic", &**topic)])?)?;
    }
    Ok(())
}
