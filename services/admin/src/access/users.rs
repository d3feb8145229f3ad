//! The names of users, and their access keys.

use weir_client::{Client, PrivateApiError};
use weir_private::accounts::{AccessKeyListing, AccountsRequest, AccountsResponse};
use weir_protocol::sasl::Secret;

/// Takes a user's name also in the form in which ACLs have it.
pub fn user_name(text: &str) -> Result<String, String> {
    let name = text.strip_prefix("User:").unwrap_or(text);
    if name.is_empty() { Err("it names no user".to_owned()) } else { Ok(name.to_owned()) }
}

/// The text that [`user_name`] reads as `name`.
pub fn user_text(name: &str) -> String {
    if name.starts_with("User:") { format!("User:{name}") } else { name.to_owned() }
}

/// Issues an access key. Its secret is told only now.
pub async fn create_access_key(client: &Client, user: &str) -> Result<(AccessKeyListing, Secret), PrivateApiError> {
    match client.ask_accounts(&AccountsRequest::CreateAccessKey { user: user.to_owned() }).await? {
        AccountsResponse::Created(key, secret) => Ok((key, secret)),
        _ => Err(unexpected()),
    }
}

/// All access keys, without their secrets.
pub async fn access_keys(client: &Client) -> Result<Vec<AccessKeyListing>, PrivateApiError> {
    match client.ask_accounts(&AccountsRequest::ListAccessKeys).await? {
        AccountsResponse::AccessKeys(keys) => Ok(keys),
        _ => Err(unexpected()),
    }
}

/// Deletes an access key.
pub async fn delete_access_key(client: &Client, id: &str) -> Result<(), PrivateApiError> {
    match client.ask_accounts(&AccountsRequest::DeleteAccessKey { id: id.to_owned() }).await? {
        AccountsResponse::Deleted => Ok(()),
        _ => Err(unexpected()),
    }
}

fn unexpected() -> PrivateApiError {
    PrivateApiError::Unanswered("the broker has answered another question".to_owned())
}
