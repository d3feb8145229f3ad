//! Starts the tasks of a node's security.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::mpsc::Receiver;

use crate::administration::Administration;
use crate::audit_topic::write_audit_topic;
use crate::broker::Broker;
use crate::config::BrokerConfig;
use crate::runtime_thread::RuntimeThread;
use crate::security_settings::store_first_credentials;
use crate::transaction::Peers;

/// The largest frame before a login.
pub(super) fn login_max_bytes(config: &BrokerConfig) -> usize {
    usize::try_from(config.settings.number("sasl.server.max.receive.size")).unwrap_or(usize::MAX)
}

/// Stores the first credentials, and reads the keys of token providers. Both tasks end by themselves.
pub(super) fn start_security(node: &Arc<Administration>) {
    node.controller.runtime().spawn(store_first_credentials(Arc::downgrade(node)));
    for (keys, _) in node.security.logins.listeners.values().filter_map(|listener| listener.tokens.as_ref()) {
        if let Err(error) = keys.clone().prefetch() {
            tracing::warn!(%error, "the token provider's keys are read at the first login");
        }
    }
}

/// Starts the thread that writes `events` to the audit topic, if there is one.
pub(super) fn start_audit_topic(
    broker: &Arc<Broker>,
    peers: Peers,
    events: Option<Receiver<Bytes>>,
) -> io::Result<Option<RuntimeThread>> {
    let Some((topic, events)) = broker.administration.security.audit.topic().zip(events) else { return Ok(None) };
    let thread = RuntimeThread::spawn("weir-audit")?;
    thread.handle().spawn(write_audit_topic(broker.clone(), peers, topic.to_owned(), events));
    Ok(Some(thread))
}
