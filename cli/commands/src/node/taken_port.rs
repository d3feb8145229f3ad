//! The remedy for a broker that cannot start because another process listens on its port: the option to type, with a
//! port that is free.

use std::net::{SocketAddr, TcpListener};

use weir_broker::net::BindError;
use weir_broker::process::StartError;
use weir_config::{Settings, key};

/// Distance from the taken port to the first one that is tried. The ports just above Kafka's often serve other
/// listeners.
const DISTANCE: u16 = 100;
/// Most ports that are tried.
const TRIED: usize = 20;

/// The options for another port, to follow the sentence of the error. Empty if the port is not the reason, or another one
/// would not be enough.
pub(crate) fn remedy(error: &StartError, settings: &Settings) -> String {
    let StartError::Bind(BindError::InUse { listener, address, .. }) = error else { return String::new() };
    // With `advertised.listeners` set there is no hint: clients would still be given the old port.
    if settings.set("advertised.listeners").is_some() {
        return String::new();
    }
    let is_free = |port: &u16| TcpListener::bind((address.ip(), *port)).is_ok();
    let ports = address.port().saturating_add(DISTANCE)..=u16::MAX;
    let Some(port) = ports.take(TRIED).find(is_free) else { return String::new() };
    let listeners = with_port(settings.text(key!("listeners")), listener, port);
    let bootstrap = if address.ip().is_unspecified() {
        format!("localhost:{port}")
    } else {
        SocketAddr::new(address.ip(), port).to_string()
    };
    format!("; `-o listeners={listeners}` uses another, and WEIR_BOOTSTRAP={bootstrap} points the other commands to it")
}

/// The listeners, with another port for the one of this name.
fn with_port(listeners: &str, name: &str, port: u16) -> String {
    let moved = |listener: &str| match (listener.split_once("://"), listener.rsplit_once(':')) {
        (Some((its_name, _)), Some((address, _))) if its_name.eq_ignore_ascii_case(name) => format!("{address}:{port}"),
        _ => listener.to_owned(),
    };
    listeners.split(',').map(str::trim).map(moved).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_listener_whose_port_is_taken_moves() {
        let listeners = "plaintext://127.0.0.1:9092, CONTROLLER://[::1]:9093";
        assert_eq!(with_port(listeners, "PLAINTEXT", 9192), "plaintext://127.0.0.1:9192,CONTROLLER://[::1]:9093");
        assert_eq!(with_port(listeners, "CONTROLLER", 9193), "plaintext://127.0.0.1:9092,CONTROLLER://[::1]:9193");
    }
}
