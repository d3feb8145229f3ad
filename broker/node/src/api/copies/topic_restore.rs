//! Weir's own API behind `weir topic restore` ([`weir_copies::backup`]).
//!
//! A restore shows the records of one name under another, so it needs Read on the name in the backup and Create on the new
//! one. Alter on the cluster suffices too, because that right can create any ACL. The offsets of a group are shown to a
//! client that could fetch them.

use std::sync::Arc;

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::metering::limits::Bound;
use weir_broker::net::{Dispatch, User};
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::ClusterLimits;
use weir_copies::Copies;
use weir_copies::backup::Payer;
use weir_private::topic_restore::{RestoreTopic, TopicRestoreAnswer, TopicRestoreRequest};
use weir_private::{Outcome, Refused};
use weir_protocol::error_code::ErrorCode;

pub(in crate::api) fn handle(call: PrivateCall, copies: Arc<Copies>) -> Dispatch {
    let Some(request) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(
        async move { call.answer::<TopicRestoreRequest>(answer(&call, &copies, request).await) },
    ))
}

async fn answer(call: &PrivateCall, copies: &Copies, request: TopicRestoreRequest) -> Outcome<TopicRestoreRequest> {
    let is_operator = call.allows(Operation::Alter, Resource::Cluster);
    let describe = |topic: &String| call.authorise_on(Operation::Describe, Resource::Topic(topic));
    let mut change = None;
    match &request {
        TopicRestoreRequest::Restore(asked) => {
            authorise(call, asked, is_operator)?;
            change = Some(format!("restored the topic {} from the backup's topic {}", asked.target(), asked.name));
        }
        _ if is_operator => {}
        TopicRestoreRequest::GroupOffsets { topic } => {
            // The offsets are those of the topic in the backup.
            let image = call.node.image();
            let origin = image.topic_id(topic).and_then(|topic_id| image.bucket().origin(topic_id));
            describe(&origin.map_or_else(|| topic.clone(), |origin| origin.name.to_string()))?;
        }
        TopicRestoreRequest::OffsetsOfGroup { group, .. } => {
            call.authorise_on(Operation::Describe, Resource::Group(group))?;
        }
        TopicRestoreRequest::Coverage { topics } => topics.iter().try_for_each(describe)?,
    }
    let Some(backups) = copies.backups.get() else {
        if matches!(request, TopicRestoreRequest::Coverage { .. }) {
            return Ok(TopicRestoreAnswer::Coverage(None));
        }
        let message = "the broker has no bucket.url, so the cluster has no backups";
        return Err(Refused::new(ErrorCode::InvalidRequest, message));
    };
    let mut answer = backups.restore_topic(request, payer(call, is_operator)).await?;
    if let TopicRestoreAnswer::GroupOffsets(offsets) = &mut answer {
        let all = offsets.groups.len();
        offsets.groups.retain(|(group, _)| call.allows(Operation::Describe, Resource::Group(group)));
        offsets.hidden = all - offsets.groups.len();
    }
    if let TopicRestoreAnswer::OffsetsOfGroup(offsets) = &mut answer {
        offsets.topics.retain(|(topic, _)| is_operator || call.allows(Operation::Describe, Resource::Topic(topic)));
    }
    if let Some(change) = change {
        call.access().note_change(|| change);
    }
    Ok(answer)
}

fn authorise(call: &PrivateCall, asked: &RestoreTopic, is_operator: bool) -> Result<(), Refused> {
    let (name, target) = (&*asked.name, asked.target());
    if [name, target].into_iter().any(|name| call.access().is_topic_of_brokers(name)) {
        let message = "only the brokers write this topic; only the restore of a whole cluster recovers it";
        return Err(Refused::new(ErrorCode::InvalidTopicException, message));
    }
    if is_operator {
        return Ok(call.authorise(Operation::Alter)?);
    }
    let denied = |code| Refused {
        code,
        message: format!(
            "not authorised: it needs Read on the topic {name} and Create on the topic {target}, or Alter on the cluster"
        ),
    };
    call.authorise_on(Operation::Read, Resource::Topic(name)).map_err(denied)?;
    if call.allows(Operation::Create, Resource::Cluster) {
        return Ok(());
    }
    call.authorise_on(Operation::Create, Resource::Topic(target)).map_err(denied)
}

fn payer(call: &PrivateCall, is_operator: bool) -> Payer {
    let limits = call.node.quotas.limits.as_deref().map(|limits| ClusterLimits {
        max_partitions: limits.value(Bound::Partitions),
        max_mutations: limits.value(Bound::Mutations),
        allowance: None,
    });
    let session = &call.connection.state.session;
    let user = User { name: session.principal().name().to_owned(), address: session.address(&call.connection) };
    Payer { user, is_operator, limits }
}
