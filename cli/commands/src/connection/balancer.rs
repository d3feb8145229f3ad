//! Requests to the balancer, with hints for their errors.

use weir_admin::brokers::{self, Unanswered};
use weir_client::Client;
use weir_private::Question;
use weir_protocol::error_code::ErrorCode;

use crate::error::{CommandError, Failure};

#[derive(Debug, thiserror::Error)]
#[error("cannot {doing}: {source}")]
struct Failed {
    doing: &'static str,
    /// The operation on the cluster that the request needs.
    right: &'static str,
    source: Unanswered,
}

impl Failure for Failed {
    fn hint(&self) -> Option<String> {
        match self.source.code()? {
            ErrorCode::ClusterAuthorizationFailed => Some(format!("the user needs {} on the cluster", self.right)),
            ErrorCode::UnknownTopicOrPartition => {
                Some("`weir cluster balancer` lists the pinned partitions".to_owned())
            }
            _ => Some("`weir health` checks the quorum".to_owned()),
        }
    }
}

/// Sends a request to any broker.
pub(crate) async fn ask<Q: Question>(
    client: &Client,
    question: &Q,
    doing: &'static str,
    right: &'static str,
) -> Result<Q::Answer, CommandError> {
    brokers::ask_any(client, question).await.map_err(|source| Failed { doing, right, source }.into())
}
