//! Keeps a consumer in its share group with ShareGroupHeartbeat, on a task of its own.
//!
//! Every heartbeat has the subscription, so every answer has the assignment, and none depends on an earlier one that may
//! have been lost. A member that the group has removed joins again. It keeps its records: those belong to its sessions.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{ApiKey, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, TopicName};
use weir_protocol::ordered::Ordered;

use super::{Member, PartitionKey};
use crate::cluster::topic_name;
use crate::{ClientError, CoordinatorKind};

/// The epochs with which a member joins and leaves.
const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// Least time between two heartbeats, whatever the coordinator asks for.
const MIN_INTERVAL: Duration = Duration::from_millis(10);
/// Longest wait for the coordinator's answer to the last heartbeat. Without one, the member is removed at the end of its session.
const LEAVE_WITHIN: Duration = Duration::from_secs(5);

/// The partitions of a member, or why the coordinator has not told them.
type Assignment = Result<BTreeSet<PartitionKey>, ClientError>;

/// The task that sends heartbeats. It ends with this value.
#[derive(Debug)]
pub(super) struct Heartbeats {
    member: Arc<Member>,
    assignment: watch::Receiver<Assignment>,
    task: JoinSet<()>,
}

impl Heartbeats {
    pub(super) fn start(member: Arc<Member>, topics: &BTreeSet<Arc<str>>) -> Self {
        let (told, assignment) = watch::channel(Ok(BTreeSet::new()));
        let mut task = JoinSet::new();
        task.spawn(keep_beating(member.clone(), topics.iter().map(|name| topic_name(name)).collect(), told));
        Self { member, assignment, task }
    }

    /// Waits for another assignment, or for a failure. The future may be dropped at any point.
    pub(super) async fn changed(&mut self) -> Assignment {
        self.assignment.changed().await.expect("the task runs for as long as its set exists");
        self.assignment.borrow_and_update().clone()
    }

    pub(super) async fn leave(mut self) {
        self.task.shutdown().await;
        let _ = timeout(LEAVE_WITHIN, beat(&self.member, LEAVE_EPOCH, None)).await;
    }
}

async fn keep_beating(member: Arc<Member>, topics: Vec<TopicName>, told: watch::Sender<Assignment>) {
    let (mut epoch, mut partitions) = (JOIN_EPOCH, BTreeSet::new());
    loop {
        let pause = match beat(&member, epoch, Some(topics.clone())).await {
            Ok(response) => {
                epoch = response.member_epoch;
                if let Some(assignment) = response.assignment {
                    let topics = assignment.topic_partitions.iter();
                    partitions =
                        topics.flat_map(|it| it.partitions.iter().map(|index| (it.topic_id, *index))).into_set();
                }
                let is_known = told.borrow().as_ref().is_ok_and(|known| *known == partitions);
                if !is_known {
                    told.send_modify(|known| *known = Ok(partitions.clone()));
                }
                Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or(0))
            }
            Err(error) if epoch != JOIN_EPOCH && is_removed(&error) => {
                epoch = JOIN_EPOCH;
                member.client.config().retry_backoff
            }
            Err(error) => {
                told.send_modify(|known| *known = Err(error));
                member.client.config().retry_backoff_max
            }
        };
        sleep(pause.max(MIN_INTERVAL)).await;
    }
}

/// Whether the group no longer has the member at its epoch. The group itself may have been deleted since.
fn is_removed(error: &ClientError) -> bool {
    matches!(error.code(), Some(ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId | ErrorCode::GroupIdNotFound))
}

async fn beat(
    member: &Member,
    epoch: i32,
    topics: Option<Vec<TopicName>>,
) -> Result<ShareGroupHeartbeatResponse, ClientError> {
    let request = ShareGroupHeartbeatRequest::default()
        .with_group_id(member.group.clone())
        .with_member_id(member.id.clone())
        .with_member_epoch(epoch)
        .with_subscribed_topic_names(topics);
    let code = |response: &ShareGroupHeartbeatResponse| ErrorCode::from_code(response.error_code);
    let response = member.client.ask_coordinator(CoordinatorKind::Group, &member.group, &request, code).await?;
    match code(&response) {
        ErrorCode::None => Ok(response),
        code => Err(ClientError::Refused {
            address: member.client.bootstrap_address(),
            api: ApiKey::ShareGroupHeartbeat,
            subject: member.group.to_string(),
            code,
            message: response.error_message.map(|message| message.to_string()),
        }),
    }
}
