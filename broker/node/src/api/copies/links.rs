//! Weir's own APIs for links ([`weir_copies::link`]): the one behind `weir link`, and the steps that brokers ask of each other.
//!
//! A description names topics, groups and users, so it needs DescribeConfigs on the cluster. Every other request needs
//! Alter, as ACLs do: a link creates ACLs.

use std::sync::Arc;

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::{Dispatch, Response};
use weir_broker::security::Operation;
use weir_copies::Copies;
use weir_copies::link::Call;
use weir_private::Outcome;
use weir_private::links::{LinkAnswer, LinkRequest};
use weir_protocol::error_code::ErrorCode;

pub(in crate::api) fn handle(call: PrivateCall, copies: Arc<Copies>) -> Dispatch {
    let Some(request) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move { call.answer::<LinkRequest>(answer(&call, &copies, request).await) }))
}

async fn answer(call: &PrivateCall, copies: &Copies, request: LinkRequest) -> Outcome<LinkRequest> {
    call.authorise(if request.is_question() { Operation::DescribeConfigs } else { Operation::Alter })?;
    let change = match &request {
        LinkRequest::List | LinkRequest::Describe { .. } | LinkRequest::Create { dry_run: true, .. } => None,
        LinkRequest::Create { name, .. } => Some(format!("created the link {name}")),
        LinkRequest::Alter { name, .. } => Some(format!("altered the link {name}")),
        LinkRequest::Promote(it) if it.force => Some(format!("forced the promotion of topics of the link {}", it.name)),
        LinkRequest::Promote(it) => Some(format!("promoted topics of the link {}", it.name)),
        LinkRequest::Resync { name, .. } => Some(format!("let stopped partitions of the link {name} go on")),
        LinkRequest::Rewind { accepted: None, .. } => None,
        LinkRequest::Rewind { name, .. } => Some(format!("rewound the link {name}, and dropped the writes of a drill")),
        LinkRequest::Delete { name, .. } => Some(format!("deleted the link {name}")),
    };
    let answer = copies.links.get().ok_or(ErrorCode::BrokerNotAvailable)?.answer(request).await?;
    if let Some(change) =
        change.filter(|_| !matches!(answer, LinkAnswer::Waiting { .. } | LinkAnswer::OpenTransactions(_)))
    {
        call.access().note_change(|| change);
    }
    Ok(answer)
}

pub(in crate::api) fn handle_step(call: PrivateCall, copies: Arc<Copies>) -> Dispatch {
    let Some(step) = call.question::<Call>() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move {
        let outcome = async {
            call.authorise(Operation::ClusterAction)?;
            copies.links.get().ok_or(ErrorCode::BrokerNotAvailable)?.take_step(step).await
        };
        match outcome.await {
            Ok(json) => Response::private(call.request.correlation_id, json.into()),
            Err(refused) => call.reply(&Err::<(), _>(refused)),
        }
    }))
}
