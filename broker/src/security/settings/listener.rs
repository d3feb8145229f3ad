//! The mechanisms of one listener: how it checks its clients, and how this node logs in at it on other nodes.

use std::sync::Arc;

use weir_client::Login;
use weir_config::definition::list;
use weir_config::{BrokerConfig, ConfigError, Key, SecurityProtocol, Settings, Text, key};
use weir_protocol::sasl::{Mechanism, ScramMechanism};

use super::keys::{JAAS, Keys, file_path};
use super::tokens::{self, KEYS_URL};
use super::wrong;
use crate::process::troubles::Troubles;
use crate::security::sasl::{ListenerLogins, OwnLogin};

const MECHANISMS: Key<Text> = key!("sasl.enabled.mechanisms");
const ALTERNATIVES: &str = "SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER or AWS_MSK_IAM";

/// The listeners that a node dials on other nodes.
#[derive(Clone, Copy, Debug)]
pub enum Dialled {
    Brokers,
    Controllers,
}

impl Dialled {
    /// The name and the protocol of that listener; `None` if this node dials none.
    pub fn listener(self, config: &BrokerConfig) -> Option<(&str, SecurityProtocol)> {
        let quorum = config.quorum.as_ref()?;
        match self {
            Self::Controllers => Some((&quorum.listener_name, quorum.protocol)),
            Self::Brokers => {
                let listener = config.listeners.iter().find(|it| it.name == config.inter_broker_listener)?;
                Some((&listener.name, listener.protocol))
            }
        }
    }

    fn mechanism_key(self) -> Key<Text> {
        match self {
            Self::Brokers => key!("sasl.mechanism.inter.broker.protocol"),
            Self::Controllers => key!("sasl.mechanism.controller.protocol"),
        }
    }
}

/// The settings with which the listener `name` checks its clients.
pub(super) fn logins(
    config: &BrokerConfig,
    name: &str,
    has_sealing_key: bool,
    troubles: &Troubles,
) -> Result<ListenerLogins, ConfigError> {
    let (settings, mut logins) = (&config.settings, ListenerLogins::default());
    let mechanisms = enabled(settings, name)?;
    for mechanism in mechanisms.iter().copied() {
        let keys = Keys { settings, listener: name, mechanism: Some(mechanism) };
        logins
            .mechanisms
            .push((mechanism, Some(keys.duration(key!("connections.max.reauth.ms"))).filter(|it| !it.is_zero())));
        match mechanism {
            Mechanism::Plain => {
                let options = keys.jaas()?.options;
                let users =
                    options.iter().filter_map(|(option, password)| Some((option.strip_prefix("user_")?, password)));
                users.for_each(|(user, password)| logins.add_plain_user(user, password));
                if logins.plain_users.is_empty() {
                    let line = keys.own_name(JAAS);
                    tracing::info!(
                        "PLAIN on the listener {name} accepts only SCRAM's users: neither {line} nor a JAAS file names one"
                    );
                }
            }
            Mechanism::Scram(_) => drop(keys.jaas()?),
            Mechanism::OAuthBearer if keys.text(KEYS_URL).is_some() => {
                logins.tokens = Some(tokens::read(&keys, troubles)?)
            }
            Mechanism::OAuthBearer if mechanisms.contains(&Mechanism::AwsMskIam) => {}
            Mechanism::OAuthBearer => {
                let reason = format!(
                    "OAUTHBEARER on the listener {name} needs the token provider's keys; unsigned tokens are never accepted"
                );
                return Err(keys.wrong(&KEYS_URL, reason));
            }
            Mechanism::AwsMskIam if has_sealing_key => {
                logins.iam_hosts =
                    list(keys.text(key!("sasl.iam.hosts")).unwrap_or_default()).map(str::to_owned).collect();
            }
            Mechanism::AwsMskIam => {
                let reason = "AWS_MSK_IAM needs the key that encrypts access keys; `weir security init` makes one";
                return Err(wrong(settings, "secrets.key.file", reason));
            }
        }
    }
    for dialled in [Dialled::Brokers, Dialled::Controllers] {
        if dialled.listener(config).is_some_and(|(listener, _)| listener == name) {
            let keys = dialled_keys(settings, name, dialled)?;
            let Some(mechanism) = keys.mechanism.filter(|it| logins.offers(*it)) else {
                let reason =
                    format!("Nodes use the listener {name} among themselves, so this must be one of its {MECHANISMS}");
                return Err(wrong(settings, &dialled.mechanism_key(), reason));
            };
            if let Mechanism::Scram(scram) = mechanism {
                let (user, password) = keys.user_and_password()?;
                let credential = scram.new_credential(password.expose(), ScramMechanism::MIN_ITERATIONS);
                logins.own_scram_login =
                    Some(OwnLogin { mechanism: scram, user, password, credential: Arc::new(credential) });
            }
        }
    }
    Ok(logins)
}

/// The login with which this node dials other nodes; `None` if their listener has no SASL.
pub fn own_login(config: &BrokerConfig, dialled: Dialled) -> Result<Option<Login>, ConfigError> {
    const TOKEN_URL: Key<Text> = key!("sasl.oauthbearer.token.endpoint.url");
    let Some((listener, _)) = dialled.listener(config).filter(|(_, protocol)| protocol.uses_sasl()) else {
        return Ok(None);
    };
    let keys = dialled_keys(&config.settings, listener, dialled)?;
    match keys.mechanism {
        Some(Mechanism::Plain) => keys.user_and_password().map(|(user, password)| Login::plain(user, password)),
        Some(Mechanism::Scram(scram)) => {
            keys.user_and_password().map(|(user, password)| Login::scram(scram, user, password))
        }
        Some(Mechanism::OAuthBearer) => {
            (keys.text(TOKEN_URL).and_then(file_path).map(|it| Login::token_file(it.into()))).ok_or_else(|| {
                keys.wrong(
                    &TOKEN_URL,
                    "A node reads its own token from a file that another program renews: set a file: URL",
                )
            })
        }
        _ => Err(wrong(&config.settings, &dialled.mechanism_key(), "Nodes log in with SCRAM, PLAIN or OAUTHBEARER")),
    }
    .map(Some)
}

fn enabled(settings: &Settings, listener: &str) -> Result<Vec<Mechanism>, ConfigError> {
    let keys = Keys { settings, listener, mechanism: None };
    let mut mechanisms = Vec::new();
    for name in list(keys.text(MECHANISMS).unwrap_or_default()) {
        let mechanism = mechanism(name).map_err(|reason| keys.wrong(&MECHANISMS, reason))?;
        mechanisms.extend((!mechanisms.contains(&mechanism)).then_some(mechanism));
    }
    if mechanisms.is_empty() {
        Err(keys.wrong(&MECHANISMS, format!("The listener {listener} needs at least one of {ALTERNATIVES}")))
    } else {
        Ok(mechanisms)
    }
}

fn mechanism(name: &str) -> Result<Mechanism, String> {
    match &*name.to_ascii_uppercase() {
        "GSSAPI" => Err(format!(
            "Kerberos (GSSAPI, the default) is not supported: use {ALTERNATIVES}, or certificates of clients"
        )),
        name => Mechanism::from_name(name).ok_or_else(|| format!("{name} is not a mechanism: use {ALTERNATIVES}")),
    }
}

/// The keys of the mechanism with which nodes log in at `listener`.
pub(super) fn dialled_keys<'a>(
    settings: &'a Settings,
    listener: &'a str,
    dialled: Dialled,
) -> Result<Keys<'a>, ConfigError> {
    let key = dialled.mechanism_key();
    let mechanism = mechanism(settings.text(key).trim()).map_err(|reason| wrong(settings, &key, reason))?;
    Ok(Keys { settings, listener, mechanism: Some(mechanism) })
}
