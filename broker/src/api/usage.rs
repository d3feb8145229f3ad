//! Weir's own API about the present use of the limits, for `weir cluster usage`.

use weir_protocol::usage::{UsageResponse, VERSION};

use super::private_call::PrivateCall;
use crate::net::Dispatch;
use crate::security::Operation;

pub(super) fn handle(call: PrivateCall) -> Dispatch {
    if call.request.version != VERSION {
        return Dispatch::Close;
    }
    let answer = match (call.authorise(Operation::DescribeConfigs), &call.node.quotas.limits) {
        (Err(code), _) => UsageResponse::Refused(code),
        (Ok(()), None) => UsageResponse::NotServerless,
        (Ok(()), Some(limits)) => UsageResponse::Use(limits.present_use(&call.node.image())),
    };
    Dispatch::Ready(call.reply(&answer))
}
