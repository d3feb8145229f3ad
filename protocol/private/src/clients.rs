//! The clients of a broker: who is connected, with which library, and which topics they write and read.
//!
//! A client is the sum of the connections that have one [`Identity`]. A broker adds up its connections, and the asker adds
//! up the brokers, both with a [`Census`].

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::Question;
use crate::numbers::PrivateApi;

/// The most clients in one answer: the busiest.
pub const MAX_CLIENTS: usize = 2000;
/// The most words of a question.
pub const MAX_WORDS: usize = 16;

/// Asks for the clients that meet every condition. Without Describe on the cluster, only the asker's own are told.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ListClients {
    /// The name of their user.
    pub user: Option<String>,
    /// Their client id.
    pub client_id: Option<String>,
    /// A topic that they have written or read. The answer then has the traffic of this topic alone.
    pub topic: Option<String>,
    /// Texts that occur in their [`Client::words`], in any case.
    pub words: Vec<String>,
    /// Whether to include nodes and the console.
    pub with_internal: bool,
}

impl Question for ListClients {
    const API: PrivateApi = PrivateApi::Clients;
    type Answer = Clients;
}

/// The answer.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Clients {
    /// The clients, the busiest first.
    pub clients: Vec<Client>,
    /// Connections of the clients beyond [`MAX_CLIENTS`].
    pub other_connections: u64,
    /// Whether the asker may see only the clients of its own user.
    pub is_own_only: bool,
}

/// The program behind a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A Kafka client.
    Kafka,
    /// A client of the web listener, for which a node acts.
    Http,
    /// The console, which acts for a user.
    Console,
    /// A delivery, which acts for its owner.
    Delivery,
    /// A node of the cluster.
    Node,
}

impl Kind {
    /// Whether the program is a part of the cluster.
    pub fn is_internal(self) -> bool {
        matches!(self, Self::Console | Self::Node)
    }
}

/// The facts that all connections of a client share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Identity {
    /// The kind of program.
    pub kind: Kind,
    /// The start of its `client.id`.
    pub client_id: String,
    /// The name of its user, without `User:`.
    pub user: String,
    /// Its address.
    pub host: IpAddr,
    /// The name and the version of its library, if it has told them (KIP-511).
    pub library: Option<String>,
    /// The listener that it uses; `None` if a node acts for it.
    pub listener: Option<Arc<str>>,
}

/// A client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Client {
    /// Its identity.
    pub identity: Identity,
    /// Its open connections; 0 if it has left.
    pub connections: u64,
    /// The start of its oldest connection, in milliseconds since 1970. Closed ones count only if none is open.
    pub since_ms: i64,
    /// The time of its last request.
    pub last_request_ms: i64,
    /// Its present rate of requests.
    pub requests_per_second: f64,
    /// The `acks` of its last Produce request.
    pub acks: Option<i16>,
    /// The quotas and limits that have lately made it wait.
    pub throttled_by: Vec<String>,
    /// The records that it has written.
    pub writes: Flows,
    /// The records that it was sent.
    pub reads: Flows,
}

impl Client {
    /// Adds other connections of the same identity.
    pub fn add(&mut self, other: Self) {
        self.since_ms = (self.connections == 0, self.since_ms).min((other.connections == 0, other.since_ms)).1;
        self.connections += other.connections;
        let is_newer = other.last_request_ms > self.last_request_ms;
        self.acks = if is_newer { other.acks.or(self.acks) } else { self.acks.or(other.acks) };
        self.last_request_ms = self.last_request_ms.max(other.last_request_ms);
        self.requests_per_second += other.requests_per_second;
        self.throttled_by.extend(other.throttled_by);
        self.throttled_by.sort_unstable();
        self.throttled_by.dedup();
        self.writes.extend(other.writes.0);
        self.reads.extend(other.reads.0);
    }

    /// The text in which a filter searches.
    pub fn words(&self) -> String {
        let Identity { client_id, user, host, library, .. } = &self.identity;
        let topics = self.writes.0.iter().chain(&self.reads.0).filter_map(|flow| flow.topic.as_deref());
        let others = library.iter().chain(&self.throttled_by).map(String::as_str).chain(topics);
        others.fold(format!("{client_id} {user} {host}"), |words, word| words + " " + word)
    }
}

/// The records of one topic, in one direction. Bytes are those of batches, as compressed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Flow {
    /// `None` for the rest: topics beyond a limit, deleted ones, and those that the asker may not see.
    pub topic: Option<Arc<str>>,
    /// All records so far.
    pub records: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The present rate of records.
    pub records_per_second: f64,
    /// The present rate of bytes.
    pub bytes_per_second: u64,
    /// The time of the last record, in milliseconds since 1970.
    pub last_record_ms: Option<i64>,
}

impl Flow {
    fn add(&mut self, other: &Self) {
        self.records += other.records;
        self.bytes += other.bytes;
        self.records_per_second += other.records_per_second;
        self.bytes_per_second += other.bytes_per_second;
        self.last_record_ms = self.last_record_ms.max(other.last_record_ms);
    }
}

/// One flow for each topic, in the order of the topics.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Flows(Vec<Flow>);

impl Extend<Flow> for Flows {
    fn extend<I: IntoIterator<Item = Flow>>(&mut self, flows: I) {
        for flow in flows {
            match self.0.binary_search_by(|it| it.topic.cmp(&flow.topic)) {
                Ok(at) => self.0[at].add(&flow),
                Err(at) => self.0.insert(at, flow),
            }
        }
    }
}

impl Flows {
    /// Whether there is no flow.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The sum of all.
    pub fn total(&self) -> Flow {
        let mut total = Flow::default();
        self.0.iter().for_each(|flow| total.add(flow));
        total
    }

    /// The flows, the busiest first and the rest last.
    pub fn ranked(&self) -> Vec<&Flow> {
        let mut flows = Vec::from_iter(&self.0);
        flows.sort_by_key(|flow| Reverse((flow.topic.is_some(), flow.bytes_per_second, flow.last_record_ms)));
        flows
    }

    /// Drops the flows of all other topics.
    pub fn narrow_to(&mut self, topic: &str) {
        self.0.retain(|flow| flow.topic.as_deref() == Some(topic));
    }

    /// Adds the topics that are not `shown` to the rest.
    pub fn hide_unless(&mut self, mut shown: impl FnMut(&Arc<str>) -> bool) {
        let hidden = Vec::from_iter(self.0.extract_if(.., |flow| flow.topic.as_ref().is_some_and(|it| !shown(it))));
        self.extend(hidden.into_iter().map(|flow| Flow { topic: None, ..flow }));
    }

    /// Adds all but the busiest `topics` to the rest.
    pub fn cut_to(&mut self, topics: usize) {
        if self.0.len() > topics {
            let mut kept = Vec::from_iter(self.ranked().iter().take(topics).filter_map(|flow| flow.topic.clone()));
            kept.sort_unstable();
            self.hide_unless(|topic| kept.binary_search(topic).is_ok());
        }
    }
}

/// Adds up clients by their identity.
#[derive(Default)]
pub struct Census(HashMap<Identity, Sum>);

/// The connections of one identity.
struct Sum {
    client: Client,
    /// The writes and the reads of all but the first. In [`Flows`], each new topic would move thousands of others.
    further: [BTreeMap<Option<Arc<str>>, Flow>; 2],
}

impl Sum {
    fn add(&mut self, mut other: Client) {
        for (sums, flows) in self.further.iter_mut().zip([&mut other.writes, &mut other.reads]) {
            for flow in flows.0.drain(..) {
                sums.entry(flow.topic.clone()).and_modify(|sum| sum.add(&flow)).or_insert(flow);
            }
        }
        self.client.add(other);
    }

    fn finish(self) -> Client {
        let Self { mut client, further: [writes, reads] } = self;
        client.writes.extend(writes.into_values());
        client.reads.extend(reads.into_values());
        client
    }
}

impl Extend<Client> for Census {
    fn extend<I: IntoIterator<Item = Client>>(&mut self, clients: I) {
        for client in clients {
            match self.0.entry(client.identity.clone()) {
                Entry::Occupied(known) => known.into_mut().add(client),
                Entry::Vacant(new) => drop(new.insert(Sum { client, further: Default::default() })),
            }
        }
    }
}

impl Census {
    /// The clients: throttled ones first, then the busiest, and last those that have left.
    pub fn ranked(self) -> Vec<Client> {
        let mut clients = Vec::from_iter(self.0.into_values().map(Sum::finish));
        clients.sort_by_cached_key(|it| {
            let rate = it.writes.total().bytes_per_second + it.reads.total().bytes_per_second;
            (it.connections == 0, it.throttled_by.is_empty(), Reverse(rate), it.identity.clone())
        });
        clients
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(id: &str, connections: u64, since_ms: i64, rates: &[(&str, u64)]) -> Client {
        let (client_id, user, host) = (id.to_owned(), "alice".to_owned(), [127, 0, 0, 1].into());
        let flow = |it: &(&str, u64)| Flow { topic: Some(it.0.into()), bytes_per_second: it.1, ..Flow::default() };
        Client {
            identity: Identity { kind: Kind::Kafka, client_id, user, host, library: None, listener: None },
            connections,
            since_ms,
            last_request_ms: since_ms,
            requests_per_second: 0.0,
            acks: None,
            throttled_by: Vec::new(),
            writes: Flows(rates.iter().map(flow).collect()),
            reads: Flows::default(),
        }
    }

    fn rates(flows: &Flows) -> Vec<(Option<&str>, u64)> {
        flows.ranked().iter().map(|flow| (flow.topic.as_deref(), flow.bytes_per_second)).collect()
    }

    #[test]
    fn connections_of_one_identity_are_one_client_that_is_as_old_as_its_oldest_open_one() {
        let mut census = Census::default();
        census.extend([client("a", 1, 5, &[("t", 3)]), client("b", 0, 1, &[])]);
        census.extend([client("b", 1, 7, &[("t", 1), ("u", 1)]), client("b", 1, 6, &[("u", 2)])]);
        let [b, a] = &census.ranked()[..] else { panic!("there are two identities") };
        assert_eq!((a.connections, b.connections, b.since_ms), (1, 2, 6));
        assert_eq!(rates(&b.writes), [(Some("u"), 3), (Some("t"), 1)]);
    }

    #[test]
    fn a_topic_that_loses_its_name_keeps_its_part_of_the_total() {
        let mut flows = client("a", 1, 0, &[("quiet", 1), ("secret", 8), ("t", 2)]).writes;
        flows.hide_unless(|topic| &**topic != "secret");
        flows.cut_to(1);
        assert_eq!(rates(&flows), [(Some("t"), 2), (None, 9)]);
    }
}
