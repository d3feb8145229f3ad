//! The address of the web listener, and the Kafka listener whose security it shares.

use weir_client::Address;
use weir_client::host::SqlSetup;
use weir_client::http::Url;

use super::console::{OAuthConfig, public_url, sql, wrong};
use super::definition::list;
use super::effective::Layers;
use super::{ConfigError, Key, ListenerConfig, Settings, Text, key};

/// The key that turns the web listener on.
pub const LISTENER: Key<Text> = key!("web.listener");
const SECURITY: Key<Text> = key!("web.security.listener.name");
const ORIGINS: Key<Text> = key!("web.cors.allowed.origins");

/// The web listener of a broker.
#[derive(Clone, Debug)]
pub struct WebConfig {
    /// The address to bind.
    pub address: Address,
    /// The listener whose TLS settings, mechanisms and users apply.
    pub secured_as: ListenerConfig,
    /// Whether every client must show a password, a token or a certificate.
    pub needs_login: bool,
    /// The URL at which browsers reach the listener, if it is set.
    pub public_url: Option<Url>,
    /// The origins whose pages may call the listener.
    pub allowed_origins: Vec<String>,
    /// The console's sign-in with an identity provider, if it is on.
    pub oauth: Option<OAuthConfig>,
    /// The console's SQL queries, if they are on.
    pub sql: Option<SqlSetup>,
}

impl WebConfig {
    /// `None` if the listener is turned off, or the node has no `listeners` for clients.
    pub(super) fn new(
        settings: &Settings,
        listeners: &[ListenerConfig],
        inter_broker: &str,
    ) -> Result<Option<Self>, ConfigError> {
        let wrong = |key: Key<Text>, reason: &str| ConfigError {
            key: key.name().to_owned(),
            value: settings.text(key).to_owned(),
            reason: reason.to_owned(),
        };
        let text = settings.text(LISTENER).trim();
        if text.is_empty() || listeners.is_empty() {
            return Ok(None);
        }
        let form = "Write host:port without a scheme, as in 127.0.0.1:9080; web.security.listener.name decides on TLS";
        let mut address = address(text).ok_or_else(|| wrong(LISTENER, form))?;
        let needs_login = |listener: &ListenerConfig| {
            let client_auth = Layers::of_settings(settings).text_for_listener(&listener.name, "ssl.client.auth");
            let needs_certificate = client_auth.is_some_and(|value| value.trim().eq_ignore_ascii_case("required"));
            listener.protocol.uses_sasl() || listener.protocol.uses_tls() && needs_certificate
        };
        let secured_as = match settings.text(SECURITY).trim() {
            // Of equals, the first in the list wins.
            "" => listeners
                .iter()
                .rev()
                .max_by_key(|it| (needs_login(it), it.protocol.uses_tls(), it.name != inter_broker)),
            name => listeners.iter().find(|listener| listener.name.eq_ignore_ascii_case(name)),
        };
        let secured_as =
            secured_as.ok_or_else(|| wrong(SECURITY, "It must name one of this broker's listeners for clients"))?;
        // The image names no host. On the network of its machine it must not open more addresses than `listeners` does.
        if text.starts_with(':') && !secured_as.host.is_empty() {
            address.host.clone_from(&secured_as.host);
        }
        Ok(Some(Self {
            address,
            needs_login: needs_login(secured_as),
            secured_as: secured_as.clone(),
            public_url: public_url(settings)?,
            allowed_origins: allowed_origins(settings)?,
            oauth: OAuthConfig::read(settings)?,
            sql: sql(settings)?,
        }))
    }
}

/// The origins in the form in which browsers send them.
fn allowed_origins(settings: &Settings) -> Result<Vec<String>, ConfigError> {
    let origin = |text: &str| {
        let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.path() == "/")?;
        (!text.contains(['*', '@', '?', '#'])).then(|| url.origin().ascii_serialization())
    };
    let reason =
        "Write each origin as scheme, host and port, without a path or a wildcard, as in https://app.example:3000";
    list(settings.text(ORIGINS)).map(|text| origin(text).ok_or_else(|| wrong(settings, ORIGINS, reason))).collect()
}

/// An empty host stands for all addresses, as in `listeners`.
fn address(text: &str) -> Option<Address> {
    let (host, port) = text.rsplit_once(':').filter(|_| !text.contains('/'))?;
    let host = if host.is_empty() { "0.0.0.0" } else { host.trim_matches(['[', ']']) };
    Some(Address::new(host, port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BrokerConfig;

    fn web(pairs: &[&str]) -> Result<Option<WebConfig>, ConfigError> {
        let pairs: Vec<_> = pairs.iter().map(|pair| (*pair).to_owned()).collect();
        BrokerConfig::new(Settings::load(None, std::iter::empty(), &pairs).unwrap().0).map(|config| config.web)
    }

    #[test]
    fn a_login_counts_before_tls_and_that_before_being_meant_for_clients() {
        let three = "listeners=PLAINTEXT://a:1,SSL://a:2,SASL_PLAINTEXT://a:3";
        let protocols = "listener.security.protocol.map=A:SASL_SSL,B:SASL_SSL,C:SASL_SSL";
        for (pairs, expected) in [
            (&[][..], ("PLAINTEXT", false)),
            (&["listeners=PLAINTEXT://a:1,SSL://a:2"], ("SSL", false)),
            (&[three], ("SASL_PLAINTEXT", true)),
            (&[three, "listener.name.ssl.ssl.client.auth=required"], ("SSL", true)),
            (&[three, "web.security.listener.name=plaintext"], ("PLAINTEXT", false)),
            (&["listeners=A://a:1,B://a:2,C://a:3", protocols, "inter.broker.listener.name=A"], ("B", true)),
        ] {
            let web = web(pairs).unwrap().unwrap();
            assert_eq!((&*web.secured_as.name, web.needs_login), expected, "{pairs:?}");
        }
        assert_eq!(web(&["web.security.listener.name=NONE"]).unwrap_err().key, "web.security.listener.name");
    }

    #[test]
    fn without_a_host_it_is_bound_like_its_kafka_listener() {
        let host = |listeners| web(&["web.listener=:9080", listeners]).unwrap().unwrap().address.host;
        assert_eq!(host("listeners=PLAINTEXT://:1"), "0.0.0.0");
        assert_eq!(host("listeners=PLAINTEXT://127.0.0.1:1"), "127.0.0.1");
        assert_eq!(host("listeners=PLAINTEXT://:1,SSL://[::1]:2"), "::1");
    }

    #[test]
    fn an_origin_is_stored_as_a_browser_sends_it() {
        let origins =
            |text: &str| web(&[&format!("web.cors.allowed.origins={text}")]).map(|it| it.unwrap().allowed_origins);
        assert_eq!(
            origins("https://App.example:443/, http://[::1]:3000").unwrap(),
            ["https://app.example", "http://[::1]:3000"]
        );
        for wrong in ["*", "null", "app.example", "localhost:3000", "https://*.example", "https://app.example/page"] {
            assert_eq!(origins(wrong).unwrap_err().key, "web.cors.allowed.origins", "{wrong}");
        }
    }

    #[test]
    fn an_address_is_a_host_and_a_port() {
        assert!(web(&["web.listener="]).unwrap().is_none());
        assert_eq!(address(":80"), Some(Address::new("0.0.0.0", 80)));
        assert_eq!(address("[::1]:0"), Some(Address::new("::1", 0)));
        for wrong in ["9080", "http://a:1", "a:b", "a:65536"] {
            assert_eq!(web(&[&format!("web.listener={wrong}")]).unwrap_err().key, "web.listener");
        }
    }
}
