//! The metrics of this node's share of each delivery.

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use weir_client::host::{DeliveryFigures, DeliveryState};
use weir_coordinator::clock::now_ms;

use super::{COUNTER, GAUGE};

/// A metric's name, its help and its value.
type Row<T> = (&'static str, &'static str, fn(&DeliveryFigures) -> T);

const COUNTERS: [Row<u64>; 5] = [
    ("delivery_records", "Records that were delivered.", |it| it.records),
    ("delivery_bytes", "Bytes of the records that were delivered.", |it| it.bytes),
    ("delivery_dead_letters", "Records that became dead letters.", |it| it.letters),
    ("delivery_gap_offsets", "Offsets that were deleted before they were delivered.", |it| it.gaps),
    ("delivery_errors", "Attempts that have failed.", |it| it.errors),
];

const GAUGES: [Row<Option<i64>>; 2] = [
    ("delivery_lag", "Offsets that are not delivered yet.", |it| it.lag.try_into().ok()),
    ("delivery_last_commit_age_seconds", "Time since a position last advanced.", |it| {
        Some(now_ms().saturating_sub(it.last_commit_ms?).max(0) / 1000)
    }),
];

const STATES: [(&str, DeliveryState); 4] = [
    ("running", DeliveryState::Running),
    ("waiting", DeliveryState::Waiting),
    ("paused", DeliveryState::Paused),
    ("stopped", DeliveryState::Stopped),
];

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, deliveries: &[DeliveryFigures]) -> std::fmt::Result {
    if deliveries.is_empty() {
        return Ok(());
    }
    for (name, help, value) in COUNTERS {
        let mut family = encoder.encode_descriptor(name, help, None, COUNTER)?;
        for delivery in deliveries {
            ConstCounter::new(value(delivery)).encode(family.encode_family(&labels(delivery))?)?;
        }
    }
    for (name, help, value) in GAUGES {
        let mut family = encoder.encode_descriptor(name, help, None, GAUGE)?;
        for (delivery, value) in deliveries.iter().filter_map(|it| Some((it, value(it)?))) {
            ConstGauge::new(value).encode(family.encode_family(&labels(delivery))?)?;
        }
    }
    let mut family = encoder.encode_descriptor("delivery_state", "1 for the delivery's state here.", None, GAUGE)?;
    for delivery in deliveries {
        let [name, topic] = labels(delivery);
        for (word, state) in STATES {
            let labels = [name, topic, ("state", word)];
            ConstGauge::new(i64::from(delivery.state == state)).encode(family.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn labels(delivery: &DeliveryFigures) -> [(&str, &str); 2] {
    [("delivery", &delivery.name), ("topic", &delivery.topic)]
}
