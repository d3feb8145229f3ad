//! The identity of a client.

use std::borrow::Cow;
use std::fmt;

use weir_protocol::acl;

const USER_PREFIX: &str = "User:";

/// An authenticated user, or `User:ANONYMOUS` on a listener that does not authenticate: Kafka's `KafkaPrincipal`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Principal(Cow<'static, str>);

impl Principal {
    /// A client that has not authenticated.
    pub const ANONYMOUS: &'static Self = &Self(Cow::Borrowed(acl::ANONYMOUS));

    /// The user of this name.
    pub fn user(name: &str) -> Self {
        Self(Cow::Owned(format!("{USER_PREFIX}{name}")))
    }

    /// The user's name, without `User:`.
    pub fn name(&self) -> &str {
        &self.0[USER_PREFIX.len()..]
    }

    /// The form that ACLs and `super.users` use.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
