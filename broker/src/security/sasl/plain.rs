//! SASL/PLAIN (RFC 4616; Kafka's `PlainSaslServer`).
//!
//! ```text
//! client   [authorisation id] NUL user NUL password
//! ```
//!
//! A user in the listener's JAAS line has that password alone. Any other is checked against its SCRAM credential.

use weir_protocol::sasl::{ScramMechanism, Secret};

use super::{Attempt, Identity, Refusal};

/// The form in which a password of the JAAS line is kept. Two such forms have one length, so their comparison tells
/// nothing of the password's.
pub(super) fn digest(password: &[u8]) -> Secret {
    ScramMechanism::Sha256.hash(password)
}

pub(super) async fn check(attempt: &Attempt<'_>, message: &str) -> Result<Identity, Refusal> {
    let malformed = |told: &str| Err(Refusal::new(told).telling(told));
    let fields: Vec<&str> = message.splitn(5, '\0').take(4).collect();
    let [acts_as, user, password] = fields[..] else {
        return malformed(&format!("Invalid SASL/PLAIN response: expected 3 tokens, got {}", fields.len()));
    };
    if user.is_empty() {
        return malformed("Authentication failed: username not specified");
    }
    if password.is_empty() {
        return malformed("Authentication failed: password not specified");
    }
    let listed = attempt.listener.plain_users.get(user);
    let identity = if listed == Some(&digest(password.as_bytes())) {
        Identity::of(user)
    } else {
        let credentials = &attempt.logins.credentials;
        let stored = ScramMechanism::ALL.into_iter().rev().find_map(|it| Some((it, attempt.credential(user, it)?)));
        let is_known = listed.is_some() || stored.is_some();
        let decoy = || (ScramMechanism::Sha512, credentials.decoy(user, ScramMechanism::Sha512));
        let (mechanism, credential) = stored.filter(|_| listed.is_none()).unwrap_or_else(decoy);
        if !credentials.fits((user, password), mechanism, credential).await? {
            let refusal =
                if is_known { Refusal::new("wrong password").of_user(user) } else { Refusal::new("no such user") };
            return Err(refusal.telling("Authentication failed: Invalid username or password"));
        }
        Identity::by_password(attempt, user, mechanism)
    };
    if acts_as.is_empty() || acts_as == user { Ok(identity) } else { Err(Refusal::other_identity().of_user(user)) }
}
