//! The limits of serverless mode with their use and their waits, and the usage by principal and topic.

use std::sync::atomic::Ordering;

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::broker::Broker;
use weir_broker::metering::limits::{Bound, Limits};
use weir_broker::metering::usage::Usage;
use weir_protocol::clock::now_ms;

use super::detail::{Detail, keep_largest};
use super::table;

/// The most pairs of principal and limit whose waits a scrape shows.
const MAX_SHOWN_WAITS: usize = 100;
/// The most topics, and the most pairs of principal and topic, whose usage it shows.
const MAX_SHOWN_USAGES: usize = 5_000;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, broker: &Broker, detail: Detail) -> std::fmt::Result {
    let Some(limits) = &broker.administration.quotas.limits else { return Ok(()) };
    let uses = limits.uses(&broker.image());
    table::LIMIT.write_all(encoder, uses.iter().filter_map(|(bound, it)| Some(([bound.name()], it.limit? as f64))))?;
    table::LIMIT_USE
        .write_all(encoder, uses.iter().filter_map(|(bound, it)| Some(([bound.name()], it.used? as f64))))?;
    throttles(encoder, limits)?;
    table::USAGE_INTERVAL_AGE.write(encoder, (now_ms() - limits.usage.open_since_ms()).max(0) / 1_000)?;
    if detail == Detail::Broker {
        return Ok(());
    }
    traffic(encoder, &limits.usage)?;
    partitions(encoder, broker, &limits.usage)
}

fn throttles(encoder: &mut DescriptorEncoder<'_>, limits: &Limits) -> std::fmt::Result {
    table::LIMIT_THROTTLES
        .write_all(encoder, Bound::ALL.map(|bound| ([bound.name()], &limits.throttles(bound).count)))?;
    let seconds = |bound| limits.throttles(bound).time_ms.load(Ordering::Relaxed) as f64 / 1e3;
    table::LIMIT_THROTTLE_TIME.write_all(encoder, Bound::ALL.map(|bound| ([bound.name()], seconds(bound))))?;
    let mut waits = limits.waits_of_tenants();
    keep_largest(&mut waits, MAX_SHOWN_WAITS, |(_, _, time_ms)| *time_ms);
    let waits = waits.iter().map(|(principal, bound, time_ms)| ([bound.name(), &**principal], *time_ms as f64 / 1e3));
    table::LIMIT_PRINCIPAL_THROTTLE_TIME.write_all(encoder, waits)
}

fn traffic(encoder: &mut DescriptorEncoder<'_>, usage: &Usage) -> std::fmt::Result {
    let mut pairs = usage.traffic();
    keep_largest(&mut pairs, MAX_SHOWN_USAGES, |(_, [bytes_in, bytes_out])| bytes_in + bytes_out);
    for (side, metric) in [table::USAGE_IN, table::USAGE_OUT].iter().enumerate() {
        let samples = pairs.iter().map(|((principal, topic), bytes)| ([&**principal, &**topic], bytes[side]));
        metric.write_all(encoder, samples)?;
    }
    Ok(())
}

fn partitions(encoder: &mut DescriptorEncoder<'_>, broker: &Broker, usage: &Usage) -> std::fmt::Result {
    let mut stored: Vec<_> = broker.stored().into_iter().collect();
    keep_largest(&mut stored, MAX_SHOWN_USAGES, |(_, stored)| stored.bytes);
    table::USAGE_STORED.write_all(encoder, stored.iter().map(|(topic, stored)| ([topic], stored.bytes)))?;
    let mut times: Vec<_> = usage.partition_times(now_ms()).into_iter().collect();
    keep_largest(&mut times, MAX_SHOWN_USAGES, |(_, time_ms)| *time_ms);
    table::USAGE_PARTITION_TIME
        .write_all(encoder, times.iter().map(|(topic, time_ms)| ([topic], *time_ms as f64 / 1e3)))
}
