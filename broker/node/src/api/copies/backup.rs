//! Weir's own API by which the broker that drives a backup has this one take a step ([`weir_copies::backup`]).
//!
//! The sender needs ClusterAction. Without ACLs every client has that right, so the sender must also know this broker's
//! incarnation id, which no API tells to clients.

use std::sync::Arc;

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::security::Operation;
use weir_copies::Copies;
use weir_copies::backup::{Answer, Call};
use weir_private::Message;

pub(in crate::api) fn handle(call: PrivateCall, copies: Arc<Copies>) -> Dispatch {
    if call.request.version != Call::VERSION {
        return refuse_private(&call.connection);
    }
    Dispatch::Waiting(Box::pin(async move { call.reply(&answer(&call, &copies).await) }))
}

async fn answer(call: &PrivateCall, copies: &Copies) -> Answer {
    call.authorise(Operation::ClusterAction).map_err(|_| "the driver lacks the right ClusterAction")?;
    let backups = copies.backups.get().ok_or("it has no bucket.url")?;
    let request = call.request.clone();
    // The copies of many partitions take too long for a network thread.
    let step = tokio::task::spawn_blocking(move || Call::decode(&request)).await;
    let step = step.ok().flatten().ok_or("the step cannot be read")?;
    if call.node.image().broker(call.node.id).is_none_or(|this| this.incarnation_id.as_u128() != step.incarnation_id) {
        return Err("it has restarted".to_owned());
    }
    backups.answer(step).await
}
