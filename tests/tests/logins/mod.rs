//! Logins, rights and the audit log at real nodes: the course of a login on one, and all that must hold on three.

pub(crate) mod audit;
pub(crate) mod one_node;
mod revocation;
mod rights;
mod three_nodes;
mod tokens;
mod web;

use std::io::{self, Read};
use std::path::Path;
use std::process::Command;

use kafka_protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest};
use kafka_protocol::protocol::StrBytes;
use weir_tests::paths;
use weir_tests::wire::Wire;

pub(crate) const AUTHORISER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

fn handshake(mechanism: &'static str) -> SaslHandshakeRequest {
    SaslHandshakeRequest::default().with_mechanism(StrBytes::from_static_str(mechanism))
}

/// Logs in with PLAIN, or tries to. Each user's password is its name and `-secret`.
fn log_in(wire: &mut Wire, user: &str) -> io::Result<SaslAuthenticateResponse> {
    assert_eq!(wire.call(&handshake("PLAIN"), 1)?.error_code, 0);
    wire.call(&SaslAuthenticateRequest::default().with_auth_bytes(format!("\0{user}\0{user}-secret").into()), 2)
}

/// Whether the node closes the connection without another byte.
fn is_closed(wire: &mut Wire) -> bool {
    match wire.stream().read(&mut [0]) {
        Ok(bytes) => bytes == 0,
        Err(error) => error.kind() == io::ErrorKind::ConnectionReset,
    }
}

/// Runs a command in `home`, and returns its output. The error is what it has said.
fn weir(home: &Path, line: &str) -> Result<String, String> {
    let mut command = Command::new(std::fs::canonicalize(paths::weir_binary()).unwrap());
    let output = command.args(line.split(' ')).current_dir(home).env_clear().env("HOME", home).output().unwrap();
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

#[track_caller]
fn assert_fails(outcome: Result<String, String>, words: &str) {
    assert!(outcome.as_ref().is_err_and(|said| said.contains(words)), "{outcome:?}");
}
