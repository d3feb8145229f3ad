//! Weir's own API about the present use of the limits, for `weir cluster usage`.

use weir_protocol::private_api::{PrivateApi, PrivateRequest};
use weir_protocol::usage::{UsageResponse, VERSION};

use super::connection_state::Connection;
use crate::cluster::administration::Administration;
use crate::net::{Dispatch, Response};
use crate::security::access::Access;
use crate::security::{Operation, Resource};

pub(super) fn handle(node: &Administration, connection: &Connection, request: &PrivateRequest) -> Dispatch {
    if request.version != VERSION {
        return Dispatch::Close;
    }
    let access = Access::new(&node.security, connection, &PrivateApi::Usage, None);
    let authorised = access.authorise(|| Some(node.image()), Operation::DescribeConfigs, Resource::Cluster);
    let answer = match (authorised, &node.quotas.limits) {
        (Err(code), _) => UsageResponse::Refused(code),
        (Ok(()), None) => UsageResponse::NotServerless,
        (Ok(()), Some(limits)) => UsageResponse::Use(limits.present_use(&node.image())),
    };
    match serde_json::to_vec(&answer) {
        Ok(body) => Dispatch::Ready(Response::private(request.correlation_id, body.into())),
        Err(_) => Dispatch::Close,
    }
}
