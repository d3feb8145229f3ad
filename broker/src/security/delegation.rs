//! The secrets of delegation tokens (KIP-48; Kafka's `DelegationTokenManager`).
//!
//! A token's HMAC follows from its id and `delegation.token.secret.key`, and is stored nowhere. In base64, it is the
//! password of a SCRAM login whose user name is the token's id.

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_protocol::sasl::{ScramCredential, ScramMechanism, Secret, scram};

/// The settings of delegation tokens, on a node that has a key for them.
#[derive(Clone, Debug)]
pub struct DelegationTokens {
    /// `delegation.token.secret.key`.
    pub(crate) key: Secret,
    /// `delegation.token.max.lifetime.ms`.
    pub max_lifetime_ms: i64,
    /// `delegation.token.expiry.time.ms`.
    pub renew_period_ms: i64,
    /// `delegation.token.expiry.check.interval.ms`.
    pub kept_after_expiry_ms: i64,
}

impl DelegationTokens {
    /// The HMAC of the token with this id.
    pub fn hmac(&self, id: &str) -> Secret {
        ScramMechanism::Sha512.sign(&self.key, id.as_bytes())
    }

    /// The SCRAM credential of a token, the same on all nodes. Takes some milliseconds.
    pub(super) fn credential(&self, id: &str, mechanism: ScramMechanism) -> ScramCredential {
        let hmac = self.hmac(id);
        let (salt, iterations) =
            (scram::salt_from(mechanism.sign(&hmac, b"salt").expose()), ScramMechanism::MIN_ITERATIONS);
        let password = BASE64_STANDARD.encode(hmac.expose());
        mechanism.password_credential(password.as_bytes(), &salt, iterations)
    }
}
