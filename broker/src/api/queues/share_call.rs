//! The steps that ShareFetch and ShareAcknowledge share: the checks of a request, and its acknowledgements.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use weir_config::group_settings::{GroupSettings, of_group};
use weir_config::key;
use weir_coordinator::share::{Acknowledgement, Refusal, Sequence};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::LeaderEpoch;
use weir_protocol::messages::{GroupId, StrBytes};

use super::share_groups::check_enabled;
use crate::api::call::Call;
use crate::api::leaders::Leader;
use crate::partition::{Partition, PartitionKey, Placement};
use crate::queues::{Holder, Queue, SessionId};
use crate::security::{Operation, Resource};

/// The longest member id, as in Kafka, and the longest group id that a record can hold.
const MAX_MEMBER_ID_BYTES: usize = 36;
const MAX_GROUP_ID_BYTES: usize = i16::MAX as usize;

const NOT_CONFIRMED: Refusal = Refusal {
    code: ErrorCode::RequestTimedOut,
    message: "The acknowledgements were not stored in time. The records may be delivered again.",
};

/// The refusal with a code's own message.
pub(super) fn refusal(code: ErrorCode) -> Refusal {
    Refusal { code, message: code.message() }
}

/// The code and the message of an outcome, as an answer has them.
pub(super) fn on_wire(outcome: Result<(), Refusal>) -> (i16, Option<StrBytes>) {
    outcome.map_or_else(|it| (it.code.code(), Some(StrBytes::from_static_str(it.message))), |()| (0, None))
}

/// The session that a request names, if the client may use it.
pub(super) fn session_id(call: &Call, group: Option<&GroupId>, member: Option<&str>) -> Result<SessionId, Refusal> {
    check_enabled(call).map_err(|message| Refusal { code: ErrorCode::UnsupportedVersion, message })?;
    let invalid = |message| Refusal { code: ErrorCode::InvalidRequest, message };
    let group =
        group.filter(|group| group.len() <= MAX_GROUP_ID_BYTES).ok_or(invalid("Invalid group id in the request."))?;
    call.authorise(Operation::Read, Resource::Group(group)).map_err(refusal)?;
    let member = member.filter(|member| (1..=MAX_MEMBER_ID_BYTES).contains(&member.len()));
    Ok(SessionId {
        group: group.as_str().into(),
        member: member.ok_or(invalid("Invalid member id in the request."))?.into(),
    })
}

/// A partition that this broker leads, if the client may read it.
pub(super) fn led_partition(call: &Call, (topic, index): PartitionKey) -> Result<Arc<Partition>, ErrorCode> {
    let image = call.image();
    call.authorise(Operation::Read, Resource::Topic(&image.topic(topic).ok_or(ErrorCode::UnknownTopicId)?.name))?;
    match call.node.partitions.find_by_id(&image, topic, index) {
        Placement::Local(partition) if partition.check_leadership(LeaderEpoch::NONE).is_ok() => Ok(partition),
        Placement::Local(_) | Placement::Elsewhere(_) => Err(ErrorCode::NotLeaderOrFollower),
        Placement::Unknown => Err(ErrorCode::UnknownTopicOrPartition),
    }
}

/// Checks a partition that a request names without needing its leader: it exists, and the client may read it.
pub(super) fn check_partition(call: &Call, key: PartitionKey) -> Result<(), ErrorCode> {
    led_partition(call, key).err().filter(|code| *code != ErrorCode::NotLeaderOrFollower).map_or(Ok(()), Err)
}

/// The other broker that leads a partition, if `outcome` sends the client there (KIP-951).
pub(super) fn leader_for(call: &Call, (topic, index): PartitionKey, outcome: Result<(), Refusal>) -> Option<Leader> {
    outcome.err().filter(|refusal| refusal.code == ErrorCode::NotLeaderOrFollower)?;
    let image = call.image();
    let registration = image.partition(topic, index).filter(|it| it.has_leader() && it.leader != call.node.id())?;
    Some(Leader { id: registration.leader, epoch: registration.leader_epoch })
}

/// The duration of a group's locks.
pub(super) fn lock_ms(call: &Call, group: &str) -> i32 {
    let image = call.image();
    let settings = GroupSettings::new(call.node.id(), call.node.settings(), &image, group);
    settings.number(of_group!("share.record.lock.duration.ms")) as i32
}

/// The longest wait until a change is stored.
pub(super) fn write_timeout(call: &Call) -> Duration {
    Duration::from_millis(call.node.settings().get(key!("share.coordinator.write.timeout.ms")))
}

/// The acknowledgements of a request, each applied or refused, with the write that will confirm it.
#[derive(Default)]
pub(super) struct Applied(Vec<(PartitionKey, Result<Unconfirmed, Refusal>)>);

type Unconfirmed = (Arc<Queue>, Sequence);

impl Applied {
    /// Applies the acknowledgements for one partition.
    pub(super) fn add(
        &mut self,
        call: &Call,
        (group, holder): (&str, Holder),
        key: PartitionKey,
        all: &[Acknowledgement<'_>],
        renews: bool,
    ) {
        let apply = || {
            Acknowledgement::check_all(all, renews)?;
            led_partition(call, key).map_err(refusal)?;
            let queue = call.node.queues.loaded(group, key).ok_or(Refusal::NOT_HELD)?;
            queue.acknowledge(holder, all).map(|sequence| (queue, sequence))
        };
        self.0.push((key, apply()));
    }

    /// Waits until they are stored, and returns the outcome for each partition.
    pub(super) async fn confirm(self, call: &Call) -> Vec<(PartitionKey, Result<(), Refusal>)> {
        let (deadline, mut outcomes) = (Instant::now() + write_timeout(call), Vec::with_capacity(self.0.len()));
        for (key, applied) in self.0 {
            let confirm = async {
                let (queue, sequence) = applied?;
                timeout_at(deadline, queue.until_written(sequence)).await.map_err(|_| NOT_CONFIRMED)?.map_err(refusal)
            };
            outcomes.push((key, confirm.await));
        }
        outcomes
    }
}

/// The acknowledgements of a partition in either request, as the core takes them.
macro_rules! acknowledgements {
    ($partition:expr) => {
        ($partition.acknowledgement_batches.iter())
            .map(|batch| weir_coordinator::share::Acknowledgement {
                first: batch.first_offset.into(),
                last: batch.last_offset.into(),
                types: &batch.acknowledge_types,
            })
            .collect::<Vec<_>>()
    };
}
pub(super) use acknowledgements;

/// A leader in the answer's own struct, which `$module` has. Clients read it only with NOT_LEADER_OR_FOLLOWER, where -1
/// names none.
macro_rules! leader_hint {
    ($module:ident, $code:expr, $leader:expr) => {{
        let none = if $code == weir_protocol::error_code::ErrorCode::NotLeaderOrFollower.code() { -1 } else { 0 };
        weir_protocol::messages::$module::LeaderIdAndEpoch::default()
            .with_leader_id($leader.map_or(none, |leader| leader.id.get()))
            .with_leader_epoch($leader.map_or(none, |leader| leader.epoch.get()))
    }};
}
pub(super) use leader_hint;
