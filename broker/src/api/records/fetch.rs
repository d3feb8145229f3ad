//! Fetch (1): returns slices of segment files, at once or as soon as there are enough bytes (KIP-74, KIP-227, KIP-516).
//!
//! The ordered stage updates the session and reads its partitions once. If that finds fewer than `min_bytes`, the
//! request waits in the purgatory, and reads each partition again that grows (`watched`). A read finds where the records
//! are; the network sends them from the file. The first read of a follower's fetch also tells the leader the follower's
//! progress. Records that are only in the bucket come from the cache of `tiering`.
//!
//! This file is the shell. `decide` has the rules for when a request is answered.

mod answer;
mod decide;
mod misrouted;
pub(in crate::api) mod read_partitions;
mod watched;

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex};
use weir_protocol::messages::FetchRequest;

use crate::api::call::Call;
use crate::metering::quota::ClientAccounts;
use crate::net::{Dispatch, Response};
use crate::partition::decide::{NO_RECORDS, Pulse, RollCall};
use crate::partition::fetch_session::{FetchPartition, FetchPlan, SessionRequest};
use crate::partition::purgatory::Wake;
use crate::partition::{Isolation, Reader};
use crate::security::{Operation, Resource};
use answer::{answer, refuse};
use decide::{Decision, FirstRead, Terms, Urgency, Wait};
use read_partitions::{FetchResults, Pass, ReadPartition, finish, read_again, read_first, read_partition};
pub(in crate::api) use watched::Watched;

/// First version that names topics by id (KIP-516).
const FIRST_VERSION_WITH_TOPIC_IDS: i16 = 13;
/// First version in which a consumer may be sent to, and served by, a follower (KIP-392).
pub(in crate::api) const FIRST_VERSION_WITH_RACK: i16 = 11;
/// First version in which a follower sends its broker epoch (KIP-903).
const FIRST_VERSION_WITH_REPLICA_STATE: i16 = 15;

/// The sender of a fetch.
pub(in crate::api) enum Requester {
    /// A consumer, with its rack.
    Consumer { rack: String },
    /// A follower, with its broker epoch. It sends one request at a time, so this one left after the roll call that came
    /// before the connection's last answer.
    Follower { broker: BrokerId, broker_epoch: BrokerEpoch, sent_after: RollCall },
}

/// Properties of a request that hold for all its partitions.
pub(in crate::api) struct FetchParams {
    pub requester: Requester,
    pub reader: Reader,
    /// Reads one partition.
    pub read_partition: ReadPartition,
    min_bytes: usize,
    max_bytes: usize,
    by_id: bool,
    /// The accounts of this request's client id. A later request of the connection may name another.
    accounts: Option<Rc<ClientAccounts>>,
    /// The pulse of a follower's session.
    pulse: Option<Pulse>,
}

impl FetchParams {
    pub(in crate::api) fn new(call: &Call, request: &FetchRequest) -> Self {
        let version = call.version();
        let (replica, broker_epoch) = if version >= FIRST_VERSION_WITH_REPLICA_STATE {
            (request.replica_state.replica_id.0, request.replica_state.replica_epoch)
        } else {
            (request.replica_id.0, -1)
        };
        // Ids below 0 are consumers, including debugging ones.
        let (requester, reader) = match replica {
            0.. => {
                let broker = BrokerId(replica);
                let broker_epoch = BrokerEpoch(broker_epoch);
                let sent_after = RollCall(call.connection.state.roll_call.get());
                (Requester::Follower { broker, broker_epoch, sent_after }, Reader::Follower)
            }
            _ => {
                let isolation = Isolation::from_wire(request.isolation_level);
                let takes_followers = version >= FIRST_VERSION_WITH_RACK;
                let requester = Requester::Consumer { rack: request.rack_id.to_string() };
                (requester, Reader::Consumer { isolation, takes_followers })
            }
        };
        let of_quota = call.max_fetch_bytes().filter(|_| replica < 0).unwrap_or(usize::MAX);
        let max_bytes = (request.max_bytes.max(0) as usize).min(call.node.fetch_max_bytes).min(of_quota);
        Self {
            requester,
            reader,
            min_bytes: (request.min_bytes.max(0) as usize).min(max_bytes),
            max_bytes,
            by_id: version >= FIRST_VERSION_WITH_TOPIC_IDS,
            read_partition,
            accounts: call.connection.state.accounts.keep(),
            pulse: None,
        }
    }

    fn is_follower(&self) -> bool {
        matches!(self.requester, Requester::Follower { .. })
    }

    /// Whether a roll call may wait for the follower's next fetch.
    fn is_called(&self, call: &Call) -> bool {
        matches!(self.requester, Requester::Follower { sent_after, .. }
            if sent_after < call.node.partitions.local().last_roll_call())
    }

    /// Whether the sender has room for records of this partition. Only a follower may have none.
    fn takes_records(&self, wanted: &FetchPartition) -> bool {
        !self.is_follower() || wanted.max_bytes != NO_RECORDS
    }

    /// Whether a consumer must wait until this broker knows which partitions it still leads.
    fn waits_for_presence(&self, call: &Call) -> bool {
        !self.is_follower() && !call.node.lifecycle.presence().is_certain()
    }
}

pub(in crate::api) fn handle(call: Call, request: FetchRequest) -> Dispatch {
    let params = FetchParams::new(&call, &request);
    serve(call, request, params)
}

/// Reads the partitions as `params` say, and answers once there is enough.
pub(in crate::api) fn serve(call: Call, request: FetchRequest, mut params: FetchParams) -> Dispatch {
    call.connection.state.session.has_fetched.set(true);
    let max_wait = Duration::from_millis(request.max_wait_ms.max(0) as u64);
    let mut session = session_request(&call, request, params.by_id);
    let epoch = session.epoch;
    let now = Instant::now();
    let terms = Terms { is_follower: params.is_follower(), min_bytes: params.min_bytes, max_wait, arrived_at: now };

    // While the session's partitions rest, only those that were notified are read.
    let local = call.node.partitions.local();
    let purgatory = if terms.is_follower { local.appended() } else { local.committed() };
    let mut watched = Watched::resume(call.connection.state.watched.take(), purgatory, now);
    let is_whole = watched.on_request(&session, &terms).is_none();
    params.pulse = watched.pulse().cloned();
    let notified = watched.take_notified();
    session.woken = (!is_whole).then_some(notified);

    let is_broker = terms.is_follower && call.allows(Operation::ClusterAction, Resource::Cluster);
    let sessions = if is_broker { &call.node.follower_sessions } else { &call.node.sessions };
    let plan = match sessions.begin(session, call.now_ms(), || fastrand::i32(..)) {
        Ok(plan) => plan,
        Err(code) => return Dispatch::Ready(refuse(&call, code)),
    };

    let waits_for_presence = params.waits_for_presence(&call);
    let results = read_first(&call, &plan, &params);
    let mut fetch = Fetch { call, params, plan, epoch, is_whole, watched, results };
    if !fetch.results.is_finished() {
        return Dispatch::Waiting(Box::pin(async move {
            fetch.finish(Pass::First).await;
            match fetch.on_first_read(&terms, waits_for_presence) {
                Decision::AnswerNow => fetch.answer(),
                Decision::WaitUntil(deadline) => fetch.wait(deadline).await,
            }
        }));
    }
    match fetch.on_first_read(&terms, waits_for_presence) {
        Decision::AnswerNow => Dispatch::Ready(fetch.answer()),
        Decision::WaitUntil(deadline) => Dispatch::Waiting(Box::pin(fetch.wait(deadline))),
    }
}

/// A request that has been read at least once.
struct Fetch {
    call: Call,
    params: FetchParams,
    plan: FetchPlan,
    /// Its epoch in its session.
    epoch: i32,
    /// Whether the plan has all partitions of the fetcher.
    is_whole: bool,
    watched: Box<Watched>,
    results: FetchResults,
}

impl Fetch {
    fn on_first_read(&self, terms: &Terms, waits_for_presence: bool) -> Decision {
        let has_partitions = !self.plan.partitions.is_empty() || self.plan.incremental.is_some();
        // After the read: if the pulse has stopped meanwhile, this request has confirmed nothing.
        let rest_ends = (!self.is_whole).then(|| self.watched.rest_ends(terms));
        let read = FirstRead { findings: &self.results.findings, has_partitions, waits_for_presence, rest_ends };
        terms.on_first_read(read, || self.call.node.durability.tiering().map(|tiering| tiering.fetch_wait()))
    }

    /// Completes a read that has met a cold partition.
    async fn finish(&mut self, pass: Pass) {
        if !self.results.is_finished() {
            // Boxed, so that it does not add to the size of every request that waits.
            Box::pin(finish(&self.call, &self.plan, &self.params, pass, &mut self.results)).await;
        }
    }

    /// Reads again and again until there is enough to send, or until the deadline.
    async fn wait(mut self, deadline: Instant) -> Response {
        let mut wait = Wait::new(self.params.min_bytes, deadline);
        // A first read that was enough lacked presence, and has found nothing but errors.
        let mut is_stale = self.results.findings.is_enough(self.params.min_bytes);
        loop {
            if self.params.waits_for_presence(&self.call) {
                // If it is still uncertain at the deadline, the read finds no partition that this broker leads.
                let _ = tokio::time::timeout_at(deadline, self.call.node.lifecycle.presence().until_certain()).await;
            }
            if is_stale {
                self.read_again().await;
            }
            let Decision::WaitUntil(next_read_at) = wait.on_read(Instant::now(), &self.results.findings) else { break };
            self.watch();
            match self.watched.wake(next_read_at).await {
                Wake::Notified => {}
                Wake::Deadline if !wait.is_over(Instant::now()) => {}
                Wake::Deadline | Wake::Closed | Wake::Full => {
                    self.read_again().await;
                    break;
                }
            }
            is_stale = true;
        }
        self.answer()
    }

    /// Watches the partitions that could be read. New records need not wake a follower that has no room for them.
    fn watch(&mut self) {
        let read = self.plan.partitions.iter().zip(&self.results.partitions);
        let keys = read.filter(|(wanted, _)| self.params.takes_records(wanted)).filter_map(|(_, result)| result.key());
        if self.is_whole { self.watched.set(keys) } else { self.watched.add(keys) }
    }

    async fn read_again(&mut self) {
        let notified = self.watched.take_notified();
        let known = self.plan.partitions.len();
        if let Some(session) = &self.plan.incremental {
            self.plan.partitions.extend(session.lock().wake(&notified));
        }
        let earlier = std::mem::take(&mut self.results.partitions);
        self.results = read_again(&self.call, &self.plan, &self.params, earlier, &notified);
        self.finish(Pass::Later).await;
        // A roll call may have woken it, and only a first read answers that.
        let mut woken = self.plan.partitions.iter().zip(&self.results.partitions).skip(known);
        if self.params.is_follower() && woken.any(|(wanted, result)| result.is_at_end(wanted, &self.params)) {
            self.results.findings.urgency = Some(Urgency::RollCall);
        }
    }

    fn answer(mut self) -> Response {
        debug_assert!(self.results.is_finished(), "no partition still waits for the disk");
        debug_assert_eq!(self.results.partitions.len(), self.plan.partitions.len(), "every partition has one result");
        let in_session = self.plan.incremental.is_some() || self.plan.started.is_some();
        if in_session {
            self.watch();
        }
        let session = in_session.then_some((self.plan.session_id, self.epoch));
        self.call.connection.state.watched.replace(self.watched.after(session));
        answer(&self.call, &self.plan, &self.params, self.results)
    }
}

fn session_request(call: &Call, request: FetchRequest, uses_topic_ids: bool) -> SessionRequest {
    let image = call.image();
    let mut partitions = Vec::new();
    for topic in request.topics {
        let name = name_of(&image, &topic.topic, uses_topic_ids);
        partitions.extend(topic.partitions.into_iter().map(|wanted| FetchPartition {
            topic: name.clone(),
            topic_id: topic.topic_id,
            partition: PartitionIndex(wanted.partition),
            current_leader_epoch: LeaderEpoch(wanted.current_leader_epoch),
            fetch_offset: Offset(wanted.fetch_offset),
            last_fetched_epoch: LeaderEpoch(wanted.last_fetched_epoch),
            log_start_offset: Offset(wanted.log_start_offset),
            max_bytes: wanted.partition_max_bytes,
        }));
    }
    let mut forgotten = Vec::new();
    for topic in request.forgotten_topics_data {
        let name = name_of(&image, &topic.topic, uses_topic_ids);
        forgotten.extend(topic.partitions.iter().map(|&index| (name.clone(), topic.topic_id, PartitionIndex(index))));
    }
    SessionRequest {
        owner: call.principal().clone(),
        session_id: request.session_id,
        epoch: request.session_epoch,
        uses_topic_ids,
        partitions,
        forgotten,
        woken: None,
    }
}

/// The topic name to keep in the session, shared with the metadata if the topic is known. If ids identify topics, the
/// name is left out, so that a session's keys do not depend on whether the id is known yet.
fn name_of(image: &weir_controller::image::MetadataImage, name: &str, by_id: bool) -> Arc<str> {
    match image.topic_by_name(name) {
        _ if by_id => Arc::default(),
        Some(topic) => topic.name.clone(),
        None => Arc::from(name),
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::TopicId;

    use super::*;

    fn follower(id: i32) -> Requester {
        Requester::Follower { broker: BrokerId(id), broker_epoch: BrokerEpoch(7), sent_after: RollCall::NONE }
    }

    fn params(requester: Requester) -> FetchParams {
        FetchParams {
            requester,
            reader: Reader::Follower,
            min_bytes: 1,
            max_bytes: 1,
            by_id: true,
            read_partition,
            accounts: None,
            pulse: None,
        }
    }

    fn wanted(max_bytes: i32) -> FetchPartition {
        FetchPartition {
            topic: "".into(),
            topic_id: TopicId::nil(),
            partition: PartitionIndex(0),
            current_leader_epoch: LeaderEpoch::NONE,
            fetch_offset: Offset(0),
            last_fetched_epoch: LeaderEpoch::NONE,
            log_start_offset: Offset(0),
            max_bytes,
        }
    }

    #[test]
    fn only_a_follower_that_says_so_takes_no_records() {
        let takes_records = |requester, max_bytes| params(requester).takes_records(&wanted(max_bytes));
        assert!(!takes_records(follower(2), NO_RECORDS));
        assert!(takes_records(follower(2), 0), "replica.fetch.max.bytes may be 0");
        assert!(takes_records(Requester::Consumer { rack: String::new() }, NO_RECORDS));
    }
}
