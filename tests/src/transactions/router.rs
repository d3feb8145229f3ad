//! Brings a request to a leader or a coordinator, and repeats it as a client does while the error is retriable.
//!
//! A request that times out is left in its socket, so a frozen or cut-off broker may carry it out much later.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::io;
use std::thread;
use std::time::{Duration, Instant};

use kafka_protocol::messages::FindCoordinatorRequest;
use kafka_protocol::protocol::{Request, StrBytes};
use weir_protocol::error_code::ErrorCode;

use super::history::Partition;
use crate::wire::{Wire, topic_name};

/// How long a connection or an answer may take.
const ANSWER_PATIENCE: Duration = Duration::from_millis(1_500);
/// How long a request is repeated.
const RETRY_PATIENCE: Duration = Duration::from_secs(15);
/// Delay before a request is repeated.
const BACKOFF: Duration = Duration::from_millis(20);
const FIND_COORDINATOR: i16 = 3;
const GROUP_KEY: i8 = 0;
const TRANSACTION_KEY: i8 = 1;

/// The broker that a request is for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Target {
    Leader(Partition),
    GroupCoordinator(StrBytes),
    TransactionCoordinator(StrBytes),
}

/// The connections of one client.
pub(crate) struct Router {
    bootstrap: Vec<String>,
    client_id: Option<&'static str>,
    retry_patience: Duration,
    /// Number of lookups so far; the brokers take turns to answer them.
    lookups: usize,
    addresses: HashMap<Target, String>,
    wires: HashMap<String, Wire>,
    /// Number of requests that were sent, repetitions included.
    pub(super) sent: u64,
    /// Number of those that got no answer.
    pub(super) unanswered: u64,
}

/// The first error among the codes of an answer.
pub(crate) fn first_error(codes: impl IntoIterator<Item = i16>) -> i16 {
    codes.into_iter().find(|code| *code != 0).unwrap_or(0)
}

impl Router {
    pub(super) fn new(bootstrap: &str) -> Router {
        Router::with_patience(bootstrap, RETRY_PATIENCE)
    }

    /// A router that repeats a request for no longer than `retry_patience`.
    pub(crate) fn with_patience(bootstrap: &str, retry_patience: Duration) -> Router {
        let bootstrap = bootstrap.split(',').map(str::to_owned).collect();
        Router {
            bootstrap,
            client_id: crate::relay::next_client_id(),
            retry_patience,
            lookups: 0,
            addresses: HashMap::new(),
            wires: HashMap::new(),
            sent: 0,
            unanswered: 0,
        }
    }

    /// Repeats a request until `code` finds no error in its answer, or one that is not retriable.
    pub(crate) fn call<R: Request>(
        &mut self,
        target: &Target,
        (request, version): (&R, i16),
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, ErrorCode> {
        let deadline = Instant::now() + self.retry_patience;
        loop {
            match self.call_once(target, (request, version), &code) {
                Err(code) if code.is_retriable() && Instant::now() < deadline => thread::sleep(BACKOFF),
                answer => return answer,
            }
        }
    }

    /// Sends a request at most once. No answer is NETWORK_EXCEPTION.
    pub(super) fn call_once<R: Request>(
        &mut self,
        target: &Target,
        (request, version): (&R, i16),
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, ErrorCode> {
        let address = self.addresses.remove(target).or_else(|| self.look_up(target));
        let address = address.ok_or(ErrorCode::NetworkException)?;
        self.sent += 1;
        let Ok(response) = self.ask(&address, |wire| wire.call(request, version)) else {
            self.unanswered += 1;
            return Err(ErrorCode::NetworkException);
        };
        let code = ErrorCode::from_code(code(&response));
        if matches!(code, ErrorCode::None | ErrorCode::ConcurrentTransactions | ErrorCode::UnstableOffsetCommit) {
            self.addresses.insert(target.clone(), address);
        }
        if code.is_none() { Ok(response) } else { Err(code) }
    }

    fn look_up(&mut self, target: &Target) -> Option<String> {
        self.lookups += 1;
        let asked = self.bootstrap[self.lookups % self.bootstrap.len()].clone();
        let (key_type, key) = match target {
            Target::Leader(partition) => return self.look_up_leader(&asked, *partition),
            Target::GroupCoordinator(key) => (GROUP_KEY, key),
            Target::TransactionCoordinator(key) => (TRANSACTION_KEY, key),
        };
        let request = FindCoordinatorRequest::default().with_key_type(key_type).with_key(key.clone());
        let found = self.ask(&asked, |wire| wire.call(&request, FIND_COORDINATOR)).ok()?;
        (found.error_code == 0).then(|| format!("{}:{}", found.host.as_str(), found.port))
    }

    fn look_up_leader(&mut self, asked: &str, partition: Partition) -> Option<String> {
        let metadata = self.ask(asked, Wire::metadata).ok()?;
        let topic = metadata.topics.iter().find(|topic| topic.name == Some(topic_name(partition.topic)))?;
        let leader = topic.partitions.iter().find(|it| it.partition_index == partition.index)?.leader_id;
        let broker = metadata.brokers.iter().find(|broker| broker.node_id == leader)?;
        Some(format!("{}:{}", broker.host.as_str(), broker.port))
    }

    fn ask<T>(&mut self, address: &str, question: impl FnOnce(&mut Wire) -> io::Result<T>) -> io::Result<T> {
        let wire = match self.wires.entry(address.to_owned()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                entry.insert(Wire::connect_within(address, ANSWER_PATIENCE)?.with_client_id(self.client_id))
            }
        };
        question(wire).inspect_err(|_| drop(self.wires.remove(address)))
    }
}
