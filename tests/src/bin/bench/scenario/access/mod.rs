//! The cost of knowing who a client is, and what it may do.

pub(super) mod acls;
pub(super) mod logins;
