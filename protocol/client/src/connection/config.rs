//! The settings of a client, with Kafka's names and defaults where Kafka has them.

use crate::{Address, Dialler, Login, RetryListener, TlsConfig};
use std::sync::Arc;
use std::time::Duration;

/// How a client reaches a cluster.
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// `bootstrap.servers`: asked in order until one answers.
    pub bootstrap: Vec<Address>,
    /// `client.id`, for the broker's logs and quotas.
    pub client_id: String,
    /// TLS for every connection; `None` means plaintext.
    pub tls: Option<TlsConfig>,
    /// SASL for every connection; `None` means no login.
    pub login: Option<Login>,
    /// Opens every socket in place of `tls` and `login`, for a client inside a node. The bootstrap address is then that
    /// node's, and requests that any broker can answer go to it alone.
    pub dialler: Option<Arc<dyn Dialler>>,
    /// Longest time for a dial, including the TLS handshake and the login.
    pub connect_timeout: Duration,
    /// `request.timeout.ms`: after this the connection is closed, since answers come in order.
    pub request_timeout: Duration,
    /// Most requests in flight on one connection; further ones wait.
    pub max_in_flight: usize,
    /// The largest response that is read.
    pub max_response_bytes: usize,
    /// Most attempts at an operation that fails with retriable errors.
    pub max_attempts: u32,
    /// Time for which such an operation is repeated, in place of `max_attempts` (as `delivery.timeout.ms` and
    /// `default.api.timeout.ms`). An unknown topic still ends it after `max_attempts`.
    pub retry_for: Option<Duration>,
    /// Learns of each failure that is followed by another attempt.
    pub on_retry: Option<RetryListener>,
    /// `retry.backoff.ms`: the first pause; it doubles.
    pub retry_backoff: Duration,
    /// `retry.backoff.max.ms`: the longest pause.
    pub retry_backoff_max: Duration,
    /// `metadata.max.age.ms`: after this, metadata is asked for again.
    pub metadata_max_age: Duration,
}

impl ClientConfig {
    /// Defaults, with this bootstrap list.
    pub fn new(bootstrap: Vec<Address>) -> Self {
        Self {
            bootstrap,
            client_id: "weir".to_owned(),
            tls: None,
            login: None,
            dialler: None,
            connect_timeout: Duration::from_secs(10),
            request_timeout: Duration::from_secs(30),
            max_in_flight: 32,
            max_response_bytes: 256 << 20,
            max_attempts: 10,
            retry_for: None,
            on_retry: None,
            retry_backoff: Duration::from_millis(50),
            retry_backoff_max: Duration::from_secs(1),
            metadata_max_age: Duration::from_secs(300),
        }
    }
}
