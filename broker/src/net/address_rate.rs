//! Refuses the connections of an address that connects too often (KIP-612).
//!
//! A refused connection is held for a moment before it is closed, as in Kafka, so that its client does not try again at
//! once. Nothing is read from it, and it counts against no other limit.

use std::fmt;
use std::net::{IpAddr, TcpStream};
use std::time::Duration;

use tokio::sync::Semaphore;

/// The most refused connections that the process holds. Others are closed at once.
const MAX_HELD: usize = 256;

static HELD: Semaphore = Semaphore::const_new(MAX_HELD);

/// Limits the rate of connections by their address.
pub trait AddressRate: fmt::Debug + Send + Sync {
    /// Counts a new connection, or returns the time for which to hold it before it is closed.
    fn admit(&self, address: IpAddr) -> Result<(), Duration>;
}

/// Closes a refused connection after `wait`.
pub(super) fn close_later(stream: TcpStream, wait: Duration) {
    if let Ok(place) = HELD.try_acquire() {
        tokio::spawn(async move {
            tokio::time::sleep(wait).await;
            drop((stream, place));
        });
    }
}
