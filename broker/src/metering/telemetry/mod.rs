//! The metrics that clients push (KIP-714).
//!
//! 1. A client asks what it should push. `subscriptions` matches it against the CLIENT_METRICS resources.
//! 2. If metrics are wanted, its connection keeps an `instance`, which holds it to the interval. Otherwise nothing is kept.
//! 3. A push is unpacked and read on the thread `weir-telemetry`: `protobuf` and `otlp` find its points, and `report` makes
//!    series of them.
//! 4. `reports` has the last report of each connection, until that ends. `node/observe/metrics/clients.rs` shows them.

mod instance;
mod otlp;
mod protobuf;
mod report;
mod reports;
mod subscriptions;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use bytes::Bytes;
use tokio::sync::Semaphore;
use weir_protocol::compression::{Codec, CompressionError, decompress};
use weir_protocol::error_code::ErrorCode;

use crate::process::lazy_thread::LazyThread;
pub(crate) use instance::Instance;
pub use report::{Label, Report, Series};
use reports::Reports;
use subscriptions::Subscriptions;
pub(crate) use subscriptions::{Client, Wanted};

/// Most pushes that wait to be read. A further one is refused, and its client pushes again after its interval.
const MAX_WAITING_PUSHES: usize = 128;

/// The telemetry of a broker's clients.
pub struct Telemetry {
    /// `telemetry.max.bytes`.
    pub(crate) max_bytes: usize,
    pub(crate) subscriptions: Subscriptions,
    pub reports: Reports,
    pub pushes: AtomicU64,
    pub refused_pushes: AtomicU64,
    thread: LazyThread,
    waiting: Arc<Semaphore>,
}

/// A push that was admitted.
pub(crate) struct Push {
    pub(crate) client: Client,
    pub(crate) wanted: Wanted,
    pub(crate) codec: Codec,
    pub(crate) payload: Bytes,
}

impl Telemetry {
    /// No clients and no thread yet.
    pub fn new(max_bytes: usize) -> Self {
        Self {
            max_bytes,
            subscriptions: Subscriptions::default(),
            reports: Reports::default(),
            pushes: AtomicU64::new(0),
            refused_pushes: AtomicU64::new(0),
            thread: LazyThread::new("weir-telemetry"),
            waiting: Arc::new(Semaphore::new(MAX_WAITING_PUSHES)),
        }
    }

    /// Reads a push, off the caller's thread.
    pub(crate) async fn read(&self, push: Push) -> Result<Report, ErrorCode> {
        // The one error after which every client pushes again.
        const LATER: ErrorCode = ErrorCode::ThrottlingQuotaExceeded;
        let place = self.waiting.clone().try_acquire_owned().map_err(|_| LATER)?;
        let (thread, max_bytes) = (self.thread.handle().start().ok_or(LATER)?, self.max_bytes);
        let reading = thread.spawn(async move {
            let _place = place;
            push.read(max_bytes)
        });
        reading.await.map_err(|_| LATER)?
    }
}

impl Push {
    fn read(&self, max_bytes: usize) -> Result<Report, ErrorCode> {
        let codec = if self.payload.is_empty() { Codec::None } else { self.codec };
        let data = decompress(codec, &self.payload, max_bytes).map_err(|error| match error {
            CompressionError::TooLarge { .. } => ErrorCode::TelemetryTooLarge,
            _ => ErrorCode::InvalidRecord,
        })?;
        Report::read(&self.client, &self.wanted, &data).map_err(|_| ErrorCode::InvalidRecord)
    }
}
