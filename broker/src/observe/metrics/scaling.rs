//! The state of serverless mode, on the active controller alone.

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;

use super::{GAUGE, gauge};
use crate::cluster::administration::Administration;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, node: &Administration) -> std::fmt::Result {
    let Some(status) = node.controller_client.exchange().status() else { return Ok(()) };
    let in_service = status.brokers.iter().filter(|broker| broker.in_service).count();
    gauge(encoder, "scaling_target_brokers", "Brokers that the cluster should have.", status.target)?;
    gauge(encoder, "scaling_brokers", "Brokers in service.", in_service)?;
    gauge(encoder, "scaling_ceiling_brokers", "The most brokers that the cluster may have.", status.ceiling)?;
    gauge(encoder, "scaling_problems", "Problems that `weir cluster autoscale` names.", status.problems.len())?;
    let help = "Load of each broker, as a share of its capacity.";
    let mut family = encoder.encode_descriptor("scaling_broker_load_ratio", help, None, GAUGE)?;
    for (broker, percent) in status.brokers.iter().filter_map(|it| Some((it.broker, it.load_percent?))) {
        ConstGauge::new(percent as f64 / 100.0).encode(family.encode_family(&[("broker", broker.to_string())])?)?;
    }
    Ok(())
}
