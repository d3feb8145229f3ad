//! AddRaftVoter (80) and RemoveRaftVoter (81): changes the voters of the metadata quorum (KIP-853).
//!
//! The answer always comes after the change is committed, even if `AckWhenCommitted` allows an earlier one.

use std::time::Duration;

use tokio::time::Instant;
use weir_broker::api::call::Call;
use weir_broker::api::wire::{owned, text};
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse, StrBytes,
};
use weir_quorum::{ControllerEndpoint, QuorumRequest, QuorumResponse, RaftNodeId, VoterChangeError};

/// Time limit for removing a voter; the request has no timeout field.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(15);

/// An error code, and a message if it is not 0.
type Outcome = (i16, Option<StrBytes>);

pub(in crate::api) fn add(call: Call<Administration>, request: AddRaftVoterRequest) -> Dispatch {
    let voter = RaftNodeId { node_id: BrokerId(request.voter_id), directory_id: request.voter_directory_id };
    let endpoints = request.listeners.iter().map(|listener| ControllerEndpoint {
        listener: listener.name.to_string(),
        host: listener.host.to_string(),
        port: listener.port,
    });
    let change = QuorumRequest::AddVoter { voter, endpoints: endpoints.collect() };
    let patience = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    call.later(async move |call| {
        let (code, message) = change_voters(&call, request.cluster_id, change, patience).await;
        AddRaftVoterResponse::default().with_error_code(code).with_error_message(message)
    })
}

pub(in crate::api) fn remove(call: Call<Administration>, request: RemoveRaftVoterRequest) -> Dispatch {
    let voter = RaftNodeId { node_id: BrokerId(request.voter_id), directory_id: request.voter_directory_id };
    call.later(async move |call| {
        let change = QuorumRequest::RemoveVoter { voter };
        let (code, message) = change_voters(&call, request.cluster_id, change, REMOVE_TIMEOUT).await;
        RemoveRaftVoterResponse::default().with_error_code(code).with_error_message(message)
    })
}

async fn change_voters(
    call: &Call<Administration>,
    cluster_id: Option<StrBytes>,
    change: QuorumRequest,
    patience: Duration,
) -> Outcome {
    if let Err(code) = call.authorise(Operation::Alter, Resource::Cluster) {
        return (code.code(), Some(text(code.message())));
    }
    let own = call.node.controller.cluster_id();
    if let Some(named) = cluster_id.filter(|named| *owned(named) != **own) {
        let message = format!("The given id \"{named}\" doesn't match the cluster id \"{own}\"", named = &*named);
        return (ErrorCode::InconsistentClusterId.code(), Some(text(message)));
    }
    match call.node.controller_client.ask(change, Instant::now() + patience).await {
        Ok(QuorumResponse::VotersChanged(Ok(()))) => (0, None),
        Ok(QuorumResponse::VotersChanged(Err(error))) => (code_of(&error).code(), Some(text(error.to_string()))),
        Ok(_) => (ErrorCode::UnknownServerError.code(), None),
        Err(error) => (error.error_code().code(), Some(text(error.to_string()))),
    }
}

fn code_of(error: &VoterChangeError) -> ErrorCode {
    match error {
        VoterChangeError::NotController { .. } => ErrorCode::NotController,
        VoterChangeError::DuplicateVoter(_) => ErrorCode::DuplicateVoter,
        // Kafka has no code for removing the last voter, which would leave no voters.
        VoterChangeError::VoterNotFound(_) | VoterChangeError::LastVoter(_) => ErrorCode::VoterNotFound,
        VoterChangeError::TimedOut(_) => ErrorCode::RequestTimedOut,
        VoterChangeError::NoMajority { .. } | VoterChangeError::Refused(_) => ErrorCode::InvalidRequest,
    }
}
