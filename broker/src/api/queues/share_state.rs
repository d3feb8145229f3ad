//! Weir's own API by which a partition's leader reads and writes a share group's state at the group's coordinator
//! ([`crate::queues`]). The sender needs ClusterAction.

use std::time::Instant;

use weir_coordinator::Reply;

use crate::api::private_call::{PrivateCall, refuse_private};
use crate::api::throttling::meter_without_call;
use crate::net::{Dispatch, Response};
use crate::queues::{STATE_VERSION, answer_leader};
use crate::security::Operation;

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    if call.request.version != STATE_VERSION {
        return refuse_private(&call.connection);
    }
    let (id, allowed) = (call.request.correlation_id, call.authorise(Operation::ClusterAction));
    // Quotas spare brokers: a debt would hold up the acknowledgements of all clients.
    if allowed.is_ok() {
        call.connection.state.accounts.clear();
    } else {
        meter_without_call(&call.connection, &call.node.quotas, Instant::now());
    }
    match answer_leader(&call.broker.groups, allowed, &call.request.body) {
        Ok(Reply::Ready(answer)) => Dispatch::Ready(Response::private(id, answer)),
        Ok(Reply::Later(answer)) => Dispatch::Waiting(Box::pin(async move { Response::private(id, answer.await) })),
        Err(_) => refuse_private(&call.connection),
    }
}
