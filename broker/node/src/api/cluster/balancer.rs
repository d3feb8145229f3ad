//! Weir's own APIs about the balancer, for `weir cluster balancer` and `weir partition unpin`.

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::security::Operation;
use weir_config::{balancer, serverless};
use weir_controller::decide::{ApiError, former_replicas};
use weir_private::balancer::{DescribeBalancer, MAX_LISTED_PINS, Moving, Status, Unpin};
use weir_private::{Outcome, Refused};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

pub(in crate::api) fn describe(call: PrivateCall) -> Dispatch {
    let Some(DescribeBalancer {}) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move { call.answer::<DescribeBalancer>(status(&call).await) }))
}

pub(in crate::api) fn unpin(call: PrivateCall) -> Dispatch {
    let Some(request) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move { call.answer::<Unpin>(remove_pins(&call, request).await) }))
}

async fn status(call: &PrivateCall) -> Outcome<DescribeBalancer> {
    call.authorise(Operation::Describe)?;
    let node = &call.node;
    let off = |reason: &str| Status { reason: reason.to_owned(), ..Status::default() };
    if node.settings.flag(serverless::ENABLE) {
        return Ok(off("serverless mode moves replicas by itself; see `weir cluster autoscale`"));
    }
    // The balancer pauses for a broker on which it is off, so that broker's answer holds for the cluster.
    let status = if balancer::is_on(&node.settings, &node.image()) {
        let silence = "there is no active controller, or it has another balancer.enable";
        node.controller_client.balancer_status().await.ok_or_else(|| Refused::new(ErrorCode::NotController, silence))?
    } else {
        off("`weir config set brokers balancer.enable=true` switches it on")
    };
    let image = node.image();
    let name = |(topic, index)| Some(TopicPartition::new(image.topic(topic)?.name.clone(), index));
    let pinned = image.pins().into_iter().filter_map(name).into_set();
    let moving = Vec::from_iter(image.balancer_moves().into_iter().filter_map(|(topic, index)| {
        let partition = image.partition(topic, index).filter(|it| it.is_reassigning())?;
        Some(Moving { partition: name((topic, index))?, from: former_replicas(partition) })
    }));
    Ok(Status {
        moving_partitions: moving.len(),
        moving,
        pinned_partitions: pinned.len(),
        pinned: pinned.iter().take(MAX_LISTED_PINS).map(ToString::to_string).collect(),
        ..status
    })
}

async fn remove_pins(call: &PrivateCall, request: Unpin) -> Outcome<Unpin> {
    call.authorise(Operation::Alter)?;
    let outcome = call.node.submit(request).await?;
    outcome.map_err(|ApiError { code, message }| Refused::new(code, message.unwrap_or_default()))
}
