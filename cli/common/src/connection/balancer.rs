//! Requests to the balancer, with hints for their errors.

use weir_admin::brokers::{self, Unanswered};
use weir_client::Client;
use weir_private::Question;
use weir_protocol::error_code::ErrorCode;

use crate::error::CommandError;

fn hint(source: &Unanswered) -> Option<&'static str> {
    Some(match source.code()? {
        ErrorCode::ClusterAuthorizationFailed => "the state needs Describe on the cluster, and unpinning needs Alter",
        ErrorCode::UnknownTopicOrPartition => "`weir cluster balancer` lists the pinned partitions",
        _ => "`weir health` checks the quorum",
    })
}

/// Sends a request to any broker.
pub async fn ask<Q: Question>(client: &Client, question: &Q, doing: &'static str) -> Result<Q::Answer, CommandError> {
    brokers::ask_any(client, question).await.map_err(|source| CommandError::unanswered(doing, source, hint))
}
