//! The state of serverless mode, on the active controller alone.

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::cluster::administration::Administration;

use super::table;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, node: &Administration) -> std::fmt::Result {
    let Some(status) = node.controller_client.exchange().status() else { return Ok(()) };
    let in_service = status.brokers.iter().filter(|broker| broker.in_service).count();
    table::SCALING_TARGET_BROKERS.write(encoder, status.target)?;
    table::SCALING_BROKERS.write(encoder, in_service)?;
    table::SCALING_CEILING_BROKERS.write(encoder, status.ceiling)?;
    table::SCALING_PROBLEMS.write(encoder, status.problems.len())?;
    let loads = status.brokers.iter().filter_map(|it| Some(([it.broker.to_string()], it.load_percent? as f64 / 100.0)));
    table::SCALING_BROKER_LOAD.write_all(encoder, loads)
}
