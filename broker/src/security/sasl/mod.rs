//! The broker's side of the SASL mechanisms: from a client's messages to its identity.
//!
//! | file | mechanism | checked against |
//! |---|---|---|
//! | `plain` | PLAIN | the listener's JAAS line, or the user's SCRAM credential |
//! | `scram` | SCRAM-SHA-256, SCRAM-SHA-512 | the user's credential, or a delegation token |
//! | `oauth`, `jwt`, `key_set` | OAUTHBEARER | the public keys of a token provider |
//! | `iam` | AWS_MSK_IAM, and its form in OAUTHBEARER | an access key that the cluster issued |
//! | `http` | Basic and Bearer on the web listener | the same as PLAIN and OAUTHBEARER |
//!
//! Knows no request: `gate` carries the messages. No refusal holds a secret, and none tells a client whether its user
//! exists. Hashing a password takes milliseconds, and is never done on a network thread.

mod credentials;
mod http;
mod iam;
mod jwk;
mod jwt;
mod key_set;
mod oauth;
mod plain;
mod scram;
mod stored_login;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use weir_controller::decide::CredentialChange;
use weir_controller::image::MetadataImage;
use weir_protocol::ids::BrokerId;
use weir_protocol::sasl::{Mechanism, ScramCredential, ScramMechanism, Secret};

use super::{DelegationTokens, SealingKey};
pub(crate) use credentials::Credentials;
pub use http::Scheme;
pub(crate) use jwt::{Audience, TokenRules};
pub(crate) use key_set::{KeySet, KeySource, Refresh};
pub use stored_login::StoredLogin;

/// The most characters of a name that a refusal keeps.
const MAX_SHOWN_NAME_CHARS: usize = 128;

/// Everything that a node checks logins with.
#[derive(Debug)]
pub struct Logins {
    pub(crate) node: BrokerId,
    /// The listeners that use SASL, by name.
    pub listeners: HashMap<String, ListenerLogins>,
    pub credentials: Credentials,
    pub delegation_tokens: Option<DelegationTokens>,
    /// The key of access keys' secrets.
    pub sealing_key: Option<SealingKey>,
    /// `connection.failed.authentication.delay.ms`.
    pub failure_delay: Duration,
}

/// The settings of one listener.
#[derive(Debug, Default)]
pub struct ListenerLogins {
    /// The enabled mechanisms, each with its `connections.max.reauth.ms`.
    pub(crate) mechanisms: Vec<(Mechanism, Option<Duration>)>,
    /// The hashes of the passwords in the JAAS line of PLAIN, by user.
    pub plain_users: HashMap<String, Secret>,
    /// The SCRAM login with which this node dials the listener on other nodes. It holds for them too while the metadata
    /// has no such user, because nodes must reach each other before there is any metadata.
    pub(crate) own_scram_login: Option<OwnLogin>,
    pub tokens: Option<(Arc<KeySet>, TokenRules)>,
    /// `sasl.iam.hosts`.
    pub(crate) iam_hosts: Vec<String>,
}

/// The SCRAM login of a node.
#[derive(Debug)]
pub(crate) struct OwnLogin {
    pub(crate) mechanism: ScramMechanism,
    pub(crate) user: String,
    pub(crate) password: Secret,
    pub(crate) credential: Arc<ScramCredential>,
}

impl Logins {
    /// Whether this node logs in as the user of `change`, and with another password than the change leaves.
    pub fn contradicts_own_login(&self, change: &CredentialChange) -> bool {
        let own = self.listeners.values().filter_map(|listener| listener.own_scram_login.as_ref());
        let Some(mechanism) = change.mechanism else { return false };
        // Any mechanism counts, because a command that sets a password for both must not succeed in part.
        own.filter(|own| *own.user == *change.user).any(|own| match &change.credential {
            Some(new) => {
                new.iterations > ScramMechanism::MAX_ITERATIONS
                    || *new != mechanism.password_credential(own.password.expose(), &new.salt, new.iterations)
            }
            None => true,
        })
    }
}

impl ListenerLogins {
    /// Whether clients may use `mechanism`.
    pub(crate) fn offers(&self, mechanism: Mechanism) -> bool {
        self.mechanisms.iter().any(|(offered, _)| *offered == mechanism)
    }

    /// Lets `user` log in with PLAIN and this password.
    pub(crate) fn add_plain_user(&mut self, user: &str, password: &str) {
        self.plain_users.insert(user.to_owned(), plain::digest(password.as_bytes()));
    }
}

/// The circumstances of one message.
pub struct Attempt<'a> {
    pub logins: &'a Logins,
    pub listener: &'a ListenerLogins,
    pub listener_name: &'a str,
    /// The address that the client has reached.
    pub local_address: IpAddr,
    /// `None` while the node has not read the metadata.
    pub image: Option<&'a MetadataImage>,
    pub now_ms: i64,
}

/// A login in progress.
#[derive(Debug)]
pub(crate) struct Exchange {
    pub(crate) mechanism: Mechanism,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    First,
    /// The client has been challenged to prove its password.
    Challenged(scram::Challenge),
    /// The client has been told the reason. It acknowledges that before it is refused (RFC 7628, section 3.2.3).
    Refused(Refusal),
}

/// The outcome of a message that was not refused.
#[derive(Debug)]
pub(crate) enum Step {
    /// The client gets these bytes, and must send another message.
    Continue(Vec<u8>),
    /// The client gets these bytes, and is logged in.
    Done(Vec<u8>, Identity),
}

/// A client that has proved who it is.
#[derive(Debug, PartialEq, Eq)]
pub struct Identity {
    pub user: String,
    /// The time at which its token expires, in milliseconds since 1970.
    pub expires_ms: Option<i64>,
    pub is_by_delegation_token: bool,
    pub stored: Option<StoredLogin>,
}

impl Identity {
    pub fn of(user: impl Into<String>) -> Self {
        Self { user: user.into(), expires_ms: None, is_by_delegation_token: false, stored: None }
    }

    /// A user who knows the password of its credential for `mechanism`.
    fn by_password(attempt: &Attempt<'_>, user: &str, mechanism: ScramMechanism) -> Self {
        let stored = match attempt.image.and_then(|image| image.accounts().credential(user, mechanism)) {
            Some(credential) => StoredLogin::Password(mechanism, credential.clone()),
            None => StoredLogin::Pending { mechanism, is_own: attempt.own_credential(user, mechanism).is_some() },
        };
        Self { stored: Some(stored), ..Self::of(user) }
    }
}

/// A failed login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The cause, for the operator.
    pub reason: String,
    /// The text for the client; `None` for Kafka's general one.
    pub(crate) told: Option<String>,
    /// The start of the name that the client claimed, if a user of that name exists. Any other text may be a password
    /// in the wrong field.
    pub(crate) user: Option<String>,
}

impl Refusal {
    pub fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), told: None, user: None }
    }

    pub(crate) fn telling(self, told: impl Into<String>) -> Self {
        Self { told: Some(told.into()), ..self }
    }

    fn of_user(self, user: &str) -> Self {
        Self { user: Some(user.chars().take(MAX_SHOWN_NAME_CHARS).collect()), ..self }
    }

    /// The refusal of a client that wants to act as another user than its own.
    fn other_identity() -> Self {
        let told = "Authentication failed: Client requested an authorization id that is different from username";
        Self::new("the client tried to act as another user").telling(told)
    }
}

impl Exchange {
    pub(crate) fn new(mechanism: Mechanism) -> Self {
        Self { mechanism, stage: Stage::First }
    }

    /// The longest message. It is kept while it is checked, or until the next one arrives.
    pub(crate) fn max_message_bytes(&self) -> usize {
        match self.mechanism {
            Mechanism::Plain | Mechanism::Scram(_) => 4 * 1024,
            Mechanism::OAuthBearer | Mechanism::AwsMskIam => 32 * 1024,
        }
    }

    /// Takes the client's next message.
    pub(crate) async fn step(&mut self, attempt: &Attempt<'_>, message: &[u8]) -> Result<Step, Refusal> {
        let stage = std::mem::replace(&mut self.stage, Stage::First);
        if let Stage::Refused(refusal) = stage {
            return Err(refusal);
        }
        let message = str::from_utf8(message).map_err(|_| Refusal::new("the message is not UTF-8"))?;
        match (self.mechanism, stage) {
            (_, Stage::Challenged(challenge)) => challenge.finish(message),
            (Mechanism::Plain, _) => Ok(Step::Done(Vec::new(), plain::check(attempt, message).await?)),
            (Mechanism::AwsMskIam, _) => iam::check_message(attempt, message),
            (Mechanism::Scram(mechanism), _) => {
                let challenge = scram::Challenge::begin(attempt, mechanism, message).await?;
                let message = challenge.message();
                self.stage = Stage::Challenged(challenge);
                Ok(Step::Continue(message))
            }
            (Mechanism::OAuthBearer, _) => match oauth::check(attempt, message).await? {
                Ok(identity) => Ok(Step::Done(Vec::new(), identity)),
                Err(refusal) => {
                    let told = refusal.told.clone().unwrap_or_default();
                    self.stage = Stage::Refused(refusal);
                    Ok(Step::Continue(told.into_bytes()))
                }
            },
        }
    }

    /// The refusal that the client has been told of and has not acknowledged yet. Some clients hang up instead.
    pub(crate) fn pending_refusal(&self) -> Option<&Refusal> {
        match &self.stage {
            Stage::Refused(refusal) => Some(refusal),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests;
