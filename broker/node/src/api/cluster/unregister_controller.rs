//! UnregisterController (94): confirms that a former controller is no longer one of the cluster's.
//!
//! Kafka keeps a registration for each controller, which outlives its vote. In Weir the voters are the only controllers
//! that DescribeCluster lists and that a feature's upgrade waits for, so the removal of the vote has done all the work.

use std::time::Duration;

use tokio::time::Instant;
use weir_broker::api::call::Call;
use weir_broker::api::wire::text;
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::removed_voters;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::{UnregisterControllerRequest, UnregisterControllerResponse};
use weir_quorum::{QuorumRequest, QuorumResponse};

/// Time limit for reaching the active controller; the request has no timeout field.
const TIMEOUT: Duration = Duration::from_secs(15);

pub(in crate::api) fn handle(call: Call<Administration>, request: UnregisterControllerRequest) -> Dispatch {
    call.later(async move |call| {
        let response = UnregisterControllerResponse::default();
        match check(&call, BrokerId(request.controller_id)).await {
            Ok(()) => response,
            Err((code, message)) => response.with_error_code(code.code()).with_error_message(Some(text(message))),
        }
    })
}

/// Checks that the node is a controller without a vote.
async fn check(call: &Call<Administration>, id: BrokerId) -> Result<(), (ErrorCode, String)> {
    let plain = |code: ErrorCode| (code, code.message().to_owned());
    call.authorise(Operation::Alter, Resource::Cluster).map_err(plain)?;
    let quorum = match call.node.controller_client.ask(QuorumRequest::Describe, Instant::now() + TIMEOUT).await {
        Ok(QuorumResponse::Described(quorum)) => quorum,
        Ok(_) => return Err(plain(ErrorCode::UnknownServerError)),
        Err(error) => return Err((error.error_code(), error.to_string())),
    };
    let image = call.image();
    let is_member = quorum.replicas.iter().any(|member| member.id.node_id == id);
    if quorum.leader.is_some_and(|leader| leader.node_id == id) {
        Err((ErrorCode::InvalidRequest, "Controller cannot unregister itself while it is active.".to_owned()))
    } else if quorum.voters().any(|voter| voter.id.node_id == id) {
        let message = format!("Controller {id} is a voter. Remove its vote first: weir cluster remove-voter {id}");
        Err((ErrorCode::InvalidRequest, message))
    } else if removed_voters(&image).contains(&id) || is_member && image.broker(id).is_none() {
        Ok(())
    } else {
        Err((ErrorCode::ControllerIdNotRegistered, format!("Controller ID {id} is not currently registered.")))
    }
}
