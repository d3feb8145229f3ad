//! The metrics of links: the bytes that this broker has copied and, on the broker that drives them, their state and lag.

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use weir_private::links::{CopyState, LinkDescription, LinkState};

use super::{COUNTER, GAUGE};
use crate::link::Links;

/// A metric's name, its help and its value.
type Row = (&'static str, &'static str, fn(&LinkDescription) -> Option<u64>);

const GAUGES: [Row; 3] = [
    ("link_stopped_partitions", "Partitions whose copy waits for an operator.", |link| {
        let partitions = link.topics.iter().flat_map(|topic| &topic.partitions);
        Some(partitions.filter(|it| it.state == CopyState::Stopped).count() as u64)
    }),
    ("link_problems", "Problems that `weir link describe` lists.", |link| Some(link.problems.len() as u64)),
    ("link_last_contact_age_seconds", "Time since the source last answered.", |link| {
        Some(link.last_contact_ms? / 1000)
    }),
];

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, links: &Links) -> std::fmt::Result {
    let (copied, driven) = (links.copied_bytes(), links.driven());
    if !copied.is_empty() {
        let mut family =
            encoder.encode_descriptor("link_bytes", "Bytes that this broker has copied.", None, COUNTER)?;
        for (name, bytes) in &copied {
            ConstCounter::new(*bytes).encode(family.encode_family(&[("link", &**name)])?)?;
        }
    }
    if driven.is_empty() {
        return Ok(());
    }
    let gauge = |value: u64| ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX));
    for (name, help, value) in GAUGES {
        let mut family = encoder.encode_descriptor(name, help, None, GAUGE)?;
        for (link, value) in driven.iter().filter_map(|link| Some((link, value(link)?))) {
            gauge(value).encode(family.encode_family(&[("link", link.name.as_str())])?)?;
        }
    }
    let mut family = encoder.encode_descriptor("link_lag", "Offsets that are not copied yet.", None, GAUGE)?;
    for link in &driven {
        for topic in link.topics.iter().filter(|topic| topic.state != CopyState::Promoted) {
            gauge(topic.lag).encode(family.encode_family(&[("link", link.name.as_str()), ("topic", &topic.name)])?)?;
        }
    }
    let mut family = encoder.encode_descriptor("link_state", "1 for the link's state.", None, GAUGE)?;
    for link in &driven {
        for state in LinkState::ALL {
            let labels = [("link", link.name.as_str()), ("state", state.name())];
            gauge((link.state == state).into()).encode(family.encode_family(&labels)?)?;
        }
    }
    Ok(())
}
