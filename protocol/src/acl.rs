//! The vocabulary of access control lists, with the numbers that it has on the wire and in metadata records.
//!
//! Kafka's `AclBinding` and `AclBindingFilter` (KIP-11, KIP-140, KIP-290). Decides no access: a broker's authoriser does.
//! Names are compared byte by byte, so two normal forms of one Unicode name are two names.

mod address_range;

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

pub use address_range::{AddressRange, InvalidRange};

/// The name of the one resource of type [`ResourceType::Cluster`].
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// The literal name that stands for every resource of a type, and the host that stands for every host.
pub const WILDCARD: &str = "*";

/// The principal that stands for every principal.
pub const WILDCARD_PRINCIPAL: &str = "User:*";

/// The principal of a client that has not logged in.
pub const ANONYMOUS: &str = "User:ANONYMOUS";

/// The number that matches every value, in each field of a filter.
pub const ANY: i8 = 1;

/// The class of Kafka's authoriser, for `authorizer.class.name`.
pub const STANDARD_AUTHORISER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// Kafka's authorisers of today and of its time with ZooKeeper. They decide alike.
pub const AUTHORISERS: [&str; 2] = [STANDARD_AUTHORISER, "kafka.security.authorizer.AclAuthorizer"];

/// The principals in a value of `super.users`.
pub fn super_users(value: &str) -> impl Iterator<Item = &str> {
    value.split(';').map(str::trim).filter(|user| !user.is_empty())
}

macro_rules! numbered {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $code:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub enum $name {
            $($(#[$variant_doc])* $variant = $code,)*
        }

        impl $name {
            /// Every value.
            pub const VALUES: &[Self] = &[$(Self::$variant),*];

            /// The number in requests and records.
            pub const fn code(self) -> i8 {
                self as i8
            }

            /// The value with this number.
            pub fn from_code(code: i8) -> Option<Self> {
                Self::VALUES.iter().copied().find(|value| value.code() == code)
            }

            /// The name that Kafka's `kafka-acls` takes.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => stringify!($variant),)* }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.name())
            }
        }
    };
}

numbered! {
    /// Kafka's `AclOperation`.
    Operation {
        /// Every operation.
        All = 2,
        /// Fetch from a topic; join a group and commit its offsets.
        Read = 3,
        /// Produce to a topic; use a transactional id.
        Write = 4,
        /// Create topics.
        Create = 5,
        /// Delete a topic, its records, or a group.
        Delete = 6,
        /// Add partitions; change ACLs, users and the placement of replicas.
        Alter = 7,
        /// See that a resource exists, and its state.
        Describe = 8,
        /// Act as a node of the cluster.
        ClusterAction = 9,
        /// Read settings.
        DescribeConfigs = 10,
        /// Change settings.
        AlterConfigs = 11,
        /// Get a producer id without the right to write to any topic.
        IdempotentWrite = 12,
        /// Create delegation tokens for another user (KIP-373).
        CreateTokens = 13,
        /// Describe another user's delegation tokens.
        DescribeTokens = 14,
        /// Take part in a two-phase commit (KIP-939).
        TwoPhaseCommit = 15,
    }
}

numbered! {
    /// Kafka's `ResourceType`.
    ResourceType {
        /// A topic.
        Topic = 2,
        /// A group.
        Group = 3,
        /// The cluster, named [`CLUSTER_NAME`].
        Cluster = 4,
        /// A transactional id.
        TransactionalId = 5,
        /// A delegation token, by its id.
        DelegationToken = 6,
        /// A user, as the owner of delegation tokens.
        User = 7,
    }
}

numbered! {
    /// How the name in an ACL is compared with the name of a resource.
    PatternType {
        /// The names are equal, or the ACL's is [`WILDCARD`].
        Literal = 3,
        /// The resource's name starts with the ACL's.
        Prefixed = 4,
    }
}

numbered! {
    /// Kafka's `AclPermissionType`.
    Permission {
        /// Refuses, whatever other ACLs allow.
        Deny = 2,
        /// Allows.
        Allow = 3,
    }
}

impl ResourceType {
    /// Every operation that can be allowed on such a resource (`AclEntry.supportedOperations`).
    pub const fn operations(self) -> &'static [Operation] {
        use Operation::*;
        match self {
            Self::Topic => &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
            Self::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            Self::Cluster => &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite],
            Self::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            Self::DelegationToken => &[Describe],
            Self::User => &[CreateTokens, DescribeTokens],
        }
    }
}

/// One rule: a principal at a host is allowed or denied an operation on the resources that a pattern matches.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Acl {
    /// The type of the resources.
    pub resource_type: ResourceType,
    /// How `name` is compared.
    pub pattern_type: PatternType,
    /// The name of a resource, or the start of names.
    pub name: Arc<str>,
    /// `Type:name`, or [`WILDCARD_PRINCIPAL`].
    pub principal: Arc<str>,
    /// A client's IP address as Java prints it, an [`AddressRange`], or [`WILDCARD`].
    pub host: Arc<str>,
    /// The operation.
    pub operation: Operation,
    /// Whether it is allowed or denied.
    pub permission: Permission,
}

impl Acl {
    /// Whether the pattern matches the resource of its type that is called `name`.
    pub fn covers(&self, name: &str) -> bool {
        match self.pattern_type {
            PatternType::Literal => *self.name == *name || *self.name == *WILDCARD,
            PatternType::Prefixed => name.starts_with(&*self.name),
        }
    }

    /// Whether the host matches a client at `address`. Kafka compares the text of a single address; here every spelling
    /// counts.
    pub fn covers_host(&self, address: IpAddr) -> bool {
        *self.host == *WILDCARD
            || self.host.parse::<IpAddr>().is_ok_and(|host| host.to_canonical() == address.to_canonical())
            || self.range().is_some_and(|range| range.contains(address))
    }

    /// The host, if it is a valid range.
    pub fn range(&self) -> Option<AddressRange> {
        self.host.parse().ok()
    }
}

impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { resource_type, pattern_type, name, principal, host, operation, permission } = self;
        write!(f, "{permission} {principal} from {host} to {operation} {resource_type}:{pattern_type}:{name}")
    }
}

/// The patterns that a filter selects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PatternFilter {
    /// Patterns of any type, with exactly the filter's name.
    #[default]
    Any,
    /// Patterns that match a resource with the filter's name.
    Match,
    /// Patterns of one type, with exactly the filter's name.
    Only(PatternType),
}

impl PatternFilter {
    const MATCH: i8 = 2;

    /// The number in requests.
    pub const fn code(self) -> i8 {
        match self {
            Self::Any => ANY,
            Self::Match => Self::MATCH,
            Self::Only(pattern_type) => pattern_type.code(),
        }
    }

    /// The filter with this number.
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            ANY => Some(Self::Any),
            Self::MATCH => Some(Self::Match),
            _ => PatternType::from_code(code).map(Self::Only),
        }
    }
}

/// Selects ACLs. A field that is `None` matches every value; the default matches every ACL.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclFilter {
    /// The type of the resources.
    pub resource_type: Option<ResourceType>,
    /// How `name` is compared.
    pub pattern: PatternFilter,
    /// The name in the pattern, or of a resource that it matches.
    pub name: Option<Arc<str>>,
    /// The principal, exactly.
    pub principal: Option<Arc<str>>,
    /// The host, exactly.
    pub host: Option<Arc<str>>,
    /// The operation, exactly.
    pub operation: Option<Operation>,
    /// The permission.
    pub permission: Option<Permission>,
}

impl AclFilter {
    /// Whether the filter selects `acl`.
    pub fn matches(&self, acl: &Acl) -> bool {
        let is_named = self.name.as_ref().is_none_or(|name| match self.pattern {
            PatternFilter::Match => acl.covers(name),
            _ => *name == acl.name,
        });
        is_named
            && !matches!(self.pattern, PatternFilter::Only(only) if only != acl.pattern_type)
            && self.resource_type.is_none_or(|it| it == acl.resource_type)
            && self.principal.as_ref().is_none_or(|it| *it == acl.principal)
            && self.host.as_ref().is_none_or(|it| *it == acl.host)
            && self.operation.is_none_or(|it| it == acl.operation)
            && self.permission.is_none_or(|it| it == acl.permission)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(pattern: PatternFilter, name: &str) -> Vec<String> {
        use PatternType::{Literal, Prefixed};
        let filter = AclFilter { pattern, name: Some(name.into()), ..AclFilter::default() };
        let patterns = [(Literal, "orders"), (Literal, "*"), (Prefixed, "ord"), (Prefixed, "orders"), (Prefixed, "*")];
        let acls = patterns.into_iter().map(|(pattern_type, name)| Acl {
            resource_type: ResourceType::Topic,
            pattern_type,
            name: name.into(),
            principal: "User:alice".into(),
            host: WILDCARD.into(),
            operation: Operation::Read,
            permission: Permission::Allow,
        });
        acls.filter(|acl| filter.matches(acl)).map(|acl| format!("{} {}", acl.pattern_type, acl.name)).collect()
    }

    #[test]
    fn only_the_filter_match_finds_the_patterns_that_cover_a_name() {
        assert_eq!(selected(PatternFilter::Any, "orders"), ["Literal orders", "Prefixed orders"]);
        assert_eq!(selected(PatternFilter::Only(PatternType::Literal), "orders"), ["Literal orders"]);
        assert_eq!(
            selected(PatternFilter::Match, "orders"),
            ["Literal orders", "Literal *", "Prefixed ord", "Prefixed orders"]
        );
    }
}
