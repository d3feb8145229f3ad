//! The one client between brokers: it finds a broker's endpoint, connects, logs in, and keeps connections for later.
//!
//! Each request has a connection to itself until it is answered, because answers come in order and some wait: an
//! addition to a transaction for markers, a marker for replicas. For the same reason each API has a limit of its own. A
//! fetcher never pauses, so it keeps the connection that [`Peers::connect`] gives it, and so does a service
//! (`for_services`).

pub(super) mod for_services;

use std::sync::Arc;
use std::time::Duration;

use ahash::AHashMap;
use bytes::Bytes;
use parking_lot::Mutex;
use weir_client::{Address, ClientConfig, ClientError, Login, SerialConnection, TlsConfig};
use weir_private::numbers::PrivateApi;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex};
use weir_protocol::messages::Request;
use weir_quorum::Controller;

use super::pool::Pool;
use super::{ImageSource, other_metadata_than};

/// The largest answer that a fetcher reads: as much as a frame can hold. `replica.fetch.response.max.bytes` bounds what
/// is asked for, but a larger batch is sent whole, because nothing behind it could follow otherwise; the leader at the
/// time of writing decided how large batches may be. Memory is taken as bytes arrive.
const MAX_FETCHED_BYTES: usize = i32::MAX as usize;

/// The reason for a connection. It ends the client id, `broker-1-fetcher`, which operators see in logs and quotas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Purpose {
    Fetcher,
    Cleaner,
    Lag,
    Scrub,
    Transactions,
    Audit,
    Usage,
    Backup,
    Queues,
    Link,
    Undo,
    Relay,
    /// The relay's waits for old routes. They can use all their connections for seconds.
    Drain,
    /// The login of a connection that then acts for a user.
    Service,
}

impl Purpose {
    fn name(self) -> &'static str {
        match self {
            Self::Fetcher => "fetcher",
            Self::Cleaner => "cleaner",
            Self::Lag => "lag",
            Self::Scrub => "scrub",
            Self::Transactions => "transactions",
            Self::Audit => "audit",
            Self::Usage => "usage",
            Self::Backup => "backup",
            Self::Queues => "queues",
            Self::Link => "link",
            Self::Undo => "undo",
            Self::Relay => "relay",
            Self::Drain => "drain",
            Self::Service => "service",
        }
    }

    /// Longest time for a dial, with its handshake and login.
    pub fn connect_timeout(self) -> Duration {
        Duration::from_secs(match self {
            Self::Cleaner | Self::Lag | Self::Undo => 1,
            Self::Fetcher | Self::Scrub | Self::Queues | Self::Link | Self::Relay | Self::Drain => 2,
            Self::Transactions | Self::Audit | Self::Usage | Self::Backup | Self::Service => 5,
        })
    }
}

/// The listener that brokers use among themselves, and this broker's credentials for it.
pub struct PeerListener {
    /// `inter.broker.listener.name`.
    pub name: String,
    pub tls: Option<TlsConfig>,
    pub login: Option<Login>,
}

/// Access to other brokers. A broker has one, for all its threads.
pub struct Peers {
    id: BrokerId,
    image: ImageSource,
    listener: PeerListener,
    /// By broker, purpose and API key.
    pools: Mutex<AHashMap<(BrokerId, Purpose, i16), Arc<Pool>>>,
}

impl Peers {
    /// The client of broker `id`. It dials nothing yet.
    pub fn new(id: BrokerId, image: ImageSource, listener: PeerListener) -> Self {
        Self { id, image, listener, pools: Mutex::default() }
    }

    /// Dials `broker` at its present endpoint. The caller keeps the connection, and uses it on the present runtime alone.
    pub async fn connect(&self, broker: BrokerId, purpose: Purpose) -> Result<SerialConnection, ClientError> {
        SerialConnection::connect(self.address(broker)?, &self.config(purpose)).await
    }

    /// Sends `request` at the newest version that `broker` speaks. It has the time `within` to answer.
    ///
    /// The request must be safe to repeat: it is sent again if a connection that was kept turns out to be closed.
    pub(crate) async fn ask<R: Request>(
        &self,
        broker: BrokerId,
        purpose: Purpose,
        request: &R,
        within: Duration,
    ) -> Result<R::Response, ClientError> {
        let address = self.address(broker)?;
        let pool = self.pool(broker, purpose, R::KEY);
        let _turn = pool.turn().await;
        let call = |mut connection: SerialConnection| async {
            let version = connection.version_up_to::<R>(i16::MAX)?;
            let answer = connection.call(request, version, within).await?;
            pool.keep(connection);
            Ok(answer)
        };
        if let Some(connection) = pool.take(&address) {
            // The other connections have been idle for longer, so they are no better.
            match call(connection).await.inspect_err(|_| pool.clear()) {
                // The broker has restarted, or has closed the connection.
                Err(ClientError::Disconnected { .. }) => {}
                outcome => return outcome,
            }
        }
        call(SerialConnection::connect(address, &self.config(purpose)).await?).await
    }

    /// Sends a request of Weir's own once, without a time limit. The error is a cause in words.
    pub async fn ask_private(
        &self,
        broker: BrokerId,
        purpose: Purpose,
        api: PrivateApi,
        version: i16,
        body: &[u8],
    ) -> Result<Bytes, String> {
        let address = self.address(broker).map_err(|error| error.to_string())?;
        let pool = self.pool(broker, purpose, api as i16);
        let _turn = pool.turn().await;
        let mut connection = match pool.take(&address) {
            Some(kept) => kept,
            None => SerialConnection::connect(address, &self.config(purpose)).await.map_err(|it| it.to_string())?,
        };
        let answer = connection.call_private(api, version, body).await;
        let answer = answer.inspect_err(|_| pool.clear()).map_err(|error| error.to_string())?;
        pool.keep(connection);
        Ok(answer)
    }

    /// Sends `request` to `leader`. Gives up after `within`, or as soon as it no longer leads `partition`: a broker that
    /// is frozen closes no connection.
    pub(crate) async fn ask_leader<R: Request>(
        &self,
        controller: &Controller,
        purpose: Purpose,
        (leader, partition): (BrokerId, (&str, PartitionIndex)),
        request: &R,
        within: Duration,
    ) -> Result<R::Response, ErrorCode> {
        tokio::select! {
            biased;
            answer = self.ask(leader, purpose, request, within) => answer.map_err(|error| {
                tracing::debug!(%leader, %error, "a broker did not answer another broker");
                ErrorCode::NetworkException
            }),
            () = until_replaced(controller, leader, partition) => Err(ErrorCode::NetworkException),
            () = tokio::time::sleep(within) => Err(ErrorCode::NetworkException),
        }
    }

    /// The client id of this broker's requests.
    pub fn client_id(&self, purpose: Purpose) -> String {
        format!("broker-{}-{}", self.id, purpose.name())
    }

    /// The present endpoint of `broker` for other brokers.
    pub(crate) fn address(&self, broker: BrokerId) -> Result<Address, ClientError> {
        let (image, listener) = ((self.image)(), &self.listener.name);
        let endpoint = image.broker(broker).and_then(|registered| registered.endpoint(listener));
        let missing = || ClientError::NoEndpoint { broker, listener: listener.clone() };
        endpoint.map(|it| Address::new(&*it.host, it.port)).ok_or_else(missing)
    }

    fn config(&self, purpose: Purpose) -> ClientConfig {
        let mut config = ClientConfig {
            client_id: self.client_id(purpose),
            tls: self.listener.tls.clone(),
            login: self.listener.login.clone(),
            connect_timeout: purpose.connect_timeout(),
            ..ClientConfig::new(Vec::new())
        };
        if matches!(purpose, Purpose::Fetcher | Purpose::Scrub) {
            config.max_response_bytes = MAX_FETCHED_BYTES;
        }
        config
    }

    fn pool(&self, broker: BrokerId, purpose: Purpose, api_key: i16) -> Arc<Pool> {
        let (key, mut pools) = ((broker, purpose, api_key), self.pools.lock());
        if !pools.contains_key(&key) {
            // In serverless mode, brokers come and go for as long as this one runs.
            let image = (self.image)();
            pools.retain(|(broker, ..), _| image.broker(*broker).is_some());
        }
        pools.entry(key).or_default().clone()
    }
}

/// Resolves once `leader` no longer leads the partition.
pub(crate) async fn until_replaced(controller: &Controller, leader: BrokerId, (topic, index): (&str, PartitionIndex)) {
    loop {
        let image = controller.image();
        if image.partition_by_name(topic, index).is_none_or(|partition| partition.leader != leader) {
            return;
        }
        other_metadata_than(controller, &image).await;
    }
}

#[cfg(test)]
pub(crate) mod tests;
