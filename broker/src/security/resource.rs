//! The resources that clients perform operations on.

use weir_protocol::acl::CLUSTER_NAME;
use weir_protocol::error_code::ErrorCode;

use super::ResourceType;

/// A resource that a client names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Resource<'a> {
    /// A topic, by its name.
    Topic(&'a str),
    /// At least one topic, whichever it is (`Authorizer.authorizeByResourceType`).
    AnyTopic,
    /// A group, by its id.
    Group(&'a str),
    /// The cluster.
    Cluster,
    /// The producer with this transactional id.
    TransactionalId(&'a str),
    /// A delegation token, by its id.
    DelegationToken(&'a str),
    /// The owner of delegation tokens, as `User:name`.
    User(&'a str),
}

impl<'a> Resource<'a> {
    /// The type of the resource.
    pub fn resource_type(self) -> ResourceType {
        match self {
            Self::Topic(_) | Self::AnyTopic => ResourceType::Topic,
            Self::Group(_) => ResourceType::Group,
            Self::Cluster => ResourceType::Cluster,
            Self::TransactionalId(_) => ResourceType::TransactionalId,
            Self::DelegationToken(_) => ResourceType::DelegationToken,
            Self::User(_) => ResourceType::User,
        }
    }

    /// The name that ACLs are compared with; `None` for [`Resource::AnyTopic`].
    pub(crate) fn name(self) -> Option<&'a str> {
        match self {
            Self::AnyTopic => None,
            Self::Cluster => Some(CLUSTER_NAME),
            Self::Topic(name)
            | Self::Group(name)
            | Self::TransactionalId(name)
            | Self::DelegationToken(name)
            | Self::User(name) => Some(name),
        }
    }

    /// The error of a client that may not perform its operation (`AclEntry.authorizationError`).
    pub(crate) fn refusal(self) -> ErrorCode {
        match self.resource_type() {
            ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
            ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
            ResourceType::Cluster => ErrorCode::ClusterAuthorizationFailed,
            ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            ResourceType::DelegationToken | ResourceType::User => ErrorCode::DelegationTokenAuthorizationFailed,
        }
    }
}
