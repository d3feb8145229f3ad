//! Weir's own API about scaling, for `weir cluster autoscale`: the active controller's explanation of the cluster's size.
//!
//! The request is empty. The answer is JSON: the status, or an error code and a sentence.

use std::rc::Rc;
use std::sync::Arc;

use weir_controller::autoscale::Status;
use weir_controller::decide::ApiError;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::private_api::PrivateApi;

use super::connection_state::Connection;
use crate::cluster::administration::Administration;
use crate::config::serverless::ENABLE;
use crate::net::{Dispatch, Response};
use crate::security::access::Access;
use crate::security::{Operation, Resource};

pub(super) fn handle(node: Arc<Administration>, connection: Rc<Connection>, correlation_id: i32) -> Dispatch {
    Dispatch::Waiting(Box::pin(async move {
        let body = serde_json::to_vec(&answer(&node, &connection).await);
        body.map_or_else(|_| Response::close(), |body| Response::private(correlation_id, body.into()))
    }))
}

async fn answer(node: &Administration, connection: &Connection) -> Result<Status, ApiError> {
    let access = Access::new(&node.security, connection, &PrivateApi::Autoscale, None);
    access.authorise(|| Some(node.image()), Operation::Describe, Resource::Cluster)?;
    if !node.settings.flag(ENABLE) {
        let message = format!("broker {} does not run in serverless mode", node.id);
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    let message = "no active controller in serverless mode has answered";
    node.controller_client.scaling_status().await.ok_or_else(|| ApiError::new(ErrorCode::NotController, message))
}
