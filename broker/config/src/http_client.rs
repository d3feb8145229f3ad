//! Reads the `http.client.*` settings for [`weir_client::http`].

use weir_client::http::{Proxies, ProxySettings, Url, proxy_url};

use super::{ConfigError, Settings, secrets};

/// The proxies in the settings, or else in the environment of this process.
pub fn proxies(settings: &Settings) -> Result<Proxies, ConfigError> {
    proxy_settings(settings).map(Proxies::new)
}

fn proxy_settings(settings: &Settings) -> Result<ProxySettings, ConfigError> {
    let proxy = |key| settings.set(key).filter(|value| !value.is_empty()).map(|value| proxy(key, value)).transpose();
    Ok(ProxySettings {
        http: proxy("http.client.http.proxy")?,
        https: proxy("http.client.https.proxy")?,
        non_proxy_hosts: settings.set("http.client.non.proxy.hosts").map(str::to_owned),
    })
}

fn proxy(key: &str, value: &str) -> Result<Url, ConfigError> {
    proxy_url(value).filter(|_| !value.contains('@')).ok_or_else(|| ConfigError {
        key: key.to_owned(),
        value: secrets::shown_url(value).to_owned(),
        reason: "It must be host:port. A proxy with a password belongs in HTTPS_PROXY or HTTP_PROXY".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(pairs: [&str; 2]) -> Result<ProxySettings, ConfigError> {
        proxy_settings(&Settings::load(None, std::iter::empty(), &pairs.map(str::to_owned)).unwrap().0)
    }

    #[test]
    fn a_proxy_is_a_host_and_a_port_without_a_password() {
        let set = read(["http.client.https.proxy=proxy.test:443", "http.client.non.proxy.hosts="]).unwrap();
        assert_eq!((set.http, set.https), (None, "http://proxy.test:443".parse().ok()));
        assert_eq!(set.non_proxy_hosts.as_deref(), Some(""));
        let error = read(["http.client.http.proxy=me:hunter2@proxy.test:1", "http.client.https.proxy="]).unwrap_err();
        assert!(error.reason.contains("HTTP_PROXY") && !format!("{error:?}").contains("hunter2"), "{error}");
    }
}
