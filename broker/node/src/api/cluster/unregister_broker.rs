//! UnregisterBroker (64): removes a broker for good (KIP-631).
//!
//! A broker that still runs registers again by itself, as in Kafka. A node that is a cluster by itself registers only
//! when it starts, and no other broker could serve its partitions, so it cannot be unregistered while it runs.

use weir_broker::api::call::Call;
use weir_broker::api::wire::error_fields;
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::UnregisterBrokerRequest as Decide;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::{StrBytes, UnregisterBrokerRequest, UnregisterBrokerResponse};

pub(in crate::api) fn handle(call: Call<Administration>, request: UnregisterBrokerRequest) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Alter, Resource::Cluster) {
        let refused = UnregisterBrokerResponse::default().with_error_code(code.code());
        return call.ready(&refused.with_error_message(Some(StrBytes::from_static_str(code.message()))));
    }
    let decide = Decide { broker: BrokerId(request.broker_id.0) };
    call.later(async move |call| {
        if decide.broker == call.node.id() && call.node.controller_client.is_alone() {
            let message = StrBytes::from_static_str("This broker runs and is the only one of its cluster.");
            let response = UnregisterBrokerResponse::default().with_error_code(ErrorCode::InvalidRequest.code());
            return response.with_error_message(Some(message));
        }
        let outcome = call.node.submit(decide).await.unwrap_or_else(|code| Err(code.into()));
        let (code, message) = error_fields(&outcome);
        UnregisterBrokerResponse::default().with_error_code(code).with_error_message(message)
    })
}
