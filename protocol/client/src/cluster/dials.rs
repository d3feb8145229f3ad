//! Connections for a request that any broker can answer, in the order in which they become usable.
//!
//! The kernel accepts connections for a frozen process, so only a timeout would end that handshake. The next address is
//! dialled long before that, while the earlier dials go on.

use std::time::Duration;
use std::vec;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use tokio::time::timeout;

use super::Client;
use crate::{Address, ClientError, Connection};

/// Time for which a dial is awaited alone. A healthy broker answers sooner, so a client usually logs in at one broker.
const HEAD_START: Duration = Duration::from_secs(2);

/// An address, and the outcome of its dial.
type Dialled = (Address, Result<Connection, ClientError>);

/// The dials of one request. Dropping it ends those that are under way.
pub(super) struct Dials<'a> {
    client: &'a Client,
    waiting: vec::IntoIter<Address>,
    under_way: FuturesUnordered<BoxFuture<'a, Dialled>>,
}

impl<'a> Dials<'a> {
    /// Dials nothing yet. The first of `addresses` is preferred.
    pub(super) fn new(client: &'a Client, addresses: Vec<Address>) -> Self {
        Self { client, waiting: addresses.into_iter(), under_way: FuturesUnordered::new() }
    }

    /// The next dial that ends; `None` after the last.
    pub(super) async fn next(&mut self) -> Option<Dialled> {
        let client = self.client;
        for address in self.waiting.by_ref() {
            self.under_way.push(Box::pin(async move {
                let connection = client.connection_to(&address).await;
                (address, connection)
            }));
            if let Ok(dialled) = timeout(HEAD_START, self.under_way.next()).await {
                return dialled;
            }
        }
        self.under_way.next().await
    }
}
