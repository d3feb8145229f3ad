//! The `sasl.*` keys of one listener. As in Kafka, `listener.name.L.MECHANISM.key` comes before `listener.name.L.key`,
//! and that before `key`. A JAAS line counts only in the first form.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use hyper::Uri;
use weir_protocol::client::{Login, SslKeys, TlsConfig};
use weir_protocol::sasl::jaas::{self, LoginModule};
use weir_protocol::sasl::{Mechanism, ScramMechanism, Secret};

use super::{jaas_file, non_empty, wrong};
use crate::config::definition::list;
use crate::config::{BrokerConfig, ConfigError, Settings};
use crate::http_client::system_authorities;
use crate::net::SecurityProtocol;
use crate::security::sasl::{KeySet, KeySource, ListenerLogins, Refresh, TokenRules};

const JAAS: &str = "sasl.jaas.config";
const JAAS_FILE: &str = "sasl.jaas.location";
const MECHANISMS: &str = "sasl.enabled.mechanisms";
const KEYS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const ALTERNATIVES: &str = "SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER or AWS_MSK_IAM";

/// The listeners that a node dials on other nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Dialled {
    Brokers,
    Controllers,
}

impl Dialled {
    /// The name and the protocol of that listener; `None` if this node dials none.
    pub(crate) fn listener(self, config: &BrokerConfig) -> Option<(&str, SecurityProtocol)> {
        let quorum = config.quorum.as_ref()?;
        match self {
            Self::Controllers => Some((&quorum.listener_name, quorum.protocol)),
            Self::Brokers => {
                let listener = config.listeners.iter().find(|it| it.name == config.inter_broker_listener)?;
                Some((&listener.name, listener.protocol))
            }
        }
    }

    fn mechanism_key(self) -> &'static str {
        match self {
            Self::Brokers => "sasl.mechanism.inter.broker.protocol",
            Self::Controllers => "sasl.mechanism.controller.protocol",
        }
    }
}

/// The settings with which the listener `name` checks its clients.
pub(super) fn logins(config: &BrokerConfig, name: &str, has_sealing_key: bool) -> Result<ListenerLogins, ConfigError> {
    let (settings, mut logins) = (&config.settings, ListenerLogins::default());
    let mechanisms = enabled(settings, name)?;
    for mechanism in mechanisms.iter().copied() {
        let keys = Keys { settings, listener: name, mechanism: Some(mechanism) };
        logins
            .mechanisms
            .push((mechanism, Some(keys.duration("connections.max.reauth.ms")).filter(|it| !it.is_zero())));
        match mechanism {
            Mechanism::Plain => {
                let options = keys.jaas()?.options;
                let users =
                    options.iter().filter_map(|(option, password)| Some((option.strip_prefix("user_")?, password)));
                users.for_each(|(user, password)| logins.add_plain_user(user, password));
            }
            Mechanism::Scram(_) => drop(keys.jaas()?),
            Mechanism::OAuthBearer if keys.text(KEYS_URL).is_some() => logins.tokens = Some(keys.tokens()?),
            Mechanism::OAuthBearer if mechanisms.contains(&Mechanism::AwsMskIam) => {}
            Mechanism::OAuthBearer => {
                let reason = format!(
                    "OAUTHBEARER on the listener {name} needs the token provider's keys; unsigned tokens are never accepted"
                );
                return Err(keys.wrong(KEYS_URL, reason));
            }
            Mechanism::AwsMskIam if has_sealing_key => {
                logins.iam_hosts = list(keys.text("sasl.iam.hosts").unwrap_or_default()).map(str::to_owned).collect();
            }
            Mechanism::AwsMskIam => {
                let reason = "AWS_MSK_IAM needs the key that encrypts access keys; `weir security init` makes one";
                return Err(wrong(settings, "secrets.key.file", reason));
            }
        }
    }
    for dialled in [Dialled::Brokers, Dialled::Controllers] {
        if dialled.listener(config).is_some_and(|(listener, _)| listener == name) {
            let keys = Keys::of_dialled(settings, name, dialled)?;
            let Some(mechanism) = keys.mechanism.filter(|it| logins.offers(*it)) else {
                let reason =
                    format!("Nodes use the listener {name} among themselves, so this must be one of its {MECHANISMS}");
                return Err(wrong(settings, dialled.mechanism_key(), reason));
            };
            if let Mechanism::Scram(scram) = mechanism {
                let (user, password) = keys.user_and_password()?;
                let credential = scram.new_credential(password.expose(), ScramMechanism::MIN_ITERATIONS);
                logins.own_scram_login = Some((mechanism, user, Arc::new(credential)));
            }
        }
    }
    if settings.set(JAAS).is_some() {
        let name = name.to_ascii_lowercase();
        tracing::warn!(
            "{JAAS} has no effect without a listener and a mechanism, as in listener.name.{name}.plain.{JAAS}"
        );
    }
    Ok(logins)
}

/// The login with which this node dials other nodes; `None` if their listener has no SASL.
pub(crate) fn own_login(config: &BrokerConfig, dialled: Dialled) -> Result<Option<Login>, ConfigError> {
    const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
    let Some((listener, _)) = dialled.listener(config).filter(|(_, protocol)| protocol.uses_sasl()) else {
        return Ok(None);
    };
    let keys = Keys::of_dialled(&config.settings, listener, dialled)?;
    match keys.mechanism {
        Some(Mechanism::Plain) => keys.user_and_password().map(|(user, password)| Login::plain(user, password)),
        Some(Mechanism::Scram(scram)) => {
            keys.user_and_password().map(|(user, password)| Login::scram(scram, user, password))
        }
        Some(Mechanism::OAuthBearer) => (keys
            .text(TOKEN_URL)
            .and_then(file_path)
            .map(|it| Login::token_file(it.into())))
        .ok_or_else(|| {
            keys.wrong(TOKEN_URL, "A node reads its own token from a file that another program renews: set a file: URL")
        }),
        _ => Err(wrong(&config.settings, dialled.mechanism_key(), "Nodes log in with SCRAM, PLAIN or OAUTHBEARER")),
    }
    .map(Some)
}

fn enabled(settings: &Settings, listener: &str) -> Result<Vec<Mechanism>, ConfigError> {
    let keys = Keys { settings, listener, mechanism: None };
    let mut mechanisms = Vec::new();
    for name in list(keys.text(MECHANISMS).unwrap_or_default()) {
        let mechanism = mechanism(name).map_err(|reason| keys.wrong(MECHANISMS, reason))?;
        mechanisms.extend((!mechanisms.contains(&mechanism)).then_some(mechanism));
    }
    match mechanisms.is_empty() {
        true => Err(keys.wrong(MECHANISMS, format!("The listener {listener} needs at least one of {ALTERNATIVES}"))),
        false => Ok(mechanisms),
    }
}

fn mechanism(name: &str) -> Result<Mechanism, String> {
    match &*name.to_ascii_uppercase() {
        "GSSAPI" => Err(format!(
            "Kerberos (GSSAPI, the default) is not supported: use {ALTERNATIVES}, or certificates of clients"
        )),
        name => Mechanism::from_name(name).ok_or_else(|| format!("{name} is no mechanism: use {ALTERNATIVES}")),
    }
}

/// The path in a `file:` URL.
fn file_path(url: &str) -> Option<&Path> {
    let path = url.strip_prefix("file:")?;
    Some(Path::new(path.strip_prefix("//").unwrap_or(path)))
}

struct Keys<'a> {
    settings: &'a Settings,
    listener: &'a str,
    mechanism: Option<Mechanism>,
}

impl<'a> Keys<'a> {
    fn of_dialled(settings: &'a Settings, listener: &'a str, dialled: Dialled) -> Result<Self, ConfigError> {
        let key = dialled.mechanism_key();
        let mechanism = mechanism(settings.text(key).trim()).map_err(|reason| wrong(settings, key, reason))?;
        Ok(Self { settings, listener, mechanism: Some(mechanism) })
    }

    /// `key` with the prefixes of listener and mechanism.
    fn own_name(&self, key: &str) -> String {
        let mechanism = self.mechanism.map_or_else(String::new, |mechanism| format!("{mechanism}."));
        format!("listener.name.{}.{mechanism}{key}", self.listener).to_ascii_lowercase()
    }

    /// The name under which `key` is set for this listener.
    fn name(&self, key: &str) -> String {
        let of_listener = Keys { mechanism: None, ..*self }.own_name(key);
        [self.own_name(key), of_listener]
            .into_iter()
            .find(|name| self.settings.set(name).is_some())
            .unwrap_or(key.to_owned())
    }

    fn text(&self, key: &str) -> Option<&'a str> {
        non_empty(self.settings, &self.name(key))
    }

    /// A number of milliseconds; zero if it is negative.
    fn duration(&self, key: &str) -> Duration {
        Duration::from_millis(self.settings.number(&self.name(key)).max(0).unsigned_abs())
    }

    fn wrong(&self, key: &str, reason: impl Into<String>) -> ConfigError {
        wrong(self.settings, &self.name(key), reason)
    }

    /// The JAAS line, or else the module in the JAAS file; one without options if there is neither.
    fn jaas(&self) -> Result<LoginModule, ConfigError> {
        let name = self.own_name(JAAS);
        if let Some(line) = non_empty(self.settings, &name) {
            return jaas::parse(line).map_err(|error| wrong(self.settings, &name, error.to_string()));
        }
        let Some((place, mechanism)) = self.text(JAAS_FILE).zip(self.mechanism) else {
            return Ok(LoginModule::default());
        };
        let text = std::fs::read_to_string(file_path(place).unwrap_or(Path::new(place)));
        let text = text.map_err(|error| self.wrong(JAAS_FILE, format!("The file cannot be read: {error}")))?;
        jaas_file::module(&text, self.listener, mechanism).map_err(|reason| self.wrong(JAAS_FILE, reason))
    }

    fn user_and_password(&self) -> Result<(String, Secret), ConfigError> {
        let mut options = self.jaas()?.options;
        let found = options.remove("username").zip(options.remove("password").map(Secret::new));
        let reason = "Nodes log in on this listener, so its JAAS line or file needs username=\"…\" and password=\"…\"";
        found.ok_or_else(|| wrong(self.settings, &self.own_name(JAAS), reason))
    }

    fn tokens(&self) -> Result<(Arc<KeySet>, TokenRules), ConfigError> {
        let source = self.key_source(self.text(KEYS_URL).unwrap_or_default())?;
        source.check().map_err(|reason| self.wrong(KEYS_URL, format!("The keys cannot be read: {reason}")))?;
        let refresh = Refresh {
            max_age: self.duration("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
            first_pause: self.duration("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
            longest_pause: self.duration("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
        };
        let rules = TokenRules {
            audiences: list(self.text("sasl.oauthbearer.expected.audience").unwrap_or_default())
                .map(str::to_owned)
                .collect(),
            issuer: self.text("sasl.oauthbearer.expected.issuer").map(str::to_owned),
            subject_claim: self.text("sasl.oauthbearer.sub.claim.name").unwrap_or("sub").to_owned(),
            clock_skew_ms: self.settings.number(&self.name("sasl.oauthbearer.clock.skew.seconds")).max(0) * 1000,
        };
        Ok((Arc::new(KeySet::new(source, refresh)), rules))
    }

    fn key_source(&self, url: &str) -> Result<KeySource, ConfigError> {
        if let Some(path) = file_path(url) {
            return Ok(KeySource::File(path.into()));
        }
        match url.parse::<Uri>().ok().filter(|url| url.host().is_some()) {
            Some(url) if url.scheme_str() == Some("http") => Ok(KeySource::Url(url, None)),
            Some(url) if url.scheme_str() == Some("https") => Ok(KeySource::Url(url, Some(self.provider_tls()?))),
            _ => Err(self.wrong(KEYS_URL, "It must begin with https://, http:// or file:")),
        }
    }

    /// Follows the `ssl.*` options of the JAAS line, as Kafka does. Without a trust store there, the system's counts.
    fn provider_tls(&self) -> Result<TlsConfig, ConfigError> {
        const TRUST_STORE: &str = "ssl.truststore.location";
        let mut options = self.jaas()?.options;
        let keys =
            SslKeys::new(|key| options.remove(key).or_else(|| (key == TRUST_STORE).then(system_authorities).flatten()));
        let failed = |cause: &dyn std::fmt::Display| {
            let jaas = self.own_name(JAAS);
            self.wrong(
                KEYS_URL,
                format!("Its certificate cannot be checked: {cause}; see the option {TRUST_STORE} of {jaas}"),
            )
        };
        let store = keys.trust_store().map_err(|error| failed(&error))?;
        let store = store.ok_or_else(|| failed(&"this system has no list of authorities"))?;
        keys.identity().and_then(|identity| keys.dialling(store, identity.as_ref())).map_err(|error| failed(&error))
    }
}
