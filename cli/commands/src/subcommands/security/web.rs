//! The web listener of a secured node: its port and its URL. It has the TLS and the logins of `CLIENTS_TLS`, which is the
//! best secured listener.

use weir_client::Address;
use weir_config::ListenerConfig;

use super::SetupError;
use super::design::{CLIENTS, FIRST_PORT, Ports, address, is_loopback};
use super::node_file::NodeFile;

pub(super) const LISTENER: &str = "web.listener";
pub(super) const SECURED_AS: &str = "web.security.listener.name";
pub(super) const DEFAULT_PORT: u16 = 9080;

/// The lowest port of web listeners. It moves with `--first-port`, so that two clusters can share a machine.
pub(super) fn lowest_port(first_port: u16) -> u16 {
    if first_port == FIRST_PORT { DEFAULT_PORT } else { first_port }
}

/// Binds it like the listener for clients, if `listeners` has one, on that host's first free port from `lowest` on.
pub(super) fn set_listener(
    file: &mut NodeFile,
    listeners: &[ListenerConfig],
    ports: &mut Ports,
    lowest: u16,
) -> Result<(), SetupError> {
    if let Some(clients) = listeners.iter().find(|listener| listener.name == CLIENTS) {
        file.set(LISTENER, Address::new(&clients.host, ports.take_from(lowest, &address(clients).host)?));
    }
    Ok(())
}

/// The URL for the clients of a secured node; `None` if they cannot reach its web listener.
pub(super) fn url(file: &NodeFile) -> Option<String> {
    let web = file.config().ok()?.web?;
    let host = address(&web.secured_as).host;
    let is_reached = web.address.port != 0 && (is_loopback(&host) || !is_loopback(&web.address.host));
    is_reached.then(|| format!("https://{}", Address::new(host, web.address.port)))
}
