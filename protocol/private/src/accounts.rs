//! The bodies of [`PrivateApi::Accounts`], in JSON: the questions about users
//! that Kafka's protocol lacks. Brokers answer them on their listeners for clients.

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::sasl::Secret;

use crate::numbers::PrivateApi;
use crate::{MAX_NAME_MESSAGE_BYTES, Message};

/// A question or a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountsRequest {
    /// Asks for the principal of this connection. Needs no right.
    Principal,
    /// Asks for the brokers' own topics that this client may describe, but not change without ClusterAction.
    GuardedTopics,
    /// Issues an access key for `AWS_MSK_IAM`. Needs Alter on the cluster.
    CreateAccessKey {
        /// The user that the key logs in as, without `User:`.
        user: String,
    },
    /// Deletes an access key. Needs Alter on the cluster.
    DeleteAccessKey {
        /// The key's id.
        id: String,
    },
    /// Lists all access keys, without their secrets. Needs Describe on the cluster.
    ListAccessKeys,
}

impl Message for AccountsRequest {
    const API: PrivateApi = PrivateApi::Accounts;
    const MAX_BYTES: usize = MAX_NAME_MESSAGE_BYTES;
    type Response = AccountsResponse;
}

/// The answer to an [`AccountsRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountsResponse {
    /// The principal, as ACLs name it.
    Principal(String),
    /// The names of those topics.
    GuardedTopics(Vec<String>),
    /// The new key. Its secret is ASCII, and is told only this once.
    Created(AccessKeyListing, Secret),
    /// The key is gone.
    Deleted,
    /// The keys, by id.
    AccessKeys(Vec<AccessKeyListing>),
    /// The request was refused, with the code and the reason.
    Refused(ErrorCode, String),
}

/// An access key without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessKeyListing {
    /// The value of `AWS_ACCESS_KEY_ID`.
    pub id: String,
    /// The user that the key logs in as.
    pub user: String,
    /// The time of its creation, in milliseconds since 1970.
    pub created_ms: i64,
}
