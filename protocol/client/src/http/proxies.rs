//! The choice between a proxy and a direct connection.
//!
//! | the proxy comes from | hosts that are dialled directly | if the proxy fails |
//! |---|---|---|
//! | `http.client.*.proxy`, which follow Java's options | `http.client.non.proxy.hosts`; loopback, unless that key is empty | the request fails |
//! | `HTTPS_PROXY` | the same, `NO_PROXY`, and always loopback | the request fails |
//! | `HTTP_PROXY`, whose proxy reads the request | all; the proxy is for an unreachable host that is not exempt | the request fails |
//!
//! The API server of the pod's own Kubernetes cluster is always dialled directly.

use std::net::IpAddr;

use hyper::Uri;
use hyper_util::client::proxy::matcher::Matcher;
use reqwest::Url;

use super::http_url;

/// The way to a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    /// There is no proxy.
    Direct,
    /// There is a proxy, but not for this host.
    Exempt,
    /// Through the proxy of a setting.
    Proxy,
    /// Through the proxy of `HTTPS_PROXY`.
    ProxyOfVariable,
    /// None, because `HTTPS_PROXY` cannot be read.
    Unusable,
    /// The proxy gets only a request that has no credentials, and whose host cannot be reached.
    DirectOrProxy,
}

/// The proxies that settings name. Each takes the place of its variable.
#[derive(Clone, Debug, Default)]
pub struct ProxySettings {
    /// `http.client.http.proxy`, without a password.
    pub http: Option<Url>,
    /// `http.client.https.proxy`, without a password.
    pub https: Option<Url>,
    /// `http.client.non.proxy.hosts`.
    pub non_proxy_hosts: Option<String>,
}

/// The proxies of this node. The default has none.
#[derive(Clone, Default)]
pub struct Proxies {
    http: Option<Proxy>,
    https: Option<Proxy>,
    /// `http.client.non.proxy.hosts`, in small letters.
    non_proxy_hosts: Option<String>,
    /// `NO_PROXY`.
    no_proxy: String,
    /// `KUBERNETES_SERVICE_HOST`.
    kubernetes_host: Option<String>,
}

#[derive(Clone)]
struct Proxy {
    /// `None` if its variable cannot be read.
    url: Option<Url>,
    is_of_variable: bool,
}

impl std::fmt::Debug for Proxies {
    /// Shows nothing, because the URL of a proxy may hold a password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Proxies").finish_non_exhaustive()
    }
}

impl Proxies {
    /// The proxies in the settings, or else in the environment of this process.
    pub fn new(settings: ProxySettings) -> Self {
        Self::read(settings, |name| std::env::var(name).ok())
    }

    pub(super) fn read(settings: ProxySettings, variable: impl Fn(&str) -> Option<String>) -> Self {
        let variable = |name: &str| {
            let values = [name, &name.to_ascii_lowercase()].map(&variable);
            values.into_iter().flatten().map(|value| value.trim().to_owned()).find(|value| !value.is_empty())
        };
        let proxy = |set: Option<Url>, name: &str| match set {
            Some(url) => Some(Proxy { url: Some(url), is_of_variable: false }),
            None => Some(of_variable(name, &variable(name)?)),
        };
        Self {
            http: proxy(settings.http, "HTTP_PROXY").filter(|proxy| proxy.url.is_some()),
            https: proxy(settings.https, "HTTPS_PROXY"),
            non_proxy_hosts: settings.non_proxy_hosts.map(|hosts| hosts.to_ascii_lowercase()),
            no_proxy: variable("NO_PROXY").unwrap_or_default(),
            kubernetes_host: variable("KUBERNETES_SERVICE_HOST"),
        }
    }

    /// The URL of the proxy for URLs of this scheme.
    pub(super) fn of_scheme(&self, scheme: &str) -> Option<&Url> {
        self.proxy(scheme)?.url.as_ref()
    }

    pub(super) fn route(&self, url: &Url) -> Route {
        let Some(proxy) = self.proxy(url.scheme()) else { return Route::Direct };
        let host = url.host_str().unwrap_or_default();
        let patterns = self.non_proxy_hosts.as_deref();
        let is_exempt = self.is_kubernetes(host)
            || patterns.is_some_and(|patterns| patterns.split('|').any(|pattern| matches(pattern.trim(), host)))
            || (is_loopback(host) && (proxy.is_of_variable || patterns != Some("")))
            || (proxy.is_of_variable && self.is_in_no_proxy(host, url.port_or_known_default()));
        match (is_exempt, proxy.is_of_variable) {
            (true, _) => Route::Exempt,
            (false, true) if proxy.url.is_none() => Route::Unusable,
            (false, true) if url.scheme() == "https" => Route::ProxyOfVariable,
            (false, true) => Route::DirectOrProxy,
            (false, false) => Route::Proxy,
        }
    }

    fn proxy(&self, scheme: &str) -> Option<&Proxy> {
        if scheme == "https" { self.https.as_ref() } else { self.http.as_ref() }
    }

    fn is_kubernetes(&self, host: &str) -> bool {
        self.kubernetes_host.as_deref() == Some(host.trim_matches(['[', ']']))
            || ["kubernetes", "kubernetes.default", "kubernetes.default.svc"].contains(&host)
            || host.starts_with("kubernetes.default.svc.")
    }

    fn is_in_no_proxy(&self, host: &str, port: Option<u16>) -> bool {
        let entries: Vec<_> = self.no_proxy.split([',', ' ']).filter_map(|entry| for_matcher(entry, port)).collect();
        // Only the matcher's list counts here: it names a proxy for every host that is not on it.
        let matcher = Matcher::builder().all("proxy").no(entries.join(",")).build_lossy();
        let is_listed = |url: Uri| matcher.intercept(&url).is_none();
        self.no_proxy == "*" || format!("http://{host}").parse().is_ok_and(is_listed)
    }
}

/// An entry of `NO_PROXY` as the matcher reads it, which knows neither `*.domain` nor ports. `None` for another port.
fn for_matcher(entry: &str, port: Option<u16>) -> Option<&str> {
    let entry = entry.strip_prefix("*.").unwrap_or(entry);
    let host = match entry.rsplit_once(':') {
        // The colons of an IPv6 address without brackets name no port.
        Some((host, named)) if host.ends_with(']') || !host.contains(':') => {
            (named.parse::<u16>().ok() == port).then_some(host)?
        }
        _ => entry,
    };
    Some(host.trim_matches(['[', ']']))
}

/// A variable may be meant for other programs, so a wrong one stops no start.
fn of_variable(name: &str, value: &str) -> Proxy {
    let url = proxy_url(value);
    if url.is_none() {
        tracing::warn!("{name} cannot be used: a proxy is written as http://host:port");
    }
    Proxy { url, is_of_variable: true }
}

/// The URL of a proxy that is written as `host:port`, or as a URL of `http` or `https`.
pub fn proxy_url(text: &str) -> Option<Url> {
    // The parser of URLs reads a backslash as a slash, and would take the domain in a Windows user's name for the host.
    let text = text.replace('\\', "%5C");
    if text.contains("://") { http_url(&text) } else { http_url(&format!("http://{text}")) }
}

/// Whether a pattern of Java's `http.nonProxyHosts` matches `host`. A star stands for any start or end.
fn matches(pattern: &str, host: &str) -> bool {
    let text = pattern.trim_matches('*');
    match (pattern.starts_with('*'), pattern.ends_with('*')) {
        (true, true) => host.contains(text),
        (true, false) => host.ends_with(text),
        (false, true) => host.starts_with(text),
        (false, false) => host == text,
    }
}

fn is_loopback(host: &str) -> bool {
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
        Err(_) => host == "localhost" || host.ends_with(".localhost"),
    }
}
