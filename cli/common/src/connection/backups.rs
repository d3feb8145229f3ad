//! Requests about a cluster's backups and its hold on deletions.

use weir_admin::brokers::{self, Unanswered};
use weir_admin::links;
use weir_client::Client;
use weir_private::backups::{BackupAnswer, BackupRequest};
use weir_protocol::error_code::ErrorCode;

use crate::error::CommandError;

fn hint(source: &Unanswered) -> Option<&'static str> {
    let hint = match source {
        Unanswered::Refused(it) if it.code == ErrorCode::ClusterAuthorizationFailed => {
            "a list needs DescribeConfigs on the cluster, and a change needs Alter"
        }
        Unanswered::Refused(_) | Unanswered::Closed => return None,
        _ => "a change may have been made: see `weir backup list` and `weir health`",
    };
    Some(hint)
}

/// Puts a request to any broker. `doing` follows "cannot" in an error.
pub async fn ask(client: &Client, request: &BackupRequest, doing: &'static str) -> Result<BackupAnswer, CommandError> {
    brokers::ask_any(client, request).await.map_err(|source| CommandError::unanswered(doing, source, hint))
}

/// The error for an answer that does not fit its request.
pub fn other_answer(doing: &'static str) -> CommandError {
    CommandError::unanswered(doing, links::other_answer(), hint)
}
