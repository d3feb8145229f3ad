//! Settings of replication.

use std::time::Duration;

use weir_config::{Settings, key};

/// How followers fetch, and how leaders judge them.
#[derive(Clone, Debug)]
pub struct ReplicaSettings {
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
    pub max_lag_ms: i64,
}

impl ReplicaSettings {
    /// Reads the values from `settings`.
    pub fn new(settings: &Settings) -> Self {
        let number = |key| settings.number(key);
        let duration = |key| Duration::from_millis(number(key).max(0) as u64);
        Self {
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
}
