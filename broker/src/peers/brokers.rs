//! Connections to other brokers, for the requests that transactions need.
//!
//! Each request has a connection to itself until it is answered, because answers come in order and these wait: an
//! addition for markers, a marker for replicas. For the same reason markers and additions have separate limits.

use std::sync::Arc;
use std::time::Duration;

use ahash::AHashMap;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use weir_client::{Address, ClientConfig, ClientError, SerialConnection};
use weir_controller::quorum::Controller;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex};
use weir_protocol::messages::Request;

use super::other_metadata_than;

/// Most connections to one broker for one API. Further requests wait.
const MAX_CONNECTIONS: usize = 64;
/// Time that a broker has to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Access to other brokers.
pub(crate) struct Peers {
    controller: Arc<Controller>,
    /// The listener that brokers use among themselves.
    listener: String,
    client: ClientConfig,
    /// By broker and API key.
    pools: Mutex<AHashMap<(BrokerId, i16), Arc<Pool>>>,
}

struct Pool {
    permits: Semaphore,
    idle: Mutex<Vec<SerialConnection>>,
}

impl Peers {
    pub(crate) fn new(controller: Arc<Controller>, listener: String, mut client: ClientConfig) -> Self {
        client.connect_timeout = CONNECT_TIMEOUT;
        Self { controller, listener, client, pools: Mutex::default() }
    }

    /// Sends `request` to `leader`. Gives up after `within`, or as soon as it no longer leads `partition`: a broker that
    /// is frozen closes no connection.
    pub(crate) async fn ask<R: Request>(
        &self,
        (leader, partition): (BrokerId, (&str, PartitionIndex)),
        request: &R,
        within: Duration,
    ) -> Result<R::Response, ErrorCode> {
        let address = {
            let image = self.controller.image();
            let endpoint = image.broker(leader).and_then(|registered| registered.endpoint(&self.listener));
            endpoint.map(|it| Address::new(&*it.host, it.port)).ok_or(ErrorCode::NetworkException)?
        };
        tokio::select! {
            biased;
            answer = self.exchange(leader, address, request, within) => answer.map_err(|error| {
                tracing::debug!(%leader, %error, "a broker did not answer another broker");
                ErrorCode::NetworkException
            }),
            () = until_replaced(&self.controller, leader, partition) => Err(ErrorCode::NetworkException),
            () = tokio::time::sleep(within) => Err(ErrorCode::NetworkException),
        }
    }

    async fn exchange<R: Request>(
        &self,
        leader: BrokerId,
        address: Address,
        request: &R,
        within: Duration,
    ) -> Result<R::Response, ClientError> {
        let new_pool = || Arc::new(Pool { permits: Semaphore::new(MAX_CONNECTIONS), idle: Mutex::default() });
        let pool = self.pools.lock().entry((leader, R::KEY)).or_insert_with(new_pool).clone();
        let _permit = pool.permits.acquire().await;
        let call = |mut connection: SerialConnection| async {
            let version = connection.version_up_to::<R>(i16::MAX)?;
            let answer = connection.call(request, version, within).await?;
            pool.idle.lock().push(connection);
            Ok(answer)
        };
        let idle = pool.idle.lock().pop();
        if let Some(connection) =
            idle.filter(|connection| *connection.address() == address && !connection.is_session_ending())
        {
            match call(connection).await {
                Ok(answer) => return Ok(answer),
                // The broker has restarted or closed it. The other connections have been idle for longer.
                Err(_) => pool.idle.lock().clear(),
            }
        }
        call(SerialConnection::connect(address, &self.client).await?).await
    }
}

async fn until_replaced(controller: &Controller, leader: BrokerId, (topic, index): (&str, PartitionIndex)) {
    loop {
        let image = controller.image();
        if image.partition_by_name(topic, index).is_none_or(|partition| partition.leader != leader) {
            return;
        }
        other_metadata_than(controller, &image).await;
    }
}
