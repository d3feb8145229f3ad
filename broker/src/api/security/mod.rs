//! The APIs of logins, credentials and rights.

pub(super) mod accounts;
pub(super) mod acls;
pub(super) mod act_for;
pub(super) mod delegation_tokens;
pub(super) mod refusals;
pub(super) mod sasl;
pub(super) mod scram_credentials;
pub(super) mod sign_in;
