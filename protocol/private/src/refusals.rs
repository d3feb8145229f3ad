//! The last requests that a broker has refused, with their causes.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use weir_protocol::acl::{Acl, Operation, ResourceType};

use crate::Question;
use crate::numbers::PrivateApi;

/// Ends a text that a broker has cut.
pub const CUT_MARK: char = '…';

/// Asks for the refusals. Without Describe on the cluster, only those of the asker's user are told, and no failed logins.
#[derive(Debug, Serialize, Deserialize)]
pub struct ListRefusals {
    /// Always set. Without it, a broker in a rolling upgrade would leave out [`Cause::Produce`].
    #[serde(default)]
    pub with_produce: bool,
}

impl ListRefusals {
    /// Asks for every cause.
    pub const ALL: Self = Self { with_produce: true };
}

impl Question for ListRefusals {
    const API: PrivateApi = PrivateApi::Refusals;
    type Answer = Refusals;
}

/// The answer.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Refusals {
    /// The refusals, the latest first.
    pub refusals: Vec<Refusal>,
    /// Whether the asker may see only those of its own user.
    pub is_own_only: bool,
}

/// Refusals of one client for one cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// The name of the user. A failed login has one only if that user exists: any other text may be a password.
    pub user: Option<String>,
    /// The start of the `client.id`.
    pub client_id: Option<String>,
    /// The client's address.
    pub host: IpAddr,
    /// The API of the first request, or the mechanism of the login.
    pub via: String,
    /// The cause.
    pub cause: Cause,
    /// The number of refusals.
    pub count: u64,
    /// The time of the first, in milliseconds since 1970.
    pub first_ms: i64,
    /// The time of the last.
    pub last_ms: i64,
}

/// The cause of a refusal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Cause {
    /// The authoriser denied an operation.
    Acl(Denial),
    /// A login failed.
    Login {
        /// The fault. It quotes no secret.
        reason: String,
    },
    /// A batch had records that do not fit the schemas of their topic.
    Schema {
        /// The topic.
        topic: String,
        /// The subject that the first such record was checked against.
        subject: String,
        /// Its fault. It quotes no payload.
        reason: String,
    },
    /// A batch was not appended for another reason.
    Produce {
        /// The topic, or its id if no topic has that id.
        topic: String,
        /// Kafka's name of the error.
        error: String,
        /// The fault of the first such batch. Later ones may differ in its numbers.
        reason: String,
    },
}

/// A denied operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Denial {
    /// The operation.
    pub operation: Operation,
    /// The type of its resource.
    pub resource_type: ResourceType,
    /// The name of the resource; `None` if it is hidden, or if any of its type would have done.
    pub name: Option<String>,
    /// Whether the asker may not see the resource.
    pub is_hidden: bool,
    /// The judgement of the present ACLs; `None` if the asker may not read them.
    pub standing: Option<Standing>,
}

/// The judgement of the present ACLs on an operation that was denied.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// No ACL allows it.
    Missing,
    /// This ACL denies it.
    DeniedBy(Acl),
    /// Only nodes may change this topic.
    Reserved,
    /// It is allowed by now.
    Allowed,
}
