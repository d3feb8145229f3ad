//! The metrics of this node's share of each delivery.

use prometheus_client::encoding::DescriptorEncoder;
use weir_client::host::{DeliveryFigures, DeliveryState};
use weir_protocol::clock::now_ms;

use super::table;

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
    let by_delivery = |pick: fn(&DeliveryFigures) -> u64| deliveries.iter().map(move |it| (labels(it), pick(it)));
    table::DELIVERY_RECORDS.write_all(encoder, by_delivery(|it| it.records))?;
    table::DELIVERY_BYTES.write_all(encoder, by_delivery(|it| it.bytes))?;
    table::DELIVERY_DEAD_LETTERS.write_all(encoder, by_delivery(|it| it.letters))?;
    table::DELIVERY_GAP_OFFSETS.write_all(encoder, by_delivery(|it| it.gaps))?;
    table::DELIVERY_ERRORS.write_all(encoder, by_delivery(|it| it.errors))?;
    table::DELIVERY_LAG.write_all(encoder, by_delivery(|it| it.lag))?;
    let age_seconds = |commit_ms: i64| now_ms().saturating_sub(commit_ms).max(0) / 1000;
    let ages = deliveries.iter().filter_map(|it| Some((labels(it), age_seconds(it.last_commit_ms?))));
    table::DELIVERY_LAST_COMMIT_AGE.write_all(encoder, ages)?;
    let states = deliveries.iter().flat_map(|delivery| {
        let [name, topic] = labels(delivery);
        STATES.map(|(word, state)| ([name, topic, word], delivery.state == state))
    });
    table::DELIVERY_STATE.write_all(encoder, states)
}

fn labels(delivery: &DeliveryFigures) -> [&str; 2] {
    [&delivery.name, &delivery.topic]
}
