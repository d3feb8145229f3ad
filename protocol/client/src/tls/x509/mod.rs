//! The parts of X.509 (RFC 5280) that rustls does not expose: names, times, serial numbers and revocation lists.
//!
//! Nothing here verifies anything, and no input makes it panic.
//!
//! The parser is our own, because `x509-cert` 0.3 does not read all that Kafka's users have:
//!
//! | input | in `x509-cert` |
//! |---|---|
//! | a revocation list of version 1, the default of `openssl ca -gencrl` (`revoked.der` in the tests) | the version is a required field |
//! | a name with a `UniversalString` (in `names.txt`) | the tag is unknown |
//! | a name such as `OU=x+CN=y` (in `names.txt`) | the attributes are sorted, which changes the principal |

mod certificate;
pub(crate) mod der;
mod name;
mod revocation;

pub use certificate::Certificate;
pub use der::Malformed;
pub use revocation::Revocations;
pub(crate) use revocation::SignedList;
