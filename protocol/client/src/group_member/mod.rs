//! A member of a consumer group of either protocol: joins, keeps its place with heartbeats, commits offsets, and leaves.
//! Reads no records.
//!
//! [`MemberState`] decides what to send; this file sends it, one request at a time. A coordinator that does not answer is
//! asked again for as long as the client's configuration says, and the application goes on reading meanwhile.

mod assignor;
mod classic;
mod config;
mod consumer;
mod state;
mod subscription;
#[cfg(test)]
mod tests;

pub use config::{GroupProtocol, MemberConfig};
pub use state::GroupEvent;

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::{ApiKey, OffsetCommitResponse, Request};
use weir_protocol::ordered::Ordered;

use crate::{Admin, Client, ClientError, CoordinatorKind, Metadata};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use classic::ClassicMember;
use consumer::ConsumerMember;
use state::{Answer, MemberState, Next, Offsets, REBALANCE_TIMEOUT};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep_until;

/// Time beyond the rebalance timeout after which JoinGroup is given up (Kafka's `JOIN_GROUP_TIMEOUT_LAPSE`).
const JOIN_LAPSE: Duration = Duration::from_secs(5);

/// A member of a consumer group.
#[derive(Debug)]
pub struct Membership {
    client: Client,
    group: String,
    state: Box<dyn MemberState>,
    /// The request that is on its way, if any.
    request: JoinSet<Result<Answer, ClientError>>,
}

impl Membership {
    /// A member of `group` that reads `topics`, with connections of its own to `client`'s cluster. Sends no request yet.
    pub fn new(client: &Client, group: &str, topics: BTreeSet<Arc<str>>) -> Self {
        Self::with_config(client, group, topics, MemberConfig::default())
    }

    /// The same with other settings than Kafka's defaults.
    pub fn with_config(client: &Client, group: &str, topics: BTreeSet<Arc<str>>, config: MemberConfig) -> Self {
        let now = std::time::Instant::now();
        let state: Box<dyn MemberState> = match config.protocol {
            GroupProtocol::Classic => Box::new(ClassicMember::new(group, topics, config, now)),
            GroupProtocol::Consumer => {
                let member_id = BASE64_URL_SAFE_NO_PAD.encode(uuid::Uuid::new_v4());
                Box::new(ConsumerMember::new(group, topics, config, member_id, now))
            }
        };
        Self { client: client.dedicated(), group: group.to_owned(), state, request: JoinSet::new() }
    }

    /// Keeps the membership until there is something to tell. To be called all the time: nothing is sent otherwise. The
    /// future may be dropped at any point.
    pub async fn next(&mut self) -> Result<GroupEvent, ClientError> {
        loop {
            if self.request.is_empty() {
                match self.state.next(std::time::Instant::now()) {
                    Next::Ask(request) => {
                        self.request.spawn(ask(self.client.clone(), self.group.clone(), request));
                    }
                    Next::Wait(until) => {
                        sleep_until(until.into()).await;
                        continue;
                    }
                    Next::Tell(event) => return Ok(event),
                }
            }
            // The task neither panics nor is aborted while its set exists.
            let Some(Ok(answer)) = self.request.join_next().await else { continue };
            let told = self.state.on_answer(std::time::Instant::now(), answer?);
            if let Some(event) = told.map_err(|code| self.refused(code))? {
                return Ok(event);
            }
        }
    }

    /// Reads these topics instead. The group rebalances if that is a change.
    pub fn subscribe(&mut self, topics: BTreeSet<Arc<str>>) {
        self.state.subscribe(topics);
    }

    /// Commits these offsets soon, in place of any that still wait.
    pub fn commit(&mut self, offsets: Offsets) {
        self.state.commit(offsets);
    }

    /// Answers [`GroupEvent::Rebalancing`]: the application reads nothing any more, and these are its last offsets. They
    /// are committed before the rebalance.
    pub fn release(&mut self, offsets: Offsets) {
        self.state.release(offsets);
    }

    /// Leaves the group once these offsets are committed; then [`Membership::next`] tells [`GroupEvent::Left`]. Has no
    /// effect on a member that is leaving.
    pub fn leave(&mut self, offsets: Offsets) {
        if self.state.leave(offsets) {
            // A JoinGroup may be parked on the old connection, and would hold up what follows.
            self.request = JoinSet::new();
            self.client = self.client.dedicated();
        }
    }

    /// The offsets that the group has committed. Partitions without one are left out.
    pub async fn committed(&self, partitions: &BTreeSet<TopicPartition>) -> Result<Offsets, ClientError> {
        Admin::new(self.client.clone()).stable_offsets(&self.group, partitions).await
    }

    fn refused(&self, code: ErrorCode) -> ClientError {
        let (address, subject) = (self.client.bootstrap_address(), format!("group {}", self.group));
        ClientError::Refused { address, api: ApiKey::JoinGroup, subject, code, message: None }
    }
}

/// Sends one request of the membership.
async fn ask(client: Client, group: String, request: state::Request) -> Result<Answer, ClientError> {
    let usual = client.config().request_timeout;
    Ok(match request {
        state::Request::Join(request) => {
            let within = REBALANCE_TIMEOUT + JOIN_LAPSE;
            Answer::Join(coordinator(&client, &group, within, &request, |response| response.error_code).await?)
        }
        state::Request::Sync(request) => {
            Answer::Sync(coordinator(&client, &group, usual, &request, |response| response.error_code).await?)
        }
        state::Request::Heartbeat(request) => {
            Answer::Heartbeat(coordinator(&client, &group, usual, &request, |response| response.error_code).await?)
        }
        state::Request::Commit(request) => {
            Answer::Commit(coordinator(&client, &group, usual, &request, commit_code).await?)
        }
        state::Request::Leave(request) => {
            // Without an answer, the member is removed at the end of its session.
            let _ = coordinator(&client, &group, usual, &request, |response| response.error_code).await;
            Answer::Leave
        }
        state::Request::ConsumerHeartbeat(request) => {
            let response = coordinator(&client, &group, usual, &request, |response| response.error_code).await?;
            Answer::ConsumerHeartbeat(response)
        }
        state::Request::ConsumerLeave(request) => {
            // As for LeaveGroup.
            let _ = coordinator(&client, &group, usual, &request, |response| response.error_code).await;
            Answer::Leave
        }
        state::Request::TopicIds(topics) => {
            let metadata = metadata_of(&client, &topics).await?;
            let named = |topic: Arc<str>| Some((metadata.topics.get(&topic)?.id?, topic));
            Answer::TopicIds(topics.into_iter().filter_map(named).into_map())
        }
        state::Request::Count(topics) => {
            let metadata = metadata_of(&client, &topics).await?;
            let count = |topic: Arc<str>| {
                let partitions = &metadata.topics.get(&topic)?.partitions;
                Some((topic, partitions.len() as i32)).filter(|(_, count)| *count > 0)
            };
            Answer::Count(topics.into_iter().filter_map(count).into_map())
        }
    })
}

async fn metadata_of(client: &Client, topics: &BTreeSet<Arc<str>>) -> Result<Arc<Metadata>, ClientError> {
    let names: Vec<&str> = topics.iter().map(|name| &**name).collect();
    client.retry(|_| client.refresh(Some(&names), false)).await
}

async fn coordinator<R: Request>(
    client: &Client,
    group: &str,
    within: Duration,
    request: &R,
    code: impl Fn(&R::Response) -> i16,
) -> Result<R::Response, ClientError> {
    let code = |response: &R::Response| ErrorCode::from_code(code(response));
    client.ask_coordinator_within(CoordinatorKind::Group, group, within, request, code).await
}

/// The first code that the coordinator may not give again. A deleted topic stays deleted.
fn commit_code(response: &OffsetCommitResponse) -> i16 {
    let mut codes = response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code);
    let passes = |&code: &i16| {
        let code = ErrorCode::from_code(code);
        code.is_retriable() && code != ErrorCode::UnknownTopicOrPartition
    };
    codes.find(passes).unwrap_or(0)
}
