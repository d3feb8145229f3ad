//! Builds a node's [`Security`] from its settings, and refuses settings that cannot work.
//!
//! | file | settings |
//! |---|---|
//! | `authoriser` | `authorizer.class.name`, `super.users`; the check that nodes do not lock each other out |
//! | `listener` | the mechanisms of one listener, for its clients and for dialling it |
//! | `keys` | the names under which a `sasl.*` key counts for a listener |
//! | `tokens` | `sasl.oauthbearer.*` |
//! | `jaas_file` | the part of a JAAS file for one listener and mechanism |
//! | `unused_jaas` | JAAS lines and users that no listener takes |
//! | `first_credentials` | `sasl.scram.first.credentials` |
//! | `in_metadata` | the check against the metadata, for a missing master key |
//!
//! All of them are read once, at the start.

mod authoriser;
mod first_credentials;
mod in_metadata;
mod jaas_file;
mod keys;
mod listener;
mod tokens;
mod unused_jaas;

use std::io::Read;
use std::time::Duration;

use weir_client::TlsConfig;
use weir_config::definition::list;
use weir_config::{BrokerConfig, ConfigError, Settings, key, secrets};
use weir_controller::decide::check_topic_name;
use weir_protocol::sasl::{Mechanism, Secret};

use crate::process::troubles::Troubles;
use crate::security::audit::{Audit, AuditSettings, Backlog, Kind};
use crate::security::sasl::{Credentials, Logins};
use crate::security::{DelegationTokens, SealingKey, Security};
pub use authoriser::check_broker_principal;
pub use authoriser::check_controller_principal;
pub(crate) use authoriser::has_rights_of_a_node;
pub use first_credentials::{KEY as FIRST_CREDENTIALS_KEY, parse_credential};
pub use in_metadata::check_master_key;
pub use listener::{Dialled, own_login};
use weir_coordinator::is_internal;

/// The longest key file that is read.
const MAX_KEY_FILE_BYTES: u64 = 1024;

/// The security of a node, and the audit events that its broker writes to a topic.
pub fn security(config: &BrokerConfig, troubles: &Troubles) -> Result<(Security, Option<Backlog>), ConfigError> {
    let settings = &config.settings;
    let sealing_key = sealing_key(settings)?;
    let decoy_key = sealing_key.as_ref().map(|key| key.derived("salts of unknown users"));
    let with_sasl = config.all_listeners().filter(|listener| listener.protocol.uses_sasl());
    let listeners =
        with_sasl.map(|it| Ok((it.name.clone(), listener::logins(config, &it.name, sealing_key.is_some(), troubles)?)));
    let logins = Logins {
        node: config.node_id,
        listeners: listeners.collect::<Result<_, ConfigError>>()?,
        credentials: Credentials::new(first_credentials::read(config)?, decoy_key),
        delegation_tokens: delegation_tokens(settings),
        sealing_key,
        failure_delay: Duration::from_millis(
            settings.number(key!("connection.failed.authentication.delay.ms")).unsigned_abs(),
        ),
    };
    unused_jaas::warnings(config, &logins).iter().for_each(|warning| tracing::warn!("{warning}"));
    let authoriser = authoriser::read(settings)?;
    let (audit, events) = audit(config, troubles)?;
    let (revocations, refusals, counters) = Default::default();
    Ok((Security { authoriser, logins, revocations, audit, refusals, counters }, events))
}

/// The TLS settings with which `listener` reaches its token provider; `None` if it has no provider.
pub(crate) fn provider_tls(settings: &Settings, listener: &str) -> Option<Result<TlsConfig, ConfigError>> {
    let keys = keys::Keys { settings, listener, mechanism: Some(Mechanism::OAuthBearer) };
    let mut enabled = list(keys.text(key!("sasl.enabled.mechanisms"))?);
    let takes_tokens = enabled.any(|name| name.eq_ignore_ascii_case(Mechanism::OAuthBearer.name()));
    keys.text(tokens::KEYS_URL).filter(|_| takes_tokens).map(|_| tokens::provider_tls(&keys))
}

fn sealing_key(settings: &Settings) -> Result<Option<SealingKey>, ConfigError> {
    const KEY: &str = "secrets.key.file";
    let Some(path) = non_empty(settings, KEY) else { return Ok(None) };
    let mut content = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(MAX_KEY_FILE_BYTES).read_to_end(&mut content));
    read.map_err(|error| wrong(settings, KEY, format!("The file cannot be read: {error}")))?;
    let reason =
        "The file must hold 32 bytes in base64, as `weir security init` or `openssl rand -base64 32` writes them";
    SealingKey::from_file_content(&content).map(Some).ok_or_else(|| wrong(settings, KEY, reason))
}

fn delegation_tokens(settings: &Settings) -> Option<DelegationTokens> {
    Some(DelegationTokens {
        key: Secret::new(non_empty(settings, "delegation.token.secret.key")?),
        max_lifetime_ms: settings.number(key!("delegation.token.max.lifetime.ms")),
        renew_period_ms: settings.number(key!("delegation.token.expiry.time.ms")),
        kept_after_expiry_ms: settings.number(key!("delegation.token.expiry.check.interval.ms")),
    })
}

fn audit(config: &BrokerConfig, troubles: &Troubles) -> Result<(Audit, Option<Backlog>), ConfigError> {
    let settings = &config.settings;
    let kinds = list(settings.text(key!("audit.log.events"))).map(|name| {
        let found = Kind::ALL.into_iter().find(|(_, known)| known.eq_ignore_ascii_case(name));
        let reason = "The kinds of event are login, denied, change, console and access";
        found.map(|(kind, _)| kind).ok_or_else(|| wrong(settings, "audit.log.events", reason))
    });
    let topic = non_empty(settings, "audit.log.topic");
    if topic.is_some_and(|name| check_topic_name(name).is_err() || is_internal(name)) {
        return Err(wrong(settings, "audit.log.topic", "It must be the name of an ordinary topic"));
    }
    let max_bytes = settings.number(key!("audit.log.file.max.bytes")).unsigned_abs();
    let audit = AuditSettings {
        node: config.node_id,
        kinds: kinds.collect::<Result<_, _>>()?,
        max_events_per_second: settings.get(key!("audit.log.max.events.per.second")),
        file: non_empty(settings, "audit.log.file").map(|path| (path.into(), max_bytes)),
        topic: topic.map(str::to_owned),
        writes_topic: config.roles.broker,
    };
    Audit::open(audit, troubles)
        .map_err(|error| wrong(settings, "audit.log.file", format!("The file cannot be opened: {error}")))
}

fn non_empty<'a>(settings: &'a Settings, key: &str) -> Option<&'a str> {
    settings.value(key).map(str::trim).filter(|value| !value.is_empty())
}

/// The error of a setting. The value of a secret one is hidden.
fn wrong(settings: &Settings, key: &str, reason: impl Into<String>) -> ConfigError {
    let value = secrets::shown_value(key, settings.value(key).unwrap_or_default());
    let value = if key.ends_with(".url") { secrets::shown_url(value) } else { value };
    ConfigError { key: key.to_owned(), value: value.to_owned(), reason: reason.into() }
}

#[cfg(test)]
mod tests;
