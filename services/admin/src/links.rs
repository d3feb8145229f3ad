//! Asks a cluster about its links, and changes them.

use weir_client::{Client, PrivateApiError};
use weir_private::links::{LinkAnswer, LinkDescription, LinkRequest};

use crate::brokers::{self, Unanswered};

/// Puts a request to any broker that can be reached.
pub async fn ask(client: &Client, request: &LinkRequest) -> Result<LinkAnswer, Unanswered> {
    brokers::ask_any(client, request).await
}

/// Every link as it was last seen, without its partitions.
pub async fn list(client: &Client) -> Result<Vec<LinkDescription>, Unanswered> {
    match ask(client, &LinkRequest::List).await? {
        LinkAnswer::Links(links) => Ok(links),
        _ => Err(other_answer()),
    }
}

/// The link that a request describes.
pub async fn one(client: &Client, request: &LinkRequest) -> Result<LinkDescription, Unanswered> {
    match ask(client, request).await? {
        LinkAnswer::Links(mut links) => links.pop().ok_or_else(other_answer),
        _ => Err(other_answer()),
    }
}

/// The error for an answer that does not fit its request.
pub fn other_answer() -> Unanswered {
    Unanswered::Failed(PrivateApiError::Unanswered("the answer is not one to this request".to_owned()))
}
