//! HTTP's `Authorization` header, checked by the mechanisms of a SASL listener.
//!
//! | scheme | is taken if the listener has | is checked as |
//! |---|---|---|
//! | Basic (RFC 7617) | PLAIN or SCRAM | PLAIN |
//! | Bearer (RFC 6750) | OAUTHBEARER | OAUTHBEARER |

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_protocol::sasl::Mechanism;

use super::{Attempt, Identity, ListenerLogins, Refusal, oauth, plain};

/// A way to log in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    Basic,
    Bearer,
}

impl Scheme {
    pub fn name(self) -> &'static str {
        match self {
            Self::Basic => "Basic",
            Self::Bearer => "Bearer",
        }
    }

    /// The schemes that `listener` takes.
    pub fn offered(listener: &ListenerLogins) -> impl Iterator<Item = Self> {
        let has_passwords = listener.mechanisms.iter().any(|it| matches!(it.0, Mechanism::Plain | Mechanism::Scram(_)));
        let bearer = listener.offers(Mechanism::OAuthBearer).then_some(Self::Bearer);
        has_passwords.then_some(Self::Basic).into_iter().chain(bearer)
    }

    /// The scheme and the credentials in `header`, if `listener` takes that scheme.
    pub fn of<'a>(header: &'a [u8], listener: &ListenerLogins) -> Option<(Self, &'a str)> {
        let (name, credentials) = str::from_utf8(header).ok()?.split_once(' ')?;
        Some((Self::offered(listener).find(|scheme| scheme.name().eq_ignore_ascii_case(name))?, credentials.trim()))
    }

    pub async fn check(self, attempt: &Attempt<'_>, credentials: &str) -> Result<Identity, Refusal> {
        match self {
            Self::Bearer => oauth::identify(attempt, credentials).await,
            Self::Basic => {
                let text = BASE64_STANDARD.decode(credentials).ok().and_then(|bytes| String::from_utf8(bytes).ok());
                let pair = text.as_deref().and_then(|text| text.split_once(':'));
                let (user, password) = pair.ok_or_else(|| Refusal::new("the header has no user:password in base64"))?;
                attempt.check_password(user, password).await
            }
        }
    }
}

impl Attempt<'_> {
    /// Checks the password of a header or of the console's form.
    pub async fn check_password(&self, user: &str, password: &str) -> Result<Identity, Refusal> {
        if !Scheme::offered(self.listener).any(|scheme| scheme == Scheme::Basic) {
            return Err(Refusal::new("no mechanism of the listener has passwords"));
        }
        plain::check(self, &format!("\0{user}\0{password}")).await
    }
}
