//! The metrics of certificates and handshakes.

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::net::NetworkMetrics;
use weir_broker::security::tls::Status;

use super::table;

pub(super) fn certificates(encoder: &mut DescriptorEncoder<'_>, status: &Status) -> std::fmt::Result {
    let expiries = status.expiries.iter().map(|((listener, store), seconds)| ([listener.as_str(), *store], *seconds));
    table::TLS_CERTIFICATE_EXPIRY.write_all(encoder, expiries)?;
    let failures = status.failed.iter().map(|(listener, has_failed)| ([listener.as_str()], *has_failed));
    table::TLS_RELOAD_FAILED.write_all(encoder, failures)
}

pub(super) fn handshakes(encoder: &mut DescriptorEncoder<'_>, network: &NetworkMetrics) -> std::fmt::Result {
    let failures = network.listeners.iter().map(|listener| ([&*listener.name], &listener.handshake_failures));
    table::TLS_HANDSHAKE_FAILURES.write_all(encoder, failures)
}
