//! The metrics of `replication.path=bucket`.

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::broker::Broker;
use weir_broker::relay::decide::Direct;
use weir_broker::relay::{Hop, lacks_zone};

use super::table;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, broker: &Broker) -> std::fmt::Result {
    let image = broker.image();
    let Some(relay) = broker.relay.get() else {
        let lacks_bucket = broker.durability.tiering().is_none() && image.has_relayed_topic();
        return if lacks_bucket { table::RELAY_FALLBACK.write(encoder, true) } else { Ok(()) };
    };
    let report = &relay.report;
    table::RELAY_BYTES.write_all(encoder, Hop::ALL.map(|(hop, name)| ([name], &report.relayed_bytes[hop as usize])))?;
    let direct = Hop::ALL.into_iter().flat_map(|(hop, name)| {
        Direct::ALL.map(|(reason, label)| ([name, label], &report.direct_bytes[hop as usize][reason as usize]))
    });
    table::RELAY_DIRECT_BYTES.write_all(encoder, direct)?;
    let kinds = [("put", &report.puts), ("get", &report.gets)];
    table::RELAY_REQUESTS.write_all(encoder, kinds.map(|(kind, requests)| ([kind], &requests.count)))?;
    table::RELAY_ERRORS.write_all(encoder, kinds.map(|(kind, requests)| ([kind], &requests.errors)))?;
    table::RELAY_FALLBACK.write(encoder, !relay.is_uploading() || lacks_zone(&image, broker.id()))?;
    table::RELAY_QUEUED.write(encoder, &report.queued_bytes)
}
