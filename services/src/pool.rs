//! The Kafka clients that act for callers.
//!
//! A request has its client to itself, so a long poll delays no other request. The client is used again only if that request
//! gives it back. Otherwise its connections close, which ends whatever it has left waiting at the brokers.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hyper::StatusCode;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep_until, timeout};
use uuid::Uuid;
use weir_client::{Client, ClientConfig, Producer, ProducerConfig};
use weir_protocol::messages::StrBytes;

use crate::host::Caller;
use crate::web::Refusal;

/// The most requests that wait for records. A further one is refused.
const MAX_READERS: usize = 512;
/// The most other requests in progress. A further one waits for its turn.
const MAX_BRIEF: usize = 128;
/// The most clients that are kept without a request, and the time for which they are.
const MAX_IDLE: usize = 256;
const IDLE_TIME: Duration = Duration::from_secs(60);
/// The most topics whose metadata an idle client keeps.
const MAX_KNOWN_TOPICS: usize = 100;
/// The time after which a client notices new partitions.
const METADATA_MAX_AGE: Duration = Duration::from_secs(10);
/// The time for which a request waits for its turn, or for a partition's next leader.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);
/// The time for which a page waits for a broker.
const PAGE_PATIENCE: Duration = Duration::from_secs(5);
/// Pause before a broker is asked again.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The work of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Requests that wait for no records.
    Brief,
    /// The same for a page of the console, which rather says that a broker is missing than waits for it.
    Page,
    /// Requests that wait for records.
    Read,
    /// A client has the share sessions of only one queue, so the limits here bound those too.
    Receive {
        /// The share group.
        group: String,
        /// The topic that it reads.
        topic: String,
    },
}

/// All that ACLs and quotas know of a caller.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Identity(String, IpAddr);

impl Identity {
    pub(crate) fn of(caller: &dyn Caller) -> Self {
        Self(caller.name().to_owned(), caller.address().ip())
    }
}

struct Pooled {
    key: (Identity, Purpose),
    client: Client,
    producer: Producer,
    member_id: StrBytes,
}

impl Pooled {
    fn new(key: (Identity, Purpose), config: ClientConfig) -> Self {
        let mut config = ClientConfig { retry_for: Some(PATIENCE), metadata_max_age: METADATA_MAX_AGE, ..config };
        if key.1 == Purpose::Page {
            (config.retry_for, config.request_timeout) = (Some(PAGE_PATIENCE), PAGE_PATIENCE);
        }
        let client = Client::new(config);
        let config = ProducerConfig { names_refused_records: true, ..ProducerConfig::default() };
        let member_id = StrBytes::from_string(Uuid::new_v4().to_string());
        Self { key, producer: Producer::new(client.clone(), config), client, member_id }
    }
}

/// The idle clients of one service, and its limits of requests in progress.
pub struct Pool {
    readers: Arc<Semaphore>,
    brief: Arc<Semaphore>,
    idle: Mutex<Idle>,
}

#[derive(Default)]
struct Idle {
    /// The clients, in the order of the times at which they expire.
    clients: VecDeque<(Instant, Pooled)>,
    has_sweeper: bool,
}

impl Idle {
    /// Closes the clients whose time is over, and returns the time of the next one.
    fn expire(&mut self, now: Instant) -> Option<Instant> {
        self.clients.retain(|(expires, _)| *expires > now);
        self.has_sweeper = !self.clients.is_empty();
        self.clients.front().map(|(expires, _)| *expires)
    }
}

impl Pool {
    /// Makes a pool without clients.
    pub fn new() -> Arc<Self> {
        let [readers, brief] = [MAX_READERS, MAX_BRIEF].map(Semaphore::new).map(Arc::new);
        Arc::new(Self { readers, brief, idle: Mutex::default() })
    }

    /// Lends a client that acts for `caller`. Fails with 503 if the node is at its limit for `purpose`.
    pub async fn lease(self: &Arc<Self>, caller: &dyn Caller, purpose: Purpose) -> Result<Lease, Refusal> {
        let busy = |limit, what| {
            Refusal::new(
                StatusCode::SERVICE_UNAVAILABLE,
                format!("This node serves {limit} {what} already: try again, or at another node"),
            )
        };
        let place = if matches!(purpose, Purpose::Brief | Purpose::Page) {
            let place = timeout(PATIENCE, self.brief.clone().acquire_owned()).await;
            place.ok().and_then(Result::ok).ok_or_else(|| busy(MAX_BRIEF, "requests"))?
        } else {
            self.readers.clone().try_acquire_owned().map_err(|_| busy(MAX_READERS, "readers"))?
        };
        let key = (Identity::of(caller), purpose);
        let pooled = self.take_idle(&key).unwrap_or_else(|| Pooled::new(key, caller.client()));
        Ok(Lease { pool: self.clone(), pooled, _place: place })
    }

    /// Takes the client that was used last, so that the others expire.
    fn take_idle(&self, key: &(Identity, Purpose)) -> Option<Pooled> {
        let clients = &mut self.idle.lock().clients;
        clients.remove(clients.iter().rposition(|(_, it)| it.key == *key)?).map(|(_, pooled)| pooled)
    }
}

/// Runs for as long as there are idle clients.
async fn sweep(pool: Weak<Pool>) {
    while let Some(next) = pool.upgrade().and_then(|pool| pool.idle.lock().expire(Instant::now())) {
        sleep_until(next).await;
    }
}

/// A client in use.
pub struct Lease {
    pool: Arc<Pool>,
    pooled: Pooled,
    _place: OwnedSemaphorePermit,
}

impl Lease {
    /// The Kafka client.
    pub fn client(&self) -> &Client {
        &self.pooled.client
    }

    /// An idempotent producer with `acks=all`.
    pub(crate) fn producer(&mut self) -> &mut Producer {
        &mut self.pooled.producer
    }

    /// Its name in a share group.
    pub(crate) fn member_id(&self) -> StrBytes {
        self.pooled.member_id.clone()
    }

    /// Keeps the client for a later request. It must have nothing in flight.
    pub fn give_back(self) {
        if self.client().metadata().topics.len() > MAX_KNOWN_TOPICS {
            return;
        }
        let mut idle = self.pool.idle.lock();
        if idle.clients.len() == MAX_IDLE {
            idle.clients.pop_front();
        }
        idle.clients.push_back((Instant::now() + IDLE_TIME, self.pooled));
        if !std::mem::replace(&mut idle.has_sweeper, true) {
            tokio::spawn(sweep(Arc::downgrade(&self.pool)));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use futures_util::future::try_join_all;
    use weir_protocol::acl::Operation;

    use super::*;
    use crate::host::Resource;

    /// A name, and the last byte of an address.
    struct User(&'static str, u8);

    impl Caller for User {
        fn name(&self) -> &str {
            self.0
        }
        fn address(&self) -> SocketAddr {
            ([127, 0, 0, self.1], 1).into()
        }
        fn is_logged_in(&self) -> bool {
            true
        }
        fn may(&self, _: Operation, _: Resource<'_>) -> bool {
            true
        }
        fn authorise(&self, _: Operation, _: Resource<'_>) -> bool {
            true
        }
        fn note_change(&self, _: &str) {}
        fn client(&self) -> ClientConfig {
            ClientConfig::new(Vec::new())
        }
    }

    #[tokio::test]
    async fn a_client_serves_the_same_user_at_the_same_host_again_if_it_was_given_back() {
        let pool = Pool::new();
        let first = pool.lease(&User("ann", 1), Purpose::Brief).await.unwrap();
        let id = first.member_id();
        first.give_back();
        for (name, host, is_same) in [("bob", 1, false), ("ann", 2, false), ("ann", 1, true), ("ann", 1, false)] {
            assert_eq!(pool.lease(&User(name, host), Purpose::Brief).await.unwrap().member_id() == id, is_same);
        }
    }

    #[tokio::test]
    async fn readers_leave_room_for_writers_and_idle_clients_are_bounded_and_expire() {
        let (pool, ann) = (Pool::new(), User("ann", 1));
        let readers = try_join_all((0..MAX_READERS).map(|_| pool.lease(&ann, Purpose::Read))).await.unwrap();
        assert!(pool.lease(&ann, Purpose::Read).await.is_err());
        assert!(pool.lease(&ann, Purpose::Brief).await.is_ok());
        readers.into_iter().for_each(Lease::give_back);
        assert_eq!(pool.idle.lock().clients.len(), MAX_IDLE);
        assert_eq!(pool.idle.lock().expire(Instant::now() + IDLE_TIME), None);
    }
}
