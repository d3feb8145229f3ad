//! Settings of replication.

use std::time::Duration;

use weir_client::{ClientConfig, Login, TlsConfig};

use crate::config::{Settings, key};

/// How followers fetch, and how leaders judge them.
#[derive(Clone, Debug)]
pub(crate) struct ReplicaSettings {
    /// `inter.broker.listener.name`: the listener on which other brokers are reached.
    pub(crate) listener: String,
    /// TLS settings of connections to that listener.
    pub(crate) tls: Option<TlsConfig>,
    /// The login for that listener, if it has SASL.
    pub(crate) login: Option<Login>,
    /// `num.replica.fetchers`.
    pub(crate) fetchers: usize,
    /// `replica.fetch.max.bytes`.
    pub(crate) max_partition_bytes: i32,
    /// `replica.fetch.response.max.bytes`.
    pub(crate) max_response_bytes: i32,
    /// `replica.fetch.min.bytes`.
    pub(crate) min_bytes: i32,
    /// `replica.fetch.wait.max.ms`.
    pub(crate) max_wait: Duration,
    /// `replica.fetch.backoff.ms`.
    pub(crate) max_backoff_ms: i64,
    /// `replica.socket.timeout.ms`.
    pub(crate) socket_timeout: Duration,
    /// `replica.lag.time.max.ms`.
    pub(crate) max_lag_ms: i64,
}

impl ReplicaSettings {
    /// Reads the values from `settings`; other brokers are reached on their `listener`.
    pub(crate) fn new(settings: &Settings, listener: String, tls: Option<TlsConfig>, login: Option<Login>) -> Self {
        let number = |key| settings.number(key);
        let duration = |key| Duration::from_millis(number(key).max(0) as u64);
        Self {
            listener,
            tls,
            login,
            fetchers: number(key!("num.replica.fetchers")).max(1) as usize,
            max_partition_bytes: number(key!("replica.fetch.max.bytes")) as i32,
            max_response_bytes: number(key!("replica.fetch.response.max.bytes")) as i32,
            min_bytes: number(key!("replica.fetch.min.bytes")) as i32,
            max_wait: duration(key!("replica.fetch.wait.max.ms")),
            max_backoff_ms: number(key!("replica.fetch.backoff.ms")),
            socket_timeout: duration(key!("replica.socket.timeout.ms")),
            max_lag_ms: number(key!("replica.lag.time.max.ms")),
        }
    }

    /// The settings of a client that dials other brokers.
    pub(crate) fn client(&self, client_id: String) -> ClientConfig {
        ClientConfig { client_id, tls: self.tls.clone(), login: self.login.clone(), ..ClientConfig::new(Vec::new()) }
    }
}
