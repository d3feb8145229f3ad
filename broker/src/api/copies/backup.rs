//! Weir's own API by which the broker that drives a backup has this one take a step ([`crate::durability::backup`]).
//!
//! The sender needs ClusterAction. Without ACLs every client has that right, so the sender must also know this broker's
//! incarnation id, which no API tells to clients.

use weir_private::Message;

use crate::api::private_call::{PrivateCall, refuse_private};
use crate::durability::backup::{Answer, Call};
use crate::net::Dispatch;
use crate::security::Operation;

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    if call.request.version != Call::VERSION {
        return refuse_private(&call.connection);
    }
    Dispatch::Waiting(Box::pin(async move { call.reply(&answer(&call).await) }))
}

async fn answer(call: &PrivateCall) -> Answer {
    call.authorise(Operation::ClusterAction).map_err(|_| "the driver lacks the right ClusterAction")?;
    let backups = call.broker.durability.backups().ok_or("it has no bucket.url")?;
    let request = call.request.clone();
    // The copies of many partitions take too long for a network thread.
    let step = tokio::task::spawn_blocking(move || Call::decode(&request)).await;
    let step = step.ok().flatten().ok_or("the step cannot be read")?;
    if call.node.image().broker(call.node.id).is_none_or(|this| this.incarnation_id.as_u128() != step.incarnation_id) {
        return Err("it has restarted".to_owned());
    }
    backups.answer(step).await
}
