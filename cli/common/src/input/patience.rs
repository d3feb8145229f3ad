//! `--timeout`: how long a command that reads or writes records waits for a cluster that is away, for example while its
//! only broker restarts.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use clap::Args;
use weir_admin::text::quantity;
use weir_client::{ClientConfig, ClientError, RetryListener};

use crate::error::reason;
use crate::output::remark;

/// Time after which a remark reports a wait.
const TOLD_AFTER: Duration = Duration::from_secs(1);
/// Least time between two remarks: several requests wait for the same broker.
const TOLD_EVERY: Duration = Duration::from_secs(30);

/// How long to wait for a cluster that is unavailable.
#[derive(Clone, Copy, Debug, Args)]
pub struct Patience {
    /// Longest wait for a cluster that does not answer, as while a broker restarts.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = quantity::duration)]
    timeout: Duration,
}

impl Patience {
    pub fn of(timeout: Duration) -> Self {
        Self { timeout }
    }

    pub fn timeout(self) -> Duration {
        self.timeout
    }

    /// Settings with which each request is repeated until the time is over, and a remark tells what is waited for.
    pub fn adapt(self, mut config: ClientConfig) -> ClientConfig {
        let told_at = Mutex::new(None);
        config.retry_for = Some(self.timeout);
        config.request_timeout = config.request_timeout.min(self.timeout);
        config.on_retry = Some(RetryListener::new(move |error, lasting| {
            // No code panics while it holds the lock.
            let Ok(mut told_at) = told_at.lock() else { return };
            let now = Instant::now();
            if is_due(lasting, told_at.map(|told_at| now.duration_since(told_at))) {
                *told_at = Some(now);
                let timeout = humantime::format_duration(self.timeout);
                remark(&format!("waiting up to {timeout} for the cluster: {}", cause(error)));
            }
        }));
        config
    }
}

/// The cause of the wait, in words.
fn cause(error: &ClientError) -> String {
    match error {
        // The connection has worked before, so the text does not blame its settings.
        ClientError::Disconnected { address, .. } => format!("the broker at {address} is unreachable"),
        _ => reason(error),
    }
}

/// Whether a remark is due, given the length of the wait and the time since the last remark.
fn is_due(lasting: Duration, since_told: Option<Duration>) -> bool {
    lasting >= TOLD_AFTER && since_told.is_none_or(|since| since >= TOLD_EVERY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_is_told_after_a_second_and_then_now_and_then() {
        let due = |lasting, told: Option<u64>| is_due(Duration::from_millis(lasting), told.map(Duration::from_secs));
        assert_eq!(
            [due(900, None), due(1000, None), due(9000, Some(8)), due(31_000, Some(30))],
            [false, true, false, true]
        );
    }
}
