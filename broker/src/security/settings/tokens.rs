//! The `sasl.oauthbearer.*` keys of one listener: the source of the provider's keys, and the demands on a token.
//!
//! As in Kafka, a node does not start without an expected issuer. Without an expected audience it does, and then rejects every
//! token that names one.

use std::path::Path;
use std::sync::Arc;

use weir_client::http::{http_url, system_authorities};
use weir_client::{SslKeys, TlsConfig};
use weir_config::definition::list;
use weir_config::http_client::proxies;
use weir_config::{ConfigError, Key, Text, key};
use weir_private::troubles::{Facts, Severity, Trouble};

use super::keys::{JAAS, Keys, file_path};
use crate::process::troubles::Troubles;
use crate::security::sasl::{Audience, KeySet, KeySource, Refresh, TokenRules};

pub(super) const KEYS_URL: Key<Text> = key!("sasl.oauthbearer.jwks.endpoint.url");
const ISSUER: Key<Text> = key!("sasl.oauthbearer.expected.issuer");
const AUDIENCE: Key<Text> = key!("sasl.oauthbearer.expected.audience");
const ANY_ISSUER: Key<bool> = key!("sasl.oauthbearer.allow.unverified.issuer");
const ANY_AUDIENCE: Key<bool> = key!("sasl.oauthbearer.allow.unverified.audience");

pub(super) fn read(keys: &Keys<'_>, troubles: &Troubles) -> Result<(Arc<KeySet>, TokenRules), ConfigError> {
    let source = key_source(keys)?;
    source.check().map_err(|reason| keys.wrong(&KEYS_URL, format!("The keys cannot be read: {reason}")))?;
    let refresh = Refresh {
        max_age: keys.duration(key!("sasl.oauthbearer.jwks.endpoint.refresh.ms")),
        first_pause: keys.duration(key!("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms")),
        longest_pause: keys.duration(key!("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms")),
    };
    let rules = TokenRules {
        issuer: issuer(keys)?,
        audience: audience(keys, troubles),
        subject_claim: keys.text(key!("sasl.oauthbearer.sub.claim.name")).unwrap_or("sub").to_owned(),
        clock_skew_ms: keys.number(key!("sasl.oauthbearer.clock.skew.seconds")).max(0) * 1000,
    };
    Ok((Arc::new(KeySet::new(source, refresh)), rules))
}

fn issuer(keys: &Keys<'_>) -> Result<Option<String>, ConfigError> {
    let (issuer, listener) = (keys.text(ISSUER), keys.listener);
    if issuer.is_some() {
        return Ok(issuer.map(str::to_owned));
    }
    if !keys.flag(ANY_ISSUER) {
        let reason = format!(
            "The listener {listener} would accept the tokens of every tenant that shares the provider's keys: set it to the \
             claim `iss` of your tokens, or set {ANY_ISSUER}=true if the keys sign only yours"
        );
        return Err(keys.wrong(&ISSUER, reason));
    }
    tracing::warn!("the listener {listener} accepts tokens of any issuer, as {ANY_ISSUER} allows");
    Ok(None)
}

fn audience(keys: &Keys<'_>, troubles: &Troubles) -> Audience {
    let expected: Vec<_> = list(keys.text(AUDIENCE).unwrap_or_default()).map(str::to_owned).collect();
    let listener = keys.listener;
    if !expected.is_empty() {
        return Audience::OneOf(expected);
    }
    if keys.flag(ANY_AUDIENCE) {
        tracing::warn!("the listener {listener} accepts tokens for any audience, as {ANY_AUDIENCE} allows");
        return Audience::Any;
    }
    let effect = "A token that names an audience is rejected. One that names none logs in, also if it was made for \
                  another service.";
    let trouble = Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!("the listener {listener} expects no audience in tokens"),
        effect: effect.to_owned(),
        next: format!("set {AUDIENCE}, or {ANY_AUDIENCE}=true to accept every audience"),
    };
    troubles.raise(&format!("token-audience-{listener}"), trouble);
    Audience::Absent
}

fn key_source(keys: &Keys<'_>) -> Result<KeySource, ConfigError> {
    let text = keys.text(KEYS_URL).unwrap_or_default();
    if let Some(path) = file_path(text) {
        return Ok(KeySource::File(path.into()));
    }
    let url = http_url(text);
    let url =
        url.ok_or_else(|| keys.wrong(&KEYS_URL, "It must be a URL that begins with https://, http:// or file:"))?;
    if !url.username().is_empty() || url.password().is_some() {
        tracing::warn!("the user and the password in {} are not sent, as in Kafka", keys.name(&KEYS_URL));
    }
    // A server without TLS may redirect to one with it.
    let tls = if url.scheme() == "https" { Some(provider_tls(keys)?) } else { provider_tls(keys).ok() };
    Ok(KeySource::at_url(url, tls, proxies(keys.settings)?))
}

/// Follows the `ssl.*` options of the JAAS line, as Kafka does. For a store that it does not name, the key that stands
/// for Java's option counts, and last the system's authorities.
pub(super) fn provider_tls(keys: &Keys<'_>) -> Result<TlsConfig, ConfigError> {
    const TRUST_STORE: &str = "ssl.truststore.location";
    let mut options = keys.jaas()?.options;
    let stores = [
        (
            "truststore",
            key!("sasl.oauthbearer.jwks.endpoint.truststore.location"),
            key!("sasl.oauthbearer.jwks.endpoint.truststore.password"),
        ),
        (
            "keystore",
            key!("sasl.oauthbearer.jwks.endpoint.keystore.location"),
            key!("sasl.oauthbearer.jwks.endpoint.keystore.password"),
        ),
    ];
    for (store, location, password) in stores {
        let is_named = options.keys().any(|option| option.starts_with(&format!("ssl.{store}.")));
        let Some(file) = keys.text(location).filter(|_| !is_named) else { continue };
        // Java goes on without a store that is missing.
        if !Path::new(file).exists() {
            tracing::warn!("{} has no effect: there is no such file", keys.name(&location));
            continue;
        }
        for (part, key) in [("location", location), ("password", password)] {
            options.extend(keys.text(key).map(|value| (format!("ssl.{store}.{part}"), value.to_owned())));
        }
    }
    let ssl =
        SslKeys::new(|key| options.remove(key).or_else(|| (key == TRUST_STORE).then(system_authorities).flatten()));
    let failed = |cause: &dyn std::fmt::Display| {
        let reason = format!(
            "Its certificate cannot be checked: {cause}; see the option {TRUST_STORE} of {}, or \
             sasl.oauthbearer.jwks.endpoint.truststore.location (Java's javax.net.ssl.trustStore)",
            keys.own_name(JAAS)
        );
        keys.wrong(&KEYS_URL, reason)
    };
    let store = ssl.trust_store().map_err(|error| failed(&error))?;
    let store = store.ok_or_else(|| failed(&"this system has no trusted CA certificates"))?;
    ssl.identity().and_then(|identity| ssl.dialling(store, identity.as_ref())).map_err(|error| failed(&error))
}
