//! The APIs of credentials and rights.

pub(super) mod accounts;
pub(super) mod acls;
pub(super) mod delegation_tokens;
pub(super) mod refusals;
pub(super) mod scram_credentials;
pub(super) mod sign_in;
