//! The parts of X.509 (RFC 5280) that rustls does not expose: names, times, serial numbers and revocation lists.
//!
//! Nothing here verifies anything, and no input makes it panic.

mod certificate;
pub(super) mod der;
mod name;
mod revocation;

pub use certificate::Certificate;
pub use der::Malformed;
pub use revocation::Revocations;
pub(crate) use revocation::SignedList;
