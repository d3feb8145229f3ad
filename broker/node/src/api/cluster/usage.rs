//! Weir's own API about the present use of the limits, for `weir cluster usage`.
//!
//! A client without the right to see all of it still learns which limits hold its own principal back.

use weir_broker::api::private_call::PrivateCall;
use weir_broker::net::Dispatch;
use weir_broker::security::Operation;
use weir_private::usage::{UsageResponse, VERSION};

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    if call.request.version != VERSION {
        return Dispatch::Close;
    }
    let answer = match (call.authorise(Operation::DescribeConfigs), &call.node.quotas.limits) {
        (Err(code), None) => UsageResponse::Refused(code),
        (Err(_), Some(limits)) => {
            let principal = call.connection.state.session.principal().to_string();
            let mut own = limits.present_use(&call.node.image());
            own.tenants.retain(|tenant, _| *tenant == principal);
            own.limits.values_mut().for_each(|limit| limit.used = None);
            UsageResponse::Use(own)
        }
        (Ok(()), None) => UsageResponse::NotServerless,
        (Ok(()), Some(limits)) => UsageResponse::Use(limits.present_use(&call.node.image())),
    };
    Dispatch::Ready(call.reply(&answer))
}
