//! The metrics of traffic between zones. A broker without a zone has none.

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::metering::zones::ZoneMeter;
use weir_private::cost::Cause;

use super::table;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, meter: &ZoneMeter) -> std::fmt::Result {
    if meter.own.is_none() {
        return Ok(());
    }
    let by_cause = |is_certain| Cause::ALL.map(|cause| ([cause.name()], &**meter.total(cause, is_certain)));
    table::CROSS_ZONE.write_all(encoder, by_cause(true))?;
    table::UNKNOWN_ZONE.write_all(encoder, by_cause(false))
}
