//! The metrics of links: the bytes that this broker has copied and, on the broker that drives them, their state and lag.

use prometheus_client::encoding::DescriptorEncoder;
use weir_copies::link::Links;
use weir_private::links::{CopyState, LinkDescription, LinkState};

use super::table;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, links: &Links) -> std::fmt::Result {
    let copied = links.copied_bytes();
    if !copied.is_empty() {
        table::LINK_BYTES.write_all(encoder, copied.iter().map(|(name, bytes)| ([name], *bytes)))?;
    }
    let driven = links.driven();
    if driven.is_empty() {
        return Ok(());
    }
    table::LINK_STOPPED_PARTITIONS.write_all(encoder, driven.iter().map(|link| ([&link.name], stopped(link))))?;
    table::LINK_PROBLEMS.write_all(encoder, driven.iter().map(|link| ([&link.name], link.problems.len())))?;
    let ages = driven.iter().filter_map(|link| Some(([&link.name], link.last_contact_ms? / 1000)));
    table::LINK_LAST_CONTACT_AGE.write_all(encoder, ages)?;
    let lags = driven.iter().flat_map(|link| {
        let copies = link.topics.iter().filter(|topic| topic.state != CopyState::Promoted);
        copies.map(move |topic| ([link.name.as_str(), &topic.name], topic.lag))
    });
    table::LINK_LAG.write_all(encoder, lags)?;
    let states = driven
        .iter()
        .flat_map(|link| LinkState::ALL.map(|state| ([link.name.as_str(), state.name()], link.state == state)));
    table::LINK_STATE.write_all(encoder, states)
}

fn stopped(link: &LinkDescription) -> usize {
    link.topics.iter().flat_map(|topic| &topic.partitions).filter(|it| it.state == CopyState::Stopped).count()
}
