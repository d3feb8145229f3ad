//! A client's view of a cluster: which broker to ask, over which connection, and when to ask again.
//!
//! Keeps one connection to each broker that was asked, and a metadata snapshot that is replaced once it is too old, or
//! names a wrong leader or address. Interprets no API except Metadata and FindCoordinator.

mod coordinators;
mod dials;
pub(crate) mod metadata;
pub(crate) mod offsets;

pub use coordinators::GroupResults;

use futures_util::future::{BoxFuture, Either, select};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::metadata_request::MetadataRequestTopic;
use weir_protocol::messages::{
    ApiKey, FindCoordinatorRequest, FindCoordinatorResponse, MetadataRequest, Request, StrBytes, TopicName,
};

use crate::cluster::dials::{Dials, HEAD_START};
use crate::cluster::metadata::{Metadata, PartitionMetadata, TopicMetadata};
use crate::connection::retry::{Attempt, Failures};
use crate::{Address, ClientConfig, ClientError, Connection};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::future::Future;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// The kind of a coordinator (FindCoordinator's key type).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CoordinatorKind {
    /// Coordinator of a consumer group.
    Group = 0,
    /// Coordinator of a transactional id.
    Transaction = 1,
    /// Coordinator of a share group's partition (KIP-932).
    Share = 2,
}

/// One connection, dialled by the first caller that needs it while the others wait.
type Slot = Arc<tokio::sync::Mutex<Option<Connection>>>;

/// A client of a cluster. Clones share connections and metadata.
#[derive(Clone, Debug)]
pub struct Client {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    config: ClientConfig,
    connections: Mutex<HashMap<Address, Slot>>,
    known: Mutex<Known>,
    /// See [`Client::spare`].
    spare: OnceLock<Client>,
}

#[derive(Clone, Debug, Default)]
struct Known {
    metadata: Arc<Metadata>,
    /// Time of each topic's last metadata; absent once that metadata has proved wrong.
    topics_at: HashMap<Arc<str>, Instant>,
    coordinators: HashMap<(CoordinatorKind, String), BrokerId>,
    /// Brokers that could not be reached since the last metadata. They may be back at another address.
    unreached: HashSet<BrokerId>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Entries are independent of each other, so a panic under the lock leaves the maps usable.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Client {
    /// A client that dials no broker until its first request.
    pub fn new(config: ClientConfig) -> Self {
        let inner = Inner { config, connections: Mutex::default(), known: Mutex::default(), spare: OnceLock::new() };
        Self { inner: Arc::new(inner) }
    }

    /// Asks the bootstrap list, in order, for the cluster's brokers.
    pub async fn connect(config: ClientConfig) -> Result<Self, ClientError> {
        let client = Self::new(config);
        client.refresh(Some(&[]), false).await?;
        Ok(client)
    }

    /// A client of the same cluster with connections of its own: a long fetch delays the requests behind it on its
    /// connection.
    pub fn dedicated(&self) -> Self {
        let known = Mutex::new(lock(&self.inner.known).clone());
        let inner =
            Inner { config: self.inner.config.clone(), connections: Mutex::default(), known, spare: OnceLock::new() };
        Self { inner: Arc::new(inner) }
    }

    /// A second set of connections, for brief requests that must not wait behind a long fetch.
    pub(crate) fn spare(&self) -> &Self {
        self.inner.spare.get_or_init(|| self.dedicated())
    }

    /// Its settings.
    pub fn config(&self) -> &ClientConfig {
        &self.inner.config
    }

    /// The metadata known now. No broker is asked.
    pub fn metadata(&self) -> Arc<Metadata> {
        lock(&self.inner.known).metadata.clone()
    }

    /// Asks any broker for the metadata of `topics`, or of every topic. With `create` the broker creates missing
    /// topics.
    pub fn refresh<'a>(
        &'a self,
        topics: Option<&'a [&'a str]>,
        create: bool,
    ) -> BoxFuture<'a, Result<Arc<Metadata>, ClientError>> {
        Box::pin(async move {
            let names = topics.map(|names| {
                let topic = |name: &&str| MetadataRequestTopic::default().with_name(Some(topic_name(name)));
                names.iter().map(topic).collect()
            });
            let request = MetadataRequest::default().with_topics(names).with_allow_auto_topic_creation(create);
            let response = self.ask_any(&request).await?;
            let mut known = lock(&self.inner.known);
            let metadata = known.metadata.merged(&response, topics.is_none());
            let now = Instant::now();
            known.topics_at.extend(metadata.topics.iter().filter_map(|(name, topic)| {
                let asked = topics.is_none_or(|names| names.contains(&&**name));
                (asked && topic.error.is_none()).then(|| (name.clone(), now))
            }));
            known.unreached.clear();
            known.metadata = Arc::new(metadata);
            Ok(known.metadata.clone())
        })
    }

    /// Whether the metadata of `topic` needs no refresh: it is neither missing nor old, and has not proved wrong.
    pub(super) fn is_fresh(&self, topic: &str) -> bool {
        let known = lock(&self.inner.known);
        known.topics_at.get(topic).is_some_and(|at| at.elapsed() < self.config().metadata_max_age)
    }

    /// Metadata that covers `topic`, refreshed if the topic's part is missing, old or has proved wrong.
    pub async fn metadata_of(&self, topic: &str) -> Result<Arc<Metadata>, ClientError> {
        if self.is_fresh(topic) {
            return Ok(self.metadata());
        }
        let metadata = self.refresh(Some(&[topic]), false).await?;
        self.topic_in(&metadata, topic)?;
        Ok(metadata)
    }

    fn topic_in<'a>(&self, metadata: &'a Metadata, topic: &str) -> Result<&'a TopicMetadata, ClientError> {
        match metadata.topics.get(topic) {
            Some(found) if found.error.is_none() => Ok(found),
            None => Err(ClientError::UnknownTopicOrPartition { subject: topic.to_owned() }),
            Some(TopicMetadata { error: code, .. }) => {
                let (address, api, subject) = (self.bootstrap_address(), ApiKey::Metadata, format!("topic {topic}"));
                Err(ClientError::Refused { address, api, subject, code: *code, message: None })
            }
        }
    }

    /// Has the metadata of `topic` refreshed before its next use, because it has proved wrong.
    pub fn invalidate(&self, topic: &str) {
        lock(&self.inner.known).topics_at.remove(topic);
    }

    /// A partition's leader and metadata.
    pub async fn leader(&self, partition: &TopicPartition) -> Result<(BrokerId, PartitionMetadata), ClientError> {
        let metadata = self.metadata_of(&partition.topic).await?;
        self.leader_in(&metadata, partition).map(|(leader, found)| (leader, found.clone()))
    }

    /// A partition's leader and metadata according to `metadata`. No broker is asked.
    pub(super) fn leader_in<'a>(
        &self,
        metadata: &'a Metadata,
        partition: &TopicPartition,
    ) -> Result<(BrokerId, &'a PartitionMetadata), ClientError> {
        let Some(found) = self.topic_in(metadata, &partition.topic)?.partitions.get(&partition.partition) else {
            self.invalidate(&partition.topic);
            return Err(ClientError::UnknownTopicOrPartition { subject: partition.to_string() });
        };
        match found.leader {
            Some(leader) => Ok((leader, found)),
            None => {
                self.invalidate(&partition.topic);
                Err(ClientError::NoLeader { partition: partition.clone() })
            }
        }
    }

    /// The connection to `broker`, dialled and negotiated if it is not open.
    pub async fn connection(&self, broker: BrokerId) -> Result<Connection, ClientError> {
        if lock(&self.inner.known).unreached.remove(&broker) {
            // Without an answer the old address is the best there is.
            let _ = self.refresh(Some(&[]), false).await;
        }
        let address = match self.metadata().brokers.get(&broker) {
            Some(found) => found.address.clone(),
            None => match self.refresh(Some(&[]), false).await?.brokers.get(&broker) {
                Some(found) => found.address.clone(),
                None => return Err(ClientError::UnknownBroker { broker }),
            },
        };
        let connected = match select(self.connection_to(&address), pin!(self.until_gone(broker, &address))).await {
            Either::Left((connected, _)) => connected,
            Either::Right(_) => return Err(ClientError::UnknownBroker { broker }),
        };
        if connected.as_ref().is_err_and(ClientError::is_retriable) {
            lock(&self.inner.known).unreached.insert(broker);
        }
        connected.map_err(|error| self.explain_told_address(broker, address, error))
    }

    /// Resolves once the cluster no longer lists `broker` at `address`. The kernel accepts connections for a frozen broker,
    /// and the cluster fences it and moves its partitions long before the handshake times out.
    async fn until_gone(&self, broker: BrokerId, address: &Address) {
        loop {
            tokio::time::sleep(HEAD_START).await;
            let Ok(metadata) = self.refresh(Some(&[]), false).await else { continue };
            if metadata.brokers.get(&broker).is_none_or(|it| it.address != *address) {
                return;
            }
        }
    }

    /// Resolves once the cluster no longer lists a broker that has not answered. This client then forgets the broker, and
    /// fails its requests to it. The question needs new connections, because any open one may lead to that broker.
    pub(super) async fn until_fenced(&self, broker: BrokerId, address: &Address) {
        let witness = self.dedicated();
        loop {
            // So the others are dialled first.
            witness.forget(broker);
            if witness.refresh(Some(&[]), false).await.is_ok_and(|metadata| !metadata.brokers.contains_key(&broker)) {
                break;
            }
            tokio::time::sleep(HEAD_START).await;
        }
        self.forget(broker);
        if let Some(connection) = self.last_connection(address) {
            connection.close("the cluster has fenced the broker");
        }
    }

    fn forget(&self, broker: BrokerId) {
        Arc::make_mut(&mut lock(&self.inner.known).metadata).brokers.remove(&broker);
    }

    /// Names the cluster's part in a failed dial, unless the address was given to this client or has worked before. A
    /// client inside a node has the addresses that brokers use among themselves, so it retries.
    fn explain_told_address(&self, broker: BrokerId, address: Address, error: ClientError) -> ClientError {
        let is_dial = matches!(error, ClientError::Connect { .. } | ClientError::ConnectTimeout { .. });
        let is_given = self.config().dialler.is_some() || self.config().bootstrap.contains(&address);
        if !is_dial || is_given || self.last_connection(&address).is_some() {
            return error;
        }
        let is_only_broker = self.metadata().brokers.len() == 1;
        let working = self.config().bootstrap.iter().find(|it| is_only_broker && self.is_open(it)).cloned();
        ClientError::ToldAddress { broker, address, working, source: Arc::new(error) }
    }

    /// The connection to `address`, dialled and negotiated if it is not open.
    pub fn connection_to<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, Result<Connection, ClientError>> {
        Box::pin(async move {
            let slot = lock(&self.inner.connections).entry(address.clone()).or_default().clone();
            let mut slot = slot.lock().await;
            if let Some(connection) = slot.as_ref().filter(|connection| !connection.is_closed()) {
                return Ok(connection.clone());
            }
            let connection = Connection::connect_with(address.clone(), &self.inner.config).await?;
            connection.negotiate().await?;
            Ok(slot.insert(connection).clone())
        })
    }

    /// Address of `broker` for an error to name; the first bootstrap address if the broker is unknown.
    pub(super) fn address_of(&self, broker: BrokerId) -> Address {
        let known = self.metadata().brokers.get(&broker).map(|broker| broker.address.clone());
        known.unwrap_or_else(|| self.bootstrap_address())
    }

    /// The first address of the bootstrap list, which stands for the cluster in an error.
    pub(super) fn bootstrap_address(&self) -> Address {
        self.inner.config.bootstrap.first().cloned().unwrap_or_else(|| Address::new("cluster", 0))
    }

    /// Asks the known brokers and then those of the bootstrap list, until one answers.
    pub async fn ask_any<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.change_through_any(request).await.map(|(response, _)| response)
    }

    /// [`Client::ask_any`] for a change. Also tells whether it is a repetition: another broker may have carried it out, and
    /// its answer was lost.
    pub(super) async fn change_through_any<R: Request>(&self, request: &R) -> Result<(R::Response, bool), ClientError> {
        let mut attempts = Vec::new();
        let mut attempt = Attempt::default();
        let mut dials = Dials::new(self, self.addresses());
        while let Some((address, connected)) = dials.next().await {
            let answer = match connected {
                Ok(connection) => connection.ask(request).await,
                Err(error) => Err(error),
            };
            match answer {
                Ok(response) => return Ok((response, attempt.is_repetition)),
                Err(error) => {
                    attempt = attempt.next(&error);
                    // A wrong password is wrong at every broker, and each attempt counts as a failed login.
                    let is_final = matches!(error, ClientError::Login { .. });
                    attempts.push((address, Arc::new(error)));
                    if is_final {
                        break;
                    }
                }
            }
        }
        Err(ClientError::NoBroker { attempts })
    }

    /// The addresses of the known brokers and of the bootstrap list. Those with open connections come first, because a
    /// dead broker must not cost a dial each time.
    fn addresses(&self) -> Vec<Address> {
        if self.config().dialler.is_some() {
            return self.config().bootstrap.clone();
        }
        let mut addresses: Vec<Address> = Vec::new();
        for address in self.metadata().brokers.values().map(|it| &it.address).chain(&self.inner.config.bootstrap) {
            if !addresses.contains(address) {
                addresses.push(address.clone());
            }
        }
        addresses.sort_by_key(|address| !self.is_open(address));
        addresses
    }

    fn is_open(&self, address: &Address) -> bool {
        self.last_connection(address).is_some_and(|connection| !connection.is_closed())
    }

    /// The last connection to `address`, which may have closed; `None` if there was none, or if one is being dialled.
    fn last_connection(&self, address: &Address) -> Option<Connection> {
        let slot = lock(&self.inner.connections).get(address).cloned()?;
        slot.try_lock().ok()?.clone()
    }

    /// Asks `broker` once.
    pub async fn ask_broker<R: Request>(&self, broker: BrokerId, request: &R) -> Result<R::Response, ClientError> {
        self.connection(broker).await?.ask(request).await
    }

    /// Asks the controller, and retries while `code` gives a retriable error. The caller handles other codes.
    pub async fn ask_controller<R: Request>(
        &self,
        request: &R,
        code: impl Fn(&R::Response) -> ErrorCode,
    ) -> Result<R::Response, ClientError> {
        self.change(request, code).await.map(|(response, _)| response)
    }

    /// [`Client::ask_controller`] for a change. Also tells whether it is a repetition: the controller may have carried out an
    /// earlier attempt, whose answer was lost.
    pub(super) async fn change<R: Request>(
        &self,
        request: &R,
        code: impl Fn(&R::Response) -> ErrorCode,
    ) -> Result<(R::Response, bool), ClientError> {
        self.retry(|attempt| {
            let code = &code;
            async move {
                let metadata = match attempt.number {
                    0 => self.metadata(),
                    _ => self.refresh(Some(&[]), false).await?,
                };
                let Some(controller) = metadata.controller.or(metadata.brokers.keys().next().copied()) else {
                    return Err(ClientError::UnknownBroker { broker: BrokerId::NONE });
                };
                let connection = self.connection(controller).await?;
                let response = connection.ask(request).await?;
                retriable::<R>(connection.address(), "the cluster", code(&response))?;
                Ok((response, attempt.is_repetition))
            }
        })
        .await
    }

    /// Asks the coordinator of `key`, and retries while `code` gives a retriable error. The caller handles other codes.
    pub async fn ask_coordinator<R: Request>(
        &self,
        kind: CoordinatorKind,
        key: &str,
        request: &R,
        code: impl Fn(&R::Response) -> ErrorCode,
    ) -> Result<R::Response, ClientError> {
        self.ask_coordinator_within(kind, key, self.config().request_timeout, request, code).await
    }

    /// [`Client::ask_coordinator`] with a timeout of its own, for requests that the coordinator parks.
    pub(super) async fn ask_coordinator_within<R: Request>(
        &self,
        kind: CoordinatorKind,
        key: &str,
        within: Duration,
        request: &R,
        code: impl Fn(&R::Response) -> ErrorCode,
    ) -> Result<R::Response, ClientError> {
        self.retry(|_| {
            let code = &code;
            async move {
                let asked = async {
                    let coordinator = self.coordinator(kind, key).await?;
                    let connection = self.connection(coordinator).await?;
                    let version = connection.version_up_to::<R>(i16::MAX)?;
                    let response = connection.call_within(request, version, within).await?;
                    retriable::<R>(connection.address(), key, code(&response)).map(|()| response)
                };
                let answer = asked.await;
                if answer.is_err() {
                    lock(&self.inner.known).coordinators.remove(&(kind, key.to_owned()));
                }
                answer
            }
        })
        .await
    }

    /// The coordinator of `key`, cached or found with FindCoordinator.
    pub fn coordinator<'a>(
        &'a self,
        kind: CoordinatorKind,
        key: &'a str,
    ) -> BoxFuture<'a, Result<BrokerId, ClientError>> {
        Box::pin(async move {
            let entry = (kind, key.to_owned());
            if let Some(&broker) = lock(&self.inner.known).coordinators.get(&entry) {
                return Ok(broker);
            }
            let name = StrBytes::from_string(key.to_owned());
            let (connection, version) = self.any_connection::<FindCoordinatorRequest>().await?;
            // From version 4 on a request asks for several keys (KIP-699).
            let request = FindCoordinatorRequest::default().with_key_type(if version >= 1 { kind as i8 } else { 0 });
            let request = if version >= 4 { request.with_coordinator_keys(vec![name]) } else { request.with_key(name) };
            let response = connection.call(&request, version).await?;
            let (broker, code, message) = found_coordinator(&response, version);
            if code.is_none() {
                lock(&self.inner.known).coordinators.insert(entry, broker);
                return Ok(broker);
            }
            let (address, api, subject) = (connection.address().clone(), ApiKey::FindCoordinator, key.to_owned());
            Err(ClientError::Refused { address, api, subject, code, message })
        })
    }

    pub(super) async fn any_connection<R: Request>(&self) -> Result<(Connection, i16), ClientError> {
        let mut attempts = Vec::new();
        let mut dials = Dials::new(self, self.addresses());
        while let Some((address, found)) = dials.next().await {
            match found.and_then(|connection| Ok((connection.version_up_to::<R>(i16::MAX)?, connection))) {
                Ok((version, connection)) => return Ok((connection, version)),
                Err(error) => attempts.push((address, Arc::new(error))),
            }
        }
        Err(ClientError::NoBroker { attempts })
    }

    /// Runs `operation` until it succeeds, fails for good, or has been tried as often or as long as the configuration
    /// says, with growing pauses.
    pub async fn retry<T, F>(&self, mut operation: impl FnMut(Attempt) -> F) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        let mut failures = Failures::none(Instant::now());
        let mut attempt = Attempt::default();
        loop {
            match operation(attempt).await {
                Ok(value) => return Ok(value),
                Err(error) => {
                    attempt = attempt.next(&error);
                    tokio::time::sleep(failures.add(self.config(), Instant::now(), error)?).await;
                }
            }
        }
    }
}

/// An error if `code` is retriable.
fn retriable<R: Request>(address: &Address, subject: &str, code: ErrorCode) -> Result<(), ClientError> {
    if !code.is_retriable() {
        return Ok(());
    }
    let (address, subject) = (address.clone(), subject.to_owned());
    Err(ClientError::Refused { address, api: crate::connection::versions::api_of::<R>(), subject, code, message: None })
}

fn found_coordinator(response: &FindCoordinatorResponse, version: i16) -> (BrokerId, ErrorCode, Option<String>) {
    let text = |message: &Option<StrBytes>| message.as_ref().map(|message| message.to_string());
    match response.coordinators.first() {
        Some(first) => (BrokerId(first.node_id.0), ErrorCode::from_code(first.error_code), text(&first.error_message)),
        None if version >= 4 => (BrokerId::NONE, ErrorCode::CoordinatorNotAvailable, None),
        None => {
            (BrokerId(response.node_id.0), ErrorCode::from_code(response.error_code), text(&response.error_message))
        }
    }
}

/// Partitions by topic, each converted.
pub(super) fn by_topic<'a, P>(
    partitions: impl IntoIterator<Item = (&'a TopicPartition, P)>,
) -> impl Iterator<Item = (TopicName, Vec<P>)> {
    let mut topics: BTreeMap<&str, Vec<P>> = BTreeMap::new();
    for (partition, converted) in partitions {
        topics.entry(&partition.topic).or_default().push(converted);
    }
    topics.into_iter().map(|(name, partitions)| (topic_name(name), partitions))
}

/// A topic's name in the codec's type.
pub(super) fn topic_name(name: &str) -> TopicName {
    TopicName(StrBytes::from_string(name.to_owned()))
}
