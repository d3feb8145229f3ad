//! A member of a group of the consumer protocol that reads nothing: it takes and gives up partitions at once.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, FindCoordinatorRequest, GroupId, TopicName};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_wait::{PATIENCE, try_until};

use crate::wire::Wire;

/// The topic that members subscribe to.
pub const TOPIC: &str = "consumed";
/// The version of ConsumerGroupHeartbeat that members send.
pub const HEARTBEAT: i16 = 1;
const FIND_COORDINATOR: i16 = 3;

/// A string as messages hold it.
pub fn text(text: impl Into<String>) -> StrBytes {
    StrBytes::from_string(text.into())
}

/// Repeats `ask` while it returns a code that clients retry. Any other error is final.
pub fn until_served<T>(mut ask: impl FnMut() -> io::Result<(i16, T)>) -> io::Result<T> {
    let refusal = |code| io::Error::other(format!("the broker answers {}", ErrorCode::from_code(code).name()));
    let last = try_until(PATIENCE, || match ask() {
        Ok((code, _)) if ErrorCode::from_code(code).is_retriable() => Err(refusal(code)),
        last => Ok(last),
    });
    match last.flatten()? {
        (0, answer) => Ok(answer),
        (code, _) => Err(refusal(code)),
    }
}

/// The id and the address of a group's coordinator. The first question creates `__consumer_offsets`.
pub fn coordinator(wire: &mut Wire, group: &str) -> io::Result<(i32, String)> {
    let request = FindCoordinatorRequest::default().with_key(text(group));
    let found = until_served(|| wire.call(&request, FIND_COORDINATOR).map(|found| (found.error_code, found)))?;
    Ok((found.node_id.0, format!("{}:{}", found.host.as_str(), found.port)))
}

/// A member, and what its coordinator has told it.
#[derive(Debug)]
pub struct Member {
    /// A heartbeat that tells nothing new.
    pub brief: ConsumerGroupHeartbeatRequest,
    /// The topic id and the index of each of its partitions.
    pub owned: BTreeSet<(Uuid, i32)>,
    /// The time between heartbeats that the coordinator asks for.
    pub interval: Duration,
}

impl Member {
    /// A member that joins `group` with its first heartbeat.
    pub fn new(group: &str) -> Self {
        let id = text(&Uuid::new_v4().simple().to_string()[..22]);
        let brief = ConsumerGroupHeartbeatRequest::default().with_group_id(GroupId(text(group))).with_member_id(id);
        Self { brief, owned: BTreeSet::new(), interval: Duration::ZERO }
    }

    /// Sends a heartbeat, and reports a new assignment at once, as clients do.
    pub fn beat(&mut self, wire: &mut Wire) -> io::Result<()> {
        let mut request = match self.brief.member_epoch {
            0 => self
                .report()
                .with_rebalance_timeout_ms(300_000)
                .with_subscribed_topic_names(Some(vec![TopicName(text(TOPIC))])),
            _ => self.brief.clone(),
        };
        loop {
            let response = until_served(|| wire.call(&request, HEARTBEAT).map(|it| (it.error_code, it)))?;
            self.brief.member_epoch = response.member_epoch;
            self.interval = Duration::from_millis(response.heartbeat_interval_ms.unsigned_abs().into());
            let Some(assignment) = response.assignment else { return Ok(()) };
            let topics = assignment.topic_partitions.iter();
            self.owned = topics.flat_map(|it| it.partitions.iter().map(|index| (it.topic_id, *index))).collect();
            request = self.report();
        }
    }

    /// Leaves the group.
    pub fn leave(self, wire: &mut Wire) -> io::Result<()> {
        let request = self.brief.with_member_epoch(-1);
        until_served(|| wire.call(&request, HEARTBEAT).map(|response| (response.error_code, ())))
    }

    fn report(&self) -> ConsumerGroupHeartbeatRequest {
        let partition =
            |(id, index): &(Uuid, i32)| TopicPartitions::default().with_topic_id(*id).with_partitions(vec![*index]);
        self.brief.clone().with_topic_partitions(Some(self.owned.iter().map(partition).collect()))
    }
}
