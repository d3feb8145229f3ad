//! How a command logs in: options of the command line, or the `sasl.*` keys of a Kafka client's file.
//!
//! The options hold names and paths, never a secret, so a context may store all of them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use toml_edit::Value;
use weir_client::{AwsKeys, ClientConfig, ClientError, Login};
use weir_protocol::sasl::jaas::{self, JaasError};
use weir_protocol::sasl::{Mechanism, ScramMechanism, Secret};

use super::variable;
use super::{HELP_HEADING, Properties, java_options};
use crate::error::{CommandError, Failure};
use crate::input::password;

/// The variable that names a user, as `--user` does.
const USER_VARIABLE: &str = "WEIR_USER";
/// The variable that holds the password if no file is named.
const PASSWORD_VARIABLE: &str = "WEIR_PASSWORD";

/// The login of a connection. The names of the fields are those of the keys in the file of contexts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args, Serialize, Deserialize)]
#[serde(default)]
pub struct LoginOptions {
    /// Log in as this user [env: WEIR_USER].
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "NAME")]
    #[arg(conflicts_with_all = ["delegation_token", "token_file", "sasl_config"])]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The file with the password. Without it, WEIR_PASSWORD has the password, or a terminal asks for it.
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "FILE")]
    #[arg(conflicts_with_all = ["token_file", "sasl_config"])]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_file: Option<PathBuf>,
    /// The SASL mechanism for the password [default: SCRAM-SHA-512].
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "NAME", value_enum, ignore_case = true)]
    #[arg(conflicts_with_all = ["token_file", "sasl_config"])]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mechanism: Option<PasswordMechanism>,
    /// Log in with the delegation token of this id; its HMAC is the password.
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "ID", allow_hyphen_values = true)]
    #[arg(conflicts_with_all = ["token_file", "sasl_config"])]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delegation_token: Option<String>,
    /// Log in with the OAuth token in this file, which is read for each connection.
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "FILE", conflicts_with = "sasl_config")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_file: Option<PathBuf>,
    /// Log in as sasl.mechanism and sasl.jaas.config of this Kafka client file say.
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "FILE")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sasl_config: Option<PathBuf>,
}

/// The mechanisms that take a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub enum PasswordMechanism {
    #[value(name = "SCRAM-SHA-512")]
    #[serde(rename = "SCRAM-SHA-512", alias = "scram-sha-512")]
    Scram512,
    #[value(name = "SCRAM-SHA-256")]
    #[serde(rename = "SCRAM-SHA-256", alias = "scram-sha-256")]
    Scram256,
    #[value(name = "PLAIN")]
    #[serde(rename = "PLAIN", alias = "plain")]
    Plain,
}

impl From<PasswordMechanism> for Mechanism {
    fn from(mechanism: PasswordMechanism) -> Self {
        match mechanism {
            PasswordMechanism::Scram512 => Self::Scram(ScramMechanism::Sha512),
            PasswordMechanism::Scram256 => Self::Scram(ScramMechanism::Sha256),
            PasswordMechanism::Plain => Self::Plain,
        }
    }
}

/// Why a command has no login that it could try.
#[derive(Debug, thiserror::Error)]
enum LoginError {
    #[error("{address} needs a login, with {}", .mechanisms.join(" or "))]
    Needed { address: String, mechanisms: Vec<String> },
    #[error("there is no password for {0}")]
    NoPassword(String),
}

impl Failure for LoginError {
    fn hint(&self) -> Option<String> {
        match self {
            Self::Needed { .. } => Some(
                "say --user NAME --password-file FILE, or --token-file FILE; `weir context set` remembers them\n  \
                 (Kafka's scripts take security.protocol and sasl.* from --command-config FILE)"
                    .to_owned(),
            ),
            Self::NoPassword(_) => Some(format!("say --password-file FILE, or set {PASSWORD_VARIABLE}")),
        }
    }
}

impl LoginOptions {
    fn has_identity(&self) -> bool {
        self.user.is_some()
            || self.delegation_token.is_some()
            || self.token_file.is_some()
            || self.sasl_config.is_some()
    }

    /// These options, with the user of the environment if they name no identity.
    pub(crate) fn or_variable(self) -> Self {
        if self.has_identity() { self } else { Self { user: variable(USER_VARIABLE), ..self } }
    }

    /// These options, with those of `other` where these say nothing. Another identity gets nothing of `other`.
    pub(super) fn or(self, other: &Self) -> Self {
        if self.has_identity() && (self.user.is_none() || self.user != other.user) {
            return self;
        }
        let password_file = self.password_file.or_else(|| other.password_file.clone());
        Self { password_file, mechanism: self.mechanism.or(other.mechanism), ..other.clone() }
    }

    pub(super) fn files(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        [&mut self.password_file, &mut self.token_file, &mut self.sasl_config].into_iter().flatten()
    }

    /// The keys in the file of contexts, and their values.
    pub(super) fn settings(&self) -> [(&'static str, Option<Value>); 6] {
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string().into());
        [
            ("user", self.user.as_deref().map(Value::from)),
            ("password_file", path(&self.password_file)),
            ("mechanism", self.mechanism.map(|it| Mechanism::from(it).name().into())),
            ("delegation_token", self.delegation_token.as_deref().map(Value::from)),
            ("token_file", path(&self.token_file)),
            ("sasl_config", path(&self.sasl_config)),
        ]
    }

    /// The user, the token's id, or the file that says who logs in.
    pub fn identity(&self) -> Option<String> {
        let file = self.token_file.as_ref().or(self.sasl_config.as_ref()).map(|path| path.display().to_string());
        file.or_else(|| self.delegation_token.clone()).or_else(|| self.user.clone())
    }

    /// `None` if the options name no identity.
    pub(super) fn login(&self) -> Result<Option<Login>, CommandError> {
        if let Some(path) = &self.sasl_config {
            return of_properties(&Properties::read(path)?).map(Some);
        }
        if let Some(path) = &self.token_file {
            return Ok(Some(Login::token_file(path.clone())));
        }
        let usage = |text: &str| Err(CommandError::Usage(text.to_owned()));
        let mechanism = self.mechanism.unwrap_or(PasswordMechanism::Scram512).into();
        Ok(Some(match (&self.delegation_token, &self.user, mechanism) {
            (Some(id), _, Mechanism::Scram(scram)) => Login::delegation_token(scram, id, self.password(id)?),
            (Some(_), _, _) => return usage("a delegation token needs --mechanism SCRAM-SHA-512 or SCRAM-SHA-256"),
            (None, Some(user), Mechanism::Scram(scram)) => Login::scram(scram, user, self.password(user)?),
            (None, Some(user), _) => Login::plain(user, self.password(user)?),
            (None, None, _) if *self == Self::default() => return Ok(None),
            (None, None, _) => return usage("--password-file and --mechanism need --user NAME"),
        }))
    }

    fn password(&self, owner: &str) -> Result<Secret, CommandError> {
        // The password is kept: a command may connect several times, and neither a pipe nor a person gives it twice.
        static KNOWN: Mutex<BTreeMap<(String, Option<PathBuf>), Secret>> = Mutex::new(BTreeMap::new());
        let (key, mut known) =
            ((owner.to_owned(), self.password_file.clone()), KNOWN.lock().unwrap_or_else(PoisonError::into_inner));
        if let Some(known) = known.get(&key) {
            return Ok(known.clone());
        }
        let password = match (&self.password_file, variable(PASSWORD_VARIABLE)) {
            (Some(path), _) => password::read(path)?,
            (None, Some(value)) => Secret::new(value),
            (None, None) => password::ask(&format!("password of {owner}"))
                .ok_or_else(|| LoginError::NoPassword(owner.to_owned()))?,
        };
        Ok(known.entry(key).or_insert(password).clone())
    }
}

/// The login in a Kafka client's properties: Java's JAAS line, librdkafka's keys, or else the JAAS file of `KAFKA_OPTS`.
/// No error quotes a secret.
pub(super) fn of_properties(properties: &Properties) -> Result<Login, CommandError> {
    login_in(properties).map_err(|reason| properties.wrong(reason))
}

fn login_in(properties: &Properties) -> Result<Login, String> {
    const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
    const SPOKEN: &str = "SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER or AWS_MSK_IAM";
    let value = |key: &str| properties.value(key);
    let Some(name) = value("sasl.mechanism").or_else(|| value("sasl.mechanisms")) else {
        return Err(format!("sasl.mechanism is missing, and its default, Kerberos, is not supported: set {SPOKEN}"));
    };
    if is_iam(properties) {
        let keys = aws_keys().ok_or("IAM needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY: `aws configure export-credentials --format env` prints them")?;
        return Ok(Login::iam(keys, aws_region()));
    }
    let mechanism = Mechanism::from_name(&name.to_ascii_uppercase());
    let module = match (value("sasl.jaas.config"), mechanism) {
        (Some(line), _) => Some(jaas::parse(line).map_err(jaas_line_error)?),
        (None, Some(it @ (Mechanism::Plain | Mechanism::Scram(_)))) if value("sasl.username").is_none() => {
            java_options::login_module(it)?
        }
        (None, _) => None,
    };
    let options = module.unwrap_or_default().options;
    let option = |name: &str| options.get(name).map(String::as_str).or_else(|| value(&format!("sasl.{name}")));
    let pair = option("username").zip(option("password").map(Secret::new));
    let pair = pair.ok_or(
        "the login needs username=\"…\" and password=\"…\": in sasl.jaas.config, or in the section KafkaClient of a JAAS \
         file that KAFKA_OPTS names",
    );
    let is_token = options.get("tokenauth").is_some_and(|it| it.eq_ignore_ascii_case("true"));
    match mechanism {
        Some(Mechanism::Plain) => Ok(pair.map(|(user, password)| Login::plain(user, password))?),
        Some(Mechanism::Scram(scram)) if is_token => {
            Ok(pair.map(|(id, hmac)| Login::delegation_token(scram, id, hmac))?)
        }
        Some(Mechanism::Scram(scram)) => Ok(pair.map(|(user, password)| Login::scram(scram, user, password))?),
        Some(Mechanism::OAuthBearer) => match value(TOKEN_URL).filter(|url| url.starts_with("file:")) {
            Some(url) => Ok(Login::token_file(java_options::path_of(url).into())),
            None => Err(format!("weir fetches no token: {TOKEN_URL} must be the file: URL of one")),
        },
        _ => Err(format!("weir does not log in with this sasl.mechanism: set {SPOKEN}")),
    }
}

/// Whether a client with these properties logs in with IAM, by either mechanism of Amazon's library.
pub(super) fn is_iam(properties: &Properties) -> bool {
    let is_named =
        properties.value("sasl.mechanism").is_some_and(|it| it.eq_ignore_ascii_case(Mechanism::AwsMskIam.name()));
    is_named
        || properties
            .value("sasl.login.callback.handler.class")
            .is_some_and(|it| it.starts_with("software.amazon.msk."))
}

/// The keys in the variables of AWS. No profile and no role is looked up.
pub fn aws_keys() -> Option<AwsKeys> {
    let (id, secret) = variable("AWS_ACCESS_KEY_ID").zip(variable("AWS_SECRET_ACCESS_KEY"))?;
    Some(AwsKeys { id, secret: Secret::new(secret), token: variable("AWS_SESSION_TOKEN").map(Secret::new) })
}

pub fn aws_region() -> Option<String> {
    variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"))
}

fn jaas_line_error(error: JaasError) -> String {
    let is_cut = matches!(error, JaasError::NotTerminated | JaasError::NoControlFlag);
    let more = if is_cut { "; in a file, a continued line needs a backslash as its last character" } else { "" };
    format!("sasl.jaas.config: {error}{more}")
}

/// The error for a first request that failed because the listener needs a login. A broker closes such a connection
/// without a word, and names its mechanisms only to a client that asks for one.
pub(super) async fn missing(config: &ClientConfig, error: &ClientError) -> Option<CommandError> {
    let (None, ClientError::NoBroker { attempts }) = (&config.login, error) else { return None };
    let (address, _) = attempts.iter().find(|(_, error)| matches!(**error, ClientError::Disconnected { .. }))?;
    let mechanisms = Login::offered_at(address, config).await.ok().filter(|offered| !offered.is_empty())?;
    Some(LoginError::Needed { address: address.to_string(), mechanisms }.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_user_gets_nothing_of_a_contexts_login() {
        let of = |user: Option<&str>, file: Option<&str>| LoginOptions {
            user: user.map(str::to_owned),
            password_file: file.map(PathBuf::from),
            ..LoginOptions::default()
        };
        let context = of(Some("admin"), Some("a"));
        assert_eq!(of(None, None).or(&context), context);
        assert_eq!(of(Some("admin"), None).or(&context), context);
        assert_eq!(of(None, Some("b")).or(&context), of(Some("admin"), Some("b")));
        assert_eq!(of(Some("alice"), None).or(&context), of(Some("alice"), None));
    }

    #[test]
    fn a_client_file_of_java_or_librdkafka_names_the_login() {
        let read = |text: &str| {
            login_in(&Properties::of_text(text)).map(|it| (it.mechanism().name(), it.user().map(String::from)))
        };
        let jaas = "sasl.jaas.config=a.Module required \\\n username=\"alice\" password=\"hunter2\"";
        assert_eq!(read(&format!("sasl.mechanism=PLAIN\n{jaas};")), Ok(("PLAIN", Some("alice".into()))));
        assert_eq!(read(&format!("sasl.mechanism=SCRAM-SHA-256\n{jaas} tokenauth=true;")), Ok(("SCRAM-SHA-256", None)));
        let librdkafka = "sasl.mechanisms=SCRAM-SHA-512\nsasl.username=bob\nsasl.password=x";
        assert_eq!(read(librdkafka), Ok(("SCRAM-SHA-512", Some("bob".into()))));
        let token = "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:///token";
        assert_eq!(read(token), Ok(("OAUTHBEARER", None)));
        let unclosed = read(&format!("sasl.mechanism=PLAIN\n{jaas}")).unwrap_err();
        assert!(unclosed.contains("semicolon") && !unclosed.contains("hunter2"), "{unclosed}");
        assert!(read(&format!("{jaas};")).unwrap_err().contains("Kerberos"));
    }
}
