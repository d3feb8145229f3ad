//! A session as the value of a cookie. It holds no password, token or hash of either.
//!
//! ```text
//! 1.BASE64(the session as JSON).BASE64(HMAC-SHA256 of all before the last dot)
//! ```

use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use serde::{Deserialize, Serialize};
use weir_controller::image::SessionId;
use weir_private::sign_in::ClientCertificate;
use weir_protocol::sasl::{ScramMechanism, Secret};

const VERSION: &str = "1.";
/// A cookie is renewed at most this often within the time of idleness, so that few answers carry one.
const MAX_RENEWALS: i64 = 30;

/// The `console.session.*` keys.
#[derive(Clone, Copy)]
pub struct Lifetimes {
    pub idle_ms: i64,
    pub max_age_ms: i64,
}

/// Times are milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cookie {
    pub user: String,
    pub is_by_link: bool,
    pub began_ms: i64,
    pub used_ms: i64,
    /// The end of the token or the certificate with which the user has signed in.
    pub expires_ms: Option<i64>,
    /// The certificate with which the user has got the link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<ClientCertificate>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voucher: Option<Voucher>,
}

/// The public key and the signature of the broker that has begun a session, in base64.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voucher {
    pub(super) signer: String,
    pub(super) signature: String,
}

impl Cookie {
    pub fn new(user: &str, began_ms: i64) -> Self {
        let user = user.to_owned();
        Self {
            user,
            is_by_link: false,
            began_ms,
            used_ms: began_ms,
            expires_ms: None,
            certificate: None,
            voucher: None,
        }
    }

    /// The same after each renewal.
    pub fn id(&self) -> SessionId {
        let digest = ScramMechanism::Sha256.hash(self.user.as_bytes());
        let user = u64::from_be_bytes(*digest.expose().first_chunk().expect("a digest has 32 bytes"));
        SessionId { began_ms: self.began_ms, user }
    }

    pub fn sign(&self, key: &Secret) -> String {
        let json = serde_json::to_vec(self).expect("a session has no map");
        let signed = format!("{VERSION}{}", BASE64.encode(json));
        format!("{signed}.{}", BASE64.encode(signature(key, &signed).expose()))
    }

    /// The session in `text` and the key of its user, if that key has signed it.
    pub fn verify(text: &str, key_of: impl FnOnce(&Self) -> Option<Secret>) -> Option<(Self, Secret)> {
        let (signed, shown) = text.rsplit_once('.')?;
        let cookie = serde_json::from_slice(&BASE64.decode(signed.strip_prefix(VERSION)?).ok()?).ok()?;
        let key = key_of(&cookie)?;
        (signature(&key, signed) == Secret::new(BASE64.decode(shown).ok()?)).then_some((cookie, key))
    }

    pub fn end_ms(&self, lifetimes: Lifetimes) -> i64 {
        let too_old_ms = self.began_ms.saturating_add(lifetimes.max_age_ms);
        self.used_ms.saturating_add(lifetimes.idle_ms).min(too_old_ms).min(self.expires_ms.unwrap_or(i64::MAX))
    }

    /// The session after a request of its user, if a renewal is due.
    pub fn renewed(&self, lifetimes: Lifetimes, now_ms: i64) -> Option<Self> {
        let is_due = now_ms.saturating_sub(self.used_ms) >= lifetimes.idle_ms / MAX_RENEWALS;
        is_due.then(|| Self { used_ms: now_ms, ..self.clone() })
    }
}

fn signature(key: &Secret, text: &str) -> Secret {
    ScramMechanism::Sha256.sign(key, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The session of [`ann`] under the key `key`. Later releases must take it.
    const GOLDEN: &str = "1.eyJ1c2VyIjoiYW5uIiwiaXNfYnlfbGluayI6ZmFsc2UsImJlZ2FuX21zIjowLCJ1c2VkX21zIjowLC\
                          JleHBpcmVzX21zIjpudWxsfQ.7FcSQSV8jeT6AJ61-J7-U78ICQKSyQ4s56XwMPZgXyQ";

    fn ann() -> Cookie {
        Cookie::new("ann", 0)
    }

    #[test]
    fn a_cookie_holds_only_unchanged_and_under_its_key() {
        let verify = |text: &str, key| Cookie::verify(text, |_| Some(Secret::new(key))).map(|it| it.0);
        assert_eq!(ann().sign(&Secret::new("key")), GOLDEN);
        assert_eq!((verify(GOLDEN, "key"), verify(GOLDEN, "other")), (Some(ann()), None));
        for place in 0..GOLDEN.len() {
            let (start, rest) = GOLDEN.split_at(place);
            let changed = format!("{start}{}{}", if rest.starts_with('2') { '3' } else { '2' }, &rest[1..]);
            assert_eq!((verify(start, "key"), verify(&changed, "key")), (None, None), "{place}");
        }
    }

    #[test]
    fn use_prolongs_a_session_up_to_its_maximum_age_or_the_end_of_its_token() {
        let lifetimes = Lifetimes { idle_ms: 300, max_age_ms: 500 };
        let end_after_use = |now_ms| ann().renewed(lifetimes, now_ms).map(|it| it.end_ms(lifetimes));
        assert_eq!(ann().end_ms(lifetimes), 300);
        assert_eq!([9, 10, 299].map(end_after_use), [None, Some(310), Some(500)]);
        assert_eq!(Cookie { expires_ms: Some(7), ..ann() }.end_ms(lifetimes), 7);
    }
}
