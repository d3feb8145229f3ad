//! The client's side of SASL: SaslHandshake version 1, then SaslAuthenticate (KIP-43, KIP-152).
//!
//! A login runs on a fresh socket, before any other request. A broker may limit the session (KIP-368). This client then
//! does not authenticate again on the same socket: it uses a new one before the session ends.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use tokio::time::Instant;
use weir_protocol::clock;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest, StrBytes};
use weir_protocol::sasl::{Mechanism, ScramMechanism, Secret, scram};

use super::iam::{self, AwsKeySource, AwsKeys};
use crate::{Address, ClientConfig, ClientError, Connection, LoginAccess, SerialConnection};

/// Share of a session after which its connection takes no more requests.
const USED_SHARE_OF_SESSION: f64 = 0.8;

/// The header of a client's first message: no channel binding, and no other identity.
const GS2_HEADER: &str = "n,,";

/// How a client proves its identity. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Login(Arc<Method>);

#[derive(Debug)]
enum Method {
    Plain { user: String, password: Secret },
    Scram(Scram),
    TokenFile(PathBuf),
    Token(Secret),
    Iam { keys: IamKeys, region: Option<String> },
}

#[derive(Debug)]
enum IamKeys {
    Fixed(AwsKeys),
    Renewed(Arc<dyn AwsKeySource>),
}

#[derive(Debug)]
struct Scram {
    mechanism: ScramMechanism,
    user: String,
    password: Secret,
    is_delegation_token: bool,
    /// The last salting, with its result.
    salted: Mutex<Option<(Salting, Secret)>>,
}

/// A salt, and a number of iterations.
type Salting = (Vec<u8>, i32);

impl Login {
    /// SASL/PLAIN.
    pub fn plain(user: impl Into<String>, password: Secret) -> Self {
        Self(Arc::new(Method::Plain { user: user.into(), password }))
    }

    /// SASL/SCRAM.
    pub fn scram(mechanism: ScramMechanism, user: impl Into<String>, password: Secret) -> Self {
        Self::with_scram(mechanism, user.into(), password, false)
    }

    /// SASL/SCRAM with a delegation token: its id, and its HMAC in base64 (KIP-48).
    pub fn delegation_token(mechanism: ScramMechanism, id: impl Into<String>, hmac: Secret) -> Self {
        Self::with_scram(mechanism, id.into(), hmac, true)
    }

    /// SASL/OAUTHBEARER with the token in a file, which is read for each login.
    pub fn token_file(path: PathBuf) -> Self {
        Self(Arc::new(Method::TokenFile(path)))
    }

    /// SASL/OAUTHBEARER with this token.
    pub fn token(token: Secret) -> Self {
        Self(Arc::new(Method::Token(token)))
    }

    /// `AWS_MSK_IAM`. `region` is for brokers whose names have none.
    pub fn iam(keys: AwsKeys, region: Option<String>) -> Self {
        Self(Arc::new(Method::Iam { keys: IamKeys::Fixed(keys), region }))
    }

    /// The same with keys that `source` renews.
    pub fn iam_from(source: Arc<dyn AwsKeySource>, region: Option<String>) -> Self {
        Self(Arc::new(Method::Iam { keys: IamKeys::Renewed(source), region }))
    }

    /// The same login in a form that can be handed to a node. Reads the file of a token.
    pub fn to_access(&self) -> std::io::Result<LoginAccess> {
        let password = |scram, user: &str, password: &Secret, is_delegation_token| LoginAccess::Password {
            scram,
            user: user.to_owned(),
            password: password.clone(),
            is_delegation_token,
        };
        Ok(match &*self.0 {
            Method::Plain { user, password: secret } => password(None, user, secret, false),
            Method::Scram(it) => password(Some(it.mechanism), &it.user, &it.password, it.is_delegation_token),
            Method::TokenFile(path) => LoginAccess::Token {
                file_name: path.file_name().unwrap_or_default().to_string_lossy().into_owned(),
                token: Secret::new(std::fs::read(path)?.trim_ascii()),
            },
            Method::Token(token) => LoginAccess::Token { file_name: String::new(), token: token.clone() },
            Method::Iam { keys, region } => {
                let keys = if let IamKeys::Fixed(keys) = keys { Some(keys.clone()) } else { None };
                LoginAccess::Iam { keys, region: region.clone() }
            }
        })
    }

    fn with_scram(mechanism: ScramMechanism, user: String, password: Secret, is_delegation_token: bool) -> Self {
        Self(Arc::new(Method::Scram(Scram {
            mechanism,
            user,
            password,
            is_delegation_token,
            salted: Mutex::default(),
        })))
    }

    /// The mechanism.
    pub fn mechanism(&self) -> Mechanism {
        match &*self.0 {
            Method::Plain { .. } => Mechanism::Plain,
            Method::Scram(scram) => Mechanism::Scram(scram.mechanism),
            Method::TokenFile(_) | Method::Token(_) => Mechanism::OAuthBearer,
            Method::Iam { .. } => Mechanism::AwsMskIam,
        }
    }

    /// The user's name; `None` for a token, whose user the broker determines.
    pub fn user(&self) -> Option<&str> {
        match &*self.0 {
            Method::Plain { user, .. } | Method::Scram(Scram { user, is_delegation_token: false, .. }) => Some(user),
            _ => None,
        }
    }

    /// The same proof as the value of HTTP's `Authorization` header; `None` for a delegation token and for IAM.
    pub fn http_authorization(&self) -> std::io::Result<Option<Secret>> {
        Ok(match &*self.0 {
            Method::Scram(Scram { is_delegation_token: true, .. }) | Method::Iam { .. } => None,
            Method::Token(token) => Some(Secret::new([b"Bearer ", token.expose()].concat())),
            Method::Plain { user, password } | Method::Scram(Scram { user, password, .. }) => {
                let pair = [user.as_bytes(), b":", password.expose()].concat();
                Some(Secret::new(format!("Basic {}", BASE64_STANDARD.encode(pair))))
            }
            Method::TokenFile(path) => Some(Secret::new([b"Bearer ", std::fs::read(path)?.trim_ascii()].concat())),
        })
    }

    /// The mechanisms that the listener at `address` takes; none if it has no SASL. `config` must have no login. The
    /// broker counts the question as a failed login.
    pub async fn offered_at(address: &Address, config: &ClientConfig) -> Result<Vec<String>, ClientError> {
        let connection = Connection::connect_with(address.clone(), config).await?;
        let response = connection.call_within(&SaslHandshakeRequest::default(), 1, config.connect_timeout).await?;
        let has_sasl = ErrorCode::from_code(response.error_code) == ErrorCode::UnsupportedSaslMechanism;
        Ok(response.mechanisms.iter().filter(|_| has_sasl).map(ToString::to_string).collect())
    }

    /// Logs in. Returns the time from which the connection must not be used, if the broker limits its session.
    pub(crate) async fn perform(
        &self,
        connection: &mut SerialConnection,
        within: Duration,
    ) -> Result<Option<Instant>, ClientError> {
        let began = Instant::now();
        let mut talk = Conversation { connection, mechanism: self.mechanism(), within, session: None };
        talk.handshake().await?;
        match &*self.0 {
            Method::Plain { user, password } => {
                talk.say([b"\0", user.as_bytes(), b"\0", password.expose()].concat()).await?;
            }
            Method::Scram(scram) => scram.prove(&mut talk).await?,
            Method::TokenFile(path) => {
                let token = std::fs::read(path);
                let token = token.map_err(|error| talk.failed(format!("cannot read {}: {error}", path.display())))?;
                if token.trim_ascii().is_empty() {
                    return Err(talk.failed(format!("{} holds no token", path.display())));
                }
                talk.present(token.trim_ascii()).await?;
            }
            Method::Token(token) => talk.present(token.expose()).await?,
            Method::Iam { keys, region } => {
                let keys = match keys {
                    IamKeys::Fixed(keys) => keys.clone(),
                    IamKeys::Renewed(source) => source.keys().await.map_err(|cause| talk.failed(cause))?,
                };
                let message = iam::message(&keys, &talk.connection.address().host, region.as_deref(), clock::now_ms());
                talk.say(message).await?;
            }
        }
        Ok(talk.session.and_then(|session| began.checked_add(session.mul_f64(USED_SHARE_OF_SESSION))))
    }
}

impl Scram {
    async fn prove(&self, talk: &mut Conversation<'_>) -> Result<(), ClientError> {
        let (own_nonce, extension) =
            (scram::new_nonce(), if self.is_delegation_token { ",tokenauth=true" } else { "" });
        let first = format!("n={},r={own_nonce}{extension}", scram::escape_name(&self.user));
        let challenge = talk.say(format!("{GS2_HEADER}{first}")).await?;
        let challenge = String::from_utf8_lossy(&challenge);
        let Some((nonce, salt, iterations)) = read_challenge(&challenge, &own_nonce) else {
            return Err(talk.failed("the broker's challenge is not one of SCRAM"));
        };
        let salted = self.salted_password(&salt, iterations);
        let last = format!("c={},r={nonce}", BASE64_STANDARD.encode(GS2_HEADER));
        let message = format!("{first},{challenge},{last}");
        let proof = BASE64_STANDARD.encode(self.mechanism.proof(&salted, &message));
        let answer = talk.say(format!("{last},p={proof}")).await?;
        let credential = self.mechanism.credential(&salted, &salt, iterations);
        let expected = Secret::new(self.mechanism.server_final_message(&credential, &message));
        if answer.split(|byte| *byte == b',').next().map(Secret::new) == Some(expected) {
            Ok(())
        } else {
            Err(talk.failed("the broker did not prove that it knows this user's credential"))
        }
    }

    fn salted_password(&self, salt: &[u8], iterations: i32) -> Secret {
        let mut last = self.salted.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (salt.to_vec(), iterations);
        last.take_if(|(known, _)| *known != key);
        let salted = || (key, self.mechanism.salt_password(self.password.expose(), salt, iterations));
        last.get_or_insert_with(salted).1.clone()
    }
}

/// Nonce, salt and iterations of the broker's first message, if the nonce extends `own_nonce` and Kafka allows the
/// iterations.
fn read_challenge<'a>(challenge: &'a str, own_nonce: &str) -> Option<(&'a str, Vec<u8>, i32)> {
    let mut fields = challenge.split(',');
    let nonce = fields.next()?.strip_prefix("r=").filter(|nonce| nonce.starts_with(own_nonce))?;
    let salt = BASE64_STANDARD.decode(fields.next()?.strip_prefix("s=")?).ok()?;
    let iterations = fields.next()?.strip_prefix("i=")?.parse().ok()?;
    let allowed = ScramMechanism::MIN_ITERATIONS..=ScramMechanism::MAX_ITERATIONS;
    allowed.contains(&iterations).then_some((nonce, salt, iterations))
}

struct Conversation<'a> {
    connection: &'a mut SerialConnection,
    mechanism: Mechanism,
    within: Duration,
    /// The lifetime of the session, if the broker has named one.
    session: Option<Duration>,
}

impl Conversation<'_> {
    async fn handshake(&mut self) -> Result<(), ClientError> {
        let request = SaslHandshakeRequest::default().with_mechanism(StrBytes::from_static_str(self.mechanism.name()));
        let response = self.connection.call(&request, 1, self.within).await?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => Ok(()),
            ErrorCode::UnsupportedSaslMechanism => {
                let offered: Vec<&str> = response.mechanisms.iter().map(StrBytes::as_str).collect();
                Err(self.failed(format!("this listener offers only {}", offered.join(", "))))
            }
            ErrorCode::IllegalSaslState => Err(self.failed("this listener does not use SASL: connect without a login")),
            code => Err(self.failed(code.message())),
        }
    }

    async fn say(&mut self, message: impl Into<Bytes>) -> Result<Bytes, ClientError> {
        let request = SaslAuthenticateRequest::default().with_auth_bytes(message.into());
        let response = self.connection.call(&request, 1, self.within).await?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {
                let session_ms = u64::try_from(response.session_lifetime_ms).ok().filter(|ms| *ms > 0);
                self.session = session_ms.map(Duration::from_millis);
                Ok(response.auth_bytes)
            }
            code => Err(self.failed(response.error_message.as_deref().unwrap_or(code.message()))),
        }
    }

    /// Presents a bearer token. A broker answers a good one with nothing, and a bad one with the reason (RFC 7628).
    async fn present(&mut self, token: &[u8]) -> Result<(), ClientError> {
        let answer = self.say([GS2_HEADER.as_bytes(), b"\x01auth=Bearer ", token, b"\x01\x01"].concat()).await?;
        if answer.is_empty() {
            return Ok(());
        }
        self.say(&b"\x01"[..]).await?;
        Err(self.failed(String::from_utf8_lossy(&answer)))
    }

    fn failed(&self, reason: impl Into<String>) -> ClientError {
        let (address, mechanism) = (self.connection.address().clone(), self.mechanism);
        ClientError::Login { address, mechanism, reason: reason.into() }
    }
}
