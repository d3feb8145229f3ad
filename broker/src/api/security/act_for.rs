//! Weir's own API by which a broker passes a user on: all further requests of its connection are that user's.
//!
//! It does for a connection what Kafka's Envelope does for one request. The sender needs ClusterAction. Without ACLs every
//! client has that right, so the sender must also know this broker's incarnation id, which no API tells to clients.
//!
//! A request without a user makes the connection a node's, which the state of deliveries asks for.

use weir_private::act_for::ActFor;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;

use crate::api::private_call::{PrivateCall, refuse_private};
use crate::net::{Dispatch, User};
use crate::security::{Operation, Resource};

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let state = &call.connection.state;
    // A connection counts in the limits of one tenant for good.
    let is_unused = !state.session.is_internal() && state.accounts.tenancy.get().is_none();
    let Some(request) = call.question::<ActFor>().filter(|_| is_unused) else {
        return refuse_private(&call.connection);
    };
    if let Err(code) = check_sender(&call, &request) {
        return Dispatch::Ready(call.reply(&code).then_close());
    }
    state.passed_on_by.set(request.sender.map(BrokerId));
    match (request.user, request.address) {
        (Some(name), Some(address)) => state.session.act_for(&User { name, address }),
        (None, None) => state.session.act_as_node(),
        _ => return refuse_private(&call.connection),
    }
    Dispatch::Ready(call.reply(&ErrorCode::None))
}

fn check_sender(call: &PrivateCall, request: &ActFor) -> Result<(), ErrorCode> {
    let image = call.node.image();
    if image.broker(call.node.id).is_some_and(|this| this.incarnation_id.as_u128() == request.incarnation_id) {
        return call.authorise(Operation::ClusterAction);
    }
    call.access().note(Operation::ClusterAction, Resource::Cluster, false);
    Err(ErrorCode::ClusterAuthorizationFailed)
}
