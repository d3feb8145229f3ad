//! The metrics of certificates and handshakes.

use std::sync::atomic::Ordering;

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;

use super::{COUNTER, GAUGE};
use crate::net::NetworkMetrics;
use crate::security::tls::Status;

pub(super) fn certificates(encoder: &mut DescriptorEncoder<'_>, status: &Status) -> std::fmt::Result {
    let help = "Time since 1970 at which the first certificate of a store expires.";
    let mut family =
        encoder.encode_descriptor("tls_certificate_expiry_timestamp", help, Some(&Unit::Seconds), GAUGE)?;
    for ((listener, store), seconds) in &status.expiries {
        let labels = [("listener", listener.as_str()), ("store", store)];
        ConstGauge::new(*seconds).encode(family.encode_family(&labels)?)?;
    }
    let help =
        "1 while older certificates are in use because the present ones cannot be loaded, or nodes would refuse them.";
    let mut family = encoder.encode_descriptor("tls_reload_failed", help, None, GAUGE)?;
    for (listener, has_failed) in &status.failed {
        ConstGauge::new(i64::from(*has_failed)).encode(family.encode_family(&[("listener", listener.as_str())])?)?;
    }
    Ok(())
}

pub(super) fn handshakes(encoder: &mut DescriptorEncoder<'_>, network: &NetworkMetrics) -> std::fmt::Result {
    let mut family =
        encoder.encode_descriptor("tls_handshake_failures", "TLS handshakes that failed.", None, COUNTER)?;
    for listener in &network.listeners {
        let failures = listener.handshake_failures.load(Ordering::Relaxed);
        ConstCounter::new(failures).encode(family.encode_family(&[("listener", &*listener.name)])?)?;
    }
    Ok(())
}
