//! A share consumer's dealings with one broker: its session, the request in flight, and the pause after a failure.
//!
//! Any failure of a whole request ends the session and its connection, so the broker releases the session's records. The
//! next fetch opens another.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch};
use weir_protocol::messages::ApiKey;
use weir_protocol::messages::share_fetch_response::PartitionData;

use super::acquired::{AcquiredRecords, LockSession, pick};
use super::exchange::{self, Answer, Demand};
use super::routes::Routes;
use super::session::{Session, Step};
use super::verdicts::Verdicts;
use super::{Inbox, Member, PartitionKey};
use crate::connection::retry::Failures;
use crate::{Client, ClientError, Connection};

/// The delay of an answer after which the other brokers are asked whether its sender is still in service. A frozen broker
/// closes no connection, and its locks have ended long before the request times out.
const SILENCE: Duration = Duration::from_secs(2);

/// The broker, and its answer.
type Exchanged = (BrokerId, Result<Answer, ClientError>);

#[derive(Debug)]
pub(super) struct Leader {
    member: Arc<Member>,
    broker: BrokerId,
    session: Session,
    /// Tells this broker's sessions apart.
    session_number: u64,
    /// Has the session's connection.
    client: Client,
    /// The session ends with the connection that opened it, so that is kept when the client replaces it for a new login.
    opened_on: Option<Connection>,
    /// The records that the request in flight asks for; `None` without a request.
    asked_for: Option<usize>,
    asked_at: Instant,
    had_records: bool,
    /// Since the first failure after the last success.
    failures: Option<Failures>,
    paused_until: Instant,
}

/// The outcome of an acknowledgement whose session has ended.
pub(super) fn session_ended(member: &Member, broker: BrokerId) -> ClientError {
    ClientError::Refused {
        address: member.client.address_of(broker),
        api: ApiKey::ShareAcknowledge,
        subject: member.group.to_string(),
        code: ErrorCode::ShareSessionNotFound,
        message: Some("The session that held the records has ended.".to_owned()),
    }
}

impl Leader {
    pub(super) fn new(member: Arc<Member>, broker: BrokerId, now: Instant) -> Self {
        Self {
            client: member.client.dedicated(),
            member,
            broker,
            session: Session::default(),
            session_number: 0,
            opened_on: None,
            asked_for: None,
            asked_at: now,
            had_records: false,
            failures: None,
            paused_until: now,
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        self.asked_for.is_some()
    }

    /// Whether it may be sent a fetch. A renewal cannot ride on one, and goes first.
    pub(super) fn can_fetch(&self, now: Instant) -> bool {
        !self.is_busy() && self.paused_until <= now && !self.session.unsent.has_renewal()
    }

    pub(super) fn has_session(&self) -> bool {
        self.session.is_open()
    }

    pub(super) fn has_partitions(&self) -> bool {
        self.session.has_partitions()
    }

    pub(super) fn awaits_outcomes(&self) -> bool {
        !self.session.unsent.is_empty() || !self.session.sent.is_empty()
    }

    pub(super) fn records_asked_for(&self) -> usize {
        self.asked_for.unwrap_or(0)
    }

    /// The time of its last fetch.
    pub(super) fn asked_at(&self) -> Instant {
        self.asked_at
    }

    /// Forgets the failures of a broker that leads no partition now: a later one begins a new row.
    pub(super) fn rest(&mut self) {
        self.failures = None;
    }

    /// Whether its last fetch has brought records.
    pub(super) fn had_records(&self) -> bool {
        self.had_records
    }

    pub(super) fn paused_until(&self) -> Instant {
        self.paused_until
    }

    /// The acknowledgements for the next request, unless the session with this number has ended.
    pub(super) fn unsent(&mut self, session_number: u64) -> Option<&mut Verdicts> {
        (session_number == self.session_number).then_some(&mut self.session.unsent)
    }

    pub(super) fn fetch(
        &mut self,
        partitions: BTreeSet<PartitionKey>,
        demand: Demand,
        now: Instant,
    ) -> impl Future<Output = Exchanged> + use<> {
        if !self.session.is_open() {
            // The broker may have come back at another address.
            self.client = self.member.client.dedicated();
        }
        (self.asked_at, self.had_records) = (now, false);
        let step = self.session.fetch(partitions);
        self.send(step, Some(demand))
    }

    pub(super) fn acknowledge(&mut self) -> impl Future<Output = Exchanged> + use<> {
        let step = self.session.acknowledge();
        self.send(step, None)
    }

    pub(super) fn close(&mut self) -> impl Future<Output = Exchanged> + use<> {
        let step = self.session.close();
        self.send(step, None)
    }

    fn send(&mut self, step: Step, demand: Option<Demand>) -> impl Future<Output = Exchanged> + use<> {
        self.asked_for = Some(demand.map_or(0, |demand| demand.records));
        let (member, client, broker) = (self.member.clone(), self.client.clone(), self.broker);
        async move {
            let connection = match client.connection(broker).await {
                Ok(connection) => connection,
                Err(error) => return (broker, Err(error)),
            };
            let address = connection.address().clone();
            let answered = async {
                match demand {
                    Some(demand) => exchange::fetch(&member, connection, step, demand).await,
                    None => exchange::acknowledge(&member, connection, step).await,
                }
            };
            let fenced = async {
                sleep(demand.map_or(Duration::ZERO, |demand| demand.wait) + SILENCE).await;
                member.client.until_fenced(broker, &address).await;
            };
            tokio::select! {
                biased;
                answer = answered => (broker, answer),
                () = fenced => (broker, Err(ClientError::UnknownBroker { broker })),
            }
        }
    }

    pub(super) fn on_answer(
        &mut self,
        now: Instant,
        answer: Result<Answer, ClientError>,
        routes: &mut Routes,
        inbox: &mut Inbox,
    ) {
        self.asked_for = None;
        let sent = std::mem::take(&mut self.session.sent);
        let failure = match answer {
            Ok(answer) => {
                inbox.polled.acknowledged.extend(sent.outcomes(routes, |key| outcome(&answer, routes, key)));
                self.take(answer, routes, inbox).err()
            }
            Err(error) => {
                inbox.polled.acknowledged.extend(sent.outcomes(routes, |_| Err(error.clone())));
                let (unsent, ended) = (self.end_session(), session_ended(&self.member, self.broker));
                inbox.polled.acknowledged.extend(unsent.outcomes(routes, |_| Err(ended.clone())));
                Some(error)
            }
        };
        if failure.is_some() {
            routes.doubt();
        }
        // Partitions that bring records are not paused for one that has moved.
        match failure.filter(|error| !(self.had_records && error.is_retriable())) {
            None => self.failures = None,
            Some(error) => self.pause(now, error, inbox),
        }
    }

    /// Begins the pause after a failure. The caller gets the error if it is final.
    fn pause(&mut self, now: Instant, error: ClientError, inbox: &mut Inbox) {
        let config = self.member.client.config();
        let failures = self.failures.get_or_insert_with(|| Failures::none(now.into_std()));
        match failures.add(config, now.into_std(), error) {
            Ok(pause) => self.paused_until = now + pause,
            Err(error) => {
                (self.failures, self.paused_until) = (None, now + config.retry_backoff_max);
                inbox.failure.get_or_insert(error);
            }
        }
    }

    /// Returns the acknowledgements that it leaves unsent.
    fn end_session(&mut self) -> Verdicts {
        self.session_number += 1;
        (self.client, self.opened_on, self.had_records) = (self.member.client.dedicated(), None, false);
        std::mem::take(&mut self.session).unsent
    }

    /// Hands the records of an answer over. Of the partitions' errors it returns one, a final one if there is any.
    fn take(&mut self, mut answer: Answer, routes: &mut Routes, inbox: &mut Inbox) -> Result<(), ClientError> {
        self.opened_on.get_or_insert_with(|| answer.connection.clone());
        let mut errors = Vec::new();
        for (key, data) in std::mem::take(&mut answer.partitions) {
            let partition = routes.partition(key);
            if let Some((leader, epoch)) = named_leader(&data) {
                routes.hint(key, leader, epoch);
            }
            if data.error_code != 0 {
                errors.extend(answer.check(&partition.to_string(), data.error_code, data.error_message.as_ref()).err());
                continue;
            }
            let picked = pick(&data.records, data.acquired_records, self.member.config.max_decompressed_bytes);
            picked.others.into_iter().for_each(|(offsets, verdict)| self.session.unsent.add(key, [offsets], verdict));
            if let Some((offset, source)) = picked.damage {
                errors.push(ClientError::CorruptRecords { partition, offset, source });
            } else if !picked.records.is_empty() {
                self.had_records = true;
                let source = LockSession { broker: self.broker, session: self.session_number, key };
                let (records, lock) = (picked.records, answer.lock);
                inbox.polled.acquired.push(AcquiredRecords { partition, records, lock, source });
            }
        }
        errors.into_iter().min_by_key(ClientError::is_retriable).map_or(Ok(()), Err)
    }
}

/// The answer's word on the acknowledgements for one partition.
fn outcome(answer: &Answer, routes: &Routes, key: PartitionKey) -> Result<(), ClientError> {
    let subject = routes.partition(key).to_string();
    match answer.partitions.get(&key) {
        Some(data) => answer.check(&subject, data.acknowledge_error_code, data.acknowledge_error_message.as_ref()),
        None => Err(ClientError::Missing { address: answer.connection.address().clone(), api: answer.api, subject }),
    }
}

/// The leader to which an answer sends the client. The field has a meaning only beside these errors.
fn named_leader(data: &PartitionData) -> Option<(BrokerId, LeaderEpoch)> {
    let codes = [data.error_code, data.acknowledge_error_code].map(ErrorCode::from_code);
    let has_moved =
        codes.iter().any(|code| matches!(code, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch));
    let leader = &data.current_leader;
    (has_moved && leader.leader_id >= 0).then_some((BrokerId(leader.leader_id), LeaderEpoch(leader.leader_epoch)))
}
