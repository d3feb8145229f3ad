//! Weir's own API about scaling, for `weir cluster autoscale`: the active controller's explanation of the cluster's size.
//!
//! The request is empty. The answer is JSON: the status, or an error code and a sentence.

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::security::Operation;
use weir_config::serverless::ENABLE;
use weir_controller::autoscale::Status;
use weir_controller::decide::ApiError;
use weir_protocol::error_code::ErrorCode;

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    if call.request.version != 0 {
        return refuse_private(&call.connection);
    }
    Dispatch::Waiting(Box::pin(async move { call.reply(&answer(&call).await) }))
}

async fn answer(call: &PrivateCall) -> Result<Status, ApiError> {
    call.authorise(Operation::Describe)?;
    let node = &call.node;
    if !node.settings.flag(ENABLE) {
        let message = format!("broker {} does not run in serverless mode", node.id);
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    let message = "no active controller in serverless mode has answered";
    node.controller_client.scaling_status().await.ok_or_else(|| ApiError::new(ErrorCode::NotController, message))
}
